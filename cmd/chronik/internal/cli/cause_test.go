package cli

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/broker"
	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

func TestFailureNamesTheAdvertisedAddress(t *testing.T) {
	advertised, err := fleet.FreeAddress("127.0.0.1")
	testutil.Must(t, err)
	flags, _ := nodeOn(t, t.TempDir(), func(o *broker.Options) { o.AdvertisePort = int(netip.MustParseAddrPort(advertised).Port()) })
	for _, args := range [][]string{{"produce", "t"}, {"consume", "t"}, {"topic", "create", "u"}} {
		if r := command(t, "a\n", append(append(args, "--timeout", "1s"), flags...)...); r.code != 1 || !strings.Contains(r.stderr, advertised) {
			t.Errorf("%v: %+v", args, r)
		}
	}
}

func TestFullDiskIsNamed(t *testing.T) {
	disk := memfs.New()
	flags, _ := nodeOn(t, t.TempDir(), func(o *broker.Options) { o.FS = disk })
	with := func(args ...string) []string { return append(args, flags...) }
	ok(t, "a\n", with("produce", "t")...)
	usage, err := disk.Usage("/")
	testutil.Must(t, err)
	disk.SetCapacity(usage.Total - usage.Free)
	defer disk.SetCapacity(1 << 40)
	testutil.Eventually(t, 10*time.Second, "status to fail", func() bool {
		r := command(t, "", with("status", "--check")...)
		return r.code == 1 && strings.Contains(r.stdout, "the disk is full on node 1") && strings.Contains(r.stdout, "ChronikDiskFull")
	})
	if r := command(t, "b\n", with("produce", "t", "--timeout", "1s")...); r.code != 1 || !strings.Contains(r.stderr, "disk may be full") {
		t.Errorf("produce: %+v", r)
	}
}

func TestTopicWithoutALimitIsNamedEarly(t *testing.T) {
	disk := memfs.New()
	flags, _ := nodeOn(t, t.TempDir(), func(o *broker.Options) { o.FS = disk })
	with := func(args ...string) []string { return append(args, flags...) }
	disk.SetCapacity(32 << 20)
	random := make([]byte, 4<<20)
	_, _ = rand.Read(random) // it never fails
	var lines strings.Builder
	for line := range slices.Chunk(random, 50_000) {
		lines.WriteString(base64.StdEncoding.EncodeToString(line) + "\n")
	}
	ok(t, lines.String(), with("produce", "logs")...)
	const command = "`chronik topic alter logs --set retention.ms=7d`"
	warns := func() bool { return strings.Contains(ok(t, "", with("status", "--check")...), command) }
	if warns() {
		t.Error("a topic with the default retention is named")
	}
	ok(t, "", with("topic", "alter", "logs", "--set", "retention.ms=-1")...)
	testutil.Eventually(t, time.Minute, "the warning", warns)
	ok(t, "", with("topic", "alter", "logs", "--set", "retention.ms=7d")...)
	testutil.Eventually(t, time.Minute, "the end of the warning", func() bool { return !warns() })
}

func TestMissedRecordsAreShown(t *testing.T) {
	flags, _ := nodeOn(t, t.TempDir(), func(o *broker.Options) {
		o.Config = map[string]string{"group.initial.rebalance.delay.ms": "0", "metrics.max.groups": "0"} // status needs no metrics
	})
	with := func(args ...string) []string { return append(args, flags...) }
	ok(t, strings.Repeat("a\n", 10), with("produce", "t")...)
	ok(t, "", with("group", "reset", "billing", "--topic", "t", "--to", "2")...)
	ok(t, "", with("topic", "delete-records", "t", "--before", "7")...)
	if got := ok(t, "", with("status", "--check")...); !strings.Contains(got, "records of t were deleted before these groups read them: billing") {
		t.Errorf("status: %s", got)
	}
	for _, args := range [][]string{{"group", "describe", "billing"}, {"consume", "t", "--group", "billing"}} {
		if r := command(t, "", with(args...)...); r.code != 0 || !strings.Contains(r.stderr, "5 records of t:0 (offsets 2 to 6) were deleted") {
			t.Errorf("%v: %+v", args, r)
		}
	}
}

