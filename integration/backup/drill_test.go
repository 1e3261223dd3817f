package backup

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// acknowledged is the progress of a load.
type acknowledged struct{ input, ledger, state int64 }

func (l *load) now() acknowledged {
	return acknowledged{l.input.Load(), l.ledger.Load(), l.state.Load()}
}

// advance waits until each client has made progress.
func (l *load) advance(t *testing.T, by int64) acknowledged {
	t.Helper()
	from := l.now()
	testutil.Eventually(t, 2*time.Minute, "the load has stopped", func() bool {
		now := l.now()
		return min(now.input-from.input, now.ledger-from.ledger, (now.state-from.state)/2) >= by
	})
	return l.now()
}

// TestDisasterRecovery follows the manual: three nodes under load lose all their disks, and three new ones restore.
func TestDisasterRecovery(t *testing.T) {
	eachStore(t, func(t *testing.T, store string) { recoverFromDisaster(t, store, "") })
}

// TestDisasterRecoveryWithTiering has most of the searchable and the transactional records only in the store.
func TestDisasterRecoveryWithTiering(t *testing.T) {
	testutil.SkipUnlessFull(t, "bucket-test")
	eachStore(t, func(t *testing.T, store string) { recoverFromDisaster(t, store, tiering+"-c segment.ms=500") })
}

func recoverFromDisaster(t *testing.T, store, configs string) {
	old := newSite(t, store, 3)
	old.run(manual(t, "Choose an object store")...)
	old.run("chronik status --check",
		"chronik topic create input --partitions 1 --config search.enable=true"+configs,
		fmt.Sprint("chronik topic create ledger --partitions ", partitions, configs),
		"chronik topic create state --partitions 1 --config cleanup.policy=compact --config segment.ms=100 --config delete.retention.ms=1",
		"chronik topic create idle --partitions 2",
		"chronik tenant create acme",
		"echo 'a long password' | chronik user create alice --super --tenant acme --new-password-file - -b "+old.socket(),
		"chronik topic create orders --tenant acme -b "+old.socket(),
		"echo 'an order' | chronik produce orders --tenant acme -b "+old.socket())
	l := startLoad(old)
	early := l.advance(t, 30)
	if configs != "" {
		old.awaitTiered(old.client(), "input", early.input)
		old.awaitTiered(old.client(), "ledger", early.ledger)
	}
	old.run(manual(t, "Make backups")...)
	first := old.points()[0]
	l.advance(t, 30)
	old.run("chronik backup now")
	late := l.advance(t, 30)
	old.run("chronik backup now")

	// A rehearsal of the first point, on one node, beside the running cluster.
	rehearsal := newSite(t, store, 1)
	rehearsal.run(`chronik serve --restore "$STORE" --restore-point ` + first)
	rehearsal.check(early)
	rehearsal.run("chronik topic create fits-one-node")
	testutil.Must(t, rehearsal.Close())

	for _, n := range old.Nodes() {
		testutil.Must(t, n.Kill())
		testutil.Must(t, n.Wipe())
	}
	l.stop()
	restored := newSite(t, store, 3)
	restored.run(manual(t, "Restore")...)
	restored.check(late)

	// The flag is harmless at a restart, but a store with two clusters requires choosing one.
	testutil.Must(t, restored.Node(2).Kill())
	testutil.Must(t, restored.Node(2).Start(restored.bounded()))
	newSite(t, store, 1, "--restore", store).failsToStart("several clusters")
}

func (s *site) socket() string { return filepath.Join(s.Node(1).DataDir, "admin.sock") }

// points returns the IDs of the complete points, oldest first.
func (s *site) points() (ids []string) {
	var status struct {
		Points []struct {
			Cluster string
			Index   uint64
			Partial bool
		}
	}
	testutil.Must(s.t, json.Unmarshal([]byte(s.run(`chronik backup list --json --object-store "$STORE"`)), &status))
	for _, p := range status.Points {
		if !p.Partial {
			ids = append(ids, fmt.Sprint(p.Cluster, "/", p.Index))
		}
	}
	return ids
}

func (s *site) failsToStart(because string) {
	s.t.Helper()
	if err := s.Start(s.bounded()); err == nil || !strings.Contains(err.Error(), because) {
		s.t.Errorf("want a failure with %q, got %v", because, err)
	}
}

