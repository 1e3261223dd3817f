package broker

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-stream/chronik/internal/testkit/corrupt"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// The moments at which a fault hits its node.
const (
	whileStopped = "stopped"
	whileKilled  = "killed"
	whileRunning = "running"
)

type corruption struct {
	corrupt.Fault
	when string
}

func (c corruption) name() string { return c.when + " " + c.String() }

// sampledCorruptions is how many run unless CHRONIK_CORRUPTION selects some.
const sampledCorruptions = 32

// TestCorruption corrupts one file of node 1 in a cluster of three, and makes that node lead. Afterward all nodes have every
// acknowledged record, offset, user, ACL and schema, or node 1 has stopped with a message that names the file and the remedy.
// No node ever returns a wrong record.
//
// CHRONIK_CORRUPTION is a regular expression for the cases to run, such as "." or "stopped.*timeindex".
func TestCorruption(t *testing.T) {
	s := makeSpecimen(t)
	cases := s.corruptions(t)
	if pattern := os.Getenv("CHRONIK_CORRUPTION"); pattern != "" {
		selected := regexp.MustCompile(pattern)
		cases = slices.DeleteFunc(cases, func(c corruption) bool { return !selected.MatchString(c.name()) })
	} else {
		rng := rand.New(rand.NewPCG(testutil.Seed(t), 0))
		rng.Shuffle(len(cases), func(i, j int) { cases[i], cases[j] = cases[j], cases[i] })
		cases = cases[:sampledCorruptions]
		if raceEnabled {
			cases = cases[:sampledCorruptions/8]
		}
	}
	t.Logf("%d cases", len(cases))
	for _, c := range cases {
		t.Run(c.name(), func(t *testing.T) {
			inBubble(t, func(t *testing.T) { s.try(t, c) })
		})
	}
}

// corruptions lists all cases. It fails on a file of an unknown kind, and on a kind that the specimen lacks.
func (s *specimen) corruptions(t *testing.T) (cases []corruption) {
	stopped, err := corrupt.Faults(filepath.Join(s.stopped, "node-1"))
	testutil.Must(t, err)
	killed, err := corrupt.Faults(filepath.Join(s.killed, "node-1"))
	testutil.Must(t, err)
	// Only some kinds are read while a node runs, or differently after a crash. One fault is enough for each other file.
	matters := func(f corrupt.Fault, kinds ...string) bool {
		return slices.Contains(append(kinds, ".log", ".index", ".timeindex"), f.Kind) || f.What == "zero a block at the start"
	}
	for _, f := range stopped {
		cases = append(cases, corruption{f, whileStopped})
		if !f.Mapped && matters(f, "raft.db", "meta.json") { // a mapped file would end the test's process; `make chaos` has these
			cases = append(cases, corruption{f, whileRunning})
		}
	}
	for _, f := range killed {
		if matters(f, "commit-journal-", "chronik.run", "raft.db") {
			cases = append(cases, corruption{f, whileKilled})
		}
	}
	// These exist for moments, or after a loss. The tests of packages log and manager flip each of their bits. A start
	// empties the cache, so it has TestCorruptCache. Only a large index chunk has page checksums, which package chunk tests.
	passing := []string{".swap", "known-new-logs", "missing-records.json", "cache/", "pages.json.gz"}
	for kind, read := range corrupt.Kinds() {
		if read && !slices.Contains(passing, kind) && !slices.ContainsFunc(cases, func(c corruption) bool { return c.Kind == kind }) {
			t.Errorf("the specimen has no %s", kind)
		}
	}
	return cases
}

// victim is the node with the corrupt file.
type victim struct {
	*virtualNode
	said    lockedText
	stopped atomic.Pointer[error] // why it has stopped by itself
}

