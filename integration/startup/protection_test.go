package startup

import (
	"crypto/tls"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testca"
)

const yearInMs = "31536000000"

var protections = []string{"--kafka-auth=required", "--set=chronik.security=enforcing", "--set=log.retention.hours=8760"}

// produceOld writes a record that the default retention would delete.
func (n *node) produceOld() {
	monthAgo := time.Now().AddDate(0, -1, 0).Format(time.RFC3339)
	n.admin(fmt.Sprintf(`{"value": "kept", "timestamp": %q}`+"\n", monthAgo), "produce", "invoices", "--input", "json")
}

func (n *node) expectProtected() {
	n.t.Helper()
	if n.isOpen() {
		n.t.Error("the node serves clients without credentials")
	}
	n.await("enforcing", "security", "show")
	n.await(yearInMs, "topic", "describe", "invoices", "--configs")
	n.await("kept", "consume", "invoices")
}

func TestRestartWithoutFlags(t *testing.T) {
	t.Parallel()
	ca := testca.Authority(t, "ca")
	cert, key := filepath.Join(t.TempDir(), "cert"), filepath.Join(t.TempDir(), "key")
	ca.Node(t).Write(t, cert, key)
	n := newNode(t, 0).start(append(protections, "--tls-cert", cert, "--tls-key", key, "--kafka-tls=required")...)
	n.produceOld()

	n.stop().start().expectProtected()
	n.await("node 1 was started without", "status", "--check")
	conn, err := tls.Dial("tcp", n.kafka, &tls.Config{RootCAs: ca.Pool()})
	must(t, err)
	must(t, conn.Close())

	must(t, os.Remove(cert))
	n.stop().launch().awaitFailure(cert)
	n.awaitLog("--unset tls-cert")

	n.start("--kafka-tls=off", "--kafka-auth=optional", "--unset=chronik.security,log.retention.hours").stop().start()
	if out := n.admin("", "status"); !n.isOpen() || strings.Contains(out, "Warning") {
		t.Errorf("explicit values do not remove the protection:\n%s", out)
	}
	n.await("604800000", "topic", "describe", "invoices", "--configs")
}

func TestProtectionOutlivesItsNode(t *testing.T) {
	t.Parallel()
	store := "--object-store=" + t.TempDir()
	often := "--set=log.retention.check.interval.ms=100"
	first := newNode(t, 1, store).start(protections...)
	first.produceOld()

	added := newNode(t, 2, often, "--join", first.gossip)
	added.launch().awaitFailure("the same --object-store")
	added.start(store)
	first.admin("", "cluster", "reassign", "invoices", "--replicas", "2", "--wait")
	added.await("node 2 was started without", "status", "--check")
	added.expectProtected()

	// Explicit values of one node lower nothing.
	added.stop().start("--kafka-auth=optional", "--set=chronik.security=open", "--set=log.retention.hours=1")
	for _, name := range []string{"kafka-auth", "chronik.security", "log.retention.ms"} {
		first.await("the nodes differ in "+name, "status", "--check")
	}
	added.expectProtected()

	first.admin("", "backup", "now")
	first.stop()
	added.stop()
	restored := newNode(t, 9, often).start(strings.Replace(store, "object-store", "restore", 1))
	restored.awaitLog("this node lacks; unless this is a rehearsal")
	restored.expectProtected()
	restored.stop().start().expectProtected()
}

func TestRollingRestartLowersAProtection(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, "--kafka-auth=required")
	for _, n := range nodes {
		if nodes[0].isOpen() {
			t.Fatal("a node is open while another requires authentication")
		}
		n.stop().start("--kafka-auth=optional")
	}
	strict := newNode(t, 4, "--kafka-auth=required", "--join", nodes[0].gossip).start()
	nodes[0].await("differ in kafka-auth", "status")
	if nodes[0].isOpen() {
		t.Error("a node is open while an added one requires authentication")
	}
	nodes[1].stop().start() // it must not take the value over
	strict.stop()
	nodes[0].await("", "cluster", "remove", "4", "--yes")
	for _, n := range nodes {
		n.await("", "status", "--check")
		if !n.isOpen() {
			t.Error("no node requires authentication, and one asks for it")
		}
	}
}

func TestUnsetLasts(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, "--kafka-auth=required")
	for _, n := range nodes {
		n.stop().start("--unset=kafka-auth").stop().start()
	}
	if out := nodes[0].admin("", "status"); !nodes[0].isOpen() || strings.Contains(out, "kafka-auth") {
		t.Errorf("the setting has come back:\n%s", out)
	}
}

func TestCopyWritesToNoPlaceThatItRemembers(t *testing.T) {
	t.Parallel()
	places := t.TempDir()
	original := newNode(t, 1).start("--object-store", filepath.Join(places, "first"), "--backup-store", filepath.Join(places, "second"),
		"--audit-log", filepath.Join(places, "audit"))
	original.admin("bill\n", "produce", "bills")
	original.stop().start().stop() // no copy, although it only remembers
	list := func() string {
		out, err := exec.Command("find", places, "-type", "f", "-printf", "%p %s\n").Output()
		must(t, err)
		return string(out)
	}
	before := list()
	rehearsal := newNode(t, 1)
	must(t, exec.Command("cp", "-a", original.dir+"/.", rehearsal.dir).Run())
	for range 2 {
		rehearsal.start().admin("", "topic", "create", "test", "--if-not-exists")
		if out, err := rehearsal.try("", "backup", "now", "-b", filepath.Join(rehearsal.dir, "admin.sock")); err == nil || !strings.Contains(out, "only remembers") {
			t.Errorf("a backup of the copy: %v: %s", err, out)
		}
		rehearsal.stop()
	}
	if after := list(); after != before {
		t.Errorf("the copy has changed\n%s\nto\n%s", before, after)
	}
	original.start().admin("", "backup", "now")
	original.stop()
	rehearsal.start().admin("", "cluster", "adopt-store", "--yes")
	rehearsal.admin("", "backup", "now")
}

func TestRestoreSaysWhatItLeavesBehind(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	original := newNode(t, 7, "--object-store", store).start()
	original.produceOld()
	original.admin("", "cluster", "config", "set", "--broker", "7", "log.retention.ms="+yearInMs)
	point := strings.Fields(original.admin("", "backup", "now"))[1]
	original.stop()

	restored := newNode(t, 1, "--object-store", store, "--restore", store, "--restore-point", point).start()
	restored.awaitLog("broker=7 configs=log.retention.ms")
	restored.admin("", "backup", "now")
	restored.loseDisk().start().awaitLog("has a newer backup")
}
