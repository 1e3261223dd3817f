package broker

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/api/console"
	"github.com/chronik-stream/chronik/internal/api/elastic"
	"github.com/chronik-stream/chronik/internal/api/ingest"
	"github.com/chronik-stream/chronik/internal/api/registry"
	"github.com/chronik-stream/chronik/internal/api/rest"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// worstMemory is the memory of the node that gets the worst requests. Without its budget most of them take gigabytes.
const worstMemory = 128 << 20

// worstRequest is the variable part of a request.
type worstRequest struct{ name, query, body string }

// list returns n elements separated by commas. Each is format with its number in place of #.
func list(n int, format string) string {
	elements := make([]string, n)
	for i := range elements {
		elements[i] = strings.ReplaceAll(format, "#", strconv.Itoa(i))
	}
	return strings.Join(elements, ",")
}

// worstQueries are within all search.max limits, and multiply a small request by itself or by the fields.
func worstQueries() []worstRequest {
	query := func(name, clause string) worstRequest { return worstRequest{name, "", `{"query":` + clause + `}`} }
	should := func(n int, clause string) string { return `{"bool":{"should":[` + list(n, clause) + `]}}` }
	return []worstRequest{
		query("regexps", should(1000, `{"regexp":{"user":"#`+strings.Repeat("a{999}", 20)+`"}}`)),
		query("words by fields", should(10, `{"multi_match":{"fields":["f*"],"query":"`+strings.Repeat("a-", 20_000)+`"}}`)),
		query("clauses by fields", should(1000, `{"multi_match":{"fields":["f*"],"query":"a b c #"}}`)),
		query("terms", should(20, `{"terms":{"user":[`+list(8000, "#")+`]}}`)),
		query("phrase", `{"match_phrase":{"msg":"`+strings.Repeat("a ", 500)+`"}}`),
		query("largest string", `{"match":{"msg":"`+strings.Repeat("a ", 7<<20)+`"}}`),
		{"query string", "q=" + strings.Repeat("a.", 100_000), ""},
	}
}

// worstSearches multiply a small request by the records.
func worstSearches() []worstRequest {
	aggs := func(name, outer string, n int, inner string) worstRequest {
		return worstRequest{name, "", `{"size":0,"aggs":{"a":{` + outer + `,"aggs":{` + list(n, `"m#":`+inner) + `}}}}`}
	}
	const (
		users = `"terms":{"field":"user"}`
		empty = `"histogram":{"field":"n","interval":1,"extended_bounds":{"min":0,"max":9000}}`
	)
	all := append(worstQueries(),
		aggs("percents", empty, 20, `{"percentiles":{"field":"n","percents":[`+list(400, "0.#1")+`]}}`),
		aggs("names", empty, 1, `{"max":{"field":"n"},"meta":{"a":"`+strings.Repeat("a", 100_000)+`"}}`),
		worstRequest{"ranges by values", "", `{"aggs":{"a":{"range":{"field":"many","ranges":[` + list(5000, `{"from":-#.5e0}`) + `]}}}}`},
		worstRequest{"sort keys", "", `{"size":10000,"sort":[` + list(250, `"long"`) + `]}`},
		worstRequest{"highlight", "", `{"size":10000,"query":{"match":{"msg":"a"}},"highlight":{"pre_tags":["` +
			strings.Repeat("<", 100_000) + `"],"post_tags":[">"],"number_of_fragments":0,"fields":{"msg":{}}}}`},
		worstRequest{"scroll", "scroll=1m", `{"size":10000,"query":{"terms":{"user":[` + list(8000, `"u#"`) + `]}}}`},
		worstRequest{"all hits", "pretty", `{"size":10000,"fields":[{"field":"*","include_unmapped":true}]}`},
	)
	for kind, inner := range map[string]string{ // every type of aggregation, in each of many buckets
		"cardinality": `{"field":"n","precision_threshold":0}`, "percentiles": `{"field":"n"}`, "stats": `{"field":"n"}`,
		"terms": `{"field":"long"}`, "histogram": `{"field":"n","interval":1}`, "range": `{"field":"n","ranges":[{"from":0}]}`,
		"date_histogram": `{"field":"_timestamp","fixed_interval":"1s"}`, "filter": `{"match_all":{}}`,
		"date_range": `{"field":"_timestamp","ranges":[{"from":0}]}`, "filters": `{"filters":[{"match_all":{}}]}`,
	} {
		all = append(all, aggs(kind, users, 250, `{"`+kind+`":`+inner+`}`))
	}
	return all
}