// check verifies that a restored cluster has everything that was acknowledged before its point began, and then keeps
// using it.
func (s *site) check(want acknowledged) {
	t := s.t
	input, end := s.read("input", 0)
	for n, r := range input {
		if !bytes.Equal(r.Value, inputAt(int64(n)).Value) || r.Offset != int64(n) {
			t.Fatalf("input %d is %s at offset %d", n, r.Value, r.Offset)
		}
	}
	if end < want.input {
		t.Errorf("%d input records, and %d were acknowledged", end, want.input)
	}
	s.checkState(want.state)
	copied := s.checkLedger()
	if copied < want.ledger || copied > end {
		t.Errorf("%d transactions; %d were committed, and the input has %d records", copied, want.ledger, end)
	}
	found := s.run(fmt.Sprintf(`curl -fsS --noproxy '*' '%s/input/_count?q=kind:k0&wait=hw&wait_timeout=30s'`, "http://"+s.Node(1).HTTP))
	if !strings.Contains(found, fmt.Sprintf(`"count":%d,`, (end+2)/3)) {
		t.Errorf("of %d records, search finds %s", end, found)
	}
	order := s.run("echo 'a long password' | chronik consume orders -n 1 --user acme/alice --password-file -")
	if !strings.Contains(order, "an order") {
		t.Errorf("alice reads %q", order)
	}

	// New producers get ids that the logs do not know, and the group resumes exactly where its transactions ended.
	for n := end; n < end+3; n++ {
		if r, err := s.client().ProduceSync(s.bounded(), inputAt(n)).First(); err != nil || r.Offset != n {
			t.Fatalf("a new producer: offset %d, want %d: %v", r.Offset, n, err)
		}
	}
	session := newCopier(s, "second")
	defer session.Close()
	for range 3 {
		testutil.Must(t, copyOne(s.bounded(), session))
	}
	if after := s.checkLedger(); after != copied+3 {
		t.Errorf("%d transactions after %d and three more", after, copied)
	}
}

// checkLedger returns the number of transactions, on which all partitions and the group's offset must agree.
func (s *site) checkLedger() int64 {
	var offsets kadm.OffsetResponses
	testutil.Must(s.t, fleet.Eventually(s.bounded(), func() (err error) {
		offsets, err = kadm.NewClient(s.client()).FetchOffsets(kadm.RequireStable(s.bounded()), "copiers")
		if err == nil {
			err = offsets.Error()
		}
		return err
	}))
	committed := offsets["input"][0].At
	for p := range int32(partitions) {
		records, _ := s.read("ledger", p)
		for n, r := range records {
			if !bytes.Equal(r.Value, inputAt(int64(n)).Value) {
				s.t.Fatalf("ledger:%d has %s as record %d", p, r.Value, n)
			}
		}
		if int64(len(records)) != committed {
			s.t.Fatalf("ledger:%d has %d records, and the group has committed %d", p, len(records), committed)
		}
	}
	return committed
}

func (s *site) checkState(acknowledged int64) {
	records, end := s.read("state", 0)
	got, want := map[string]string{}, map[string]string{}
	for _, r := range records {
		got[string(r.Key)] = strings.TrimLeft(string(r.Value), "0")
	}
	for n := range end {
		want[string(stateAt(n).Key)] = strings.TrimLeft(string(stateAt(n).Value), "0")
	}
	deleted := func(_, value string) bool { return value == "" }
	maps.DeleteFunc(got, deleted)
	maps.DeleteFunc(want, deleted)
	if end < acknowledged || !maps.Equal(got, want) {
		s.t.Errorf("the state at offset %d of %d is %v, want %v", end, acknowledged, got, want)
	}
}

// TestPrivateDirectoriesAreNoBackup: with the default store, each node of a cluster has its own.
func TestPrivateDirectoriesAreNoBackup(t *testing.T) {
	s := newSite(t, "", 3)
	s.run("chronik serve ", "chronik status --check", "chronik topic create spread --partitions 3")
	if out, err := s.try("chronik backup now"); err == nil || !strings.Contains(out, "give all nodes the same --object-store") {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestCorruptObject: verify and restore name it, and the restore continues once it is repaired.
func TestCorruptObject(t *testing.T) {
	store := t.TempDir()
	s := newSite(t, store, 1)
	s.run(`chronik serve --object-store "$STORE"`, "chronik topic create t --partitions 1",
		"seq 1 1000 | chronik produce t", "chronik backup now", "seq 1001 2000 | chronik produce t", "chronik backup now")
	objects, _ := filepath.Glob(filepath.Join(store, "data", "*", "*", "0", "*.log"))
	if len(objects) != 2 {
		t.Fatalf("the store has %v", objects)
	}
	restoring := newSite(t, store, 1, "--restore", store)
	for _, object := range objects {
		intact, err := os.ReadFile(object)
		testutil.Must(t, err)
		for _, at := range []int{6, 15, len(intact) - 1} { // an offset and an epoch, which the batch's CRC does not cover, and a record
			flipped := bytes.Clone(intact)
			flipped[at] ^= 0x40
			testutil.Must(t, os.WriteFile(object, flipped, 0o600))
			if out, err := s.try("chronik backup verify"); err == nil || !strings.Contains(out, filepath.Base(object)) {
				t.Errorf("byte %d: %v\n%s", at, err, out)
			}
			restoring.failsToStart(filepath.Base(object))
		}
		testutil.Must(t, os.WriteFile(object, intact, 0o600))
	}
	restoring.run("chronik serve ", "cmp <(chronik consume t) <(seq 1 2000)")

	testutil.Must(t, os.Remove(objects[0]))
	s.run("chronik backup now --full", "chronik backup verify")
	testutil.Must(t, s.Stop(s.bounded()))
	s.Node(1).AddFlags("--restore", store)
	s.failsToStart("nothing was restored")
}