func (s *specimen) try(t *testing.T, fault corruption) {
	time.Sleep(time.Until(s.at))
	v := new(victim)
	c := newVirtual(t, 3, 1, specimenConfig, withRealFiles, v.watch)
	v.virtualNode = c.node(1)
	from := s.stopped
	if fault.when == whileKilled {
		from = s.killed
	}
	testutil.Must(t, os.CopyFS(filepath.Dir(v.dir), os.DirFS(from)))
	if fault.when != whileRunning {
		testutil.Must(t, fault.Apply(v.dir))
	}
	c.node(2).launch()
	c.node(3).launch()
	v.tryStart()
	c.node(2).await()
	c.node(3).await()
	if fault.when == whileRunning {
		v.lead()
		synctest.Wait()
		if err := fault.Apply(v.dir); !errors.Is(err, corrupt.ErrGone) { // a start removes and replaces files
			testutil.Must(t, err)
		}
		s.verify(c, v)
		if v.stopped.Load() == nil {
			v.shutDown()
			v.tryStart()
		}
	}
	s.verify(c, v)
	for _, topic := range specimenTopics {
		if at := c.mustProduce(topic, nil, 30*time.Second, "next"); at != s.ends[topic] {
			t.Errorf("the next record of %s has offset %d, want %d", topic, at, s.ends[topic])
		}
	}
	v.checkMessages(fault)
}

// watch keeps the victim's log, and takes it off the network where a real node would end its process. It
// returns, so that Raft's goroutine still completes the calls that are queued for it.
func (v *victim) watch(o *Options) {
	if o.NodeID != 1 {
		return
	}
	o.Logger = slog.New(slog.NewMultiHandler(o.Logger.Handler(), slog.NewTextHandler(&v.said, &slog.HandlerOptions{Level: slog.LevelWarn})))
	o.exit = func(err error) {
		v.stopped.Store(&err)
		v.up.Store(nil)
		v.crashed = true
		v.machine.die(killed)
	}
}

func (v *victim) tryStart() {
	v.launch()
	select {
	case v.b = <-v.ready:
		v.up.Store(v.b)
	case err := <-v.done:
		v.over = true
		v.stopped.Store(&err)
		v.machine.die(killed)
	case <-time.After(time.Minute):
		v.c.t.Fatal("the node neither starts nor stops")
	}
}

func (v *victim) lead() {
	v.c.eventually(time.Minute, "the node does not come to lead", func() bool {
		time.Sleep(50 * time.Millisecond)
		return v.stopped.Load() != nil || v.c.makeLead(v.virtualNode)
	})
}

// verify makes the victim lead until it has served everything, and then reads from all nodes. An error is allowed while a
// replica is being repaired, and a wrong result never.
func (s *specimen) verify(c *virtualCluster, v *victim) {
	for _, n := range c.nodes {
		var err error
		for began := time.Now(); ; time.Sleep(500 * time.Millisecond) {
			v.lead()
			if n == v.virtualNode && v.stopped.Load() != nil {
				break
			}
			err = s.verifyNode(n)
			if err == nil {
				break
			}
			if c.t.Failed() || time.Since(began) > time.Minute {
				c.t.Fatalf("node %d: %v", n.id, err)
			}
		}
		if n == v.virtualNode {
			time.Sleep(1500 * time.Millisecond) // for its retention, and for the followers to take over its log start
		}
	}
}

func (s *specimen) verifyNode(n *virtualNode) error {
	t := n.c.t
	for _, topic := range specimenTopics {
		got, err := n.consume(topic)
		if err != nil {
			return fmt.Errorf("%s: %w", topic, err)
		}
		if !slices.Equal(got, s.records[topic]) {
			t.Fatalf("node %d returns for %s\n%.12v\nwant\n%.12v", n.id, topic, got, s.records[topic])
		}
		l := n.hosted(topic).Replica.Log()
		for _, r := range s.records[topic] {
			found, ok, err := l.OffsetForTime(r.time, l.EndOffset())
			if err != nil {
				return fmt.Errorf("%s: %w", topic, err)
			}
			if !ok || found.Offset > r.offset || found.Timestamp != r.time {
				t.Fatalf("node %d finds %+v in %s for the time of %+v", n.id, found, topic, r)
			}
		}
	}
	if got := n.producers(); got != s.producers {
		t.Fatalf("node %d has the producers\n%swant\n%s", n.id, got, s.producers)
	}
	if got := n.metadata(); got != s.metadata {
		t.Fatalf("node %d has the metadata\n%s\nwant\n%s", n.id, got, s.metadata)
	}
	if lost := n.b.host.Lost(); len(lost) > 0 {
		t.Fatalf("node %d reports lost records: %+v", n.id, lost)
	}
	return s.verifySearch(n)
}

