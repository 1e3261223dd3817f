package integration

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// highEpoch is below every epoch after a restore or a recovery, and above any that an ordinary cluster reaches.
const highEpoch = 1 << 24

// restoredBy04 is the data directory of a node that release 0.4 (commit 87bed4a2) has restored. With that binary in
// CHRONIK_RELEASE_04, -update writes it again.
const restoredBy04 = "testdata/restored-by-0.4.tar.gz"

var (
	// Each has a share group from before the disaster.
	recoveredClients = []string{"franz-go", "confluent-kafka", "Java"}
	backlogOfJobs    = strings.Fields("a b c d e f g h i j k l")
)

// TestClientsAfterADisaster runs Java, librdkafka and franz-go on clusters whose epochs and producer ids have jumped, in
// groups and with transactional ids that existed before. CHRONIK_FULL adds the other clients of the matrix.
func TestClientsAfterADisaster(t *testing.T) {
	if isReference() {
		t.Skip("backups and recovery are chronik's")
	}
	for name, start := range map[string]func(*testing.T) *fleet.Fleet{
		"restored":        func(t *testing.T) *fleet.Fleet { return startRestored(t, brokerBinary(t), 3) },
		"recovered":       startRecovered,
		"restored by 0.4": startRestoredBy04,
	} {
		t.Run(name, func(t *testing.T) {
			addrs := start(t).Bootstrap()
			for protocol, assignor := range map[string]string{"classic": "range", "consumer": "consumer"} {
				t.Run(protocol, func(t *testing.T) { shareOneGroup(t, addrs, protocol, assignor) })
			}
			t.Run("share", func(t *testing.T) { drainJobs(t, addrs[0]) })
			t.Run("transactions", func(t *testing.T) {
				for i, c := range transactingClients(t) {
					if isRecoveredClient(t, c.name) {
						t.Run(c.name, func(t *testing.T) {
							t.Parallel()
							playTransactions(t, i, c, addrs[i%len(addrs)])
						})
					}
				}
			})
			clients := slices.DeleteFunc(rows(t), func(r clientRow) bool { return !isRecoveredClient(t, r.name) })
			runRows(t, clients, addrs, len(addrs), "after", 10*time.Minute)
		})
	}
}

func isRecoveredClient(t *testing.T, name string) bool {
	names := []string{"franz-go", "confluent-kafka", "Java " + kafkaVersion(t), "Kafka's Java clients"}
	return testutil.Full() || slices.ContainsFunc(names, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// newRecoveryFleet starts nothing. Its groups never expire, however old a fixture is.
func newRecoveryFleet(t *testing.T, binary string, nodes int, flags ...string) *fleet.Fleet {
	f, err := fleet.New(fleet.Options{Binary: binary, Dir: t.TempDir(), Nodes: nodes, Direct: true, Flags: flags,
		Settings: append([]string{"group.initial.rebalance.delay.ms=0", "offsets.retention.minutes=50000000", cleansAtOnce,
			"group.share.min.heartbeat.interval.ms=500", "group.share.heartbeat.interval.ms=500"}, quickHeartbeats...)})
	must(t, err)
	t.Cleanup(func() {
		for _, n := range f.Nodes() {
			if t.Failed() && n.Lives() > 0 {
				t.Log(n.LogTail(15))
			}
		}
		must(t, f.Close())
	})
	return f
}

func startFleet(t *testing.T, f *fleet.Fleet) *fleet.Fleet {
	ctx, cancel := context.WithTimeout(t.Context(), readyDeadline)
	defer cancel()
	must(t, f.Start(ctx))
	return f
}

func mustRun(t *testing.T, program string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v\n%s", program, args, err, out)
	}
}

// beforeDisaster creates the topics, groups and transactional ids in a new cluster, backs it up, and stops it.
func beforeDisaster(t *testing.T, binary string, nodes int, store string) *fleet.Fleet {
	f := startFleet(t, newRecoveryFleet(t, binary, nodes, "--object-store", store))
	addr := f.Node(1).Kafka
	chronik := func(line string) {
		t.Helper()
		mustRun(t, binary, append(strings.Fields(line), "-b", addr)...)
	}
	for _, topic := range []string{"classic", "consumer", "jobs"} {
		chronik("topic create " + topic + " --partitions 6 -c retention.ms=-1")
	}
	chronik("group reset classic --topic classic --to 0")
	chronik("group reset consumer --topic consumer --to 0")
	for _, client := range recoveredClients {
		chronik("group reset share-" + client + " --share --topic jobs --to 0")
	}
	for i := range transactingClients(t) {
		id := fmt.Sprint("client-", i)
		chronik("group reset " + id + " --topic jobs --to 0")
		_, _, err := franzClient(t, addr, kgo.TransactionalID(id)).ProducerID(t.Context())
		must(t, err)
	}
	producer := franzClient(t, addr, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	for _, job := range backlogOfJobs {
		must(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "jobs", Value: []byte(job)}).FirstErr())
	}
	mustRun(t, binary, "backup", "now", "--http", "http://"+f.Node(1).HTTP)
	stopCluster(t, f)
	return f
}

