package broker

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

func TestVirtualShareLocks(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		c.mustProduce("t", nil, time.Second, numbers(10)...)
		c.node(1).b.openQueue(t, "", "t", "share.record.lock.duration.ms=15000", "share.delivery.count.limit=10")
		a, b := c.worker("a", "t"), c.worker("b", "t")
		a.expect(4, "0-3/1", "0", "1", "2", "3")
		b.expect(4, "4-7/1")
		b.ackFails("INVALID_RECORD_STATE", 3, 4, ackAccept)
		b.ackFails("INVALID_RECORD_STATE", 7, 8, ackAccept)
		b.ackFails("INVALID_REQUEST", 4, 7, ackAccept, ackAccept)
		b.ackFails("INVALID_REQUEST", 4, 7, 5)
		b.ack(4, 7, ackAccept) // none of these has changed anything
		b.ackFails("INVALID_RECORD_STATE", 4, 7, ackAccept)

		// An acknowledgment that comes after its lock has expired must not finish the next delivery (KAFKA-18084).
		time.Sleep(10 * time.Second)
		a.ack(0, 1, ackRenew)
		time.Sleep(6 * time.Second)
		b.expect(2, "2-3/2")
		a.ackFails("INVALID_RECORD_STATE", 2, 3, ackAccept)
		a.ack(0, 1, ackAccept)

		// The old connection of a member closes after its new one has a session (KAFKA-19950).
		again := c.worker("b", "t")
		again.expect(10, "8-9/1")
		testutil.Must(t, b.conn.Close())
		a.expect(10, "")
		again.ack(2, 3, ackAccept, ackRelease)
		testutil.Must(t, again.conn.Close())
		time.Sleep(time.Second)
		a.expect(10, "3-3/3 8-9/2")

		// A backoff doubles, is never cut short, and blocks no other record.
		c.node(1).b.configureQueue(t, "", "share.retry.backoff.ms=2000")
		a.ack(3, 3, ackRelease)
		a.ack(8, 9, ackRelease)
		began := time.Now()
		c.mustProduce("t", nil, time.Second, "10")
		for _, want := range []struct {
			ranges string
			after  time.Duration
		}{{"10-10/1", 0}, {"8-9/3", 4 * time.Second}, {"3-3/4", 8 * time.Second}} {
			if got, after := a.fetch(10, 10*time.Second), time.Since(began).Round(time.Second); got != want.ranges || after != want.after {
				t.Errorf("%s after %v, want %+v", got, after, want)
			}
		}
		a.ack(3, 3, ackRelease)
		c.node(1).b.configureQueue(t, "", "share.retry.backoff.ms=0")
		a.expect(10, "3-3/5")
	})
}

// The state ends inside a batch (KAFKA-18494), and the deposed leader still gets acknowledgments.
func TestVirtualShareFailover(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		c.mustProduce("t", nil, time.Second, numbers(10)...)
		c.node(1).b.openQueue(t, "", "t")
		a := c.worker("a", "t")
		a.expect(7, "0-6/1")
		a.ack(1, 3, ackAccept, ackRelease, ackAccept)
		c.cutOff(c.node(1), true, true)
		if code := a.tryAck(4, 4, ackAccept); code == "" {
			t.Error("a leader without a quorum has confirmed an acknowledgment")
		}
		c.node(1).crash()
		c.net.heal()
		a = c.worker("a", "t")
		a.expect(0, "")
		a.ackFails("INVALID_RECORD_STATE", 5, 6, ackAccept)
		a.expect(100, "0-0/1 2-2/2 4-9/1", "0", "2", "4", "5", "6", "7", "8", "9")
	})
}