func (s *specimen) verifySearch(n *virtualNode) error {
	w := (&testNode{t: n.c.t, b: n.b}).askAs("GET", "/events/_search?q=n:*&size=1000&wait=hw", "", "")
	var result struct {
		TimedOut bool                 `json:"timed_out"`
		Shards   struct{ Failed int } `json:"_shards"`
		Hits     struct{ Hits []struct{} }
	}
	if err := json.Unmarshal(w.Body.Bytes(), &result); err != nil || w.Code != 200 || result.TimedOut || result.Shards.Failed > 0 {
		return fmt.Errorf("search: %d %.300s", w.Code, w.Body)
	}
	if got, want := len(result.Hits.Hits), len(s.records["events"]); got != want {
		n.c.t.Fatalf("a complete search on node %d finds %d of %d records", n.id, got, want)
	}
	return nil
}

func (v *victim) checkMessages(fault corruption) {
	name := filepath.Base(fault.File)
	if strings.HasPrefix(fault.File, "raft/snapshots") {
		name = filepath.Dir(fault.File)
	}
	if why := v.stopped.Load(); why != nil {
		if said := fmt.Sprint(*why); !strings.Contains(said, name) || !strings.Contains(said, "What to do: ") {
			v.c.t.Errorf("the node has stopped without naming %s and a remedy: %s", name, said)
		}
	} else if fault.Noticed && fault.when != whileRunning && !strings.Contains(v.said.String(), name) {
		v.c.t.Errorf("the node has not noticed that %s is corrupt", name)
	}
}

func TestEveryKindOfFileIsDocumented(t *testing.T) {
	page, err := os.ReadFile("../docs/internals/format/README.md")
	testutil.Must(t, err)
	_, table, _ := strings.Cut(string(page), "## Checksums")
	for kind := range corrupt.Kinds() {
		if !strings.Contains(table, kind) {
			t.Errorf("docs/internals/format/README.md does not say what protects %s", kind)
		}
	}
}

// TestWrongClockAtStartDeletesNothing starts a node with its clock a year ahead and makes it the leader. It must keep
// records and committed offsets that are seconds old.
func TestWrongClockAtStartDeletesNothing(t *testing.T) {
	for _, role := range []string{"broker", "controller"} {
		t.Run(role, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				configs := maps.Clone(specimenConfig)
				configs["offsets.retention.check.interval.ms"] = "1000"
				c := startVirtual(t, 1, configs)
				for _, topic := range specimenTopics {
					c.create(topic, 1)
				}
				c.mustProduce("events", nil, time.Second, "0")
				const groups = 200 // in nearly every shard, because a returning node gets the empty ones first
				client := c.kafka()
				for i := range groups {
					var offsets kadm.Offsets
					offsets.AddOffset("events", 0, 1, -1)
					if err := kadm.NewClient(client).CommitAllOffsets(t.Context(), fmt.Sprint("group", i), offsets); err != nil {
						t.Fatal(err)
					}
				}
				client.Close()
				n := c.node(1)
				n.shutDown()
				c.tune = append(c.tune, func(o *Options) { o.Now = func() time.Time { return time.Now().Add(365 * day) } })
				n.start()
				if role == "controller" {
					c.eventually(time.Minute, "the node does not become the controller", func() bool {
						time.Sleep(time.Second)
						if id := c.controller(); id > 1 {
							_ = c.node(id).b.meta.TransferLeadership(t.Context(), nil) // the loop tries again
						}
						return n.b.cluster.ClockLead() > 0
					})
					n.b.clockAhead.Store(0) // as if it had been elected before it registered
				}
				c.eventually(time.Minute, "the node does not come to lead", func() bool { return c.makeLead(n) })
				time.Sleep(15 * time.Second) // coordinators are balanced, too
				c.expect("events", numbers(1))
				if left := len(slices.Collect(n.b.meta.Image().AllGroups())); left != groups {
					t.Errorf("%d of %d groups are left", left, groups)
				}
			})
		})
	}
}
