package integration

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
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
	testutil.SkipUnlessFull(t, "bench-stalls")
	for _, c := range []struct {
		name, protocol string
		member         groupMember
	}{
		{"java", "range", javaMember}, {"java", "consumer", javaMember},
		{"librdkafka", "range", librdkafkaMember}, {"librdkafka", "consumer", librdkafkaMember},
	} {
		t.Run(c.name+" "+c.protocol+" busy", func(t *testing.T) { measureStalls(t, c.member, c.protocol, false) })
		t.Run(c.name+" "+c.protocol+" quiet", func(t *testing.T) { measureStalls(t, c.member, c.protocol, true) })
	}
}

// measureStalls runs one consumer. With quiet, only the partition of the partitioned node gets records, so the consumer's
// fetches wait at the other nodes, and its other requests wait behind them.
func measureStalls(t *testing.T, member groupMember, protocol string, quiet bool) {
	const bar, cutFor, partitions = 3 * time.Second, 6 * time.Second, 3
	f, err := fleet.New(fleet.Options{Binary: brokerBinary(t), Dir: t.TempDir()})
	testutil.Must(t, err)
	t.Cleanup(func() { _ = f.Close() })
	testutil.Must(t, f.Start(t.Context()))
	g, seen := watchGroup(t, f.Bootstrap(), partitions), &gaps{last: map[string]time.Time{}, longest: map[string]time.Duration{}}
	defer g.stopWriting()
	defer member(g, protocol, func(what string, partition int32, _ int64) {
		if what == "read" {
			seen.note(fmt.Sprint("read ", partition))
		}
	})()
	defer watchCommits(t, f, g.name, seen)()
	for _, victim := range f.Nodes() {
		g.await(func(ctx context.Context) error { return victim.Check(ctx) })
		_, err := g.adm.ElectLeaders(t.Context(), kadm.ElectPreferredReplica, nil)
		testutil.Must(t, err)
		reads, want := "read", partitions
		if quiet {
			led := partitionLedBy(g, f, victim.ID)
			g.only.Store(&led)
			reads, want = fmt.Sprint("read ", led), 1
		}
		time.Sleep(8 * time.Second) // the member has joined, and has found the leaders again
		seen.take("")
		cutAt := time.Now()
		for _, other := range f.Others(victim.ID) {
			f.Links().SetBoth(victim.ID, other.ID, fleet.Condition{Cut: true})
		}
		time.Sleep(cutFor)
		read, readFrom := seen.take(reads)
		commit, committed := seen.take("commit")
		f.Links().Heal()
		t.Logf("node %d: reads stall for %.2f s, commits for %.2f s", victim.ID, read.Seconds(), commit.Seconds())
		if readFrom != want || committed != 1 || max(read, commit) > bar {
			t.Errorf("after the partition at %s: above the bar of %v, or not all is read (%d partitions) and committed",
				cutAt.Format(time.StampMilli), bar, readFrom)
			for _, n := range f.Nodes() {
				t.Logf("node %d:\n%s", n.ID, n.LogTail(30))
			}
		}
	}
}

func partitionLedBy(g *watchedGroup, f *fleet.Fleet, node int32) (led int32) {
	g.await(func(ctx context.Context) error {
		all, err := f.Topic(ctx, g.name)
		for _, p := range all {
			if p.Leader == node {
				led = p.Partition
				return nil
			}
		}
		return fmt.Errorf("node %d leads none of %+v: %v", node, all, err)
	})
	return led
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
