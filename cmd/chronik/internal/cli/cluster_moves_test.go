package cli

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/broker"
	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestCommandsSeeMovesInProgress runs each command that lists, awaits or cancels against a copy that cannot finish.
func TestCommandsSeeMovesInProgress(t *testing.T) {
	gossip, err := fleet.FreeAddress("127.0.0.1")
	testutil.Must(t, err)
	dir := t.TempDir()
	nodeOn(t, dir, func(o *broker.Options) {
		o.Gossip = gossip
		o.Config = map[string]string{"leader.imbalance.check.interval.seconds": "1"}
	})
	try := func(input string, args ...string) result {
		return command(t, input, append(args, "-b", filepath.Join(dir, broker.LocalSocket))...)
	}
	expect := func(code int, pattern string, args ...string) {
		t.Helper()
		if r := try("record\n", args...); r.code != code || !regexp.MustCompile(pattern).MatchString(r.stdout+r.stderr) {
			t.Fatalf("%v: %+v, want exit %d and %q", args, r, code, pattern)
		}
	}
	expect(0, "", "topic", "create", "t", "--partitions", "2", "-c", "min.insync.replicas=2")
	fill := func(flags ...string) {
		lines := strings.Repeat(strings.Repeat("x", 900_000)+"\n", 8)
		if r := try(lines, append([]string{"produce", "t", "--partition", "0"}, flags...)...); r.code != 0 {
			t.Fatal(r)
		}
	}
	fill()
	expect(0, "", "cluster", "config", "set", throttleConfig+"=1kB")
	expect(1, "cannot stop without an outage", "cluster", "may-stop", "1")
	expect(0, "may stop.\nwarning: ", "cluster", "may-stop", "1", "--accept-outage")
	nodeOn(t, t.TempDir(), func(o *broker.Options) { o.NodeID, o.Join = 2, []string{gossip} })
	t.Setenv("CHRONIK_HTTP", "")
	expect(1, `cannot stop without an outage: .*: \d \(t\)`, "cluster", "may-stop", "1", "--wait")
	expect(0, "may stop.\nwarning: ", "cluster", "may-stop", "1", "--accept-outage")

	expect(1, `1 of 1 partitions .*; copying 1 partition, \d+% done`, "cluster", "reassign", "t:0", "--replicas", "1,2", "--wait", "--wait-timeout", "1ms")
	expect(0, `t +0 +1,2 +2 .*\d+%`, "cluster", "reassign", "--list")
	expect(1, "not finished yet.*1 reassignment in progress", "cluster", "reassign", "--list", "--wait", "--wait-timeout", "1ms")
	expect(0, "", "produce", "t", "--partition", "0", "--timeout", "5s")
	expect(0, `\nt +2 +1\n`, "topic", "list")
	expect(0, `single replica: 1 \(t\)`, "status")
	expect(1, "not finished yet", "cluster", "rebalance", "--wait-timeout", "1ms", "--parallel", "1")
	expect(0, "", "topic", "alter", "t", "--set", "follower.replication.throttled.replicas=*")
	expect(1, "no effect, because topic t has its own", "cluster", "rebalance", "--throttle", "1kB")
	expect(0, "", "topic", "alter", "t", "--delete", "follower.replication.throttled.replicas")
	expect(0, "Moves cancelled: 1", "cluster", "reassign", "t", "--cancel")
	expect(0, "", "cluster", "reassign", "--list", "--wait")

	waiting := make(chan result)
	go func() { waiting <- try("", "cluster", "reassign", "t:0", "--replicas", "2", "--wait") }()
	testutil.Eventually(t, 20*time.Second, "a move to cancel", func() bool {
		return strings.Contains(try("", "cluster", "reassign", "--cancel").stdout, "cancelled: 1")
	})
	if r := <-waiting; r.code != 1 || !strings.Contains(r.stderr, "t:0 was cancelled") {
		t.Errorf("waiting for a move that was cancelled: %+v", r)
	}

	expect(1, "not finished yet.*replicas left; copying", "cluster", "drain", "1", "--wait", "--wait-timeout", "3s")
	expect(0, "broker 1 is draining, so its moves will start again", "cluster", "reassign", "--cancel")
	expect(0, "takes part again", "cluster", "drain", "1", "--undo")
	expect(0, "Moves cancelled", "cluster", "reassign", "--cancel")

	expect(0, "", "tenant", "create", "acme")
	expect(0, "", "topic", "create", "t", "--tenant", "acme")
	expect(0, "", "cluster", "reassign", "t", "--tenant", "acme", "--replicas", "1", "--wait")
	fill("--tenant", "acme")
	expect(0, "", "cluster", "reassign", "t", "--tenant", "acme", "--replicas", "2")
	expect(0, "acme/t +0", "cluster", "reassign", "--list")
	expect(0, "\nt +0", "cluster", "reassign", "--list", "--tenant", "acme")
	expect(0, "Moves cancelled: [1-9]", "cluster", "reassign", "--cancel")
}