// A follower cannot tell whether the client has seen a later election, so it must not send the client anywhere.
func TestVirtualShareFollowerNamesNoLeader(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		c.node(1).b.openQueue(t, "", "t")
		w := c.workerAt(2, "a", "t")
		fetched := w.ask(w.request(1, 0), 2).(*kmsg.ShareFetchResponse).Topics[0].Partitions[0]
		acked := w.ask(w.ackRequest(0, 0, ackAccept), 2).(*kmsg.ShareAcknowledgeResponse).Topics[0].Partitions[0]
		notLeader := kerr.NotLeaderForPartition.Code
		if fetched.ErrorCode != notLeader || acked.ErrorCode != notLeader || fetched.CurrentLeader.LeaderID != -1 || acked.CurrentLeader.LeaderID != -1 {
			t.Errorf("fetch: %+v\nacknowledgment: %+v", fetched, acked)
		}
	})
}

func TestVirtualShareDeliversReusedOffsets(t *testing.T) {
	for name, lose := range map[string]func(c *virtualCluster){
		"power loss": func(c *virtualCluster) {
			c.node(1).boots++
			c.node(1).endRun(powerLost, (*memfs.FS).CrashLoseAll)
			c.node(1).start()
		},
		"unclean election": func(c *virtualCluster) {
			c.node(1).crash()
			c.node(2).start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(t *testing.T, c *virtualCluster) {
				topic := &raftmeta.CreateTopic{ID: [16]byte{7}, Name: "u", Assignments: [][]int32{{1, 2}}, Config: map[string]string{
					"flush.mode": "os", "min.insync.replicas": "1", "unclean.leader.election.enable": "true",
				}}
				testutil.Must(t, c.node(1).b.propose(t.Context(), "create", topic))
				c.node(1).b.openQueue(t, "", "u", "errors.deadletterqueue.topic.name=dlq.missing")
				c.mustProduce("u", nil, 10*time.Second, "kept")
				c.node(2).shutDown()
				c.mustProduce("u", nil, time.Minute, numbers(2000)...)
				a := c.worker("a", "u")
				a.expect(2000, "0-1999/1")
				a.ack(0, 1998, ackAccept)
				a.ack(1999, 1999, ackReject)
				lose(c)
				first := c.mustProduce("u", nil, 10*time.Minute, slices.Repeat([]string{"new"}, 3000)...)
				if first > 1 {
					t.Fatalf("the log has lost nothing: it continues at %d", first)
				}
				c.eventually(5*time.Second, "the lag leaves out the new records", func() bool {
					return c.node(3).b.queueState("", "u").Lag(0, first+3000) == 3000
				})
				c.worker("a", "u").expect(2, fmt.Sprintf("%d-%d/1", first, first+1), "new", "new")
				discarded := 0.0
				for _, b := range c.running() {
					discarded += (&testNode{t: t, b: b}).metric("chronik_share_discarded_records_total")
				}
				if discarded != 1 {
					t.Errorf("%v of the lost records count as discarded, want the one whose dead letter was owed", discarded)
				}
			})
		})
	}
}

