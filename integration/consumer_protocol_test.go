package integration

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/integration/fleet"
)

var quickHeartbeats = []string{"group.consumer.heartbeat.interval.ms=200", "group.consumer.min.heartbeat.interval.ms=200", "group.consumer.assignment.interval.ms=200"}

// TestConsumerProtocolRollsInAndOut has Java, librdkafka and franz-go share a group under load. They restart one at a
// time with group.protocol=consumer, the coordinator is killed, and they switch back one at a time.
func TestConsumerProtocolRollsInAndOut(t *testing.T) {
	if isReference() {
		t.Skip("the reference is one broker")
	}
	for _, classic := range []string{"range", "cooperative-sticky"} {
		t.Run(classic, func(t *testing.T) {
			t.Parallel()
			f := startCluster(t, quickHeartbeats...)
			g := watchGroup(t, f.Bootstrap(), 6)
			clients := []groupMember{javaMember, librdkafkaMember, franzGoMember}
			for i, client := range clients {
				g.restart(i, client, classic)
			}
			g.settle("classic")
			for i, client := range clients {
				g.restart(i, client, "consumer")
				g.settle("consumer")
			}
			g.killCoordinator(f)
			for i, client := range clients {
				g.restart(i, client, classic)
				g.settle([]string{"consumer", "consumer", "classic"}[i])
			}
			g.leave(0, "classic")
			// In a classic group a cooperative member's last commit can meet the next round, which rejects it.
			if twice := g.readToTheEnd(); twice > 0 && classic == "range" {
				t.Errorf("%d records were read twice", twice)
			}
		})
	}
}

// A cooperative member keeps its partitions if the group converts while its JoinGroup waits for a response.
func TestConsumerProtocolArrivesDuringARebalance(t *testing.T) {
	if isReference() {
		t.Skip("the reference takes no heartbeat interval below its bounds")
	}
	g := watchGroup(t, []string{startBroker(t, quickHeartbeats...).kafka}, 12)
	for i, client := range []groupMember{javaMember, librdkafkaMember, franzGoMember, franzGoMember} {
		g.restart(i, client, "cooperative-sticky")
	}
	g.settle("classic")
	// The next rebalance waits for the member ID that this request is given.
	join := &kmsg.JoinGroupRequest{
		Group: g.name, SessionTimeoutMillis: 60_000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "cooperative-sticky"}},
	}
	if resp, err := join.RequestWith(t.Context(), g.cl); err != nil || resp.ErrorCode != kerr.MemberIDRequired.Code {
		t.Fatalf("%+v, %v", resp, err)
	}
	g.stop[3]()
	time.Sleep(2 * time.Second) // for the others to rejoin, which no API shows
	g.restart(3, franzGoMember, "consumer")
	g.settle("consumer")
	g.leave(0, "consumer")
	g.readToTheEnd()
}

// TestConsumerProtocolWithAHundredMembers checks that the members settle, survive their coordinator, and appear in
// Kafka's tools and ours.
func TestConsumerProtocolWithAHundredMembers(t *testing.T) {
	if isReference() {
		t.Skip("the reference is one broker")
	}
	f, tools := startCluster(t, quickHeartbeats...), startJVM(t)
	g := watchGroup(t, f.Bootstrap(), 100)
	tool := func(main, want string, times int, args ...string) {
		t.Helper()
		a, err := tools.run(t.Context(), main, "", append([]string{"--bootstrap-server", g.seeds[0]}, args...)...)
		if n := len(regexp.MustCompile(want).FindAllString(a.Out, -1)); err != nil || n != times {
			t.Errorf("%v: %v, and %d times %s, want %d:\n%s%s", args, err, n, want, times, a.Out, a.Err)
		}
	}
	tool(kafkaConfigs, "Completed", 1, "--alter", "--group", g.name, "--add-config", "consumer.heartbeat.interval.ms=500")
	for i := range g.partitions {
		g.restart(i, franzGoMember, "consumer")
	}
	g.settle("consumer")
	tool(kafkaConsumerGroups, `orders +Consumer +Stable`, 1, "--list", "--type", "consumer", "--state")
	tool(kafkaConsumerGroups, `uniform +Stable +100`, 1, "--describe", "--group", g.name, "--state")
	tool(kafkaConsumerGroups, `kgo +1 +\d+ +orders:\d+ +\d+ +orders:\d+`, 100, "--describe", "--group", g.name, "--members", "--verbose")
	tool(kafkaConsumerGroups, `orders +orders +\d+ .* kgo`, 100, "--describe", "--group", g.name)
	checkOwnTools(t, f, g.name)
	g.killCoordinator(f)
	if twice := g.readToTheEnd(); twice > 0 {
		t.Errorf("%d records were read twice", twice)
	}
}

