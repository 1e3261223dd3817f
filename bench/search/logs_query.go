package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"
)

// queryClass is a kind of search over log lines.
type queryClass struct {
	name  string
	times int // how many searches are measured
	// body returns a search without its braces. No two are alike, or there are many different ones.
	body func(rng *rand.Rand) string
}

var queryClasses = []queryClass{
	{"word", 600, func(rng *rand.Rand) string {
		words := strings.Fields("timeout deadlock cache refused payment exhausted rejected slow orders coupons expired")
		return fmt.Sprintf(`"query":{"match":{"message":%q}}`, words[rng.IntN(len(words))])
	}},
	{"phrase", 200, func(rng *rand.Rand) string {
		phrases := []string{
			"connection reset by peer", "context deadline exceeded", "slow query", "rate limit exceeded", "cache miss",
			"query on table orders", "circuit breaker is open", "completed with status 503",
		}
		return fmt.Sprintf(`"query":{"match_phrase":{"message":%q}}`, phrases[rng.IntN(len(phrases))])
	}},
	{"newest 500", 200, func(rng *rand.Rand) string {
		service := fmt.Sprintf(`{"term":{"service.keyword":%q}}`, pick(rng, services))
		return `"size":500,"sort":[{"@timestamp":"desc"}],"query":{"bool":{"filter":[` + service + `,` +
			someHours(rng) + `]}}`
	}},
	{"range", 600, func(rng *rand.Rand) string {
		from := 1000 + rng.IntN(40_000)
		return fmt.Sprintf(`"query":{"range":{"http.bytes":{"gte":%d,"lt":%d}}}`, from, from+100+rng.IntN(10_000))
	}},
	{"histogram", 200, func(rng *rand.Rand) string { return aggregation(rng, overTime) }},
	{"top terms", 60, func(rng *rand.Rand) string {
		fields := []string{"service", "host", "kubernetes.pod", "level"}
		return aggregation(rng, fmt.Sprintf(`"terms":{"field":"%s.keyword"}`, fields[rng.IntN(len(fields))]))
	}},
	{"mean over time", 40, func(rng *rand.Rand) string {
		return aggregation(rng, overTime+`,"aggs":{"m":{"avg":{"field":"duration_ms"}}}`)
	}},
	{"p95 over time", 20, func(rng *rand.Rand) string {
		return aggregation(rng, overTime+`,"aggs":{"m":{"percentiles":{"field":"duration_ms","percents":[95]}}}`)
	}},
}

const overTime = `"date_histogram":{"field":"@timestamp","fixed_interval":"10m"}`

func aggregation(rng *rand.Rand, definition string) string {
	return `"size":0,"query":` + lastHours(rng) + `,"aggs":{"a":{` + definition + `}}`
}

// someHours is half of the day, from a random millisecond.
func someHours(rng *rand.Rand) string {
	from := time.Duration(rng.Int64N(int64(logsSpan / 2)))
	return timeRange(from, from+logsSpan/2)
}

// lastHours is a dashboard's time range: the last 6 to 18 hours. It ends after the last line, because OpenSearch 3.5
// fails with an exception if a date histogram with a metric has lines after its range.
func lastHours(rng *rand.Rand) string {
	return timeRange(logsSpan/4+time.Duration(rng.Int64N(int64(logsSpan/2))), logsSpan+time.Minute)
}

func timeRange(from, to time.Duration) string {
	return fmt.Sprintf(`{"range":{"@timestamp":{"gte":%d,"lt":%d,"format":"epoch_millis"}}}`,
		logsBegin.Add(from).UnixMilli(), logsBegin.Add(to).UnixMilli())
}

// checkedSearches is how many searches of each class must give the same counts on both servers.
const checkedSearches = 10

// counts returns the total, the number of hits and the buckets' counts for the first searches of a class.
func (s *logServer) counts(ctx context.Context, c queryClass) (all []string, err error) {
	rng := rand.New(rand.NewPCG(4, 4))
	for range checkedSearches {
		body := `{"track_total_hits":true,` + c.body(rng) + `}`
		text, err := s.searchLogs(ctx, body)
		if err != nil {
			return nil, err
		}
		var a struct {
			Hits struct {
				Total struct{ Value int }
				Hits  []struct{}
			}
			Aggregations map[string]struct {
				Buckets []struct {
					Key   any
					Count int `json:"doc_count"`
				}
			}
		}
		if err := json.Unmarshal(text, &a); err != nil {
			return nil, fmt.Errorf("%s: %w", body, err)
		}
		buckets := a.Aggregations["a"].Buckets
		for len(buckets) > 0 && buckets[0].Count == 0 { // OpenSearch can add an empty one before the range of the query
			buckets = buckets[1:]
		}
		all = append(all, fmt.Sprintf("%s: total %d, %d hits, buckets %v", body, a.Hits.Total.Value, len(a.Hits.Hits), buckets))
	}
	return all, nil
}

// searchLogs returns a complete response. The request cache is off in the settings of OpenSearch's index.
func (s *logServer) searchLogs(ctx context.Context, body string) ([]byte, error) {
	text, err := s.call(ctx, http.MethodPost, "/"+logsIndex+"/_search", []byte(body))
	if head := text[:min(len(text), 300)]; err == nil &&
		!(bytes.Contains(head, []byte(`"timed_out":false`)) && bytes.Contains(head, []byte(`"failed":0`))) {
		err = fmt.Errorf("%s: incomplete response: %s", body, head)
	}
	return text, err
}

// searchCPU returns the mean CPU time of the searches that a seed gives.
func (s *logServer) searchCPU(ctx context.Context, c queryClass, seed uint64) (time.Duration, error) {
	rng := rand.New(rand.NewPCG(5, seed))
	used, err := s.cpuOf(func() error {
		for range c.times {
			if _, err := s.searchLogs(ctx, "{"+c.body(rng)+"}"); err != nil {
				return err
			}
		}
		return nil
	})
	return used / time.Duration(c.times), err
}
