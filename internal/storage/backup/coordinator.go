package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/mutant"
	"github.com/chronik-stream/chronik/internal/storage/objstore"
	"github.com/chronik-stream/chronik/raftmeta"
)

// The keys of raftmeta.BackupResource.
const (
	keyLast     = "last"     // index of the newest committed point
	keyComplete = "complete" // time of the newest complete point that is visible in the store, in ms
	keyFence    = "fence"    // changes before each sweep of tiered storage; see Node.Pin
	keyRestored = "restored" // ID of the point from which the cluster was restored
)

const (
	// tasksPerRequest keeps a request and its response far below the limit of a call between nodes.
	tasksPerRequest = 500
	proposalWait    = 30 * time.Second
)

// metadata is what a coordinator needs of raftmeta.Node.
type metadata interface {
	BeginBackup(context.Context) (*raftmeta.Image, error)
	Propose(context.Context, raftmeta.Command) (raftmeta.Result, error)
}

// coordinator creates points. Several may run at once, such as a paused controller and its successor.
type coordinator struct {
	store  objstore.Store
	meta   metadata
	upload func(ctx context.Context, leader *raftmeta.Broker, req uploadRequest) ([]outcome, error)
	now    func() time.Time
}

// distrust names the copies of the previous point that have to be uploaded again.
type distrust struct {
	all        bool
	missing    bool // those that have lost an object, which costs a listing to find out
	partitions map[partitionID]bool
}

// attempt is the creation of one point.
type attempt struct {
	*coordinator
	img      *raftmeta.Image
	point    Point
	entries  []entry
	progress func(done, all int, bytes int64)

	mu    sync.Mutex // guards the fields below, and orders the calls of progress
	done  int
	bytes int64
}

// createPoint returns the committed point, and why it is partial. It does not build on the copies that without names.
func (c *coordinator) createPoint(
	ctx context.Context, without distrust, progress func(done, all int, bytes int64),
) (_ Point, failures []string, _ error) {
	began := c.now()
	bounded, cancel := context.WithTimeout(ctx, proposalWait)
	defer cancel()
	img, err := c.meta.BeginBackup(bounded)
	if err != nil {
		return Point{}, nil, fmt.Errorf("begin the backup: %w", err)
	}
	a := &attempt{coordinator: c, img: img, progress: progress}
	a.point = Point{Cluster: img.ClusterID(), Index: img.Index(), Time: time.UnixMilli(began.UnixMilli()).UTC()}
	copies, err := a.previousCopies(ctx, without)
	if err == nil {
		err = putCompressed(ctx, c.store, a.point.metadataKey(), func(w io.Writer) error { return raftmeta.WriteImage(w, img) })
	}
	if err != nil {
		return Point{}, nil, err
	}
	a.collect(ctx, copies)
	for i := range a.entries {
		e := &a.entries[i]
		if head := img.Tier(e.Topic, e.Number); head.HasRecords() && !head.Verified {
			e.Failure = "its leader has not checked tiered storage since the cluster was recovered"
		}
		a.point.Bytes += e.Bytes + tieredBytes(img, e.partitionID)
		if e.Failure != "" {
			failures = append(failures, e.nameIn(img)+": "+e.Failure)
		}
	}
	a.point.Partial = len(failures) > 0
	return a.point, failures, a.commit(ctx)
}

func (a *attempt) last() string { return a.img.Config(raftmeta.BackupResource, "")[keyLast] }

// previousCopies reads the catalog of the newest committed point.
//
// A point becomes visible only after its commit, so one that the metadata does not know shows that the cluster was rolled
// back, for example to a disk snapshot. Its logs may then have other records under the same offsets and leader epochs,
// and no copy can be trusted.
func (a *attempt) previousCopies(ctx context.Context, without distrust) (map[partitionID]entry, error) {
	visible, err := listCluster(ctx, a.store, a.point.Cluster)
	if err != nil {
		return nil, err
	}
	previous := Point{Cluster: a.point.Cluster}
	previous.Index, _ = strconv.ParseUint(a.last(), 10, 64) // 0 if there is none
	for _, p := range visible {
		if p.Index >= a.point.Index {
			return nil, fmt.Errorf("the store has a later point of this cluster, %s. If a single node went back to a copy of "+
				"its data directory, stop it and run `chronik cluster recover --data-dir DIR --yes`", p.ID())
		}
		without.all = without.all || p.Index > previous.Index
	}
	copies := map[partitionID]entry{}
	if previous.Index == 0 || without.all {
		return copies, nil
	}
	c, err := previous.readCatalog(ctx, a.store)
	if isLost(err) { // it may be another store, or one that was emptied
		return copies, nil
	}
	var incomplete map[partitionID]bool
	if err == nil && without.missing {
		incomplete, err = previous.incomplete(ctx, a.store)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; `chronik backup now --full` does not need it", err)
	}
	for _, e := range c.Partitions {
		e.Failure = ""
		if !without.partitions[e.partitionID] && !incomplete[e.partitionID] {
			copies[e.partitionID] = e
		}
	}
	return copies, nil
}

