package raftmeta

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/raftmeta/raftstore"
)

const (
	testDisk    = 256 << 20
	testReserve = testDisk / 20
)

// smallDisk is a disk of testDisk bytes, of which a directory may take room.
type smallDisk struct {
	dir  string
	room atomic.Int64
}

func (d *smallDisk) free() int64 {
	free := d.room.Load()
	_ = filepath.WalkDir(d.dir, func(path string, _ fs.DirEntry, _ error) error { // files come and go meanwhile
		if info, err := os.Stat(path); err == nil {
			free -= info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	return free
}

func (d *smallDisk) leave(free int64) { d.room.Add(free - d.free()) }

func openOnSmallDisk(t *testing.T, free int64) (*Node, *smallDisk) {
	d := &smallDisk{dir: t.TempDir()}
	d.room.Store(testDisk)
	o := aloneOptions(t, d.dir)
	o.diskUsage = func() (vfs.Usage, error) { return vfs.Usage{Total: testDisk, Free: d.free()}, nil }
	n := openWithTenants(t, o, 4<<30)
	d.leave(free)
	return n, d
}

// textCommit is a commit with about bytes of metadata.
func textCommit(tenant, group string, bytes int) Command {
	commit := commitOf(group, numberedID(tenant, -1), 0)
	commit.Tenant, commit.Offsets[0].Metadata = tenant, strings.Repeat("x", bytes)
	return commit
}

func textConfig(bytes int) Command {
	return &SetTopicConfig{ID: numberedID("greedy", -1), Change: ConfigChange{
		Ops: []ConfigOp{{Kind: ConfigSet, Key: "key", Value: strings.Repeat("x", bytes)}},
	}}
}

func groupConfig(group string, kind ConfigOpKind) Command {
	return &SetConfig{Type: GroupResource, Tenant: "greedy", Name: group, Change: ConfigChange{
		Ops: []ConfigOp{{Kind: kind, Key: "key", Value: "1"}},
	}}
}

// A command without a class would be admitted without a limit, so each needs a reason why no tenant can repeat it.
func TestCommandsOfTenantsHaveADiskClass(t *testing.T) {
	bounded := slices.Concat(
		// Brokers and the controller decide when to send these.
		strings.Fields(`InitCluster RegisterBroker RegisterAfterCrash ActivateBroker FenceBroker BeginShutdown SetEndpoints
			AlterPartition RecoverLeader ElectCompared ReportDamage MoveShard TendTxns ConfirmDeletion RemoveTenant`),
		// Only the cluster's administrators can cause these.
		strings.Fields(`RaiseFeatureLevel RemoveBroker SetDraining BeginBackup`),
		// Each takes a topic that exists, tiered records to delete, or a whole block of producer ids.
		strings.Fields(`DeleteTopic AlterTier AllocateProducerIDs`),
	)
	for k := range math.MaxUint8 {
		cmd := newCommand(kind(k))
		if cmd != nil && classOf(cmd) == unlimited && !slices.Contains(bounded, reflect.TypeOf(cmd).Elem().Name()) {
			t.Errorf("%T needs a case in classOf", cmd)
		}
	}
}

// The store's overhead is all that the smallest entries take.
func TestEntriesThatChangeNothingCannotFillTheDisk(t *testing.T) {
	const start, clients = testReserve / 4, 64
	for name, c := range map[string]struct {
		each int
		cmd  Command
	}{
		"catch-ups":            {160, nil},
		"ends of transactions": {3, &EndTxn{TxnRequest: TxnRequest{Tenant: "greedy", ID: strings.Repeat("x", 30_000)}}},
	} {
		t.Run(name, func(t *testing.T) {
			n, disk := openOnSmallDisk(t, start)
			var greedy sync.WaitGroup
			for range clients {
				greedy.Go(func() {
					for i := range c.each {
						if c.cmd != nil {
							_, _ = n.Propose(testContext(t), c.cmd) // there is no such transaction
						} else if err := n.CatchUp(testContext(t)); err != nil && !errors.Is(err, errBacklogFull) {
							t.Error(err)
						}
						if i%20 == 0 && disk.free() < start/8 {
							t.Errorf("%d bytes are free", disk.free())
						}
					}
				})
			}
			greedy.Wait()
			mustPropose(t, n, &DeleteTopic{ID: numberedID("greedy", -1)})
			if err := n.Snapshot(testContext(t)); err != nil {
				t.Fatal(err)
			}
			if kept := start - disk.free(); kept > start/3 {
				t.Errorf("the log keeps %d bytes", kept)
			}
		})
	}
}

func TestATenantCannotFillTheDiskWithMetadata(t *testing.T) {
	commands := map[string]func(i int) Command{
		"new offsets":     func(i int) Command { return textCommit("greedy", fmt.Sprint(i), 30<<10) },
		"the same offset": func(int) Command { return textCommit("greedy", "g", 30<<10) },
		"large configs":   func(int) Command { return textConfig(200 << 10) },
		"small configs":   func(i int) Command { return groupConfig(fmt.Sprintf("%03500d", i), ConfigSet) },
		"deletions in vain": func(int) Command {
			return &RemoveTokens{Tenant: "greedy", IDs: slices.Repeat([]string{strings.Repeat("x", 30_000)}, 10)}
		},
		"partitions": func(i int) Command {
			return &CreateTopic{
				ID: numberedID("greedy", i), Tenant: "greedy", Name: fmt.Sprint(i), Assignments: slices.Repeat([][]int32{{1}}, 20),
			}
		},
	}
	// The least that must stay free: the tenant must not stop the others' producers, nor ever the Raft log.
	for start, least := range map[int64]int64{2 * testReserve: testReserve, testReserve / 2 * 11 / 10: testReserve / 8} {
		for name, command := range commands {
			t.Run(fmt.Sprint(name, " with ", start, " free"), func(t *testing.T) {
				n, disk := openOnSmallDisk(t, start)
				mustPropose(t, n, textCommit("other", "g", 0))
				for i, logged := 0, int64(0); i < 500 && logged < start; i++ { // or until the log has carried all that was free
					replicas := n.Image().usage[partitionReplicas]
					if _, err := n.Propose(testContext(t), command(i)); err != nil && !errors.Is(err, ErrDiskFull) {
						t.Fatal(err)
					}
					disk.room.Add((replicas - n.Image().usage[partitionReplicas]) * replicaDiskBytes)
					n.proposals.disk.update(func() { logged = n.proposals.disk.applied })
					if i%10 == 0 {
						mustPropose(t, n, textCommit("other", "g", 0))
					}
					if free := disk.free(); free < least {
						t.Fatalf("%d bytes are free after %d commands, want %d", free, i, least)
					}
				}
				mustPropose(t, n, &DeleteTopic{ID: numberedID("greedy", -1)})
			})
		}
	}
}

// Entries of many sizes fragment raft.db, and concurrent ones are admitted before any of them is applied.
func TestAFloodOfLargeChangesGivesItsSpaceBack(t *testing.T) {
	const start, clients = 2 * testReserve, 18 // where the producers of the largest tenant stop
	n, disk := openOnSmallDisk(t, start)
	var greedy sync.WaitGroup
	for client := range clients {
		greedy.Go(func() {
			for i := range 5 {
				missing := &RemoveTokens{Tenant: "greedy", IDs: slices.Repeat([]string{strings.Repeat("x", 20_000)}, 1+(client+7*i)%40)}
				if _, err := n.Propose(testContext(t), missing); err != nil && !errors.Is(err, errBacklogFull) {
					t.Error(err)
				}
				if _, err := n.Propose(testContext(t), textCommit("other", "g", 0)); err != nil {
					t.Errorf("another tenant: %v", err)
				}
				if free := disk.free(); free < testReserve*5/4 {
					t.Errorf("%d bytes are free, which stops indexing", free)
				}
			}
		})
	}
	greedy.Wait()
	if err := n.Snapshot(testContext(t)); err != nil {
		t.Fatal(err)
	}
	if kept := start - disk.free(); kept > testReserve/4 {
		t.Errorf("the log keeps %d bytes", kept)
	}
}

func TestARemovalThatExceedsTheBacklogIsSplit(t *testing.T) {
	n, disk := openOnSmallDisk(t, testDisk)
	all := &AlterACLs{}
	for i := range 1000 {
		all.Add = append(all.Add, ACL{Tenant: "greedy", Principal: "User:u", Host: "*", Name: fmt.Sprintf("%0600d", i)})
	}
	mustPropose(t, n, all)
	disk.leave(testReserve)
	if _, err := n.Propose(testContext(t), all); !errors.Is(err, errTooLargeForDisk) || !errors.Is(err, ErrDiskFull) {
		t.Errorf("adding them again: %v", err)
	}
	metrics := prometheus.NewRegistry()
	none := func() int64 { return 0 }
	n.proposals.disk.reporter = budget.New(budget.Options{Registerer: metrics}).NewReporter("metadata_disk", none, none)
	mustPropose(t, n, &AlterACLs{Remove: all.Add})
	families, err := metrics.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			if count := m.GetCounter().GetValue(); count > 0 {
				t.Errorf("%s is %v after a removal that succeeded", family.GetName(), count)
			}
		}
	}
	if left := n.Image().usageOf("greedy")[securityBytes]; left != 0 {
		t.Errorf("%d bytes of ACLs are left", left)
	}
}

func TestAFullDiskTakesOnlyWhatFreesIt(t *testing.T) {
	n, disk := openOnSmallDisk(t, testDisk)
	mustPropose(t, n, textCommit("greedy", "g", 2*maxTextOnFullDisk))
	disk.leave(testReserve / 3)
	for _, c := range []struct {
		name string
		cmd  Command
		want error
	}{
		{"a new topic", &CreateTopic{ID: testID(7), Name: "new", Assignments: [][]int32{{1}}}, ErrDiskFull},
		{"a new tenant", &PutTenant{Tenant{Name: "new"}}, ErrDiskFull},
		{"a large commit", textCommit("greedy", "g", 2*maxTextOnFullDisk), ErrDiskFull},
		{"a config", textConfig(10), ErrDiskFull},
		{"a commit", textCommit("greedy", "g", 0), nil},
		{"a group's config", groupConfig("g", ConfigSet), ErrDiskFull},
		{"its removal", groupConfig("g", ConfigDelete), nil},
		{"a shorter retention", &SetTopicConfig{ID: numberedID("greedy", -1), Change: ConfigChange{
			Ops: []ConfigOp{{Key: "retention.ms", Value: "1"}},
		}}, nil},
		{"a delete", &DeleteTopic{ID: numberedID("greedy", -1)}, nil},
	} {
		if _, err := n.Propose(testContext(t), c.cmd); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", c.name, err, c.want)
		}
	}
}

