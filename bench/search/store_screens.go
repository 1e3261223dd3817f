package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/bench/bar"
)

// screen is what a user looks at, which may take several requests.
type screen struct {
	name string
	show func(*screenClient) error
	read *bar.Bar // the percentage of the index that it may read after a restart with an empty page cache; may be nil
}

// window is a time range in Unix milliseconds.
type window struct {
	name      string
	from, end int64
	all       bool // the console then sends no range
}

// screens returns the screens for lines that end at a time. recent is the number of a line from about a minute before that.
func screens(target string, end time.Time, recent int) (all []screen) {
	last := func(d time.Duration) int64 { return end.Add(-d).UnixMilli() }
	const linesPerTrace = 3.5
	recentTrace := traceID(int(float64(recent) / linesPerTrace))
	for _, w := range []window{
		{"15 minutes", last(15 * time.Minute), end.UnixMilli(), false},
		{"a day", last(24 * time.Hour), end.UnixMilli(), false},
		{"all time", logsBegin.Add(-6 * time.Hour).UnixMilli(), end.UnixMilli(), true},
	} {
		add := func(name string, show func(*screenClient) error) {
			all = append(all, screen{name: name + ", " + w.name, show: show})
		}
		console := func(name string, c consoleSearch) {
			c.target, c.window = target, w
			add(name, c.show)
		}
		console("the console's first page", consoleSearch{})
		console("a word and a facet", consoleSearch{text: "timeout", service: "payments"})
		console("a trace id", consoleSearch{text: recentTrace})
		all[len(all)-1].read = bar.AtMost(5)
		console("a rare word", consoleSearch{text: "PaymentDeclinedException"})
		console("a common word", consoleSearch{text: "request"})
		console("a phrase", consoleSearch{text: `"connection reset by peer"`})
		console("a pod's name", consoleSearch{text: podName("checkout", 0)})
		console("`*declined*`", consoleSearch{text: "*declined*"})
		panel := grafanaPanel{target, w}
		add("Grafana's logs panel", panel.logs)
		add("Grafana's log volume", panel.volume)
		add("Grafana's top paths", panel.topPaths)
		add("Grafana's p95 over time", panel.percentile)
	}
	return all
}

// consoleSearch sends the requests of internal/api/console/web/src/search.
type consoleSearch struct {
	target string
	window
	text    string
	service string // the value that is selected in that facet; may be empty
}

// query is the console's queryOf. Without selected, it leaves out the selected value.
func (s consoleSearch) query(selected bool) string {
	var filters []string
	if selected && s.service != "" {
		filters = append(filters, s.selection())
	}
	if typed := s.text; typed != "" {
		if first := typed[0] | 0x20; first >= 'a' && first <= 'z' { // the word may be unfinished
			typed += "*"
		}
		filters = append(filters, fmt.Sprintf(`{"bool":{"should":[{"query_string":{"query":%q,"default_operator":"AND"}},`+
			`{"term":{"_key":%q}}]}}`, typed, strings.Trim(s.text, `"`)))
	}
	if !s.all {
		filters = append(filters, fmt.Sprintf(`{"range":{"@timestamp":{"gte":%d,"format":"epoch_millis"}}}`, s.from))
	}
	return `{"bool":{"filter":[` + strings.Join(filters, ",") + `],"must_not":[]}}`
}

func (s consoleSearch) selection() string {
	if s.service == "" {
		return ""
	}
	return fmt.Sprintf(`{"bool":{"should":[{"term":{"service.keyword":%q}}]}}`, s.service)
}

// show asks for the rows, the times of the first and last match if the range has no start, and then the overview.
func (s consoleSearch) show(c *screenClient) error {
	offset := "_offset"
	if c.server.foreign {
		offset = "_doc"
	}
	_, err := c.search(s.target, fmt.Sprintf(`"sort":[{"@timestamp":"desc"},{%q:"desc"}],"size":50,"query":%s`, offset, s.query(true)))
	if err != nil {
		return err
	}
	bounds := []int64{s.from, s.end - 1}
	for i := 0; s.all && i < len(bounds); i++ {
		order := []string{"asc", "desc"}[i]
		times, err := c.search(s.target, fmt.Sprintf(`"query":%s,"size":1,"_source":false,"sort":[{"@timestamp":%q}]`, s.query(true), order))
		if err != nil {
			return err
		}
		if len(times) > 0 {
			bounds[i] = times[0]
		}
	}
	_, err = c.search(s.target, `"query":`+s.query(false)+`,"size":0,"aggs":{`+s.overview(bounds[0], bounds[1])+`}`)
	return err
}