// collect has each leader bring the copies of its partitions up to date.
func (a *attempt) collect(ctx context.Context, copies map[partitionID]entry) {
	led := map[int32][]int{} // positions in entries
	for t := range a.img.AllTopics() {
		for number, p := range t.Partitions {
			id := partitionID{t.ID, int32(number)}
			e := copies[id]
			e.partitionID = id
			led[p.Leader], a.entries = append(led[p.Leader], len(a.entries)), append(a.entries, e)
		}
	}
	a.count(0, 0)
	var leaders sync.WaitGroup
	for leader, positions := range led {
		leaders.Go(func() {
			for len(positions) > 0 {
				positions = a.turn(ctx, leader, positions)
			}
		})
	}
	leaders.Wait()
}

// turn sends one request to a leader, and returns the positions that need another.
func (a *attempt) turn(ctx context.Context, leader int32, positions []int) (left []int) {
	asked := positions[:min(len(positions), tasksPerRequest)]
	outcomes, err := a.ask(ctx, leader, asked)
	if err != nil {
		for _, at := range positions {
			a.entries[at].Failure = fmt.Sprintf("%.500s", err)
		}
		a.count(len(positions), 0)
		return nil
	}
	gained := int64(0)
	for i, at := range asked {
		gained += max(outcomes[i].Copy.Bytes-a.entries[at].Bytes, 0)
		a.entries[at] = outcomes[i].Copy
		if !outcomes[i].Done && outcomes[i].Copy.Failure == "" {
			left = append(left, at)
		}
	}
	a.count(len(asked)-len(left), gained)
	return slices.Concat(left, positions[len(asked):])
}

func (a *attempt) ask(ctx context.Context, leader int32, positions []int) ([]outcome, error) {
	broker, ok := a.img.Broker(leader)
	if !ok {
		return nil, errors.New("the partition has no leader")
	}
	req := uploadRequest{Point: a.point, Term: a.img.Term()}
	for _, at := range positions {
		e := a.entries[at]
		t, _ := a.img.TopicByID(e.Topic)
		next := task{Copy: e, LeaderEpoch: t.Partitions[e.Number].LeaderEpoch}
		if head := a.img.Tier(e.Topic, e.Number); head != nil {
			next.TieredEnd = head.End
		}
		req.Tasks = append(req.Tasks, next)
	}
	outcomes, err := a.upload(ctx, broker, req)
	if err == nil && len(outcomes) != len(positions) {
		err = fmt.Errorf("%d results for %d partitions", len(outcomes), len(positions))
	}
	if err != nil {
		return nil, fmt.Errorf("broker %d: %w", leader, err)
	}
	return outcomes, nil
}

func (a *attempt) count(done int, bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.done, a.bytes = a.done+done, a.bytes+bytes
	a.progress(a.done, len(a.entries), a.bytes)
}

// commit makes the point the successor of the one that it builds on, unless another has become that, and then visible.
func (a *attempt) commit(ctx context.Context) error {
	if err := putJSON(ctx, a.store, a.point.catalogKey(), catalog{formatVersion, a.entries}); err != nil {
		return err
	}
	if _, err := a.point.readCatalog(ctx, a.store); err != nil {
		return fmt.Errorf("read the backup back: %w", err)
	}
	ops := []raftmeta.ConfigOp{
		{Kind: raftmeta.ConfigExpect, Key: keyLast, Value: a.last()},
		{Kind: raftmeta.ConfigExpect, Key: keyFence, Value: a.img.Config(raftmeta.BackupResource, "")[keyFence]},
		{Kind: raftmeta.ConfigSet, Key: keyLast, Value: strconv.FormatUint(a.point.Index, 10)},
	}
	if mutant.On(mutant.CommitUnfenced) {
		ops = ops[1:]
	}
	if err := a.change(ctx, ops...); errors.Is(err, raftmeta.ErrConfigChanged) {
		return errors.New("another controller has committed a backup or swept tiered storage meanwhile")
	} else if err != nil {
		return fmt.Errorf("commit the backup: %w", err)
	}
	if err := a.store.Put(ctx, a.point.marker(), objstore.Bytes(nil)); err != nil || a.point.Partial {
		return err
	}
	// Only the age metric and the schedule depend on this.
	return a.change(ctx, raftmeta.ConfigOp{Key: keyComplete, Value: strconv.FormatInt(a.point.Time.UnixMilli(), 10)})
}

func (c *coordinator) change(ctx context.Context, ops ...raftmeta.ConfigOp) error {
	ctx, cancel := context.WithTimeout(ctx, proposalWait)
	defer cancel()
	_, err := c.meta.Propose(ctx, &raftmeta.SetConfig{Type: raftmeta.BackupResource, Change: raftmeta.ConfigChange{Ops: ops}})
	return err
}
