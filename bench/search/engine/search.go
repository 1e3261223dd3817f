package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/integration/corpus"
)

const match = `{"query":{"match":{"description":%q}}%s}`

// kinds are the measured searches. Those without a query take longer, so they run fewer times.
var kinds = []struct {
	name  string
	times int // at most
	body  string
}{
	{"match, all counted", 1000, `,"track_total_hits":true`},
	{"match", 1000, ``},
	{"newest", 1000, `,"sort":[{"_timestamp":"desc"}]`},
	{"newest, all counted", 1000, `,"sort":[{"_timestamp":"desc"}],"track_total_hits":true`},
	{"date_histogram", 50, `{"size":0,"aggs":{"a":{"date_histogram":{"field":"_timestamp","fixed_interval":"1h"}}}}`},
	{"terms, few values", 50, `{"size":0,"aggs":{"a":{"terms":{"field":"section","size":10}}}}`},
	{"terms, many values", 50, `{"size":0,"aggs":{"a":{"terms":{"field":"depends","size":10}}}}`},
}

// measured is the cost of one kind of search.
type measured struct {
	Name  string  `json:"name"`
	Times int     `json:"times"`
	CPU   float64 `json:"cpu_ms"`
	P50   float64 `json:"p50_ms"`
	P99   float64 `json:"p99_ms"`
	Found int64   `json:"found"`
}

func search(dir, queries string, times int) error {
	text, err := os.ReadFile(queries)
	if err != nil {
		return err
	}
	set, err := open("packages", dir)
	if err != nil {
		return err
	}
	defer set.Close(context.Background())
	config, err := mapping.ParseConfig(map[string]string{mapping.KeyFields: corpus.PackageFields, mapping.KeyKey: "true"})
	if err != nil {
		return err
	}
	s := &searcher{set: set, mapping: mapping.NewMapping(config)}
	words := strings.Split(strings.TrimSpace(string(text)), "\n")
	for _, k := range kinds {
		n := min(k.times, times)
		ask := func(i int) (int64, error) {
			if strings.HasPrefix(k.body, "{") {
				return s.search(k.body)
			}
			return s.search(fmt.Sprintf(match, words[i%len(words)], k.body))
		}
		for i := range min(n, 50) { // warm up, because first reads cost more
			if _, err := ask(i); err != nil {
				return err
			}
		}
		done := measured{Name: k.name, Times: n}
		took, began := make([]float64, n), cpuTime()
		for i := range n {
			start := time.Now()
			found, err := ask(i)
			if err != nil {
				return err
			}
			done.Found += found
			took[i] = time.Since(start).Seconds() * 1000
		}
		done.CPU = (cpuTime() - began).Seconds() * 1000 / float64(n)
		slices.Sort(took)
		done.P50, done.P99 = took[n/2], took[n*99/100]
		if err := print(done); err != nil {
			return err
		}
	}
	return print(map[string]float64{"rss_mib": memory("VmRSS"), "anonymous_mib": memory("RssAnon")})
}

type searcher struct {
	set     *chunk.Set
	mapping *mapping.Mapping
}

// search runs a search as a node does, without reading the hits' records, and returns the number of matches.
func (s *searcher) search(body string) (int64, error) {
	search, err := dsl.ParseSearch([]byte(body), dsl.DefaultLimits(), time.Now())
	if err != nil {
		return 0, err
	}
	plan, err := exec.NewPlan(search, "packages", s.mapping, exec.DefaultLimits())
	if err != nil {
		return 0, err
	}
	view, err := s.set.Acquire(0, math.MaxInt64)
	if err != nil {
		return 0, err
	}
	defer view.Release()
	shared := exec.NewStatistics()
	if plan.NeedsStatistics() {
		err = each(view, func(c *exec.Chunk) error {
			one, err := plan.Statistics(context.Background(), c)
			if err == nil {
				shared.Merge(one)
			}
			return err
		})
		if err != nil {
			return 0, err
		}
	}
	found := plan.Nothing()
	err = each(view, func(c *exec.Chunk) error {
		if plan.Prune(c.Info) || plan.Done(found, c.Info) {
			return nil
		}
		one, err := plan.Run(context.Background(), c, shared, found.Last())
		if err != nil {
			return err
		}
		found, err = exec.Merge(context.Background(), search, found, one)
		if err != nil {
			return err
		}
		return found.Trim(context.Background(), search, exec.DefaultLimits())
	})
	if err != nil {
		return 0, err
	}
	_, err = exec.Aggregations(context.Background(), search, exec.DefaultLimits(), found)
	return found.Total, err
}

func each(view *chunk.View, do func(*exec.Chunk) error) error {
	for _, part := range view.Parts {
		r, err := part.Open(context.Background())
		if err != nil {
			return err
		}
		c := &exec.Chunk{Snapshot: r, Fields: part.Fields, Learned: part.Mapping.Learned()}
		c.Info = exec.Info{
			Topic: "packages", Base: part.Base, End: part.End, MinTimestamp: part.MinTimestamp, MaxTimestamp: part.MaxTimestamp, Untimed: part.Untimed,
		}
		if err := do(c); err != nil {
			r.Close()
			return err
		}
		if err := r.Close(); err != nil {
			return err
		}
	}
	return nil
}
