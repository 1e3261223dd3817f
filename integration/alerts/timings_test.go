package alerts

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestTimingsOfAlerts measures the CPU time of a node with 50 alerts, each for 30 services, on a day of lines. The lines reach an
// hour into the future, so that every window is full without a producer, whose cost would be measured too.
func TestTimingsOfAlerts(t *testing.T) {
	testutil.SkipUnlessFull(t, "bench-alerts")
	const lines, day, period = 10_000_000, 24 * time.Hour, 2 * 58 * time.Second // two evaluations of each
	s := newSite(t, "oncall")
	s.start(1, "--set", "search.cpu.percent=200", "--set", "search.yield.ms=10000") // to index the lines sooner
	s.chronik("topic create logs --partitions 4 -c search.enable=true")
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Bootstrap()...), kgo.DefaultProduceTopic("logs"))
	testutil.Must(t, err)
	defer client.Close()
	rng := rand.New(rand.NewPCG(1, 0))
	words := strings.Fields("timeout refused reset denied overflow deadlock expired missing corrupt slow")
	levels := strings.Fields("error warn warn info info info info info info info")
	first := time.Now().Add(time.Hour - day)
	for i := range lines {
		value := fmt.Appendf(nil, `{"@timestamp":%q,"level":%q,"service":"service-%d","host":"host-%d","status":%d,"message":"request %x for user %d ended: %s after %d ms"}`,
			first.Add(time.Duration(i)*(day/lines)).UTC().Format("2006-01-02T15:04:05.000Z"), levels[rng.IntN(len(levels))], rng.IntN(30), rng.IntN(200),
			200+100*rng.IntN(4), rng.Uint64(), rng.IntN(100_000), words[rng.IntN(len(words))], rng.IntN(5000))
		client.Produce(t.Context(), &kgo.Record{Value: value}, nil)
	}
	testutil.Must(t, client.Flush(t.Context()))
	testutil.Eventually(t, 15*time.Minute, "the lines are not indexed", func() bool {
		time.Sleep(time.Second)
		var got struct{ Count int }
		return s.up().Get(t.Context(), "/logs/_count", &got) == nil && got.Count == lines
	})
	percent := func(d time.Duration) float64 {
		before, err := s.up().Metric(t.Context(), "process_cpu_seconds_total")
		testutil.Must(t, err)
		time.Sleep(d)
		after, err := s.up().Metric(t.Context(), "process_cpu_seconds_total")
		testutil.Must(t, err)
		return 100 * (after - before) / d.Seconds()
	}
	time.Sleep(time.Minute) // for merges
	t.Logf("without alerts: %.2f %% of a core", percent(30*time.Second))
	began := time.Now()
	s.send(http.MethodPost, "http://"+s.up().HTTP+"/v1/alerts/preview", `{"topics":["logs"],"above":130,"by":"service"}`)
	t.Logf("a preview over all lines: %v", time.Since(began))
	queries := []string{"level:error", "level:(error OR warn) WORD", "status:>=500 WORD", `"ended: WORD"`, "WORD"}
	for _, above := range []int{130, 100_000} { // hundreds of alerts change at the first, and none fires at the second
		for i := range 50 {
			query := strings.ReplaceAll(queries[i%5], "WORD", words[i/5])
			s.send(http.MethodPut, fmt.Sprintf("http://%s/v1/searches/%d", s.up().HTTP, i), fmt.Sprintf(`{"topics":["logs"],"query":%q,"window":"5m","above":%d,"by":"service","notify":"oncall"}`, query, above))
		}
		time.Sleep(15 * time.Second)
		t.Logf("50 alerts above %d: %.2f %% of a core; %d messages so far", above, percent(period), len(s.Accepted("oncall")))
		var list struct {
			Searches []struct {
				Last struct {
					Count int
					Error string
				} `json:"last_evaluation"`
			}
		}
		testutil.Must(t, s.up().Get(t.Context(), "/v1/searches", &list))
		for _, one := range list.Searches {
			if one.Last.Count == 0 {
				t.Fatalf("a search has counted nothing: %s", one.Last.Error)
			}
		}
	}
}
