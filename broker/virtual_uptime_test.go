package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// The faults and limits are those of bench/soak, and the sicknesses.
const (
	restartAfter = 2 * time.Second
	leastGap     = time.Second
	// Probes run every closePace from shortly before a fault until watchAfter has passed, and every quietPace otherwise.
	closePace  = 100 * time.Millisecond
	quietPace  = time.Minute
	watchAfter = 30 * time.Second
)

type weeklyFault struct {
	name   string
	weekly int
	strike func(victim *virtualNode)
}

var weeklyFaults = []weeklyFault{
	{"kill", 7, killAndRestart},
	{"hang", 7, func(n *virtualNode) {
		n.c.stall(n, true)
		time.Sleep(time.Second) // until its watchdog acts
		n.crash()
		n.c.stall(n, false)
		time.Sleep(restartAfter)
		n.start()
	}},
	{"cut", 7, func(n *virtualNode) {
		n.c.cutOff(n, true, true)
		time.Sleep(15 * time.Second)
		n.c.net.heal()
	}},
	{"roll", 7, func(victim *virtualNode) {
		for _, n := range victim.c.nodes {
			n.shutDown()
			n.start()
			n.c.awaitFullISRs()
		}
	}},
	{"kill_all", 1, func(victim *virtualNode) {
		nodes := victim.c.nodes
		for _, n := range nodes {
			n.crash()
		}
		time.Sleep(restartAfter)
		for _, n := range nodes {
			n.launch()
		}
		for _, n := range nodes {
			n.await()
		}
	}},
}

func killAndRestart(n *virtualNode) {
	n.crash()
	time.Sleep(restartAfter)
	n.start()
}

// TestVirtualUptime runs three brokers with their default timers through a week's faults, and adds up the gaps that clients
// see. With CHRONIK_VIRTUAL_TIME, the faults are spread over that time. Otherwise each kind strikes once, in quick succession.
func TestVirtualUptime(t *testing.T) {
	length, _ := time.ParseDuration(os.Getenv("CHRONIK_VIRTUAL_TIME"))
	faults := slices.Clone(weeklyFaults)
	for _, s := range sicknesses {
		faults = append(faults, weeklyFault{s.name, 2, func(n *virtualNode) {
			cure := s.begin(n)
			time.Sleep(30 * time.Second)
			cure()
		}})
	}
	var schedule []weeklyFault
	for _, f := range faults {
		schedule = append(schedule, slices.Repeat([]weeklyFault{f}, f.weekly)...)
	}
	allowedForEach := 7 * day / 1000 / time.Duration(len(schedule))
	if length == 0 {
		schedule = faults
	}
	chance := rand.New(rand.NewPCG(1, 1))
	chance.Shuffle(len(schedule), func(i, j int) { schedule[i], schedule[j] = schedule[j], schedule[i] })
	inBubble(t, func(t *testing.T) {
		c := startVirtual(t, 1, nil, func(o *Options) { o.strictWire = false }) // its checks would take a tenth of the time
		probes := c.uptimeProbes()
		began := time.Now()
		downtime := map[string]time.Duration{}
		var total time.Duration
		for i, f := range schedule {
			for due := began.Add(length * time.Duration(i+1) / time.Duration(len(schedule))); time.Now().Before(due); {
				time.Sleep(quietPace)
				if gap := watch(t, probes, func() {}); gap > 0 {
					t.Errorf("at %v, a gap of %v without a fault", time.Since(began), gap)
					total += gap
				}
			}
			victim := c.nodes[chance.IntN(len(c.nodes))]
			gap := watch(t, probes, func() {
				time.Sleep(time.Second)
				f.strike(victim)
				time.Sleep(watchAfter)
			})
			c.awaitFullISRs()
			downtime[f.name] += gap
			total += gap
			t.Logf("%v: %s of node %d, downtime %v", time.Since(began).Round(time.Minute), f.name, victim.id, gap.Round(time.Millisecond))
		}
		elapsed := time.Since(began)
		t.Logf("downtime in %v with %d faults: %v, an uptime of %.4f %%; by fault: %v",
			elapsed.Round(time.Minute), len(schedule), total.Round(time.Millisecond), 100-100*total.Seconds()/elapsed.Seconds(), downtime)
		if allowed := allowedForEach * time.Duration(len(schedule)); total > allowed {
			t.Errorf("99.9 %% of a week leaves %v for these faults", allowed)
		}
	})
}