func startRestored(t *testing.T, binary string, nodes int) *fleet.Fleet {
	store := t.TempDir()
	beforeDisaster(t, binary, nodes, store)
	return startFleet(t, newRecoveryFleet(t, binary, nodes, "--restore", store))
}

func startRecovered(t *testing.T) *fleet.Fleet {
	f := beforeDisaster(t, brokerBinary(t), 1, t.TempDir())
	mustRun(t, brokerBinary(t), "cluster", "recover", "--yes", "--data-dir", f.Node(1).DataDir)
	return startFleet(t, f)
}

func startRestoredBy04(t *testing.T) *fleet.Fleet {
	if previous := os.Getenv("CHRONIK_RELEASE_04"); previous != "" && *update {
		old := startRestored(t, previous, 1)
		stopCluster(t, old)
		mustRun(t, "tar", "-C", old.Node(1).DataDir, "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "-czf", restoredBy04, ".")
	}
	f := newRecoveryFleet(t, brokerBinary(t), 1)
	must(t, os.MkdirAll(f.Node(1).DataDir, 0o750))
	mustRun(t, "tar", "-C", f.Node(1).DataDir, "--no-same-owner", "-xzf", restoredBy04)
	return startFleet(t, f)
}

// shareOneGroup has the three clients read one topic together. The group and the topic are named after the protocol.
func shareOneGroup(t *testing.T, addrs []string, protocol, assignor string) {
	g := watchExistingGroup(t, addrs, protocol, 6)
	for i, client := range []groupMember{javaMember, librdkafkaMember, franzGoMember} {
		g.restart(i, client, assignor)
	}
	g.settle(protocol)
	if protocol == "consumer" {
		described, err := g.adm.DescribeConsumerGroups(t.Context(), g.name)
		if d := described[g.name]; err != nil || len(d.Members) != 3 || d.Epoch < highEpoch {
			t.Errorf("the group has %d members in epoch %d, want 3 in a high one: %v", len(d.Members), d.Epoch, errors.Join(err, d.Err))
		}
	}
	g.readToTheEnd()
}

// drainJobs has each client read all jobs as the only member of its share group.
func drainJobs(t *testing.T, addr string) {
	workers := map[string]func(t *testing.T, ctx context.Context, group string) []string{
		"franz-go": func(t *testing.T, ctx context.Context, group string) []string {
			return takeValues(ctx, t, franzClient(t, addr, kgo.ShareGroup(group), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(200*time.Millisecond)), len(backlogOfJobs))
		},
		"confluent-kafka": func(t *testing.T, ctx context.Context, group string) (jobs []string) {
			cmd := exec.CommandContext(ctx, filepath.Join(cacheDir, "venv", "bin", "python"), filepath.Join("queues", "worker.py"), "jobs",
				fmt.Sprintf(`{"bootstrap.servers":%q,"group.id":%q}`, addr, group))
			out, err := cmd.StdoutPipe()
			must(t, err)
			startFed(t, cmd)
			for lines := bufio.NewScanner(out); len(jobs) < len(backlogOfJobs) && lines.Scan(); {
				jobs = append(jobs, lines.Text())
			}
			return jobs
		},
		"Java": func(t *testing.T, ctx context.Context, group string) []string {
			a, err := startJVM(t).run(ctx, "org.apache.kafka.tools.consumer.ConsoleShareConsumer", "",
				"--bootstrap-server", addr, "--topic", "jobs", "--group", group, "--max-messages", fmt.Sprint(len(backlogOfJobs)))
			must(t, err)
			return strings.Fields(a.Out)
		},
	}
	for _, client := range recoveredClients {
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			w, group := newWitness(t, addr, rowDeadline), "share-"+client
			sameValues(t, "jobs", slices.Sorted(slices.Values(workers[client](t, w.ctx, group))), backlogOfJobs)
			described, err := w.adm.DescribeShareGroups(w.ctx, group)
			if d := described[group]; err != nil || len(d.Members) > 1 || d.GroupEpoch < highEpoch {
				t.Errorf("the group has %d members in epoch %d, want at most one in a high one: %v", len(d.Members), d.GroupEpoch, errors.Join(err, d.Err))
			}
		})
	}
}