// worstWrites has the requests for the routes of package ingest. Those with nil share their code with another.
func worstWrites() map[string][]worstRequest {
	otlp := func(scope string, records string) string {
		return `{"resourceLogs":[{"scopeLogs":[{"scope":{` + scope + `},"logRecords":[` + records + `]}]}]}`
	}
	return map[string][]worstRequest{
		"POST /{index}/_bulk": {
			{"most items", "", strings.Repeat(`{"index":{}}`+"\n{}\n", 1<<20)},
			{"most errors", "", strings.Repeat("x\n", 4<<20)},
			{"most topics", "", strings.ReplaceAll(list(200_000, `{"index":{"_index":"/#"}}`+"\n{}"), ",", "\n")},
		},
		"POST /{index}/_doc": {{"largest document", "", `{"a":"` + strings.Repeat("a", 30<<20) + `"}`}},
		"POST /v1/logs": {
			{"most lines", "", otlp("", strings.Repeat("{},", 2<<20)+"{}")},
			{"shared by many", "", otlp(`"name":"`+strings.Repeat("a", 1<<20)+`"`, list(1000, "{}"))},
		},
		"PUT /_index_template/{name}": {
			{"most settings", "", `{"index_patterns":"x","template":{"settings":{` + list(300_000, `"s#":1`) + `}}}`},
		},
		"POST /_bulk": nil, "POST /{index}/{type}/_bulk": nil, "POST /{index}/_doc/_bulk": nil,
		"POST /{index}/v1/logs": nil, "POST /{index}/_doc/{id}": nil, "POST /{index}/_create/{id}": nil,
		"POST /{index}/{type}": nil, "PUT /{index}": nil, "GET /_data_stream": nil, "GET /_data_stream/{name}": nil,
		"PUT /_data_stream/{name}": nil, "GET /_index_template": nil, "GET /_template": nil, "PUT /_template/{name}": nil,
		"GET /_cat/templates/{name}": nil, "GET /_ilm/policy": nil, "PUT /_ilm/policy/{name}": nil, "GET /_license": nil, "GET /_xpack": nil,
	}
}

// worstOfRegistry has the requests for the schema registry: the densest schemas that the node's memory admits.
func worstOfRegistry() map[string][]worstRequest {
	byRoute := map[string][]worstRequest{}
	for _, route := range registry.Routes() { // most take names, or a small object
		byRoute[route] = nil
	}
	byRoute["POST /registry/compatibility/subjects/{subject}/versions"] = []worstRequest{
		{"Avro", "", schemaBody(`{"type":"int","p":[` + list(50_000, "0") + `]}`)},
		{"Protobuf", "", schemaBody(strings.ReplaceAll(list(6000, "message M#{}"), ",", ""), `"schemaType":"PROTOBUF"`)},
		{"JSON Schema", "", schemaBody(`{"anyOf":[`+list(3000, "{}")+`]}`, `"schemaType":"JSON"`)},
	}
	return byRoute
}

// worstOfConsole has the requests for the routes of package console.
func worstOfConsole() map[string][]worstRequest {
	byRoute := map[string][]worstRequest{
		"POST /console/api/topics/{topic}/scan": {
			{"most records", "", `{"limit":200}`}, {"no match", "", `{"limit":200,"backward":true,"words":["none"]}`},
		},
		"POST /console/api/topics/{topic}/records": {
			{"most records", "", `{"records":[` + strings.Repeat("{},", 1<<20) + `{}]}`},
			{"largest value", "", `{"records":[{"value":"` + strings.Repeat("AAAA", 2<<20) + `"}]}`},
		},
		"POST /console/api/group/reset":                {{"most moves", "", `{"moves":[` + strings.Repeat("{},", 1<<20) + `{}]}`}},
		"GET /console/api/topics/{topic}/records/{id}": {{"large record", "", ""}},
		"POST /console/api/search/{topics}":            worstQueries()[:2],
	}
	for _, route := range []string{ // these take names, or a body of at most 64 KiB
		"GET session", "POST session", "DELETE session", "GET topics", "GET topics/{topic}", "GET groups", "GET group",
		"POST group/preview", "POST kafka/{name}", "POST users", "GET why", "GET fields/{topics}", "GET cluster",
		"GET raft", "GET transactions", "GET tenants", "POST tenants", "PATCH tenants/{tenant}",
		"DELETE tenants/{tenant}", "GET keys", "POST keys", "DELETE keys", "GET backups", "POST backups",
		"GET subjects", "GET subjects/{subject}/config", "GET subjects/{subject}/versions",
		"GET subjects/{subject}/versions/{version}", "GET topics/{topic}/deletion", "POST config/preview", "GET drains",
		"GET users/super", "POST query", "POST parse/{topic}", "GET index/{topic}",
		"GET alerts/targets", "POST alerts/targets/{name}/test", "POST alerts/preview", "PUT alerts/silences/{name}", "DELETE alerts/silences/{name}",
	} {
		byRoute[strings.Replace(route, " ", " "+consoleAPI, 1)] = nil
	}
	return byRoute
}