func probeTopic(n *virtualNode) string { return fmt.Sprint("probe-", n.id) }

func (c *virtualCluster) awaitFullISRs() {
	c.t.Helper()
	c.eventually(time.Minute, "a replica is not in sync", func() bool {
		return !slices.ContainsFunc(c.running(), func(b *Broker) bool {
			return slices.ContainsFunc(c.nodes, func(n *virtualNode) bool { return len(b.partitionSeen(probeTopic(n), 0).ISR) < len(c.nodes) })
		})
	})
}

// uptimeProbe makes one attempt to be served.
type uptimeProbe func(context.Context) error

// uptimeProbes returns one for each node's partition, which writes a record and reads it, and one that commits an offset.
func (c *virtualCluster) uptimeProbes() (probes []uptimeProbe) {
	client := func(more ...kgo.Opt) *kgo.Client { // with the timeouts of docs/develop/applications.md
		client := c.kafka(append(more, kgo.ProduceRequestTimeout(800*time.Millisecond), kgo.RequestTimeoutOverhead(250*time.Millisecond),
			kgo.MetadataMinAge(closePace), kgo.RetryBackoffFn(func(int) time.Duration { return closePace }), kgo.FetchMaxWait(500*time.Millisecond))...)
		c.t.Cleanup(client.Close)
		return client
	}
	for _, n := range c.nodes {
		topic := probeTopic(n)
		c.create(topic, n.id)
		client := client(kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()), // a record needs two packets
			kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))
		next := int64(0)
		probes = append(probes, func(ctx context.Context) error {
			client.ResumeFetchTopics(topic)
			defer client.PauseFetchTopics(topic) // idle fetches would take most of the test's time
			written, err := client.ProduceSync(ctx, kgo.SliceRecord(make([]byte, 2000))).First()
			for err == nil && next <= written.Offset {
				client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
					if r.Offset != next {
						c.t.Errorf("%s: read offset %d, want %d", topic, r.Offset, next)
					}
					next = r.Offset + 1
				})
				err = ctx.Err()
			}
			return err
		})
	}
	admin := kadm.NewClient(client())
	topic := probeTopic(c.nodes[0])
	offset := int64(0)
	return append(probes, func(ctx context.Context) error {
		offset++
		return admin.CommitAllOffsets(ctx, "probe", kadm.Offsets{topic: {0: {Topic: topic, At: offset, LeaderEpoch: -1}}})
	})
}

// watch runs the probes during an action, until each has succeeded after it. It returns the sum of the gaps of the worst one.
func watch(t *testing.T, probes []uptimeProbe, action func()) time.Duration {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	acting, done := context.WithCancel(ctx)
	gaps := make([]time.Duration, len(probes))
	var running sync.WaitGroup
	for i, probe := range probes {
		running.Go(func() {
			for last := time.Now(); ; {
				err := probe(ctx)
				if err == nil {
					if gap := time.Since(last); gap > leastGap {
						gaps[i] += gap
					}
					last = time.Now()
				}
				if err == nil && acting.Err() != nil {
					return
				}
				if ended := deadline.Sleep(ctx, closePace); ended != nil {
					t.Errorf("probe %d is not served: %v", i, cmp.Or(err, errors.New("the fault has not ended")))
					return
				}
			}
		})
	}
	defer running.Wait() // also if the action ends the test
	defer done()
	action()
	done()
	running.Wait()
	return slices.Max(gaps)
}
