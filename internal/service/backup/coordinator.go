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

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// The keys of state.Backups. Times are in ms since the epoch.
const (
	keyLast     = "last"     // index of the newest committed point
	keyComplete = "complete" // time of the newest complete point that is visible in the store
	keyDamaged  = "damaged"  // the time of a complete point that has lost objects, a space, and the reason
	keyFence    = "fence"    // changes before each sweep of tiered storage; see Node.fence
	keyRestored = "restored" // ID of the point from which the cluster was restored
	keyStores   = "stores"   // the locations that may have backups of the cluster's topics, one in each line

	keyVerifyFrom   = "verify.from" // time from which the interval of verifications counts
	keyVerifiedLost = "verify.lost" // the number of lost objects that the last one found
)

func millisOf(t time.Time) string { return strconv.FormatInt(t.UnixMilli(), 10) }

// timeOf returns the zero time for the empty text.
func timeOf(millis string) time.Time {
	n, err := strconv.ParseInt(millis, 10, 64)
	if err != nil {
		return time.Time{}
	}
	return time.UnixMilli(n).UTC()
}

const (
	// tasksPerRequest keeps a request and its response far below the limit of a call between nodes.
	tasksPerRequest = 500
	proposalWait    = 30 * time.Second
	// Up to checkAlways partitions, each backup checks that the objects that it builds on exist.
	checkAlways = 256
)

// metadata is what a coordinator needs of raftmeta.Node.
type metadata interface {
	BeginBackup(context.Context) (*raftmeta.Image, error)
	state.Metadata
}

// coordinator creates points. Several may run at once, such as a paused controller and its successor.
type coordinator struct {
	store  objstore.Store
	meta   metadata
	upload func(ctx context.Context, leader *raftmeta.Broker, req uploadRequest) ([]outcome, error)
	tiered func(ctx context.Context, c *contents, check bool) (map[partitionID]error, error) // see Node.secureTiered
	now    func() time.Time
}

// distrust limits how much a new point relies on the objects of earlier points.
type distrust struct {
	all      bool     // it uploads everything again
	missing  bool     // the new point checks that the objects exist, which costs a listing and a read of each manifest
	suspects []string // keys that the check reads in full
}

// attempt is the creation of one point.
type attempt struct {
	*coordinator
	img      *raftmeta.Image
	point    Point
	entries  []entry
	dropped  []uuid.ID // see catalog
	progress func(done, all int, bytes int64)

	mu    sync.Mutex // guards the fields below, and orders the calls of progress
	done  int
	bytes int64
}

// createPoint returns the committed point, and why it is partial. A partial point is not visible until publish.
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
	partitions := 0
	for t := range img.AllTopics() {
		partitions += len(t.Partitions)
	}
	without.missing = without.missing || partitions <= checkAlways
	copies, err := a.previousCopies(ctx, without)
	if err == nil {
		err = putCompressed(ctx, c.store, a.point.metadataKey(), func(w io.Writer) error { return raftmeta.WriteImage(w, img) })
	}
	if err != nil {
		return Point{}, nil, err
	}
	a.collect(ctx, copies)
	lost, err := c.tiered(ctx, a.contents(), without.missing)
	if err != nil {
		return Point{}, nil, err
	}
	for i := range a.entries {
		if err := lost[a.entries[i].partitionID]; err != nil {
			a.entries[i].Failure = fmt.Sprintf("%.500s", err)
		}
	}
	a.dropDeleted()
	for _, e := range a.entries {
		a.point.Bytes += e.Bytes + tieredBytes(img, e.partitionID)
		if e.Failure != "" {
			failures = append(failures, e.nameIn(img)+": "+e.Failure)
		}
	}
	a.point.Partial = len(failures) > 0
	if err := a.commit(ctx); err != nil || a.point.Partial {
		return a.point, failures, err
	}
	return a.point, nil, c.publish(ctx, a.point)
}

func (a *attempt) contents() *contents { return &contents{a.point, a.store, a.img, a.entries} }

// dropDeleted leaves out the topics that could not be uploaded because they were deleted meanwhile.
func (a *attempt) dropDeleted() {
	now, gone := a.meta.Image(), map[uuid.ID]bool{}
	for _, e := range a.entries {
		if _, exists := now.TopicByID(e.Topic); e.Failure != "" && !exists && !gone[e.Topic] {
			gone[e.Topic], a.dropped = true, append(a.dropped, e.Topic)
		}
	}
	a.entries = slices.DeleteFunc(a.entries, func(e entry) bool { return gone[e.Topic] })
}

