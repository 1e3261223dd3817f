package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/broker"
	"github.com/chronik-stream/chronik/cluster/placement"
	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

const throttleConfig = "follower.replication.throttled.rate"

func TestRebalanceGivesANewNodeItsShare(t *testing.T) {
	gossip, err := fleet.FreeAddress("127.0.0.1")
	testutil.Must(t, err)
	dir := t.TempDir()
	auditLog := filepath.Join(dir, "audit.log")
	nodeOn(t, dir, func(o *broker.Options) { o.Gossip, o.AuditLog = gossip, auditLog })
	cli := func(input string, args ...string) string {
		t.Helper()
		return ok(t, input, append(args, "-b", filepath.Join(dir, broker.LocalSocket))...)
	}
	cli("", "tenant", "create", "acme")
	cli("", "topic", "create", "t", "--partitions", "4")
	cli("", "topic", "create", "t", "--partitions", "2", "--tenant", "acme")
	for _, partition := range []string{"0", "1", "2", "3"} {
		cli("record\n", "produce", "t", "--partition", partition)
	}
	cli("", "cluster", "config", "set", throttleConfig+"=123456789")
	nodeOn(t, t.TempDir(), func(o *broker.Options) { o.NodeID, o.Join = 2, []string{gossip} })
	t.Setenv("CHRONIK_HTTP", "")

	var plan placement.Plan
	testutil.Must(t, json.Unmarshal([]byte(cli("", "cluster", "rebalance", "--dry-run", "--json")), &plan))
	dry := cli("", "cluster", "rebalance", "--dry-run")
	if len(plan.Moves) != 3 || strings.Count(dry, "acme/t") != 1 || !strings.Contains(dry, "would reassign 3 partitions") {
		t.Fatalf("%+v\n%s", plan, dry)
	}
	if got := cli("", "cluster", "rebalance", "--throttle", "10MB", "--parallel", "2"); got != "Reassigned 3 partitions, and copied 3 replicas.\n" {
		t.Errorf("rebalance: %q", got)
	}
	if got := cli("", "cluster", "rebalance"); got != "The cluster is balanced.\n" {
		t.Errorf("again: %q", got)
	}
	if got := cli("", "consume", "t"); got != strings.Repeat("record\n", 4) {
		t.Errorf("records: %q", got)
	}
	if got := cli("", "cluster", "config", "get", throttleConfig, "--broker", "1"); !strings.Contains(got, "123456789") {
		t.Errorf("the earlier throttle is not back: %s", got)
	}
	audited, err := os.ReadFile(auditLog)
	testutil.Must(t, err)
	if !strings.Contains(string(audited), "acme/t") {
		t.Errorf("the audit log lacks the move of the tenant's partition:\n%s", audited)
	}
}