// worstByRoute has the requests for each route of the HTTP port, beyond those that all routes get.
func worstByRoute() map[string][]worstRequest {
	line := `{}` + "\n" + `{"size":10000}` + "\n"
	multi := []worstRequest{{"most searches", "", strings.Repeat(line, 100)}}
	fields := []worstRequest{{"most fields", "", `{"fields":"` + strings.Repeat(",", 4<<20) + `"}`}, {"all", "fields=*", ""}}
	byRoute := map[string][]worstRequest{
		"GET /{topics}/_search": worstSearches(), "GET /_search": worstQueries()[:2],
		"GET /{topics}/_count": worstQueries()[:2], "GET /_count": worstQueries()[:2],
		"GET /{topics}/_msearch": multi, "GET /_msearch": nil,
		"GET /{topics}/_field_caps": fields, "GET /_field_caps": fields,
		"GET /{topic}/_doc/{id}":    {{"deep record", "pretty", ""}},
		"GET /{topic}/_source/{id}": {{"deep record", "pretty", ""}},
		"POST /_aliases":            {{"most actions", "", `{"actions":[` + list(1000, `{"add":{"index":"t*","alias":"a#"}}`) + `]}`}},
		"GET /_cat/health":          nil, "GET /_cat/nodes": nil, "GET /_cat/count": nil, "GET /_cat/count/{topics}": nil,
		"GET /_cat/shards": nil, "GET /_cat/shards/{topics}": nil, "GET /v1/searches": nil, "GET /v1/searches/{id}": nil,
		"GET /console/api/searches": nil, "PUT /console/api/searches/{name}": nil, "DELETE /console/api/searches/{name}": nil,
		"DELETE /{index}": nil, "DELETE /_data_stream/{index}": nil, "PUT /{index}/_mapping": nil, "PUT /{index}/_settings": nil,
		"GET /_component_template": nil,
		"PUT /_component_template/{name}": {
			{"most fields", "", `{"template":{"mappings":{"properties":{` + list(19_000, `"field#":{"type":"keyword"}`) + `}}}}`},
		},
		"GET /v1/topics/{topic}/record": nil, "GET /console/api/topics/{topic}/record": nil,
		"GET /{topic}/_mget": {{"one large record", "", `{"ids":[` + list(10_000, `"0-0"`) + `]}`}},
		"GET /_mget":         {{"sources", "", `{"docs":[` + list(1000, `{"_index":"t","_id":"0-2","_source":["#"]}`) + `]}`}},

		"GET /{topics}/_validate/query": worstQueries()[:2], "GET /_validate/query": nil,
		"POST /{topic}/_chronik/parse": {
			{"suggestion", "", `{}`}, {"most groups", "", `{"parse":"_value:grok(` + strings.Repeat("(?<a>", 8) + `.*` + strings.Repeat(")", 9) + `"}`},
			{"largest patterns", "", `{"parse":"` + list(16, `a:grok(%{IP:a}{9})`) + `"}`},
		},
		"GET /_chronik/query": {
			{"most repairs", "", `{"text":"` + strings.Repeat("[a] ", 60_000) + `"}`},
			{"longest words", "", `{"text":"` + strings.Repeat(strings.Repeat("a", 250)+" ", 1000) + `","typing":true}`},
		},
		"DELETE /_search/point_in_time": {{"most ids", "", `{"pit_id":[` + list(1<<20, `""`) + `]}`}},
	}
	maps.Copy(byRoute, worstWrites())
	maps.Copy(byRoute, worstOfConsole())
	for _, route := range []string{ // these take nothing but names
		"GET /", "GET /_mapping", "GET /{topics}/_mapping", "GET /_cat/indices", "GET /_cat/indices/{topics}",
		"GET /_cluster/health", "GET /_cluster/health/{topics}", "GET /_security/_authenticate", "GET /_security/api_key",
		"GET /{topic}/_chronik/status", "POST /{topic}/_chronik/rebuild", "HEAD /{topics}", "GET /{topics}",
		"GET /_search/scroll", "GET /_search/scroll/{id}", "DELETE /_pit", "POST /{topics}/_pit",
		"POST /{topics}/_search/point_in_time", "GET /_refresh", "GET /{topics}/_refresh", "GET /_settings",
		"GET /{topics}/_settings", "GET /_alias", "GET /_aliases", "GET /_alias/{id}", "GET /{topics}/_alias",
		"GET /_cat/aliases", "GET /_cat/aliases/{id}", "GET /_resolve/index/{topics}", "POST /{index}/_alias/{name}", "POST /{index}/_aliases/{name}",
		"GET /{topics}/_alias/{id}", "GET /_nodes", "GET /_nodes/http", "GET /_nodes/_all/http",
		"GET /metrics", "GET /v1/raft", "GET /v1/cluster", "GET /v1/cluster/rebalance",
		"GET /v1/topics", "GET /v1/topics/{topic}", "GET /v1/groups",
		"GET /v1/groups/{group}", "GET /v1/transactions", "GET /v1/transactions/{transaction}", "GET /v1/debug/bundle",
		"GET /v1/tenants", "POST /v1/tenants", "GET /v1/tenants/{tenant}", "PATCH /v1/tenants/{tenant}",
		"DELETE /v1/tenants/{tenant}", "GET /v1/backups", "POST /v1/backups", "GET /v1/backups/runs",
		"GET /v1/backups/points/{cluster}/{index}", "DELETE /v1/backups/points/{cluster}/{index}", "GET /v1/backups/verification",
		"POST /v1/backups/verification", "POST /v1/backups/restores", "GET /v1/backups/restores/{id}", "POST /v1/cluster/adopt-store",
		"GET /v1/mirrors", "POST /v1/mirrors", "POST /v1/mirrors/move-group", "POST /v1/mirrors/promote",
	} {
		byRoute[route] = nil
	}
	return byRoute
}

