package rolling

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

const gossipKey = "--gossip-key=YWFhYWFhYWFhYWFhYWFhYQ=="

// site is a fleet whose failures end the test.
type site struct {
	*fleet.Fleet
	t   *testing.T
	ctx context.Context
}

func newSite(t *testing.T, o fleet.Options) site {
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	t.Cleanup(cancel)
	o.Dir = t.TempDir()
	o.Direct = true
	f, err := fleet.New(o)
	must(t, err)
	t.Cleanup(func() {
		for _, n := range f.Nodes() {
			if t.Failed() && n.Process() != nil {
				t.Logf("node %d:\n%s", n.ID, n.LogTail(15))
			}
		}
		must(t, f.Close())
	})
	return site{f, t, ctx}
}

// try runs a node's own release of the CLI over its local socket.
func (s site) try(n *fleet.Node, stdin string, args ...string) error {
	cmd := exec.CommandContext(s.ctx, n.Binary, append(args, "-b", filepath.Join(n.DataDir, "admin.sock"))...)
	cmd.Stdin = strings.NewReader(stdin)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%q: %w: %s", args, err, out)
	}
	return nil
}

func (s site) await(check func() error) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, 3*time.Minute)
	defer cancel()
	must(s.t, fleet.Eventually(ctx, check))
}

func (s site) awaitHealthy(n *fleet.Node) {
	s.t.Helper()
	s.await(func() error { return s.try(n, "", "status", "--check") })
}

// TestUpgradeAndRollback rolls a cluster that requires authentication from the previous release to this one, back, and forward again.
func TestUpgradeAndRollback(t *testing.T) {
	previous := os.Getenv("CHRONIK_PREVIOUS")
	if previous == "" {
		t.Skip("run `make upgrade-test`")
	}
	current, err := fleet.Build(t.Context(), "../..", t.TempDir())
	must(t, err)
	t.Run("during a rebuild of the index", func(t *testing.T) { rollBackDuringRebuild(t, previous, current) })
	s := newSite(t, fleet.Options{Binary: previous, Flags: []string{"--kafka-auth=required", gossipKey}})
	must(t, s.Start(s.ctx))
	must(t, s.try(s.Node(1), "a long password\n", "user", "create", "app", "--super", "--new-password-file", "-"))
	must(t, s.try(s.Node(1), "", "security", "enforce"))
	login := kgo.SASL(scram.Auth{User: "app", Pass: "a long password"}.AsSha256Mechanism())

	replace := func(n *fleet.Node, binary string, wipe bool) {
		must(t, s.try(n, "", "cluster", "may-stop", fmt.Sprint(n.ID), "--wait"))
		must(t, n.Stop(s.ctx))
		if wipe {
			must(t, n.Wipe())
		}
		n.Binary = binary
		must(t, n.Start(s.ctx))
		s.awaitHealthy(n)
	}
	roll := func(binary string) {
		for _, n := range s.Nodes() {
			replace(n, binary, false)
		}
	}
	expectKeyRequired := func() {
		for _, n := range s.Nodes() {
			s.await(func() error {
				admits, err := fleet.AdmitsPeerWithoutKey(n.Peer)
				if err == nil && admits {
					err = fmt.Errorf("node %d admits a peer without the key", n.ID)
				}
				return err
			})
		}
	}
	steps := []func(){
		func() { replace(s.Node(2), current, true) }, // a new directory among nodes of the previous release
		func() { roll(current) },
		expectKeyRequired,
		func() { roll(previous) },
		func() { roll(current) },
		func() { must(t, s.try(s.Node(1), "", "cluster", "upgrade", "--yes")) },
		expectKeyRequired,
		func() { roll(current) },
		expectKeyRequired,
	}
	r, err := Measure(s.ctx, s.Bootstrap(), len(steps), func(step int) error {
		steps[step]()
		return nil
	}, login)
	must(t, err)
	t.Log(r, r.Gaps)
	if r.Lost > 0 || r.Refusals > 0 { // the deployment tests hold the gaps to their limit
		t.Error(r.Check())
	}
}