func (a *attempt) last() string { return state.Of(a.img, state.Backups)[keyLast] }

// previousCopies reads the catalog of the newest committed point.
//
// A point becomes visible only after its commit. So a visible point that the metadata does not know means that the
// cluster was rolled back, for example to a disk snapshot. Its logs may then have different records at the same offsets
// and leader epochs, and no earlier copy can be trusted.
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
				"its data directory, stop it and run `chronik cluster recover --data-dir DIR --yes`. If a rehearsal on a copy "+
				"made the point, run `chronik backup delete %[1]s`", p.ID())
		}
		previous.Damaged = previous.Damaged || p.Damaged && p.Index == previous.Index
		without.all = without.all || p.Index > previous.Index
	}
	copies := map[partitionID]entry{}
	if previous.Index == 0 || without.all {
		return copies, nil
	}
	c, err := previous.readCatalog(ctx, a.store)
	if objstore.IsLost(err) { // the store may have been changed or emptied
		return copies, nil
	}
	var lost map[partitionID]error
	if err == nil && (without.missing || previous.Damaged) && !mutant.On(mutant.BuildsOnLostObject) {
		lost, err = a.lostCopies(ctx, previous, c.Partitions, without.suspects)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; `chronik backup now --full` does not need it", err)
	}
	for _, e := range c.Partitions {
		e.Failure = ""
		if lost[e.partitionID] == nil {
			copies[e.partitionID] = e
		}
	}
	return copies, nil
}

// lostCopies returns the partitions for which a point has lost objects. If another controller marked the point as
// damaged, it reads the whole point to find them.
func (a *attempt) lostCopies(ctx context.Context, p Point, entries []entry, suspects []string) (map[partitionID]error, error) {
	prefixes := []string{p.dataPrefix()}
	if p.Damaged && len(suspects) == 0 {
		prefixes = nil
	}
	audit, err := listAudit(ctx, a.store, suspects, prefixes...)
	if err != nil {
		return nil, err
	}
	lost := eachEntry(entries, parallelRequests, func(e *entry) error { return e.check(ctx, a.store, audit, ignoreBytes) })
	for _, err := range lost {
		if !objstore.IsLost(err) {
			return nil, err
		}
	}
	if len(lost) > 0 {
		return lost, state.NoteLoss(ctx, a.meta)
	}
	return nil, nil
}

// collect has each leader bring the copies of its partitions up to date.
func (a *attempt) collect(ctx context.Context, copies map[partitionID]entry) {
	led := map[int32][]int{} // positions in entries
	for t := range a.img.AllTopics() {
		if state.IsRestoring(a.img, t.ID) {
			a.dropped = append(a.dropped, t.ID)
			continue
		}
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

// turn sends one request to a leader, and returns the positions of the entries that are not finished.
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
	req := uploadRequest{Point: a.point, Term: a.img.Term(), Compress: formatOf(a.img) == compressedFormat}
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

// commit makes the point the successor of the point that it builds on. It fails if that already has a successor.
func (a *attempt) commit(ctx context.Context) error {
	if err := putJSON(ctx, a.store, a.point.catalogKey(), catalog{formatOf(a.img), a.entries, a.contents().topics(), a.dropped}); err != nil {
		return err
	}
	if _, err := a.point.readCatalog(ctx, a.store); err != nil {
		return fmt.Errorf("read the backup back: %w", err)
	}
	ops := []raftmeta.ConfigOp{
		state.Expect(keyLast, a.last()), state.Expect(keyFence, state.Of(a.img, state.Backups)[keyFence]),
		state.Set(keyLast, strconv.FormatUint(a.point.Index, 10)),
	}
	if mutant.On(mutant.CommitUnfenced) {
		ops = ops[1:]
	}
	if err := a.change(ctx, ops...); errors.Is(err, raftmeta.ErrConfigChanged) {
		return errors.New("another controller has committed a backup or swept tiered storage meanwhile")
	} else if err != nil {
		return fmt.Errorf("commit the backup: %w", err)
	}
	return nil
}

// publish makes a committed point visible.
func (c *coordinator) publish(ctx context.Context, p Point) error {
	if err := c.store.Put(ctx, p.marker(), objstore.Bytes(nil)); err != nil || p.Partial {
		return err
	}
	return c.change(ctx, state.Set(keyComplete, millisOf(p.Time))) // only the status and the schedule depend on this
}

func (c *coordinator) change(ctx context.Context, ops ...raftmeta.ConfigOp) error {
	return state.Change(ctx, c.meta, state.Backups, ops...)
}