// fillWorst writes the records that the worst requests multiply.
func fillWorst(t *testing.T, n *testNode) {
	n.createTopic("t", 1, "search.enable", "true", "search.fields", "user:keyword,long:keyword,n:long,many:long,msg:text,*")
	c := n.raw()
	for _, value := range []string{
		`{"deep":` + strings.Repeat("[", 60) + list(200_000, "null") + strings.Repeat("]", 60) + `}`,
		`{"many":[` + list(5000, "#") + `],` + list(60, `"f#":"a"`) + `}`,
		`{"msg":"` + strings.Repeat("a ", 10_000) + `"}`,
	} {
		c.produce(9, -1, "t", 0, testBatch(t, nil, value))
	}
	for from := 0; from < 3000; from += 500 {
		values := make([]string, 500)
		for i := range values {
			values[i] = fmt.Sprintf(`{"user":"u%d","n":%d,"long":"%01000d"}`, from+i, i, i)
		}
		c.produce(9, -1, "t", 0, testBatch(t, nil, values...))
	}
	n.finds("t", "user:u2999", "0-3002")
}

// peakHeap runs do, and returns the most that the live heap grew by meanwhile.
func peakHeap(do func()) int64 {
	live := func() int64 {
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(sample)
		return int64(sample[0].Value.Uint64())
	}
	runtime.GC()
	before, done := live(), make(chan struct{})
	go func() { defer close(done); do() }()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for peak := before; ; peak = max(peak, live()) {
		select {
		case <-done:
			return max(peak, live()) - before
		case <-tick.C:
		}
	}
}

// discardedResponse keeps the status and the start of a response.
type discardedResponse struct{ *httptest.ResponseRecorder }

func (d discardedResponse) Write(p []byte) (int, error) {
	d.ResponseRecorder.Write(p[:min(len(p), max(0, 300-d.Body.Len()))])
	return len(p), nil
}