// TestFifteenNodes kills the controller and another voter under load. The topic has the replicas with which it survives any two.
func TestFifteenNodes(t *testing.T) {
	testutil.SkipUnlessFull(t, "test-full")
	const size, founders, perPhase = 15, 5, 20_000
	binary, err := fleet.Build(t.Context(), "../..", t.TempDir())
	must(t, err)
	s := newSite(t, fleet.Options{Binary: binary, Nodes: size, Founders: founders, Flags: []string{gossipKey}})
	for _, n := range s.Nodes()[:founders] {
		must(t, n.Launch())
	}
	for _, n := range s.Nodes()[:founders] {
		must(t, n.AwaitReady(s.ctx))
	}
	must(t, s.Start(s.ctx))
	asked := s.Node(size)
	s.awaitHealthy(asked)
	must(t, s.try(asked, "", "topic", "create", "logs", "-p", "30", "-r", "5", "-c", "min.insync.replicas=3", "-c", "search.enable=true"))

	client, err := kgo.NewClient(kgo.SeedBrokers(s.Bootstrap()...), kgo.DefaultProduceTopic("logs"),
		kgo.AlwaysRetryEOF()) // a broker that is killed during a connection's first request does not mean that SASL is missing
	must(t, err)
	defer client.Close()
	written := 0
	write := func(halfway func()) {
		var failed atomic.Pointer[error]
		var fault sync.WaitGroup
		for i := range perPhase {
			if i == perPhase/2 {
				fault.Go(halfway)
			}
			record := &kgo.Record{Key: fmt.Append(nil, written), Value: fmt.Appendf(nil, `{"n":%d,"message":"a line"}`, written)}
			client.Produce(s.ctx, record, func(_ *kgo.Record, err error) {
				if err != nil {
					failed.Store(&err)
				}
			})
			written++
			if i%20 == 0 {
				time.Sleep(10 * time.Millisecond) // the pace
			}
		}
		fault.Wait()
		must(t, client.Flush(s.ctx))
		if err := failed.Load(); err != nil {
			t.Fatal(*err)
		}
		s.expectEachOnce(written)
		s.await(func() error { return s.findsAll(asked, written) })
	}
	write(func() {})

	controller, _, err := s.Controller(s.ctx)
	must(t, err)
	voters, err := s.Voters(s.ctx)
	must(t, err)
	other := slices.DeleteFunc(voters, func(id int32) bool { return id == controller })[0]
	victims := []*fleet.Node{s.Node(controller), s.Node(other)}
	partitions, err := s.Topic(s.ctx, "logs")
	must(t, err)
	for _, n := range victims {
		if !slices.ContainsFunc(partitions, func(p fleet.Partition) bool { return p.Leader == n.ID }) {
			t.Fatalf("node %d leads no partition", n.ID)
		}
	}
	var killed, started error
	write(func() { killed = errors.Join(victims[0].Kill(), victims[1].Kill()) })
	write(func() { started = s.Start(s.ctx) })
	must(t, errors.Join(killed, started))
	s.awaitHealthy(asked)
	for _, n := range s.Nodes() {
		s.await(func() error { return s.findsAll(n, written) })
	}
	t.Logf("%d nodes, nodes %d and %d killed: each of %d records was read once, and found by a search", size, controller, other, written)
}

// expectEachOnce reads the lines from 0 to count.
func (s site) expectEachOnce(count int) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, 3*time.Minute)
	defer cancel()
	reader, err := kgo.NewClient(kgo.SeedBrokers(s.Bootstrap()...), kgo.ConsumeTopics("logs"))
	must(s.t, err)
	defer reader.Close()
	seen := map[string]bool{}
	for len(seen) < count {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			s.t.Fatalf("%d of %d records were read: %v", len(seen), count, err)
		}
		for record := range fetches.RecordsAll() {
			if seen[string(record.Key)] {
				s.t.Fatalf("record %s is stored twice", record.Key)
			}
			seen[string(record.Key)] = true
		}
	}
}

// findsAll returns nil if a search counts the lines from 0 to count, and their numbers add up.
func (s site) findsAll(n *fleet.Node, count int) error {
	const query = `{"size":0,"track_total_hits":true,"query":{"match":{"message":"line"}},"aggs":{"sum":{"sum":{"field":"n"}}}}`
	req, err := http.NewRequestWithContext(s.ctx, http.MethodPost, "http://"+n.HTTP+"/logs/_search", strings.NewReader(query))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	var result struct {
		Hits         struct{ Total struct{ Value int } }
		Aggregations struct{ Sum struct{ Value float64 } }
	}
	err = json.NewDecoder(resp.Body).Decode(&result)
	if err == nil && (result.Hits.Total.Value != count || int(result.Aggregations.Sum.Value) != count*(count-1)/2) {
		err = fmt.Errorf("a search on node %d for %d lines: %s, %+v", n.ID, count, resp.Status, result)
	}
	return err
}
