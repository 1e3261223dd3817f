package integration

import (
	"context"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testutil"
)

// gaps keeps the longest time between two events of each name.
type gaps struct {
	mu      sync.Mutex
	last    map[string]time.Time
	longest map[string]time.Duration
}

func (g *gaps) note(name string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if last, ok := g.last[name]; ok {
		g.longest[name] = max(g.longest[name], time.Since(last))
	}
	g.last[name] = time.Now()
}

// take returns the longest gap of the names with a prefix since the last call, including gaps that are still open.
func (g *gaps) take(prefix string) (longest time.Duration, names int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for name, last := range g.last {
		if strings.HasPrefix(name, prefix) {
			longest, names = max(longest, g.longest[name], time.Since(last)), names+1
			delete(g.longest, name)
		}
	}
	return longest, names
}

// TestTimingsOfStalls partitions each node from the others in turn, so each client loses its leader, its coordinator
// and the controller. It measures the time between two records of a partition, and between two committed offsets.
func TestTimingsOfStalls(t *testing.T) {
	if os.Getenv("CHRONIK_TIMINGS") == "" {
		t.Skip("a benchmark: make bench-stalls")
	}
	const bar, cutFor, topic = 3 * time.Second, 6 * time.Second, "orders"
	for _, c := range []struct {
		name, protocol string
		member         groupMember
	}{
		{"java", "range", javaMember}, {"java", "consumer", javaMember},
		{"librdkafka", "range", librdkafkaMember}, {"librdkafka", "consumer", librdkafkaMember},
	} {
		t.Run(c.name+" "+c.protocol, func(t *testing.T) {
			f, err := fleet.New(fleet.Options{Binary: brokerBinary(t), Dir: t.TempDir()})
			testutil.Must(t, err)
			t.Cleanup(func() { _ = f.Close() })
			testutil.Must(t, f.Start(t.Context()))
			g, seen := watchGroup(t, f.Bootstrap(), 3), &gaps{last: map[string]time.Time{}, longest: map[string]time.Duration{}}
			defer g.stopWriting()
			defer c.member(g, c.protocol, func(what string, partition int32, _ int64) {
				if what == "read" {
					seen.note("read " + string('0'+partition))
				}
			})()
			defer watchCommits(t, f, topic, seen)()
			for _, victim := range f.Nodes() {
				g.await(func(ctx context.Context) error { return victim.Check(ctx) })
				_, err := g.adm.ElectLeaders(t.Context(), kadm.ElectPreferredReplica, nil)
				testutil.Must(t, err)
				time.Sleep(8 * time.Second) // the member has joined, and has found the leaders again
				seen.take("")
				for _, other := range f.Others(victim.ID) {
					f.Links().SetBoth(victim.ID, other.ID, fleet.Condition{Cut: true})
				}
				time.Sleep(cutFor)
				read, partitions := seen.take("read")
				commit, committed := seen.take("commit")
				f.Links().Heal()
				t.Logf("node %d: reads stall for %.2f s, commits for %.2f s", victim.ID, read.Seconds(), commit.Seconds())
				if partitions != 3 || committed != 1 || max(read, commit) > bar {
					t.Errorf("above the bar of %v, or not all is read (%d partitions) and committed", bar, partitions)
				}
			}
		})
	}
}

// watchCommits notes each time that the committed offsets of a group have advanced.
func watchCommits(t *testing.T, f *fleet.Fleet, group string, seen *gaps) (stop func()) {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(f.Bootstrap()...), kgo.DialTimeout(300*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))
	testutil.Must(t, err)
	var highest int64
	return repeatUntilStopped(t, admin.Close, func(ctx context.Context) {
		time.Sleep(50 * time.Millisecond)
		offsets, _ := admin.FetchOffsets(ctx, group) // a failure shows as a gap
		var sum int64
		offsets.Each(func(o kadm.OffsetResponse) { sum += o.At })
		if sum > highest {
			highest = sum
			seen.note("commit")
		}
	})
}
