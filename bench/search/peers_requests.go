package main

import (
	"fmt"
	"time"
)

// peerRequest is one question in the query languages of Elasticsearch and VictoriaLogs. All servers must give the same number
// for those whose names begin with "counting".
type peerRequest struct{ name, body, logsQL string }

func (l *peerLines) requests() []peerRequest {
	newest := func(name, query, filter string) peerRequest {
		return peerRequest{name, `"size":100,"track_total_hits":false,"sort":[{"@timestamp":"desc"}],"query":` + query,
			filter + " | sort by (_time desc) limit 100"}
	}
	count := func(name, query, filter string) peerRequest {
		return peerRequest{"counting " + name, `"size":0,"track_total_hits":true,"query":` + query, filter + " | stats count() n"}
	}
	const phrase = `{"match_phrase":{"message":"connection reset by peer"}}`
	from, end, trace := peersSpan-15*time.Minute, peersSpan+time.Minute, traceID(l.count/10)
	recent := fmt.Sprintf("_time:[%s, %s)", logsBegin.Add(from).Format(time.RFC3339), logsBegin.Add(end).Format(time.RFC3339))
	return []peerRequest{
		newest("the newest 100", `{"match_all":{}}`, "*"),
		newest("the newest 100 of a pod", fmt.Sprintf(`{"term":{"%s.keyword":%q}}`, l.podField, l.pod), fmt.Sprintf("{%s=%q}", l.podField, l.pod)),
		newest("a rare word", `{"match":{"message":"424242"}}`, "424242"),
		newest("a trace id", fmt.Sprintf(`{"term":{"trace_id.keyword":%q}}`, trace), "trace_id:="+trace),
		newest("the newest 100 with a phrase", phrase, `"connection reset by peer"`),
		count("a common word", `{"match":{"message":"completed"}}`, "completed"),
		count("a phrase", phrase, `"connection reset by peer"`),
		count("a substring", `{"wildcard":{"message":"*eclined*"}}`, `~"eclined"`),
		count("errors of 15 minutes", `{"bool":{"filter":[{"term":{"level.keyword":"error"}},`+timeRange(from, end)+`]}}`, recent+" level:=error"),
		{"counts over time by service", `"size":0,"aggs":{"a":{` + overTime + `,"aggs":{"s":{"terms":{"field":"service.keyword","size":20}}}}}`,
			"* | stats by (_time:10m, service) count()"},
		{"the top paths", `"size":0,"aggs":{"a":{"terms":{"field":"path.keyword"}}}`, "* | top 10 by (path)"},
		{"p95 over time", `"size":0,"aggs":{"a":{` + overTime + `,"aggs":{"m":{"percentiles":{"field":"duration_ms","percents":[95]}}}}}`,
			"* | stats by (_time:10m) quantile(0.95, duration_ms)"},
	}
}
