package search

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// overAMillion has each type of aggregation, over fields with a different value in each record.
var overAMillion = map[string]string{
	"terms":               `{"terms":{"field":"id"}}`,
	"terms, many":         `{"terms":{"field":"id","size":60000}}`,
	"terms by key":        `{"terms":{"field":"id","order":{"_key":"desc"}}}`,
	"terms by a metric":   `{"terms":{"field":"id","order":{"m":"desc"}},"aggs":{"m":{"avg":{"field":"n"}}}}`,
	"terms in terms":      `{"terms":{"field":"group","size":1000},"aggs":{"b":{"terms":{"field":"id"}}}}`,
	"rare_terms":          `{"rare_terms":{"field":"id"}}`,
	"multi_terms":         `{"multi_terms":{"terms":[{"field":"id"},{"field":"n"}]}}`,
	"categorize_text":     `{"categorize_text":{"field":"message"}}`,
	"composite":           `{"composite":{"size":10000,"sources":[{"a":{"terms":{"field":"id"}}},{"b":{"histogram":{"field":"n","interval":1}}}]}}`,
	"histogram":           `{"histogram":{"field":"n","interval":1}}`,
	"date_histogram":      `{"date_histogram":{"field":"at","fixed_interval":"1s"}}`,
	"auto_date_histogram": `{"auto_date_histogram":{"field":"at","buckets":20000},"aggs":{"b":{"cardinality":{"field":"id"}}}}`,
	"range":               `{"range":{"field":"n","ranges":[{"to":500000},{"from":1000}]},"aggs":{"b":{"terms":{"field":"id"}}}}`,
	"date_range":          `{"date_range":{"field":"at","ranges":[{"to":"now"},{"from":"1970-01-02"}]},"aggs":{"b":{"terms":{"field":"n"}}}}`,
	"filters":             `{"filters":{"filters":[{"exists":{"field":"n"}},{"prefix":{"id":"i"}}]},"aggs":{"b":{"terms":{"field":"id"}}}}`,
	"filter and missing":  `{"filter":{"match_all":{}},"aggs":{"b":{"missing":{"field":"none"},"aggs":{"c":{"rare_terms":{"field":"n"}}}}}}`,
	"cardinality":         `{"histogram":{"field":"n","interval":20},"aggs":{"b":{"cardinality":{"field":"id","precision_threshold":40000}}}}`,
	"percentiles":         `{"histogram":{"field":"n","interval":20},"aggs":{"b":{"percentiles":{"field":"n"}}}}`,
	"percentile_ranks":    `{"terms":{"field":"id","size":20000},"aggs":{"b":{"percentile_ranks":{"field":"n","values":[5]}}}}`,
	"top_hits":            `{"terms":{"field":"group","size":1000},"aggs":{"b":{"top_hits":{"size":100,"sort":["id"]}}}}`,
	"top_metrics":         `{"histogram":{"field":"n","interval":20},"aggs":{"b":{"top_metrics":{"metrics":{"field":"id"},"sort":{"n":"desc"}}}}}`,
	"metrics": `{"histogram":{"field":"n","interval":20},"aggs":{"a":{"min":{"field":"n"}},"b":{"max":{"field":"n"}},"c":{"sum":{"field":"n"}},
		"d":{"value_count":{"field":"id"}},"e":{"stats":{"field":"n"}},"f":{"extended_stats":{"field":"n"}}}}`,
	"pipelines": `{"histogram":{"field":"n","interval":20},"aggs":{"m":{"avg":{"field":"n"}},"a":{"derivative":{"buckets_path":"m"}},
		"b":{"cumulative_sum":{"buckets_path":"m"}},"c":{"serial_diff":{"buckets_path":"m"}},
		"d":{"bucket_script":{"buckets_path":{"m":"m"},"script":"params.m * 2"}},
		"e":{"bucket_selector":{"buckets_path":{"m":"m"},"script":"params.m > 2"}},"f":{"bucket_sort":{"sort":["m"]}}}}`,
	"pipelines of siblings": `{"histogram":{"field":"n","interval":20}},"b":{"avg_bucket":{"buckets_path":"a>_count"}},
		"c":{"min_bucket":{"buckets_path":"a>_count"}},"d":{"max_bucket":{"buckets_path":"a>_count"}},"e":{"sum_bucket":{"buckets_path":"a>_count"}},
		"f":{"stats_bucket":{"buckets_path":"a>_count"}},"g":{"extended_stats_bucket":{"buckets_path":"a>_count"}},
		"h":{"percentiles_bucket":{"buckets_path":"a>_count"}}`,
}