func (s consoleSearch) overview(first, last int64) string {
	within := func(name, selection, inner string) string {
		return fmt.Sprintf(`%q:{"filter":{"bool":{"filter":[%s],"must_not":[]}},"aggs":{"inner":{%s}}}`, name, selection, inner)
	}
	facets := []string{"level.keyword", "service.keyword", "region.keyword", "method.keyword"}
	if strings.Contains(s.target, "*") {
		facets = slices.Insert(facets, 0, "_index")
	}
	var aggs []string
	for at, field := range facets {
		selection, size := s.selection(), 5
		if field == "service.keyword" && selection != "" {
			selection, size = "", 6
		}
		aggs = append(aggs, within(strconv.Itoa(at), selection, fmt.Sprintf(`"terms":{"field":%q,"size":%d}`, field, size)))
	}
	step := interval(last-first, 120, "1s 2s 5s 10s 30s 1m 2m 5m 10m 30m 1h 3h 6h 12h 24h")
	first, last = first/step*step, last/step*step
	timeline := fmt.Sprintf(`"date_histogram":{"field":"@timestamp","fixed_interval":"%dms","min_doc_count":0,`+
		`"extended_bounds":{"min":%d,"max":%d},"hard_bounds":{"min":%[2]d,"max":%[4]d}},"aggs":{"by":{"terms":{"field":%q,"size":8}}}`,
		step, first, last, last+step, facets[0])
	return strings.Join(append(aggs, within("timeline", s.selection(), timeline)), ",")
}

// interval returns the first of steps, in milliseconds, that divides a span into fewer than the given number of buckets.
func interval(span, buckets int64, steps string) (ms int64) {
	for step := range strings.FieldsSeq(steps) {
		d, _ := time.ParseDuration(step) // the lists are constants
		ms = d.Milliseconds()
		if span/ms < buckets {
			break
		}
	}
	return ms
}

// grafanaPanel sends the requests of Grafana's Elasticsearch data source, for a panel that is 1,200 pixels wide.
type grafanaPanel struct {
	target string
	window
}

func (p grafanaPanel) query() string {
	return fmt.Sprintf(`"query":{"bool":{"filter":[{"range":{"@timestamp":{"format":"epoch_millis","gte":%d,"lte":%d}}},`+
		`{"query_string":{"analyze_wildcard":true,"query":"*"}}]}}`, p.from, p.end)
}

func (p grafanaPanel) overTime() string {
	step := interval(p.end-p.from, 1200, "1s 2s 5s 10s 15s 20s 30s 1m 2m 5m 10m 15m 20m 30m 1h 2h 3h 6h 12h 24h")
	return fmt.Sprintf(`"date_histogram":{"extended_bounds":{"max":%d,"min":%d},"field":"@timestamp","fixed_interval":"%dms",`+
		`"format":"epoch_millis","min_doc_count":0}`, p.end, p.from, step)
}

func (p grafanaPanel) logs(c *screenClient) error {
	return c.multiSearch(p.target, `"aggs":{"1":{`+p.overTime()+`}},"docvalue_fields":["@timestamp"],"highlight":{"fields":{"*":{}},`+
		`"fragment_size":2147483647,"post_tags":["@/HIGHLIGHT@"],"pre_tags":["@HIGHLIGHT@"]},`+p.query()+`,"script_fields":{},`+
		`"size":500,"sort":[{"@timestamp":{"order":"desc","unmapped_type":"boolean"}},{"_doc":{"order":"desc"}}]`)
}

func (p grafanaPanel) volume(c *screenClient) error {
	return c.multiSearch(p.target, `"aggs":{"2":{"aggs":{"3":{`+p.overTime()+`}},"terms":{"field":"level.keyword","min_doc_count":0,`+
		`"missing":"unknown","order":{"_count":"desc"},"size":500}}},`+p.query()+`,"size":0`)
}