func TestAFullDiskTakesALimitedNumberOfNewConsumers(t *testing.T) {
	n, disk := openOnSmallDisk(t, testDisk)
	disk.leave(testReserve / 3)
	mustPropose(t, n, &PutGroup{firstOwner, Group{Tenant: "greedy", ID: "joined", Members: []GroupMember{{ID: "m"}}}})
	mustPropose(t, n, textCommit("greedy", "g", 0))
	before := n.Image().usage.sizeBound()
	for i := range 2 * testReserve / backlogPart / maxTextOnFullDisk {
		if _, err := n.Propose(testContext(t), textCommit("greedy", fmt.Sprint(i), maxTextOnFullDisk)); err != nil && !errors.Is(err, ErrDiskFull) {
			t.Fatal(err)
		}
	}
	if grown := n.Image().usage.sizeBound() - before; grown > testReserve/backlogPart {
		t.Errorf("the metadata has grown by %d bytes on a full disk", grown)
	}
}

func TestAFullDiskStopsOnlyQueuesThatFragment(t *testing.T) {
	n, disk := openOnSmallDisk(t, testDisk)
	at := TopicPartition{TopicID: numberedID("greedy", -1)}
	mustPropose(t, n, &ResetShares{"greedy", "q", ShareReset, []SharePosition{{TopicPartition: at}}})
	put := func(ranges int64) error {
		s := *n.Image().Share("greedy", "q", at)
		s.Next, s.Unfinished = 1000, nil
		for i := range ranges {
			s.Unfinished = append(s.Unfinished, ShareRange{First: 2 * i, End: 2*i + 1})
		}
		_, err := n.Propose(testContext(t), &PutShare{Share: s})
		return err
	}
	if err := put(100); err != nil {
		t.Fatal(err)
	}
	disk.leave(testReserve / 3)
	for _, c := range []struct {
		ranges int64
		want   error
	}{{101, ErrDiskFull}, {100, nil}, {0, nil}, {16, nil}, {17, ErrDiskFull}} {
		if err := put(c.ranges); !errors.Is(err, c.want) {
			t.Errorf("%d ranges: %v, want %v", c.ranges, err, c.want)
		}
	}
}

