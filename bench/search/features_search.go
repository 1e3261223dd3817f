package main

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
)

// queryExamples has the body of each type of query.
var queryExamples = map[string]string{
	"match_all":           `{}`,
	"match_none":          `{}`,
	"term":                `{"service.keyword":"payments"}`,
	"terms":               `{"http.status":[404,503,400]}`,
	"range":               `{"duration_ms":{"gte":100,"lt":900}}`,
	"prefix":              `{"http.path.keyword":"/api/v1/orders/1"}`,
	"wildcard":            `{"kubernetes.pod.keyword":"c*t-*"}`,
	"regexp":              `{"client_ip.keyword":"10\\.1[0-9]+\\..*"}`,
	"fuzzy":               `{"message":"conection"}`,
	"exists":              `{"field":"error.type"}`,
	"ids":                 `{"values":["d17","d90"]}`,
	"match":               `{"message":"slow deadlock table"}`,
	"match_phrase":        `{"message":"context deadline exceeded"}`,
	"match_phrase_prefix": `{"message":"connection res"}`,
	"match_bool_prefix":   `{"message":"payment auth"}`,
	"dis_max":             `{"queries":[{"match":{"message":"failed"}},{"match":{"error.stack_trace":"failed"}}]}`,
	"multi_match":         `{"query":"orders timeout","fields":["message","http.path"]}`,
	"bool":                `{"must":{"match":{"message":"query"}},"filter":{"term":{"level.keyword":"warn"}},"must_not":{"term":{"host.keyword":"node-01"}}}`,
	"constant_score":      `{"filter":{"term":{"level.keyword":"error"}}}`,
	"query_string":        `{"query":"level:error AND (deadlock OR refused) AND duration_ms:>10"}`,
	"simple_query_string": `{"query":"cache + orders -users","fields":["message"]}`,
}

// aggregationExamples has the body of each type of aggregation. A pipeline reads the averages m of the histogram h.
var aggregationExamples = map[string]string{
	"terms":               `{"field":"kubernetes.pod.keyword"}`,
	"date_histogram":      `{"field":"@timestamp","fixed_interval":"10m"}`,
	"auto_date_histogram": `{"field":"@timestamp","buckets":100}`,
	"histogram":           `{"field":"http.bytes","interval":1000}`,
	"range":               `{"field":"duration_ms","ranges":[{"to":10},{"from":10,"to":100},{"from":100}]}`,
	"date_range":          `{"field":"@timestamp","ranges":[{"to":"2025-01-01T12:00:00Z"},{"from":"2025-01-01T12:00:00Z"}]}`,
	"filter":              `{"term":{"level.keyword":"warn"}}`,
	"filters":             `{"filters":{"a":{"term":{"level.keyword":"warn"}},"b":{"match":{"message":"orders"}}}}`,
	"missing":             `{"field":"user_id"}`,
	"rare_terms":          `{"field":"user_id"}`,
	"multi_terms":         `{"terms":[{"field":"service.keyword"},{"field":"host.keyword"}]}`,
	"composite":           `{"size":500,"sources":[{"s":{"terms":{"field":"service.keyword"}}},{"l":{"terms":{"field":"level.keyword"}}}]}`,
	"categorize_text":     `{"field":"message"}`,
	"cardinality":         `{"field":"client_ip.keyword"}`,
	"percentiles":         `{"field":"duration_ms"}`,
	"percentile_ranks":    `{"field":"duration_ms","values":[50,500]}`,
	"min":                 `{"field":"duration_ms"}`,
	"max":                 `{"field":"@timestamp"}`,
	"sum":                 `{"field":"http.bytes"}`,
	"avg":                 `{"field":"duration_ms"}`,
	"value_count":         `{"field":"trace_id.keyword"}`,
	"stats":               `{"field":"http.bytes"}`,
	"extended_stats":      `{"field":"duration_ms"}`,
	"top_hits":            `{"size":3,"sort":[{"duration_ms":"desc"}]}`,
	"top_metrics":         `{"metrics":{"field":"duration_ms"},"sort":{"@timestamp":"desc"}}`,

	"derivative":      `{"buckets_path":"m"}`,
	"cumulative_sum":  `{"buckets_path":"m"}`,
	"serial_diff":     `{"buckets_path":"m"}`,
	"bucket_script":   `{"buckets_path":{"m":"m"},"script":"params.m * 2"}`,
	"bucket_selector": `{"buckets_path":{"m":"m"},"script":"params.m > 40"}`,
	"bucket_sort":     `{"sort":[{"m":"desc"}],"size":3}`,

	"avg_bucket":            `{"buckets_path":"h>m"}`,
	"min_bucket":            `{"buckets_path":"h>m"}`,
	"max_bucket":            `{"buckets_path":"h>m"}`,
	"sum_bucket":            `{"buckets_path":"h>m"}`,
	"stats_bucket":          `{"buckets_path":"h>m"}`,
	"extended_stats_bucket": `{"buckets_path":"h>m"}`,
	"percentiles_bucket":    `{"buckets_path":"h>m"}`,
}

// ownReferences are for the types that OpenSearch lacks.
var ownReferences = map[string]string{"aggregation top_metrics": "aggregation top_hits", "aggregation categorize_text": "search terms of many values"}

// dashboardRange is the last 18 hours. It ends after the last line; see lastHours.
var dashboardRange = timeRange(logsSpan/4, logsSpan+time.Minute)