func (p grafanaPanel) topPaths(c *screenClient) error {
	return c.multiSearch(p.target, `"aggs":{"2":{"terms":{"field":"path.keyword","min_doc_count":1,"order":{"_count":"desc"},`+
		`"size":10}}},`+p.query()+`,"size":0`)
}

func (p grafanaPanel) percentile(c *screenClient) error {
	return c.multiSearch(p.target, `"aggs":{"2":{"aggs":{"1":{"percentiles":{"field":"duration_ms","percents":[95]}}},`+
		p.overTime()+`}},`+p.query()+`,"size":0`)
}

// screenClient sends the requests of one visit, and notes their time and their answers. A body has no braces around it.
type screenClient struct {
	ctx    context.Context
	server *storeServer
	*visit
}

// storeAnswer is the part of a response that is compared.
type storeAnswer struct {
	Status   int                  // in _msearch
	TimedOut bool                 `json:"timed_out"`
	Shards   struct{ Failed int } `json:"_shards"`
	Hits     struct {
		Total any
		Hits  []struct {
			Index string `json:"_index"`
			ID    string `json:"_id"`
			Sort  []any
		}
	}
	Aggregations map[string]any
}

// search returns the times of the hits.
func (c *screenClient) search(target, body string) (times []int64, err error) {
	var a storeAnswer
	err = c.post("/"+target+"/_search?allow_partial_search_results=true", `{"timeout":"`+storeTimeout+`",`+body+`}`, &a)
	return c.note(a), err
}

func (c *screenClient) multiSearch(target, body string) error {
	var all struct{ Responses [1]storeAnswer }
	header := fmt.Sprintf(`{"ignore_unavailable":true,"index":%q,"search_type":"query_then_fetch"}`, target)
	err := c.post("/_msearch?max_concurrent_shard_requests=5", header+"\n"+`{"timeout":"`+storeTimeout+`",`+body+"}\n", &all)
	if err == nil && all.Responses[0].Status != http.StatusOK {
		err = fmt.Errorf("_msearch: %.500s", c.server.response.Bytes())
	}
	c.note(all.Responses[0])
	return err
}

func (c *screenClient) post(path, body string, into any) error {
	began := time.Now()
	text, err := c.server.call(c.ctx, http.MethodPost, path, []byte(body))
	c.wall += time.Since(began)
	c.longest = max(c.longest, time.Since(began))
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// errorBound is an estimate that depends on the order in which chunks finish.
var errorBound = regexp.MustCompile(`doc_count_error_upper_bound:\S+`)

// note adds an answer to the visit, and returns the times of its hits. Without aggregations, the total is a lower bound
// that depends on the order in which chunks finish.
func (c *screenClient) note(a storeAnswer) (times []int64) {
	for _, h := range a.Hits.Hits {
		ms, _ := h.Sort[0].(float64)
		times = append(times, int64(ms))
	}
	if len(a.Hits.Hits) == 0 && a.Aggregations == nil {
		c.total = a.Hits.Total
	}
	if a.Aggregations == nil {
		a.Hits.Total = nil
	}
	c.incomplete = c.incomplete || a.TimedOut || a.Shards.Failed > 0
	c.exact += errorBound.ReplaceAllString(fmt.Sprintln(a.Hits, a.Aggregations), "")
	c.counts += fmt.Sprintln(times, docCounts(a.Aggregations))
	return times
}

// docCounts returns the keys and counts of the buckets in a part of a response that are not empty.
func docCounts(part any) any {
	switch part := part.(type) {
	case []any:
		var buckets []any
		for _, b := range part {
			if b.(map[string]any)["doc_count"] != 0.0 {
				buckets = append(buckets, docCounts(b))
			}
		}
		return buckets
	case map[string]any:
		counts := map[string]any{}
		for name, value := range part {
			_, isObject := value.(map[string]any)
			if name != "values" && name != "meta" && (isObject || name == "buckets" || name == "key" || name == "doc_count") {
				counts[name] = docCounts(value)
			}
		}
		return counts
	}
	return part
}
