package broker

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const day = 24 * time.Hour

// TestVirtualWeek runs a broker with its default timers through a week of virtual time. The state that a job leaves in
// the first minute expires on time, and no sooner. Long-lived clients are always served within a second, no leader is
// elected, and nothing accumulates.
//
// Every heartbeat is simulated, so `make test` runs only the beginning, and `make week` all of it. Restarts would reset the
// age of a producer, so the faults are in TestVirtualUptime.
func TestVirtualWeek(t *testing.T) {
	length, err := time.ParseDuration(cmp.Or(os.Getenv("CHRONIK_VIRTUAL_TIME"), "10m"))
	if err != nil {
		t.Fatal(err)
	}
	pace := min(time.Hour, length/2)
	inBubble(t, func(t *testing.T) {
		c := startVirtualOf(t, 1, 1, nil, func(o *Options) { o.Join, o.BootstrapExpect = nil, 1 })
		c.create("t", 1)
		client := c.kafka(kgo.DefaultProduceTopic("t"))
		defer client.Close()
		member := c.join("steady", "t")
		defer member.leave()
		remains, began := c.runJob(kadm.NewClient(client)), time.Now()
		n := c.node(1)
		epoch := n.partition("t", 0).LeaderEpoch
		var first holdings
		for visit := 1; time.Since(began) < length; visit++ {
			time.Sleep(pace)
			age := time.Since(began).Round(time.Minute)
			client.Produce(t.Context(), kgo.StringRecord(strconv.Itoa(visit)), nil)
			c.eventually(time.Second, fmt.Sprintf("at %v a record is not written, read and committed", age), func() bool {
				return n.committed("steady", "t") == int64(visit)
			})
			if assigned, lost, _ := member.state(); assigned != 1 || lost != 0 || n.partition("t", 0).LeaderEpoch != epoch {
				t.Fatalf("at %v the member was assigned %d times and lost %d times: %+v", age, assigned, lost, n.partition("t", 0))
			}
			for _, r := range remains {
				if there := r.there(); !there && age < r.lasts || there && age > r.lasts+time.Hour {
					t.Fatalf("%s should last %v; there at %v: %v", r.what, r.lasts, age, there)
				}
			}
			if seconds := (&testNode{t: t, b: n.b}).metric("chronik_log_scrub_age_seconds"); seconds > (7 * day).Seconds() {
				t.Fatalf("at %v the last scrub is %v s ago", age, seconds)
			}
			now := held()
			first = cmp.Or(first, now)
			if now.goroutines > first.goroutines+20 || now.heapMiB > first.heapMiB+16 {
				t.Fatalf("at %v the process holds %+v, and at first %+v", age, now, first)
			}
			if visit == 1 || age%day == 0 {
				t.Logf("%v: %+v", age, now)
			}
		}
	})
}

// remnant is something that brokers keep for a time after its last use.
type remnant struct {
	what  string
	lasts time.Duration
	there func() bool
}

// runJob writes a record in a transaction, commits an offset, and never returns.
func (c *virtualCluster) runJob(admin *kadm.Client) []remnant {
	ctx := c.t.Context()
	must := func(err error) {
		if err != nil {
			c.t.Helper()
			c.t.Fatal(err)
		}
	}
	c.create("job", 1)
	job := c.kafka(kgo.TransactionalID("job"), kgo.DefaultProduceTopic("job"))
	defer job.Close()
	must(job.BeginTransaction())
	must(job.ProduceSync(ctx, kgo.StringRecord("done")).FirstErr())
	must(job.EndTransaction(ctx, kgo.TryCommit))
	must(admin.CommitAllOffsets(ctx, "job", kadm.Offsets{"job": {0: {Topic: "job", At: 1, LeaderEpoch: -1}}}))
	return []remnant{
		{"a producer", day, func() bool {
			described, err := admin.DescribeProducers(ctx, kadm.TopicsSet{"job": {0: {}}})
			must(cmp.Or(err, described["job"].Partitions[0].Err))
			return len(described.SortedProducers()) > 0
		}},
		{"a transactional id", 7 * day, func() bool {
			listed, err := admin.ListTransactions(ctx, nil, nil)
			must(err)
			return len(listed) > 0
		}},
		{"an offset", 7 * day, func() bool { return c.node(1).committed("job", "job") == 1 }},
		{"a record", 7 * day, func() bool {
			starts, err := admin.ListStartOffsets(ctx, "job")
			must(cmp.Or(err, starts.Error()))
			return starts["job"][0].Offset == 0
		}},
	}
}

// holdings measures the resources of the whole process and its node's disk.
type holdings struct{ goroutines, heapMiB int }

func held() holdings {
	var memory runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&memory)
	return holdings{runtime.NumGoroutine(), int(memory.HeapAlloc >> 20)}
}