func TestLogStopsGrowingWhileNoSnapshotFits(t *testing.T) {
	const state = 100 * 30 << 10
	n, disk := openOnSmallDisk(t, testDisk)
	for i := range 100 {
		mustPropose(t, n, textCommit("greedy", fmt.Sprint(i), 30<<10))
	}
	if err := n.Snapshot(testContext(t)); err != nil {
		t.Fatal(err)
	}
	stored, err := n.snapshots.List()
	if err != nil {
		t.Fatal(err)
	}
	accounted := n.proposals.disk.node.PromisedDisk()
	for _, snapshot := range stored {
		accounted += snapshot.Size
	}
	if accounted < 3*state || accounted > 4*state {
		t.Errorf("%d bytes are stored or promised for three snapshots of %d", accounted, state)
	}
	mustPropose(t, n, textConfig(maxTextOnFullDisk))
	disk.leave(state) // another program has filled it
	for i := 0; err == nil && i < 2000; i++ {
		_, err = n.Propose(testContext(t), textConfig(maxTextOnFullDisk))
	}
	if failed := n.Snapshot(testContext(t)); !errors.Is(err, ErrDiskFull) || failed == nil || disk.free() <= 0 {
		t.Fatalf("commands end with %v and a snapshot with %v; %d bytes are free", err, failed, disk.free())
	}
	mustPropose(t, n, &DeleteTopic{ID: numberedID("other", -1)})

	disk.leave(testReserve) // enough for a snapshot, but not for a larger backlog
	for ctx := testContext(t); err != nil; time.Sleep(50 * time.Millisecond) {
		_, err = n.Propose(ctx, textConfig(10))
		if ctx.Err() != nil {
			t.Fatalf("commands do not resume: %v", err)
		}
	}
}

