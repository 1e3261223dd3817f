package main

import (
	"fmt"
	"time"
)

// peerRequest is one question in the query languages of Elasticsearch and VictoriaLogs. The answer to one whose name begins with
// "counting" is a number, which the benchmark compares.
type peerRequest struct{ name, body, logsQL string }

func newestRequest(name, query, filter string) peerRequest {
	return peerRequest{name, `"size":100,"track_total_hits":false,"sort":[{"@timestamp":"desc"}],"query":` + query,
		filter + " | sort by (_time desc) limit 100"}
}

func countRequest(name, query, filter string) peerRequest {
	return peerRequest{"counting " + name, `"size":0,"track_total_hits":true,"query":` + query, filter + " | stats count() n"}
}

func topRequest(name, field, logsField string) peerRequest {
	return peerRequest{name, fmt.Sprintf(`"size":0,"aggs":{"a":{"terms":{"field":"%s.keyword"}}}`, field), "* | top 10 by (" + logsField + ")"}
}

// between returns the filters for the times in [from, end).
func between(from, end time.Time) (query, filter string) {
	return timeRange(from.Sub(logsBegin), end.Sub(logsBegin)), fmt.Sprintf("_time:[%s, %s)", from.Format(time.RFC3339), end.Format(time.RFC3339))
}

// generatedRequests are the twelve requests for generated lines.
func generatedRequests(lines int, podField, pod string) []peerRequest {
	const phrase = `{"match_phrase":{"message":"connection reset by peer"}}`
	trace := traceID(lines / 10)
	recent, recentFilter := between(logsBegin.Add(peersSpan-15*time.Minute), logsBegin.Add(peersSpan+time.Minute))
	return []peerRequest{
		newestRequest("the newest 100", `{"match_all":{}}`, "*"),
		newestRequest("the newest 100 of a pod", fmt.Sprintf(`{"term":{"%s.keyword":%q}}`, podField, pod), fmt.Sprintf("{%s=%q}", podField, pod)),
		newestRequest("a rare word", `{"match":{"message":"424242"}}`, "424242"),
		newestRequest("a trace id", fmt.Sprintf(`{"term":{"trace_id.keyword":%q}}`, trace), "trace_id:="+trace),
		newestRequest("the newest 100 with a phrase", phrase, `"connection reset by peer"`),
		countRequest("a common word", `{"match":{"message":"completed"}}`, "completed"),
		countRequest("a phrase", phrase, `"connection reset by peer"`),
		countRequest("a substring", `{"wildcard":{"message":"*eclined*"}}`, `~"eclined"`),
		countRequest("errors of 15 minutes", `{"bool":{"filter":[{"term":{"level.keyword":"error"}},`+recent+`]}}`, recentFilter+" level:=error"),
		{"counts over time by service", `"size":0,"aggs":{"a":{` + overTime + `,"aggs":{"s":{"terms":{"field":"service.keyword","size":20}}}}}`,
			"* | stats by (_time:10m, service) count()"},
		topRequest("the top paths", "path", "path"),
		{"p95 over time", `"size":0,"aggs":{"a":{` + overTime + `,"aggs":{"m":{"percentiles":{"field":"duration_ms","percents":[95]}}}}}`,
			"* | stats by (_time:10m) quantile(0.95, duration_ms)"},
	}
}
