package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/broker"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/records"
	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// tripwire is standard output that does something when the first bytes come.
type tripwire struct {
	strings.Builder
	trip func()
}

func (w *tripwire) Write(p []byte) (int, error) {
	w.trip()
	return w.Builder.Write(p)
}

// TestSilenceIsNotTheEnd has a node hang while it is being read. Either the output is complete, or the exit code
// reports that it is not.
func TestSilenceIsNotTheEnd(t *testing.T) {
	address, err := fleet.FreeAddress("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	p := start(t, nil, "serve", "--data-dir", t.TempDir(), "--kafka-listen", address,
		"--peer-listen", "127.0.0.1:0", "--gossip-listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0")
	eventually(t, "Created topic t with 1 partition.\n", "topic", "create", "t", "--partitions", "1", "-b", address)
	var input strings.Builder
	for input.Len() < 8<<20 { // several fetches, also when compressed
		input.WriteString(rand.Text() + rand.Text() + rand.Text() + rand.Text() + "\n")
	}
	ok(t, input.String(), "produce", "t", "-b", address)
	consume := func(timeout string, fault func()) (code int, whole bool, said string) {
		var stderr strings.Builder
		stdout := &tripwire{trip: sync.OnceFunc(fault)}
		code = run(t.Context(), []string{"consume", "t", "-b", address, "--timeout", timeout}, nil, stdout, &stderr)
		return code, stdout.String() == input.String(), stderr.String()
	}
	signal := func(s syscall.Signal) { _ = p.Process.Signal(s) } // a failure shows in the output

	if code, whole, said := consume("30s", func() {
		signal(syscall.SIGSTOP)
		time.AfterFunc(5*records.Quiet, func() { signal(syscall.SIGCONT) })
	}); code != 0 || !whole {
		t.Errorf("the node comes back: exit %d, whole %v: %s", code, whole, said)
	}
	if code, whole, said := consume("5s", func() { signal(syscall.SIGKILL) }); code != 1 || whole || !strings.Contains(said, "not read to its end") {
		t.Errorf("the node is gone: exit %d, whole %v: %s", code, whole, said)
	}
}

// TestEndsWithoutRecords covers last offsets that hold nothing to print. The command must not wait for --timeout, which
// is longer than the test may take.
func TestEndsWithoutRecords(t *testing.T) {
	_, flags := node(t)
	with := func(args ...string) []string { return append(args, flags...) }
	ok(t, "", with("topic", "create", "t", "--partitions", "1")...)
	ok(t, "a\nb\n", with("produce", "t")...)
	prints := func(when, want string, args ...string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second)
		defer cancel()
		var stdout, stderr strings.Builder
		if code := run(ctx, with(append([]string{"consume", "t", "--timeout", "1h"}, args...)...), nil, &stdout, &stderr); code != 0 || stdout.String() != want {
			t.Errorf("%s, %v: exit %d, printed %q, want %q: %s", when, args, code, &stdout, want, &stderr)
		}
	}
	prints("from the end", "", "--from", "latest")
	prints("from a later time", "", "--from", "2100-01-01")
	prints("a new group", "a\nb\n", "--group", "g")
	prints("a group that has read all", "", "--group", "g")

	cl, err := kgo.NewClient(kgo.SeedBrokers(flags[1]), kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"), kgo.TransactionTimeout(10*time.Minute))
	must(t, err)
	defer cl.Close()
	must(t, cl.BeginTransaction())
	must(t, cl.ProduceSync(t.Context(), kgo.StringRecord("aborted")).FirstErr())
	must(t, cl.EndTransaction(t.Context(), kgo.TryAbort))
	must(t, cl.BeginTransaction())
	must(t, cl.ProduceSync(t.Context(), kgo.StringRecord("open")).FirstErr())
	ok(t, "c\n", with("produce", "t")...)
	prints("an open transaction", "a\nb\n")
	prints("an open transaction", "", "--group", "g", "--from", "latest")
	must(t, cl.EndTransaction(t.Context(), kgo.TryAbort))
	eventually(t, "a\nb\nc\n", with("consume", "t")...)
	prints("a group goes on, whatever --from says", "c\n", "--group", "g", "--from", "latest")

	// Records that are deleted after the reader has learnt the end.
	admin, rest := kadm.NewClient(cl), &records.Unread{Topic: "t"}
	must(t, rest.Begin(t.Context(), cl, -1, client.Place{Earliest: true, Offset: -1}))
	must(t, rest.DropEmpty(t.Context(), cl))
	if len(rest.Left) != 1 {
		t.Fatal("a partition with records counts as read")
	}
	var all kadm.Offsets
	all.AddOffset("t", 0, rest.Left[0].End, -1)
	deleted, err := admin.DeleteRecords(t.Context(), all)
	must(t, errors.Join(err, deleted.Error()))
	if err := rest.DropEmpty(t.Context(), cl); err != nil || len(rest.Left) != 0 {
		t.Errorf("all is deleted, and %v is left: %v", rest.Left, err)
	}
}