func TestUnfinishedSnapshotsAreRemovedAtStart(t *testing.T) {
	o := aloneOptions(t, t.TempDir())
	o.Budget = budget.New(budget.Options{})
	left := filepath.Join(o.Dir, "snapshots", "1-2-3"+raftstore.UnfinishedSuffix)
	if err := os.MkdirAll(left, 0o750); err != nil {
		t.Fatal(err)
	}
	openReady(t, o)
	if _, err := os.Stat(left); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%s: %v", left, err)
	}
}

// Offsets take ten times as much heap as disk, and must not be charged for another tenant's part of the snapshot.
func TestAQuietTenantKeepsItsShareOfTheDisk(t *testing.T) {
	n, disk := openOnSmallDisk(t, testDisk)
	const partitions = 600
	topic := numberedID("other", 1)
	mustPropose(t, n, &CreateTopic{ID: topic, Tenant: "other", Name: "wide", Assignments: slices.Repeat([][]int32{{1}}, partitions)})
	commit := func(group string) Command {
		all := commitOf(group, topic, 0)
		all.Tenant, all.Offsets = "other", slices.Repeat(all.Offsets, partitions)
		for p := range all.Offsets {
			all.Offsets[p].Partition = int32(p)
		}
		return all
	}
	mustPropose(t, n, commit("first"))
	for i := range 20 {
		mustPropose(t, n, textCommit("greedy", fmt.Sprint(i), 30<<10))
	}
	if err := n.Snapshot(testContext(t)); err != nil {
		t.Fatal(err)
	}
	disk.leave(testReserve * 5 / 4)
	if _, err := n.Propose(testContext(t), textCommit("greedy", "more", 0)); !errors.Is(err, errTenantDiskShare) {
		t.Errorf("the greedy tenant: %v", err)
	}
	mustPropose(t, n, commit("second"))
	mustPropose(t, n, &AlterACLs{Add: []ACL{{Tenant: "other", Principal: "User:u", Host: "*", Name: "wide"}}})
}

func TestATenantHasAShareOfTheInodes(t *testing.T) {
	o := aloneOptions(t, t.TempDir())
	o.diskUsage = func() (vfs.Usage, error) {
		return vfs.Usage{Total: testDisk, Free: testDisk, Inodes: 100 * replicaInodes}, nil
	}
	n := openWithTenants(t, o, 4<<30)
	topic := func(tenant string, partitions int) Command {
		return &CreateTopic{
			ID: numberedID(tenant, partitions), Tenant: tenant, Name: fmt.Sprint(partitions),
			Assignments: slices.Repeat([][]int32{{1}}, partitions),
		}
	}
	mustPropose(t, n, topic("greedy", 30))
	inFlight, err := n.proposals.disk.admit(t.Context(), "greedy", topic("greedy", 31), 1, usage{partitionReplicas: 31})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.Propose(testContext(t), topic("greedy", 20)); !errors.Is(err, errTenantInodes) {
		t.Errorf("beyond the share: %v", err)
	}
	inFlight()
	mustPropose(t, n, topic("greedy", 20))
	mustPropose(t, n, topic("other", 20))
}