// TestAggregationsStayWithinTheBudget gives three nodes 512 MiB each. Every aggregation over a million different values is answered
// or refused within that memory, and no node works on for more than a second after the timeout.
func TestAggregationsStayWithinTheBudget(t *testing.T) {
	if !testutil.Full() {
		t.Skip("it needs the cores to itself: make test-full PACKAGES=./integration/search ONLY=Budget")
	}
	const records, limit = 1_000_000, 512 << 20
	t.Setenv("GOMEMLIMIT", "358MiB") // 70 % of the limit, from which a node derives its budgets
	c := startCluster(t, 3, "id:keyword,n:long,group:long,at:date,message:text", "search.cpu.percent=200")
	batch := make([]*kgo.Record, records/10)
	for first := 0; first < records; first += len(batch) {
		for i := range batch {
			n := first + i
			word := func(factor int) string {
				return strings.Map(func(digit rune) rune { return digit - '0' + 'k' }, fmt.Sprint(n*factor%1_000_003))
			}
			value := fmt.Appendf(nil, `{"id":"id-%s","n":%d,"group":%d,"at":%d,"message":"%s was %s by %s"}`, word(1), n, n%1000, 1e9+1000*n, word(7), word(11), word(13))
			batch[i] = &kgo.Record{Partition: int32(n % partitions), Value: value}
		}
		c.produce(t, batch)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	for _, n := range c.Nodes() {
		_, err := (&load{cluster: c}).caughtUp(ctx, n, 0)
		testutil.Must(t, err)
	}
	time.Sleep(15 * time.Second) // idle chunks are merged

	for i, name := range slices.Sorted(maps.Keys(overAMillion)) {
		for _, timeout := range []time.Duration{time.Minute, 300 * time.Millisecond} {
			body, n := fmt.Appendf(nil, `{"size":0,"aggs":{"a":%s}}`, overAMillion[name]), c.Nodes()[i%3]
			var a *answer
			var err error
			began := time.Now()
			peak := c.peakMemory(t, func() { a, err = ask(ctx, n, fmt.Sprintf("timeout=%dms", timeout.Milliseconds()), body) })
			took, outcome := time.Since(began), "answered"
			refused, _ := errors.AsType[*errRefused](err)
			switch {
			case refused != nil && (refused.status == http.StatusTooManyRequests || strings.Contains(refused.body, "search.max.")):
				outcome = fmt.Sprintf("refused: %.150s", refused.body)
			case err != nil:
				t.Errorf("%s: %.500v", name, err)
			case a.TimedOut:
				outcome = "timed out"
			case a.Shards.Failed > 0:
				t.Errorf("%s: %+v", name, a.Shards)
			}
			// A garbage collection may follow the search, so the check allows for some work.
			time.Sleep(min(timeout-took, 0) + time.Second)
			before := c.cpuTime(t)
			time.Sleep(500 * time.Millisecond)
			later := c.cpuTime(t) - before
			t.Logf("%s, timeout %v: %v, %d MiB, %s", name, timeout, took.Round(time.Millisecond), peak>>20, outcome)
			if peak > limit || took > timeout+time.Second || later > 250*time.Millisecond {
				t.Errorf("%s exceeds a limit; after the search, the nodes worked for %v", name, later)
			}
		}
	}
}

// peakMemory returns the most anonymous memory that any node had during work.
func (c *cluster) peakMemory(t *testing.T, work func()) (peak uint64) {
	ctx, stop := context.WithCancel(t.Context())
	var watching sync.WaitGroup
	watching.Go(func() {
		for ok := true; ok; ok = deadline.Sleep(ctx, 10*time.Millisecond) == nil {
			for _, n := range c.Nodes() {
				status, err := processOf(t, n).NewStatus()
				if err != nil {
					t.Error(err)
				}
				peak = max(peak, status.RssAnon)
			}
		}
	})
	work()
	stop()
	watching.Wait()
	return peak
}

func (c *cluster) cpuTime(t *testing.T) (all time.Duration) {
	for _, n := range c.Nodes() {
		stat, err := processOf(t, n).Stat()
		testutil.Must(t, err)
		all += time.Duration(stat.CPUTime() * float64(time.Second))
	}
	return all
}

func processOf(t *testing.T, n *fleet.Node) procfs.Proc {
	p, err := procfs.NewProc(n.Process().PID())
	if err != nil {
		t.Error(err)
	}
	return p
}
