package queues

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// createQueue creates a topic, and configures the group of the same name.
func (s *site) createQueue(name string, partitions int, configs ...string) {
	s.administer(fmt.Sprint("topic create ", name, " --partitions ", partitions))
	testutil.Must(s.t, fleet.AlterGroup(s.bounded(), s.client(), name, append(configs, "share.auto.offset.reset=earliest")...))
}

func (s *site) awaitMembers(group string, want int) {
	admin := kadm.NewClient(s.client())
	s.eventually(func() error {
		groups, err := admin.DescribeShareGroups(s.bounded(), group)
		assigned := slices.DeleteFunc(groups[group].Members, func(m kadm.ShareGroupMember) bool { return len(m.Assignment) == 0 })
		if len(assigned) != want {
			return errors.Join(err, fmt.Errorf("%d of %d members of %s have partitions", len(assigned), want, group))
		}
		return nil
	})
}

// TestEqualWorkersFinishTogether lets workers take one job each in every round, so that the outcome does not depend on the
// machine's speed. None may be without a job before the last fifth of the backlog.
func TestEqualWorkersFinishTogether(t *testing.T) {
	const rounds = 25
	s := startSite(t, t.TempDir())
	for partitions := 1; partitions <= 6; partitions++ {
		groups := map[string][]*kgo.Client{}
		for workers := 1; workers <= 8; workers++ {
			name := fmt.Sprintf("p%d-w%d", partitions, workers)
			s.createQueue(name, partitions)
			for range workers {
				groups[name] = append(groups[name], s.client(kgo.ShareGroup(name), kgo.ConsumeTopics(name), kgo.ShareMaxRecords(1)))
			}
		}
		var all errgroup.Group
		for name, workers := range groups {
			s.awaitMembers(name, len(workers))
			s.produce(name, jobs("job", rounds*len(workers))...)
			ctx := s.bounded()
			all.Go(func() error {
				for round := range rounds * 4 / 5 {
					for i, w := range workers {
						if got := w.PollRecords(ctx, 1); got.NumRecords() != 1 {
							return fmt.Errorf("%s: worker %d has no job in round %d: %w", name, i, round, got.Err())
						}
						w.MarkAcks(kgo.AckAccept)
					}
				}
				return nil
			})
		}
		testutil.Must(t, all.Wait())
		var closing sync.WaitGroup
		for _, workers := range groups {
			for _, w := range workers {
				closing.Go(w.Close)
			}
		}
		closing.Wait()
	}
}

// TestHungWorkerDelaysJobsByOneLock has three workers and three partitions. A job that the hung worker has fetched waits for its
// lock to expire, and must then be delivered for the second and last time.
func TestHungWorkerDelaysJobsByOneLock(t *testing.T) {
	s := startSite(t, t.TempDir())
	clients := s.hangingClients()
	workers := map[string][]worker{}
	printed := func(name string) (all []string) {
		for _, w := range workers[name] {
			all = append(all, w.accepted()...)
		}
		return all
	}
	for name, start := range clients {
		s.createQueue(name, 3, "share.record.lock.duration.ms=15000")
		workers[name] = []worker{start(name), start(name), start(name)}
	}
	want := jobs("job", 30)
	for name := range clients {
		s.awaitMembers(name, 3)
		s.produce(name, "hangs")
		s.eventually(func() error { return lacking(name, printed(name), []string{"hangs:1"}) })
		s.produce(name, want...)
	}
	for name := range clients {
		s.eventually(func() error {
			var inTime []string
			for _, job := range printed(name) {
				value, delivery, _ := strings.Cut(job, ":")
				if (delivery == "1" && value != "hangs") || delivery == "2" {
					inTime = append(inTime, value)
				}
			}
			return lacking(name, inTime, append(want, "hangs"))
		})
	}
}

// TestABacklogInOnePartitionIsNotHeldUpByEmptyBrokers has a worker of each client, on three brokers. A client that asks one
// broker at a time would need a second for each job, and so longer than the test waits, if the two empty brokers held it.
func TestABacklogInOnePartitionIsNotHeldUpByEmptyBrokers(t *testing.T) {
	s := startSite(t, t.TempDir())
	clients := s.hangingClients()
	clients["java"] = func(name string) worker { return s.hangingJava(name, "record_limit") }
	producer := s.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	workers := map[string]worker{}
	var want []string
	for name, start := range clients {
		s.createQueue(name, 3)
		want = nil
		var records []*kgo.Record
		for _, job := range jobs("job", int(2*timeout/time.Second)) {
			records = append(records, &kgo.Record{Topic: name, Value: []byte(job)})
			want = append(want, job+":1")
		}
		testutil.Must(t, producer.ProduceSync(s.bounded(), records...).FirstErr())
		workers[name] = start(name)
	}
	for name, w := range workers {
		s.eventually(func() error { return lacking(name, w.accepted(), want) })
	}
}

// hangingClients returns the functions that start a worker for the topic and group of a name, which takes one job at a time.
func (s *site) hangingClients() map[string]func(name string) worker {
	brokers := strings.Join(s.Bootstrap(), ",")
	return map[string]func(name string) worker{
		"java": func(name string) worker { return s.hangingJava(name, "batch_optimized") },
		"python": func(name string) worker {
			config := fmt.Sprintf(`{"bootstrap.servers": %q, "group.id": %q}`, brokers, name)
			return s.launch(exec.CommandContext(s.bounded(), cacheDir+"/venv/bin/python", "hanging.py", name, config))
		},
		"franz": s.hangingFranz,
	}
}

func (s *site) hangingJava(name, acquireMode string) worker {
	return s.launch(exec.CommandContext(s.bounded(), "java", "-Xmx128m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", cacheDir+"/jars/*", "Hanging.java", name, strings.Join(s.Bootstrap(), ","), acquireMode))
}

// hangingFranz behaves as hanging.py does.
func (s *site) hangingFranz(name string) worker {
	client := s.client(kgo.ShareGroup(name), kgo.ConsumeTopics(name), kgo.ShareMaxRecords(1), kgo.FetchMaxWait(500*time.Millisecond))
	var mu sync.Mutex // guards printed
	var printed []string
	var running sync.WaitGroup
	running.Go(func() {
		for ctx := s.t.Context(); ctx.Err() == nil; {
			for r := range client.PollRecords(ctx, 1).RecordsAll() {
				job := fmt.Sprintf("%s:%d", r.Value, r.DeliveryCount())
				mu.Lock()
				printed = append(printed, job)
				mu.Unlock()
				if job == "hangs:1" {
					return
				}
				r.Ack(kgo.AckAccept)
			}
		}
	})
	s.t.Cleanup(running.Wait)
	return worker{accepted: func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(printed)
	}}
}