// The leader crashes before the reject is stored, before the letter is written, and before that is stored.
func TestVirtualDeadLettersSurvive(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		// Each step addresses one leader, so leadership must not return to a restarted node in the middle of a step.
		c := startVirtual(t, 1, map[string]string{"auto.leader.rebalance.enable": "false"})
		c.create("t", 1)
		leader := func() *virtualNode { return c.node(c.leader("t")) }
		owes := func(want int64, why string) {
			t.Helper()
			time.Sleep(8 * time.Second) // longer than the pause between two attempts
			if got := leader().b.queueState("", "t").Owed(); got != want {
				t.Fatalf("%s: %d letters are owed, want %d", why, got, want)
			}
		}
		failOver := func(old *virtualNode) {
			old.crash()
			c.net.heal()
			time.Sleep(5 * time.Second)
			old.start()
			c.settled("t", time.Minute)
		}
		alter := func(key, value string) {
			change := raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{{Key: key, Value: value}}}
			testutil.Must(t, leader().b.propose(t.Context(), "alter", &raftmeta.SetTopicConfig{ID: [16]byte{7}, Change: change}))
		}
		c.mustProduce("t", nil, time.Second, "a", "b")
		leader().b.openQueue(t, "", "t", config.DeadLetterTopic+"=dlq", "errors.deadletterqueue.copy.record.enable=true", "share.delivery.count.limit=2")
		a, old := c.worker("a", "t"), leader()
		a.expect(2, "0-1/1")
		c.cutOff(old, true, true)
		a.ackFails("REQUEST_TIMED_OUT", 0, 0, ackReject)
		failOver(old)

		a = c.worker("a", "t")
		a.expect(2, "0-1/1")
		a.ack(0, 1, ackReject, ackRelease)
		a.expect(2, "1-1/2")
		a.ack(1, 1, ackRelease)
		a.expect(2, "")
		owes(2, "the topic is missing")
		failOver(leader())
		old = leader()
		testutil.Must(t, old.b.propose(t.Context(), "create", &raftmeta.CreateTopic{
			ID: [16]byte{7}, Name: "dlq", Assignments: [][]int32{{old.id}},
			Config: map[string]string{"max.message.bytes": "200", "cleanup.policy": "compact"},
		}))
		owes(2, "the topic has not opted in")
		alter(config.DeadLetterTarget, "true")
		owes(2, "the topic is compacted")
		alter("cleanup.policy", "delete")
		owes(2, "the topic is too small")

		old.disk.OnOp(func(op memfs.Op) error {
			if op.Kind == memfs.OpWrite && strings.Contains(op.Name, "dlq-0") && strings.HasSuffix(op.Name, ".log") {
				c.cutOff(old, true, true)
			}
			return nil
		})
		alter("max.message.bytes", "1000")
		time.Sleep(6 * time.Second)
		if end := old.hosted("dlq").Replica.Offsets().End; end != 2 {
			t.Fatalf("the isolated leader has written %d letters", end)
		}
		failOver(old)
		owes(0, "the topic works")
		letters := []string{
			`"a" topic=t partition=0 offset=0 group=q delivery.count=1 message=Offset rejected by client.`,
			`"b" topic=t partition=0 offset=1 group=q delivery.count=2 message=Offset delivery count exceeded the threshold.`,
		}
		if got := c.worker("reader", "dlq").deadLetters("dlq"); !slices.Equal(got, slices.Repeat(letters, 2)) {
			t.Errorf("dead letters:\n%s", strings.Join(got, "\n"))
		}
	})
}

// A leader whose disk fills up hands over while a worker rejects its jobs. A confirmed rejection must lead to a dead letter, and
// any other job must be delivered again.
func TestVirtualDeadLettersDuringAFullLeadersHandOver(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		const jobs = 100
		old := c.node(c.leader("t"))
		testutil.Must(t, old.b.propose(t.Context(), "create", &raftmeta.CreateTopic{
			ID: [16]byte{7}, Name: "dlq", Assignments: [][]int32{{1, 2, 3}}, Config: map[string]string{config.DeadLetterTarget: "true"},
		}))
		c.mustProduce("t", nil, time.Second, numbers(jobs)...)
		old.b.openQueue(t, "", "t", config.DeadLetterTopic+"=dlq")
		w := c.worker("a", "t")
		w.expect(jobs, "0-99/1")
		w.ack(0, 0, ackReject)
		usage, err := old.disk.Usage("/")
		testutil.Must(t, err)
		old.disk.SetCapacity(usage.Total - usage.Free + 64<<20)
		filler, err := old.disk.OpenFile("/filler", os.O_CREATE|os.O_RDWR)
		testutil.Must(t, err)
		testutil.Must(t, errors.Join(filler.Preallocate(63<<20), filler.Close()))

		confirmed, code := int64(1), ""
		for ; confirmed < jobs; confirmed++ {
			code = w.tryAck(confirmed, confirmed, ackReject)
			if code != "" {
				break
			}
			time.Sleep(50 * time.Millisecond)
		}
		if code != kerr.NotLeaderForPartition.Message || c.leader("t") == old.id {
			t.Fatalf("acknowledgment %d ends with %q, and node %d leads", confirmed, code, c.leader("t"))
		}
		w = c.worker("a", "t")
		w.expect(jobs, fmt.Sprintf("%d-99/1", confirmed))
		w.ack(confirmed, jobs-1, ackReject)
		c.eventually(time.Minute, "dead letters are still owed", func() bool { return old.b.queueState("", "t").Start() == jobs })
		letters := strings.Join(c.worker("reader", "dlq").deadLetters("dlq"), "\n")
		for offset := range jobs {
			if !strings.Contains(letters, fmt.Sprintf(" offset=%d ", offset)) {
				t.Errorf("job %d has no dead letter", offset)
			}
		}
	})
}