// searchShapes are the uses of those types that cost differently. The names of those on another topic than logs begin with it.
var searchShapes = map[string]string{
	"the newest lines of a host":  `"size":100,"sort":[{"@timestamp":"desc"}],"query":{"term":{"host.keyword":"node-01"}}`,
	"a phrase with a number":      `"query":{"match_phrase":{"message":"completed with status 503"}}`,
	"a phrase of a stack trace":   `"query":{"match_phrase":{"error.stack_trace":"com.shop.cart.Pool.invoke"}}`,
	"a word in any field":         `"sort":[{"@timestamp":"desc"}],"query":{"query_string":{"query":"deadlock"}}`,
	"sort by a number":            `"size":100,"sort":[{"duration_ms":"desc"}]`,
	"a later page by a number":    `"size":100,"sort":[{"duration_ms":"desc"}],"search_after":[1500]`,
	"sort by a keyword":           `"size":100,"sort":["service.keyword",{"@timestamp":"desc"}]`,
	"highlight":                   `"size":100,"query":{"match":{"message":"timeout"}},"highlight":{"fields":{"message":{}}}`,
	"fields":                      `"size":500,"_source":false,"fields":["service","http.*"],"sort":[{"@timestamp":"desc"}]`,
	"collapse to few groups":      `"size":50,"collapse":{"field":"service.keyword"},"sort":[{"@timestamp":"desc"}]`,
	"collapse to many groups":     `"size":50,"collapse":{"field":"user_id"},"sort":[{"@timestamp":"desc"}]`,
	"max of all lines":            `"size":0,"aggs":{"a":{"max":{"field":"@timestamp"}}}`,
	"top_hits of each bucket":     aggregating(`"a":{"terms":{"field":"service.keyword","size":20},"aggs":{"t":{"top_hits":{"size":1,"sort":[{"@timestamp":"desc"}]}}}}`),
	"top_hits without a sort":     aggregating(`"a":{"terms":{"field":"service.keyword","size":20},"aggs":{"t":{"top_hits":{"size":1}}}}`),
	"terms of many values":        aggregating(`"a":{"terms":{"field":"http.path.keyword"}}`),
	"terms of whole messages":     aggregating(`"a":{"terms":{"field":"message.keyword"}}`),
	"terms by a sum":              aggregating(`"a":{"terms":{"field":"user_id","order":{"s":"desc"}},"aggs":{"s":{"sum":{"field":"http.bytes"}}}}`),
	"cardinality over time":       aggregating(`"a":{` + overTime + `,"aggs":{"c":{"cardinality":{"field":"user_id"}}}}`),
	"cardinality of few values":   aggregating(`"a":{"cardinality":{"field":"host.keyword"}}`),
	"a later page of a composite": aggregating(`"a":{"composite":{"size":1000,"after":{"u":500},"sources":[{"u":{"terms":{"field":"user_id"}}}]}}`),
	"docs: terms with a sum":      `"size":0,"aggs":{"a":{"terms":{"field":"service.keyword"},"aggs":{"s":{"sum":{"field":"http.bytes"}}}}}`,
	"docs: counting a word":       `"size":0,"track_total_hits":true,"query":{"match":{"message":"completed"}}`,
	"day-*: the newest lines":     `"size":100,"sort":[{"@timestamp":"desc"}]`,
	"day-*: the counts over time": `"size":0,"aggs":{"a":{` + overTime + `}}`,
}

func aggregating(aggs string) string {
	return `"size":0,"query":` + dashboardRange + `,"aggs":{` + aggs + `}`
}

// searchFeatures has a row for each type that has an example.
func searchFeatures() (all []feature) {
	add := func(name, topic, body string) {
		f := feature{name: name, covers: []string{name}, search: true, reference: openSearch, most: searchTarget, run: func(c *featureClient) error {
			text, err := c.find("POST /" + topic + "/_search?timeout=60s {" + body + "}")
			if err == nil && bytes.Contains(text, []byte(`"total":{"value":0,`)) && name != "query match_none" {
				err = fmt.Errorf("nothing matches: %.300s", text)
			}
			return err
		}}
		if own := ownReferences[name]; own != "" {
			f.reference, f.most = own, otherTarget
		}
		all = append(all, f)
	}
	for _, kind := range dsl.QueryTypes() {
		topic := logsIndex
		if kind == "ids" {
			topic = "docs"
		}
		if body := queryExamples[kind]; body != "" {
			add("query "+kind, topic, fmt.Sprintf(`"query":{%q:%s}`, kind, body))
		}
	}
	const averages = `"h":{` + overTime + `,"aggs":{"m":{"avg":{"field":"duration_ms"}}`
	for _, kind := range dsl.AggregationTypes() {
		body := aggregationExamples[kind]
		agg := fmt.Sprintf(`"a":{%q:%s}`, kind, body)
		switch {
		case body == "":
			continue
		case strings.Contains(body, `"h>m"`):
			agg = averages + "}}," + agg
		case strings.Contains(body, `"m"`):
			agg = averages + "," + agg + "}}"
		}
		add("aggregation "+kind, logsIndex, aggregating(agg))
	}
	for _, name := range slices.Sorted(maps.Keys(searchShapes)) {
		topic, _, other := strings.Cut(name, ":")
		if !other {
			topic = logsIndex
		}
		add("search "+name, topic, searchShapes[name])
	}
	return all
}