func TestDeletedMarkersAreNotMissed(t *testing.T) {
	dir := t.TempDir()
	flags, stop := nodeOn(t, dir)
	with := func(args ...string) []string { return append(args, flags...) }
	ok(t, "", with("topic", "create", "t")...)
	client, err := kgo.NewClient(kgo.SeedBrokers(flags[1]), kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"))
	testutil.Must(t, err)
	defer client.Close()
	for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} { // the markers are at 2 and 5
		testutil.Must(t, client.BeginTransaction())
		testutil.Must(t, client.ProduceSync(t.Context(), kgo.StringRecord("a"), kgo.StringRecord("b")).FirstErr())
		testutil.Must(t, client.EndTransaction(t.Context(), end))
	}
	testutil.Eventually(t, time.Minute, "the last marker is not written", func() bool {
		stable, _ := kadm.NewClient(client).ListCommittedOffsets(t.Context(), "t")
		return stable["t"][0].Offset == 6
	})
	ok(t, "", with("group", "reset", "done", "--topic", "t", "--to", "2")...)
	ok(t, "", with("group", "reset", "late", "--topic", "t", "--to", "1")...)
	for _, before := range []string{"3", "6"} {
		ok(t, "", with("topic", "delete-records", "t", "--before", before)...)
		stop()
		flags, stop = nodeOn(t, dir)
		if r := command(t, "", with("group", "describe", "done")...); r.code != 0 || strings.Contains(r.stderr, "deleted") {
			t.Errorf("the group that has read every record: %+v", r)
		}
		if r := command(t, "", with("group", "describe", "late")...); !strings.Contains(r.stderr, "1 record of t:0 (offsets 1 to 1)") {
			t.Errorf("the group that has missed one: %+v", r)
		}
		testutil.Eventually(t, time.Minute, "status does not name exactly the group that has missed a record", func() bool {
			got := command(t, "", with("status")...).stdout
			return strings.Contains(got, "these groups read them: late") && !strings.Contains(got, "done")
		})
	}
}

// followedOutput is the output of a command that is still running.
type followedOutput struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *followedOutput) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *followedOutput) await(t *testing.T, text string) {
	t.Helper()
	testutil.Eventually(t, time.Minute, text, func() bool {
		o.mu.Lock()
		defer o.mu.Unlock()
		return strings.Contains(o.text.String(), text)
	})
}

func TestGroupFollowerSurvivesARestart(t *testing.T) {
	address, err := fleet.FreeAddress("127.0.0.1")
	testutil.Must(t, err)
	dir := t.TempDir()
	start := func() func() {
		_, stop := nodeOn(t, dir, func(o *broker.Options) {
			testutil.Must(t, o.Kafka.Close())
			o.Kafka, err = net.Listen("tcp", address)
			testutil.Must(t, err)
			o.Config = map[string]string{"group.initial.rebalance.delay.ms": "0"}
		})
		return stop
	}
	stop := start()
	ok(t, "first\n", "produce", "t", "-b", address)
	var out followedOutput
	var following sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	defer following.Wait()
	defer cancel()
	following.Go(func() {
		run(ctx, []string{"consume", "t", "-g", "archive", "-f", "-b", address, "--timeout", "1s"}, strings.NewReader(""), &out, &out)
	})
	out.await(t, "first")
	stop()
	out.await(t, "joining group archive again")
	start()
	ok(t, "second\n", "produce", "t", "-b", address)
	out.await(t, "second")
}