// TestMemberEndsWithItsShare checks that a member does not wait for partitions assigned to other members, but does not
// treat a group that it cannot join as fully read.
func TestMemberEndsWithItsShare(t *testing.T) {
	_, flags := node(t)
	with := func(args ...string) []string { return append(args, flags...) }
	ok(t, "", with("topic", "create", "t", "--partitions", "1")...)
	ok(t, "a\n", with("produce", "t")...)
	other, err := kgo.NewClient(kgo.SeedBrokers(flags[1]), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(),
		kgo.HeartbeatInterval(100*time.Millisecond), kgo.BlockRebalanceOnPoll(), kgo.WithContext(t.Context()))
	must(t, err)
	t.Cleanup(other.CloseAllowingRebalance)
	must(t, other.PollFetches(t.Context()).Err())
	other.AllowRebalance()
	consume := with("consume", "t", "--group", "g", "--timeout", "5s")
	if r := command(t, "", consume...); r.code != 0 || r.stdout != "" {
		t.Errorf("another member has the partition: %+v", r)
	}

	ok(t, "b\n", with("produce", "t")...)
	must(t, other.PollFetches(t.Context()).Err())
	if r := command(t, "", consume...); r.code != 1 || !strings.Contains(r.stderr, "not read to its end") {
		t.Errorf("another member holds up the rebalance: %+v", r)
	}
}

// TestABusyPartitionHidesNoEnd checks that records after the end offset do not keep the command waiting.
func TestABusyPartitionHidesNoEnd(t *testing.T) {
	_, flags := node(t)
	ok(t, "", append([]string{"topic", "create", "t", "--partitions", "2"}, flags...)...)
	producer := func(more ...kgo.Opt) *kgo.Client {
		client, err := kgo.NewClient(append(more, kgo.SeedBrokers(flags[1]), kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
		must(t, err)
		t.Cleanup(client.Close)
		return client
	}
	open, busy := producer(kgo.TransactionalID("x"), kgo.TransactionTimeout(10*time.Minute)), producer()
	must(t, open.BeginTransaction())
	must(t, open.ProduceSync(t.Context(), &kgo.Record{Partition: 1, Value: []byte("open")}).FirstErr())
	var writing sync.WaitGroup
	t.Cleanup(writing.Wait)
	writing.Go(func() {
		for t.Context().Err() == nil {
			busy.ProduceSync(t.Context(), kgo.StringRecord("busy"))
		}
	})
	if r := command(t, "", append([]string{"consume", "t"}, flags...)...); r.code != 0 || strings.Contains(r.stdout, "open") {
		t.Errorf("exit %d: %s", r.code, r.stderr)
	}
}

// TestGroupOffsetBeyondTheEndIsReset includes a member whose join takes longer than quiet.
func TestGroupOffsetBeyondTheEndIsReset(t *testing.T) {
	flags, _ := nodeOn(t, t.TempDir(), func(o *broker.Options) { o.Config["group.initial.rebalance.delay.ms"] = "3000" })
	with := func(args ...string) []string { return append(args, flags...) }
	ok(t, "", with("topic", "create", "t", "--partitions", "1")...)
	ok(t, "a\n", with("produce", "t")...)
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(flags[1]))
	must(t, err)
	defer admin.Close()
	var beyond kadm.Offsets
	beyond.AddOffset("t", 0, 100, -1)
	must(t, admin.CommitAllOffsets(t.Context(), "g", beyond))
	if got := ok(t, "", with("consume", "t", "--group", "g")...); got != "a\n" {
		t.Errorf("printed %q", got)
	}
}

var must = testutil.Must