// A group starts in all partitions when it first reads a topic, although a consumer may not come for some of them.
func TestVirtualShareGroupStartsOnAllLeaders(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		b, id := c.node(1).b, [16]byte{7}
		testutil.Must(t, b.propose(t.Context(), "create", &raftmeta.CreateTopic{ID: id, Name: "u", Assignments: [][]int32{{1}, {2}, {3}}}))
		time.Sleep(time.Second)
		for _, n := range c.nodes { // one of them is the coordinator
			_, err := c.ask(n.id, &kmsg.ShareGroupHeartbeatRequest{GroupID: "q", MemberID: "a", SubscribedTopicNames: []string{"u"}}, 1, time.Second)
			testutil.Must(t, err)
		}
		c.worker("a", "u").expect(1, "")
		time.Sleep(time.Second)
		for number := range int32(3) {
			if s := b.meta.Image().Share("", "q", raftmeta.TopicPartition{TopicID: id, Partition: number}); s == nil || s.Next != 0 {
				t.Errorf("partition %d: %+v", number, s)
			}
		}
	})
}

// Stock consumers share one partition through a crash of its leader.
func TestVirtualShareConsumers(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		const consumers, records = 8, 800
		c.node(1).b.configureQueue(t, "", "share.auto.offset.reset=earliest")
		var mu sync.Mutex
		got := map[string]int{}
		var running sync.WaitGroup
		defer running.Wait()
		for range consumers {
			client := c.kafka(kgo.ShareGroup("q"), kgo.ConsumeTopics("t"), kgo.ShareMaxRecords(10), kgo.ShareMaxRecordsStrict())
			defer client.Close()
			running.Go(func() {
				for fetches := client.PollFetches(t.Context()); !fetches.IsClientClosed(); fetches = client.PollFetches(t.Context()) {
					mu.Lock()
					fetches.EachRecord(func(r *kgo.Record) { got[string(r.Value)]++ })
					mu.Unlock()
				}
			})
		}
		drain := func(values []string) {
			c.mustProduce("t", nil, time.Minute, values...)
			end := int64(len(c.all("t")))
			c.eventually(2*time.Minute, "the queue is not drained", func() bool {
				s := c.node(2).b.queueState("", "t")
				return s != nil && s.Start() == end
			})
		}
		drain([]string{"first"})
		time.Sleep(15 * time.Second) // for all assignments
		before := c.node(2).b.meta.Image().Index()
		drain(numbers(records))
		if entries := c.node(2).b.meta.Image().Index() - before; entries > records/10 {
			t.Errorf("%d entries of the metadata log for %d acknowledgments", entries, records/10)
		}
		c.node(1).crash()
		drain([]string{"last"})
		mu.Lock()
		defer mu.Unlock()
		for value, n := range got {
			if n != 1 {
				t.Fatalf("%s was delivered %d times", value, n)
			}
		}
		if len(got) != records+2 {
			t.Errorf("%d of %d records were delivered", len(got), records+2)
		}
	})
}
