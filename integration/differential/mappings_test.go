package differential

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

const logMapping = `"source":{"properties":{"ip":{"type":"ip"}}},"ms":{"type":"long"},"ratio":{"type":"double"},"at":{"type":"date"},
	"host":{"properties":{"name":{"type":"keyword","fields":{"text":{"type":"text"}}}}},"ok":{"type":"boolean"},
	"message":{"type":"text"},"user":{"type":"text","fields":{"raw":{"type":"keyword"}}},"machine":{"type":"alias","path":"host.name"}`

// logLines returns documents, and for each its values by field.
func logLines(random *rand.Rand) (documents []string, values []map[string]string) {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	for seq := range 120 {
		v := map[string]string{
			"source.ip": pick("10.1.2.3", "10.200.0.9", "9.9.9.9", "192.168.0.1", "2001:db8::7"),
			"host.name": pick("web-1", "web-1-canary", "db-web-1", "db", "-"), "user": pick("ann@example.com", "bob@example.org"),
			"labels.pod": pick("cart-7d9f8-x2x4z", "cart", "pay-7d9f8-q1"), "file": pick("report-2026.pdf", "/api/v1/orders/17", "a&b"),
			"message": pick("payment timeout", "payment accepted", "slow disk"), "at": fmt.Sprintf("2026-01-%02dT11:30:00.250Z", 1+random.IntN(9)),
			"ms": pick("2", "1500", "40000"), "ratio": pick("0.5", "-1.25"), "ok": pick("true", "false"),
		}
		documents = append(documents, fmt.Sprintf(`{"seq":%d,"source":{"ip":%q},"host":{"name":%q},"user":%q,"labels":{"pod":%q},`+
			`"file":%q,"message":%q,"at":%q,"ms":%s,"ratio":%s,"ok":%s}`, seq, v["source.ip"], v["host.name"], v["user"],
			v["labels.pod"], v["file"], v["message"], v["at"], v["ms"], v["ratio"], v["ok"]))
		values = append(values, v)
	}
	return documents, values
}

// mappings has the bodies of PUT /{index}. The large one does not fit into search.fields by name.
func mappings() map[string]string {
	var many strings.Builder
	for i := range 900 { // OpenSearch rejects a query without a field above 1,024
		fmt.Fprintf(&many, `,"module%d.field%d":{"type":"keyword"}`, i%40, i)
	}
	const labels = `"dynamic_templates":[{"l":{"path_match":"labels.*","mapping":{"type":"keyword"}}}]`
	const settings = `"settings":{"index.mapping.total_fields.limit":5000}`
	return map[string]string{
		"unmapped": `{}`,
		"mapped":   `{"mappings":{"properties":{` + logMapping + `},` + labels + `}}`,
		"large":    `{` + settings + `,"mappings":{"properties":{` + logMapping + many.String() + `},` + labels + `}}`,
	}
}

func create(t *testing.T, url, name, body string, documents []string) index {
	t.Helper()
	i := index(url + "/chronik-differential-" + name)
	if status, response := i.send(t, "PUT ", body); status != http.StatusOK {
		t.Fatalf("%s: %.500s", i, marshal(response))
	}
	t.Cleanup(func() { i.send(t, "DELETE ", "") })
	if accepted := i.bulk(t, documents); len(accepted) != len(documents) {
		t.Fatalf("%s accepted %d documents", i, len(accepted))
	}
	return i
}

// matching returns the numbers of the documents that a query string finds.
func (i index) matching(t *testing.T, query string) (found []int) {
	t.Helper()
	status, response := i.send(t, "POST /_search", `{"size":1000,"query":{"query_string":{"query":`+marshal(query)+`}}}`)
	if status != http.StatusOK {
		t.Errorf("%s at %s: %.300s", query, i, marshal(response))
		return nil
	}
	for _, hit := range response["hits"].(obj)["hits"].(list) {
		found = append(found, int(number(hit.(obj)["_source"].(obj)["seq"])))
	}
	slices.Sort(found)
	return found
}

// A scan is the reference: a value is found in the same way by its field, by a pattern and without a field.
func TestNamedPatternAndDefaultFieldsAgree(t *testing.T) {
	node := startChronik(t)
	documents, values := logLines(rand.New(rand.NewPCG(testutil.Seed(t), 0)))
	where := func(field string, test func(string) bool) (found []int) {
		for seq, v := range values {
			if test(v[field]) {
				found = append(found, seq)
			}
		}
		return found
	}
	for name, mapping := range mappings() {
		topic := create(t, node.url, name, mapping, documents)
		forms := func(field, query string) []string {
			return []string{field + ":" + query, field[:1] + "*:" + query, query}
		}
		for _, c := range []struct{ field, query, values string }{
			{"user", "*@example.com", "@example.com$"}, {"user", "ANN@*", "^ann"}, {"file", "*.pdf", "pdf$"},
			{"file", `*\/v1\/orders*`, "/v1/"}, {"file", `/.*-20[0-9]+\.pdf/`, "pdf$"}, {"labels.pod", "*7d9f8-x2*", "x2"},
			{"labels.pod", "cart-*-x2x4z", "x2"}, {"source.ip", `"10.0.0.0/8"`, `^10\.`}, {"source.ip", `"2001:db8::/32"`, "^2001"},
			{"source.ip", "[9.0.0.0 TO 10.100.0.0]", `^(9|10\.1)\.`}, {"ms", ">1000", "00$"}, {"ms", "[1000 TO 2000]", "1500"},
			{"ratio", "<0", "-"}, {"ok", "true", "true"}, {"at", "2026-01-03", "01-03"}, {"at", "[2026-01-08 TO 2026-01-09]", "-0[89]T"},
			{"host.name", `"-"`, "^-$"},
		} {
			want := where(c.field, regexp.MustCompile(c.values).MatchString)
			for i, query := range forms(c.field, c.query) {
				if i > 0 && c.query[0] == '[' && c.field == "source.ip" && name != "unmapped" {
					continue // a keyword is compared as text, and is in the range
				}
				if i == 1 && c.field == "ms" {
					query = "ms*:" + c.query // m* would also compare the words of message
				}
				if got := topic.matching(t, query); !slices.Equal(got, want) {
					t.Errorf("%s: %s finds %d documents, want %d", name, query, len(got), len(want))
				}
			}
		}
		for seq, v := range values[:8] {
			for field, value := range v {
				for _, query := range forms(field, strconv.Quote(value)) {
					if !slices.Contains(topic.matching(t, query), seq) {
						t.Errorf("%s: %s does not find the document that has it", name, query)
					}
				}
			}
		}
	}
}