// TestWorstHTTPRequests sends every route its worst requests, and checks that the heap stays within the node's memory,
// that errors are the client's, and that everything is returned to the budget. A new route fails until it is listed.
func TestWorstHTTPRequests(t *testing.T) {
	n := &testNode{t: t, dir: t.TempDir()}
	n.options.process = budget.Process{MemoryBytes: worstMemory, CPUs: 2, Descriptors: 1024}
	n.start()
	fillWorst(t, n)
	defer debug.SetGCPercent(debug.SetGCPercent(25)) // the live heap is known at the end of each cycle

	byRoute, mostValues := worstByRoute(), `{"a":[`+strings.Repeat("[],", 1<<20)+`[]]}`
	maps.Copy(byRoute, worstOfRegistry())
	plain := strings.NewReplacer("{topics}", "t", "{topic}", "t", "{id}", "0-0", "{index}", "in", "{name}", "in", "{subject}", "in")
	legal := []int{http.StatusOK, http.StatusCreated, http.StatusRequestEntityTooLarge, http.StatusTooManyRequests}
	names, variable := list(50_000, "t"), regexp.MustCompile(`\{\w+\}`)
	for _, route := range slices.Concat(elastic.Endpoints(), rest.Routes(), ingest.Endpoints(), console.Routes(), registry.Routes()) {
		requests, listed := byRoute[route]
		if !listed {
			t.Errorf("%s: list its worst requests in worstByRoute", route)
		}
		method, path, _ := strings.Cut(route, " ")
		send := func(path string, r worstRequest) int {
			w := discardedResponse{httptest.NewRecorder()}
			request := httptest.NewRequestWithContext(t.Context(), method, path+"?"+r.query, strings.NewReader(r.body))
			request.Header.Set("Content-Type", "application/json")
			grown := peakHeap(func() { n.b.web.ServeHTTP(w, request) })
			t.Logf("%s, %s: status %d, %d MiB", route, r.name, w.Code, grown>>20)
			if grown > worstMemory/2 || w.Code >= 500 {
				t.Errorf("%s, %s: status %d, and the heap grew by %d MiB: %s", route, r.name, w.Code, grown>>20, w.Body)
			}
			return w.Code
		}
		for _, r := range requests {
			if status := send(plain.Replace(path), r); !slices.Contains(legal, status) {
				t.Errorf("%s, %s: status %d; the request must be legal to test anything", route, r.name, status)
			}
		}
		send(plain.Replace(path), worstRequest{name: "most values", body: mostValues})
		if variable.MatchString(path) {
			send(variable.ReplaceAllString(path, names), worstRequest{name: "repeated names"})
		}
	}
	n.finds("t", "user:u2999", "0-3002")
	// The requests have written a gigabyte. The indexer holds memory until it is done, which takes long on a busy machine.
	testutil.Eventually(t, 10*time.Minute, "the written records are not indexed", func() bool { return n.metric("chronik_search_lag_records") == 0 })
	until(t, "memory stays reserved", func() bool { return n.b.budget.Memory.Used() == 0 })
}

// A record that is too large to index makes only those searches incomplete that may need its large values. The status and
// the health say so.
func TestRecordTooLargeToIndexIsReported(t *testing.T) {
	n := &testNode{t: t, dir: t.TempDir()}
	n.options.process = budget.Process{MemoryBytes: worstMemory, CPUs: 2, Descriptors: 1024}
	n.start()
	long := "hello " + strings.Repeat("a ", 400_000)
	for topic, line := range map[string]string{
		"text":  long,
		"json":  `{"@timestamp":"2020-01-01T00:00:00Z","level":"error","error":{"kind":"overflow","trace":"` + long + `"}}`,
		"large": `{"@timestamp":"2020-01-01T00:00:00Z","level":"error","error":{"trace":"` + strings.Repeat(long, 4) + `"}}`,
	} {
		n.createTopic(topic, 1, "search.enable", "true", "max.message.bytes", "10000000")
		for _, value := range []string{line, `{"level":"error","text":"hello"}`} {
			n.raw().produce(9, -1, topic, 0, testBatch(t, nil, value))
		}
	}
	for _, test := range []struct {
		topic, query string
		count        int
		complete     bool
	}{
		{"text", "hello", 1, false}, {"text", "level:error", 1, false}, {"text", "@timestamp:>2021-01-01", 2, true},
		{"json", "level:error", 2, true}, {"json", "error.kind:overflow", 1, true}, {"large", "level:error", 2, true},
		{"json", "hello", 1, false}, {"json", "error.trace:hello", 0, false}, {"json", "NOT error.trace:hello", 2, false},
		{"json", "_exists_:error", 1, false}, {"json", "err\\*:hello", 0, false}, {"large", "hello", 1, false},
		{"json", "hello AND @timestamp:>2021-01-01", 1, true},
	} {
		body := n.askAs("GET", "/"+test.topic+"/_count?wait=hw&wait_timeout=20s&q="+url.QueryEscape(test.query), "", "").Body.String()
		if !strings.Contains(body, fmt.Sprintf(`"count":%d,`, test.count)) || strings.Contains(body, "offsets 0 to 0 could not be indexed") == test.complete {
			t.Errorf("%+v: %s", test, body)
		}
	}
	n.expectWeb("", "GET /_cluster/health", "", 200, `"status":"yellow"`)
	n.expectWeb("", "GET /v1/cluster", "", 200, "some searches of json, large, text are incomplete")
}