func TestClockAheadDeletesNothing(t *testing.T) {
	dir := t.TempDir()
	var ahead atomic.Int64
	var with func(args ...string) []string
	start := func(by time.Duration) (stop func()) {
		ahead.Store(int64(by))
		flags, stop := nodeOn(t, dir, func(o *broker.Options) {
			o.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
			o.Config["log.retention.check.interval.ms"] = "50"
		})
		with = func(args ...string) []string { return append(args, flags...) }
		return stop
	}
	warns := func() bool { return strings.Contains(ok(t, "", with("status", "--check")...), "correct the clock") }
	stop := start(0)
	ok(t, "a\n", with("produce", "bills")...)
	stop()
	stop = start(10 * time.Minute)
	if warns() {
		t.Error("a restart counts as a jump")
	}
	stop()
	for _, corrupt := range []bool{true, false} { // the second start finds the jump in the file
		if corrupt {
			testutil.Must(t, os.WriteFile(filepath.Join(dir, "clock"), []byte("{"), 0o600))
		}
		stop = start(30 * 24 * time.Hour)
		ok(t, "", with("topic", "create", fmt.Sprint("small-", corrupt), "-c", "retention.bytes=0")...)
		ok(t, "a\n", with("produce", fmt.Sprint("small-", corrupt))...)
		testutil.Eventually(t, time.Minute, "a run of retention", func() bool { return ok(t, "", with("consume", fmt.Sprint("small-", corrupt))...) == "" })
		if got := ok(t, "", with("consume", "bills")...); got != "a\n" || !warns() {
			t.Errorf("the topic has %q, and status warns: %v", got, warns())
		}
		if !corrupt {
			ahead.Add(int64(24 * time.Hour)) // this moves the monotonic reading too, so the node has run for a day
			testutil.Eventually(t, time.Minute, "retention to catch up", func() bool { return ok(t, "", with("consume", "bills")...) == "" })
		}
		stop()
	}
}

func TestMissedRecordsStayShown(t *testing.T) {
	dir := t.TempDir()
	flags, stop := nodeOn(t, dir)
	with := func(args ...string) []string { return append(args, flags...) }
	ok(t, strings.Repeat("a\n", 10), with("produce", "t")...)
	for _, group := range []string{"billing", "moved", "prompt"} {
		ok(t, "", with("group", "reset", group, "--topic", "t", "--to", "2")...)
	}
	ok(t, "", with("consume", "t", "--group", "prompt")...)
	ok(t, "", with("topic", "delete-records", "t", "--before", "7")...)
	shown := func() bool {
		return strings.Contains(ok(t, "", with("status", "--check")...), "before these groups read them: billing, moved\n")
	}
	testutil.Eventually(t, time.Minute, "the warning", shown)
	ok(t, "", with("group", "reset", "moved", "--topic", "t", "--to", "latest")...)
	if r := command(t, "", with("consume", "t", "--group", "billing")...); r.code != 0 {
		t.Fatalf("%+v", r)
	}
	testutil.Eventually(t, time.Minute, "the count", func() bool {
		resp, err := http.Get(os.Getenv("CHRONIK_HTTP") + "/metrics")
		testutil.Must(t, err)
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		testutil.Must(t, err)
		return strings.Contains(string(text), "chronik_group_skipped_records_total 10\n")
	})
	stop()
	flags, _ = nodeOn(t, dir)
	testutil.Eventually(t, time.Minute, "the warning after a restart", shown)
}

func TestSuperUsersWithCommasAreRejected(t *testing.T) {
	flags, _ := nodeOn(t, t.TempDir())
	for list, rejected := range map[string]bool{"User:a,User:b": true, "User:a;User:CN=b,O=c": false} {
		r := command(t, "", append([]string{"cluster", "config", "set", "super.users=" + list}, flags...)...)
		if (r.code != 0) != rejected || strings.Contains(r.stderr, "semicolons") != rejected {
			t.Errorf("%s: %+v", list, r)
		}
	}
}
