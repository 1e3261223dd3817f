package broker

import (
	"context"
	"fmt"
	"net"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// benchNode runs a node until the benchmark ends, and returns a client's handle on it.
func benchNode(b *testing.B) *kgo.Broker {
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			b.Fatal(err)
		}
		return l
	}
	o := Options{DataDir: b.TempDir(), Kafka: listen(), Peer: listen(), Config: map[string]string{
		"group.consumer.session.timeout.ms": "600000", "group.consumer.max.session.timeout.ms": "600000",
	}}
	ctx, cancel := context.WithCancel(context.Background())
	ready, done := make(chan struct{}), make(chan error, 1)
	go func() { done <- Run(ctx, o, func(*Broker) { close(ready) }) }()
	select {
	case <-ready:
	case err := <-done:
		b.Fatal(err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(o.Kafka.Addr().String()), kgo.RequestTimeoutOverhead(time.Minute))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		client.Close()
		cancel()
		if <-done != nil {
			b.Error("the node did not stop cleanly")
		}
	})
	return client.SeedBrokers()[0]
}

// reportCost runs work once on a fresh node, and reports the CPU time and the live heap for each of its n objects.
func reportCost(b *testing.B, n int, object string, work func(node *kgo.Broker) error) {
	read := func() (user, system time.Duration, heap int64) {
		var usage syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
			b.Fatal(err)
		}
		runtime.GC()
		runtime.GC() // the second one empties sync.Pools
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return time.Duration(usage.Utime.Nano()), time.Duration(usage.Stime.Nano()), int64(stats.HeapAlloc)
	}
	for range b.N {
		node := benchNode(b)
		user0, system0, heap0 := read()
		if err := work(node); err != nil {
			b.Fatal(err)
		}
		user, system, heap := read()
		b.ReportMetric(float64((user-user0).Microseconds())/float64(n), "user-µs/"+object)
		b.ReportMetric(float64((system-system0).Microseconds())/float64(n), "sys-µs/"+object)
		b.ReportMetric(float64(heap-heap0)/float64(n), "heap-B/"+object)
	}
}

func createOn(ctx context.Context, node *kgo.Broker, topic string, partitions int) error {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: int32(partitions), ReplicationFactor: 1}}
	resp, err := req.RequestWith(ctx, node)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

// onceAndTenfold returns the sizes of a growth benchmark. With -short it only checks that the benchmark works.
func onceAndTenfold(n int) []int {
	if testing.Short() {
		return []int{n / 10}
	}
	return []int{n, 10 * n}
}

// BenchmarkGrowthOfPartitions shows whether the cost of a partition depends on how many there are. Run it with
// -benchtime 1x.
func BenchmarkGrowthOfPartitions(b *testing.B) {
	for _, perTopic := range []int{1, 10, 1000} {
		for _, partitions := range onceAndTenfold(1000) {
			perTopic := min(perTopic, partitions)
			b.Run(fmt.Sprintf("pertopic=%d/partitions=%d", perTopic, partitions), func(b *testing.B) {
				reportCost(b, partitions, "partition", func(node *kgo.Broker) (err error) {
					for i := 0; i < partitions/perTopic && err == nil; i++ {
						err = createOn(b.Context(), node, fmt.Sprint("topic-", i), perTopic)
					}
					return err
				})
			})
		}
	}
}

// BenchmarkGrowthOfGroups does the same for groups of 100 members that share 100 partitions.
func BenchmarkGrowthOfGroups(b *testing.B) {
	const members = 100
	for _, groups := range onceAndTenfold(100) {
		b.Run(fmt.Sprintf("groups=%d", groups), func(b *testing.B) {
			reportCost(b, groups*members, "member", func(node *kgo.Broker) error {
				if err := createOn(b.Context(), node, "orders", members); err != nil {
					return err
				}
				var joins errgroup.Group
				joins.SetLimit(64)
				for i := range groups * members {
					joins.Go(func() error {
						req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
						req.Group, req.MemberID = fmt.Sprint("group-", i%groups), fmt.Sprintf("%022d", i)
						req.RebalanceTimeoutMillis, req.SubscribedTopicNames = 300_000, []string{"orders"}
						req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
						resp, err := req.RequestWith(b.Context(), node)
						if err != nil {
							return err
						}
						return kerr.ErrorForCode(resp.ErrorCode)
					})
				}
				return joins.Wait()
			})
		})
	}
}