func TestMappingsAgainstOpenSearch(t *testing.T) {
	url, node := startOpenSearch(t), startChronik(t)
	documents, values := logLines(rand.New(rand.NewPCG(testutil.Seed(t), 0)))
	for name, mapping := range mappings() {
		ours, theirs := create(t, node.url, name, mapping, documents), create(t, url, name, mapping, documents)
		queries := []string{
			"*@example.com", "NOT *@example.com", "*.pdf", "*7d9f8-x2*", `*\/v1\/orders*`, "cart-*-x2x4z", "true", `"2026-01-03"`, `"-"`,
			`\*:timeout`, `m\*:timeout`, `m\*:1500`, `labels.\*:*7d9f8-x2*`,
		}
		for _, v := range values[:8] {
			for _, field := range []string{"user", "file", "message", "at", "ms", "ok", "source.ip"} {
				queries = append(queries, strconv.Quote(v[field]), field+":"+strconv.Quote(v[field]))
			}
		}
		if name != "unmapped" {
			queries = append(queries, `source.ip:"10.0.0.0/8"`, `NOT source.ip:"10.0.0.0/8"`, `source.ip:"2001:db8::/32"`,
				"source.ip:[9.0.0.0 TO 11.0.0.0]", `host.name:"web-1"`, "host.name:web", "host.name:WEB-1", "host.name:web-1*",
				"host.name.text:web", "machine:db", "user.raw:ann", `user.raw:"ann@example.com"`, "labels.pod:cart", "labels.pod:7d9f8",
				`host.\*:"-"`, "ms:>1000", "ratio:<0", "at:[2026-01-02 TO 2026-01-04]", "message:payment", "host.name:[d TO e]")
		}
		for _, query := range queries {
			if got, want := ours.matching(t, query), theirs.matching(t, query); !slices.Equal(got, want) {
				t.Errorf("%s: %s finds %d documents, and %d in OpenSearch", name, query, len(got), len(want))
			}
		}
		if name != "unmapped" {
			compareAggregations(t, ours, theirs)
		}
		t.Logf("%s: compared %d queries", name, len(queries))
	}
}

func compareAggregations(t *testing.T, ours, theirs index) {
	const sums = `"sum":{"sum":{"field":"ms"}},"slow":{"filter":{"range":{"ms":{"gt":1000}}}},` +
		`"share":{"bucket_script":{"buckets_path":{"n":"slow>_count","all":"_count"},"script":"params.n / params.all * 100"}}`
	for _, agg := range []string{
		`"terms":{"field":"host.name","size":2147483647}`, `"terms":{"field":"source.ip"}`,
		`"rare_terms":{"field":"host.name","max_doc_count":24}`, `"rare_terms":{"field":"ms","max_doc_count":40}`,
		`"multi_terms":{"terms":[{"field":"host.name"},{"field":"ms"}],"size":4,"shard_size":100}`,
		`"multi_terms":{"terms":[{"field":"labels.pod"},{"field":"ms"}],"size":20,"order":{"s":"desc"}},"aggs":{"s":{"sum":{"field":"seq"}}}`,
		`"multi_terms":{"terms":[{"field":"ok"},{"field":"at"},{"field":"source.ip"}],"size":3,"shard_size":500}`,
		`"terms":{"field":"host.name"},"aggs":{` + sums + `}`,
		`"terms":{"field":"host.name"},"aggs":{` + sums + `,"keep":{"bucket_selector":{"buckets_path":{"s":"share"},` +
			`"script":{"source":"params.s > params.least","params":{"least":60}}}}}`,
		`"terms":{"field":"host.name"},"aggs":{` + sums + `,"order":{"bucket_sort":{"sort":[{"share":{"order":"desc"}},"_key"],"from":1,"size":3}}}`,
		`"date_histogram":{"field":"at","fixed_interval":"12h"},"aggs":{` + sums + `}`,
		`"date_histogram":{"field":"at","fixed_interval":"12h"},"aggs":{"first":{"bucket_sort":{"size":3}}}`,
		`"percentile_ranks":{"field":"ms","values":[1,50000]}`,
	} {
		body := `{"size":0,"aggs":{"a":{` + agg + `}}}`
		status, got := ours.send(t, "POST /_search", body)
		_, want := theirs.send(t, "POST /_search", body)
		if d := (comparison{rules: map[Rule]bool{}}).diff("", got["aggregations"], want["aggregations"]); status != http.StatusOK || d != "" {
			t.Errorf("%s: status %d, differs at %s\n%.200s", agg, status, d, marshal(want["error"]))
		}
	}
}