// TestConsumerProtocolWithAFickleMember has a member that keeps joining and leaving, with heartbeats so frequent that
// librdkafka times out on responses.
func TestConsumerProtocolWithAFickleMember(t *testing.T) {
	if isReference() {
		t.Skip("the reference takes no heartbeat interval below its bounds")
	}
	for name, client := range map[string]groupMember{"librdkafka": librdkafkaMember, "franz-go": franzGoMember} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := startBroker(t, "group.consumer.heartbeat.interval.ms=1", "group.consumer.assignment.interval.ms=0")
			g := watchGroup(t, []string{b.kafka}, 6)
			g.restart(0, client, "consumer")
			g.settle("consumer")
			for end := time.Now().Add(3 * time.Second); time.Now().Before(end); {
				req := &kmsg.ConsumerGroupHeartbeatRequest{
					Group: g.name, MemberID: "fickle", RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{g.name}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
				}
				g.await(func(ctx context.Context) error {
					if resp, err := req.RequestWith(ctx, g.cl); err != nil || resp.Assignment == nil || len(resp.Assignment.Topics) == 0 {
						return fmt.Errorf("the other member has not let go: %+v, %v", resp, err)
					}
					return nil
				})
				req.MemberEpoch = -1
				if _, err := req.RequestWith(t.Context(), g.cl); err != nil {
					t.Fatal(err)
				}
			}
			g.settle("consumer")
		})
	}
}

// checkOwnTools checks that the CLI and every node's HTTP port show 100 members with one partition each.
func checkOwnTools(t *testing.T, f *fleet.Fleet, name string) {
	for want, args := range map[string][]string{
		`orders +Stable +consumer +consumer`:                                       {"group", "list"},
		`uniform\nMembers: +100\nType: +consumer\n\n.*\n(orders .* /127.*\n){100}`: {"group", "describe", name},
	} {
		out, err := exec.CommandContext(t.Context(), brokerBinary(t), append(args, "-b", f.Bootstrap()[0])...).CombinedOutput()
		if err != nil || !regexp.MustCompile(want).Match(out) {
			t.Errorf("chronik %v: %v\n%s", args, err, out)
		}
	}
	for _, n := range f.Nodes() {
		var shown struct {
			Type    string
			Members []struct{ Assigned map[string][]int32 }
		}
		if err := n.Get(t.Context(), "/v1/groups/"+name, &shown); err != nil || shown.Type != "consumer" || len(shown.Members) != 100 || len(shown.Members[0].Assigned[name]) != 1 {
			t.Errorf("node %d: %v, %+v", n.ID, err, shown)
		}
	}
}

// watchedGroup is a topic under continuous load, the group of the same name that reads it, and the events of its
// members.
type watchedGroup struct {
	t           *testing.T
	name        string
	seeds       []string
	partitions  int
	cl          *kgo.Client
	adm         *kadm.Client
	stopWriting func()
	stop        map[int]func()        // by seat
	only        atomic.Pointer[int32] // if set, the one partition that gets records

	mu    sync.Mutex             // guards the fields below
	has   map[int]map[int32]bool // by slot: its partitions, and whether it has recently read from each
	reads map[[2]int64]int       // by partition and offset
	moves int                    // partitions assigned and revoked
}

// watchGroup creates the topic.
func watchGroup(t *testing.T, seeds []string, partitions int) *watchedGroup {
	const name = "orders"
	_, err := kadm.NewClient(franzClient(t, seeds[0])).CreateTopic(t.Context(), int32(partitions), int16(len(seeds)), nil, name)
	must(t, err)
	return watchExistingGroup(t, seeds, name, partitions)
}

func watchExistingGroup(t *testing.T, seeds []string, name string, partitions int) *watchedGroup {
	cl, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond), kgo.UnknownTopicRetries(-1))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	g := &watchedGroup{
		t: t, name: name, seeds: seeds, partitions: partitions, cl: cl, adm: kadm.NewClient(cl),
		stop: map[int]func(){}, has: map[int]map[int32]bool{}, reads: map[[2]int64]int{},
	}
	pace := time.NewTicker(time.Duration(partitions) * 5 * time.Millisecond)
	g.stopWriting = repeatUntilStopped(t, pace.Stop, func(ctx context.Context) {
		var records []*kgo.Record
		for p := range int32(partitions) {
			if only := g.only.Load(); only == nil || *only == p {
				records = append(records, &kgo.Record{Topic: g.name, Partition: p})
			}
		}
		if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil && ctx.Err() == nil {
			t.Errorf("produce: %v", err)
		}
		<-pace.C
	})
	return g
}

// restart closes the member in a slot, if any, and starts another.
func (g *watchedGroup) restart(seat int, client groupMember, protocol string) {
	if stop := g.stop[seat]; stop != nil {
		stop()
	}
	has := map[int32]bool{}
	g.mu.Lock()
	g.has[seat] = has
	g.mu.Unlock()
	g.stop[seat] = sync.OnceFunc(client(g, protocol, func(what string, p int32, offset int64) {
		g.mu.Lock()
		defer g.mu.Unlock()
		switch what {
		case "assigned":
			has[p] = false
			g.moves++
		case "revoked":
			delete(has, p)
			g.moves++
		case "read":
			if _, mine := has[p]; mine {
				has[p] = true
			}
			g.reads[[2]int64{int64(p), offset}]++
		default:
			g.t.Errorf("member %d with %s: %s %d", seat, protocol, what, p)
		}
	}))
	g.t.Cleanup(g.stop[seat])
}

// leave closes a member of a settled group. A cooperative Java member must leave before the test ends: the members then
// close together, and it reports its partitions as lost if it closes during a rebalance.
func (g *watchedGroup) leave(seat int, groupType string) {
	g.t.Helper()
	g.awaitCommits() // Java reads while it rejoins, but does not commit
	g.stop[seat]()
	g.mu.Lock()
	delete(g.has, seat)
	g.mu.Unlock()
	g.settle(groupType)
}

func (g *watchedGroup) await(cond func(context.Context) error) {
	g.t.Helper()
	ctx, cancel := context.WithTimeout(g.t.Context(), 2*readyDeadline)
	defer cancel()
	if err := fleet.Eventually(ctx, func() error { return cond(ctx) }); err != nil {
		d, _ := g.adm.DescribeConsumerGroups(g.t.Context(), g.name)
		g.mu.Lock()
		defer g.mu.Unlock()
		g.t.Fatalf("%v\nthe coordinator says %+v\nthe members say %v", err, d, g.has)
	}
}

// settle waits until the group is Stable and of a type, and each member reads from every partition of an equal share. It returns
// the moves so far.
func (g *watchedGroup) settle(groupType string) (moves int) {
	g.t.Helper()
	g.mu.Lock()
	for _, has := range g.has {
		for p := range has {
			has[p] = false
		}
	}
	g.mu.Unlock()
	g.await(func(ctx context.Context) error {
		if listed, err := g.adm.ListGroupsByType(ctx, []string{groupType}); listed[g.name].State != "Stable" {
			return fmt.Errorf("groups of type %s: %v, %v", groupType, listed, err)
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		read := map[int32]bool{}
		for _, has := range g.has {
			for p, lately := range has {
				if lately && len(has) == g.partitions/len(g.has) {
					read[p] = true
				}
			}
		}
		moves = g.moves
		if len(read) != g.partitions {
			return fmt.Errorf("the members have, and read from, %v", g.has)
		}
		return nil
	})
	return moves
}

// killCoordinator checks that every member commits at the next coordinator, in the same epoch and with the same
// partitions.
func (g *watchedGroup) killCoordinator(f *fleet.Fleet) {
	describe := func() (d kadm.DescribedConsumerGroup) {
		g.await(func(ctx context.Context) error {
			all, err := g.adm.DescribeConsumerGroups(ctx, g.name)
			d = all[g.name]
			return errors.Join(err, d.Err)
		})
		return d
	}
	awaitInSync(g.t, f)
	moves, before := g.settle("consumer"), describe()
	if err := f.Node(before.Coordinator.NodeID).Kill(); err != nil {
		g.t.Fatal(err)
	}
	g.awaitCommits()
	if moved, after := g.settle("consumer")-moves, describe(); moved != 0 || after.Epoch != before.Epoch {
		g.t.Errorf("the death of the coordinator moved %d partitions, and the epoch from %d to %d", moved, before.Epoch, after.Epoch)
	}
	g.seeds = slices.Delete(f.Bootstrap(), int(before.Coordinator.NodeID)-1, int(before.Coordinator.NodeID))
}

// awaitCommits waits until the group has committed a new record of every partition.
func (g *watchedGroup) awaitCommits() {
	ends := g.ends()
	g.await(func(ctx context.Context) error {
		committed, err := g.adm.FetchOffsets(ctx, g.name)
		for p, end := range ends {
			if at := committed[g.name][p].At; at <= end.Offset {
				return fmt.Errorf("partition %d is committed up to %d of %d: %v", p, at, end.Offset, err)
			}
		}
		return nil
	})
}

func (g *watchedGroup) ends() (ends map[int32]kadm.ListedOffset) {
	g.await(func(ctx context.Context) error {
		listed, err := g.adm.ListEndOffsets(ctx, g.name)
		ends = listed[g.name]
		return errors.Join(err, listed.Error())
	})
	return ends
}

// readToTheEnd waits until every record has been read, and returns how many were more than once.
func (g *watchedGroup) readToTheEnd() (twice int) {
	g.stopWriting()
	ends, total := g.ends(), 0
	g.await(func(context.Context) error {
		g.mu.Lock()
		defer g.mu.Unlock()
		twice, total = 0, len(g.reads)
		for p, end := range ends {
			for offset := range end.Offset {
				switch n := g.reads[[2]int64{int64(p), offset}]; {
				case n == 0:
					return fmt.Errorf("nobody has read offset %d of partition %d", offset, p)
				case n > 1:
					twice++
				}
			}
		}
		return nil
	})
	g.t.Logf("%d records, %d of them read twice", total, twice)
	return twice
}
