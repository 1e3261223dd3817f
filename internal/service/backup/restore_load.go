package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"strconv"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/lowprio"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/partition/tier"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/batches"
	"github.com/chronik-stream/chronik/wire/record"
)

// The leader of each partition of a restored topic appends the backup's batches, and its followers replicate them. So
// the store is read once for all replicas, and a new leader continues at the end of its log.

// loadRetry is the pause after an attempt that has failed.
const loadRetry = 3 * time.Second

// runRestores keeps one goroutine for each topic that is being restored, until ctx ends.
func (n *Node) runRestores(ctx context.Context) {
	var loads sync.WaitGroup
	defer loads.Wait()
	var running sync.Map // of topic ids
	for deadline.Sleep(ctx, scheduleCheck) == nil {
		for _, j := range restoreJobs(n.o.Meta.Image()) {
			if _, busy := running.LoadOrStore(j.Topic, true); !busy {
				loads.Go(func() {
					defer running.Delete(j.Topic)
					n.advance(ctx, j)
				})
			}
		}
	}
}

// advance loads the partitions that this node leads, and ends the job if none is left.
func (n *Node) advance(ctx context.Context, j restoreJob) {
	if n.o.Ready() != nil {
		return
	}
	l := &topicLoad{node: n, job: j, name: state.RestoreName(j.Topic), unsent: map[string]string{}}
	err := l.run(ctx)
	if err == nil {
		err = n.finishRestore(ctx, j)
	}
	if err != nil && ctx.Err() == nil {
		n.o.Logger.Warn("failed to restore a topic", "topic", j.Name, "point", j.Point.ID(), "err", err)
		_ = deadline.Sleep(ctx, loadRetry) // the caller ends with ctx
	}
}

// finishRestore opens a topic whose partitions are all loaded, and forgets the job of a deleted one.
func (n *Node) finishRestore(ctx context.Context, j restoreJob) error {
	r, deleted := describeRestore(n.o.Meta.Image(), j.Topic)
	if deleted == nil && (r.State != Running || r.PartitionsDone < r.Partitions) {
		return nil
	}
	if deleted == nil && j.Searchable {
		bounded, cancel := context.WithTimeout(ctx, proposalWait)
		defer cancel()
		change := raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{state.Set(searchKey, "true")}}
		if _, err := n.o.Meta.Propose(bounded, &raftmeta.SetTopicConfig{ID: j.Topic, Change: change}); err != nil {
			return err
		}
	}
	err := state.Remove(ctx, n.o.Meta, state.RestoreName(j.Topic))
	if err == nil && deleted == nil {
		n.o.Logger.Info("restored a topic", "topic", r.Topic, "point", j.Point.ID(), "bytes", j.Bytes)
	}
	return err
}

// topicLoad is one attempt of a node at its partitions of a topic.
type topicLoad struct {
	node *Node
	job  restoreJob
	name string // of its resource

	mu     sync.Mutex // guards unsent
	unsent map[string]string
}

func (l *topicLoad) note(keys string, number int32, value string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unsent[fmt.Sprint(keys, number)] = value
}

// send commits the progress. It fails if the topic or the job is gone.
func (l *topicLoad) send(ctx context.Context, more ...raftmeta.ConfigOp) error {
	img := l.node.o.Meta.Image()
	if _, ok := img.TopicByID(l.job.Topic); !ok {
		return raftmeta.ErrUnknownTopic
	}
	stored := state.Of(img, l.name)
	l.mu.Lock()
	maps.DeleteFunc(l.unsent, func(key, value string) bool { return stored[key] == value })
	for key, value := range l.unsent {
		more = append(more, state.Set(key, value))
	}
	l.mu.Unlock()
	if len(more) == 0 || stored[keyJob] == "" {
		return nil
	}
	return state.Change(ctx, l.node.o.Meta, l.name, append(more, state.Expect(keyJob, stored[keyJob]))...)
}

func (l *topicLoad) run(ctx context.Context) error {
	n := l.node
	img := n.o.Meta.Image()
	t, ok := img.TopicByID(l.job.Topic)
	stored, led := state.Of(img, l.name), map[int32]int32{} // leader epochs by partition
	if !ok || stored[keyJob] == "" || stored[keyFailed] != "" {
		return nil
	}
	for number, p := range t.Partitions[:l.job.Partitions] {
		if p.Leader == n.o.NodeID && stored[fmt.Sprint(doneKeys, number)] == "" {
			led[int32(number)] = p.LeaderEpoch
		}
	}
	if len(led) == 0 {
		return nil
	}
	loading, stop := context.WithCancel(ctx)
	var reporter sync.WaitGroup
	reporter.Go(func() {
		for deadline.Sleep(loading, scheduleCheck) == nil {
			if errors.Is(l.send(loading), raftmeta.ErrUnknownTopic) {
				stop()
			}
		}
	})
	err := l.loadAll(loading, led)
	stop()
	reporter.Wait()
	var ops []raftmeta.ConfigOp
	switch {
	case errors.Is(err, objstore.ErrCorrupt): // batches of the object may be in the log already
		ops = append(ops, state.Set(keyFailed, fmt.Sprintf("%.500s", err)))
	case err != nil:
		l.note(problemKeys, n.o.NodeID, fmt.Sprintf("%.500s", err))
	default:
		l.note(problemKeys, n.o.NodeID, "")
	}
	if sendErr := l.send(ctx, ops...); !errors.Is(sendErr, raftmeta.ErrUnknownTopic) {
		return cmp.Or(err, sendErr)
	}
	return nil
}

func (l *topicLoad) loadAll(ctx context.Context, led map[int32]int32) (err error) {
	c, err := l.job.Point.open(ctx, l.node.o.Store)
	if err != nil {
		return err
	}
	c.keepOnly(l.job.Source)
	l.node.o.Host.CatchUp()
	for id, failure := range eachEntry(c.entries, parallelUploads, func(e *entry) error {
		if epoch, leads := led[e.Number]; leads {
			return l.load(ctx, c, *e, epoch)
		}
		return nil
	}) {
		if !errors.Is(err, objstore.ErrCorrupt) && !errors.Is(failure, partition.ErrNotLeader) {
			err = fmt.Errorf("partition %d: %w", id.Number, failure)
		}
	}
	return err
}

// load fills one partition, from wherever its log ends.
func (l *topicLoad) load(ctx context.Context, c *contents, e entry, epoch int32) error {
	lowprio.Enter()
	n, loaded := l.node, int64(0)
	h := n.o.Host.Get(manager.Key{Topic: l.job.Topic, Number: e.Number})
	if h == nil {
		return errors.New("the leader has not opened it")
	}
	r, count := h.Replica, func(bytes int64) {
		loaded += bytes
		l.note(loadedKeys, e.Number, strconv.FormatInt(loaded, 10))
	}
	if c.restoredHead(e) != nil {
		to := tier.Copy{Store: n.o.Tiered, Cluster: n.o.Meta.Image().ClusterID(), Topic: l.job.Topic, Copied: count}
		if err := n.o.Tiered.Check(ctx); err != nil {
			return err
		}
		if err := c.tiered(e.partitionID).CopyTo(ctx, to); err != nil {
			return err
		}
	}
	objects, err := e.readWhole(ctx, c.store)
	if err != nil {
		return err
	}
	for _, o := range objects {
		if o.Next >= r.Log().EndOffset() { // an earlier attempt has verified all but the last that it read
			err := o.read(ctx, c.store, new(batches.From(0)), func(piece []byte) error { return n.appendPiece(r, epoch, e.Start, piece) })
			if err == nil {
				err = awaitReplicated(ctx, r, epoch)
			}
			if err != nil {
				return err
			}
			l.note(problemKeys, n.o.NodeID, "")
		}
		count(o.Size)
	}
	err = n.endTransactions(r, epoch, c.img, e.partitionID)
	if err == nil {
		err = awaitReplicated(ctx, r, epoch)
	}
	if err == nil && e.Start > r.Log().StartOffset() {
		err = r.Log().DeleteBefore(e.Start)
	}
	if err == nil {
		l.note(doneKeys, e.Number, "true")
	}
	return err
}

// room is how many bytes this node's disk has above its reserve.
func (n *Node) room() int64 {
	usage, err := n.o.Logs.Usage()
	if err != nil {
		return math.MaxInt64
	}
	return usage.Free - budget.DiskReserve(usage.Total)
}

// appendPiece appends the batches that end after start and are not in the log yet.
func (n *Node) appendPiece(r *partition.Replica, epoch int32, start int64, piece []byte) error {
	if n.room() < int64(len(piece)) {
		return errors.New("the disk is nearly full: free some space, or delete the topic to end its restore")
	}
	from := max(start, r.Log().EndOffset())
	for rest := piece; len(rest) > 0; {
		b, after, _ := record.Next(rest) // it was verified
		rest = after
		if b.NextOffset() <= from {
			piece = rest
		} else {
			batches.ForgetProducer(b)
		}
	}
	if len(piece) == 0 {
		return nil
	}
	return r.AppendRestored(piece, epoch)
}

// endTransactions writes the markers that the point lacks: a commit if it was decided before the point, or else an abort.
func (n *Node) endTransactions(r *partition.Replica, epoch int32, old *raftmeta.Image, source partitionID) error {
	for _, open := range r.Log().OpenTransactions() {
		producer := record.Producer{ID: open.ID, Epoch: open.Epoch}
		marker, err := record.AppendMarker(nil, producer, record.Marker{Commit: wasCommitted(old, open.ID, source.Topic)}, n.o.Now().UnixMilli())
		if err != nil {
			return err
		}
		record.Batch(marker).Stamp(r.Log().EndOffset(), epoch)
		if err := r.AppendRestored(marker, epoch); err != nil {
			return err
		}
	}
	return nil
}

func wasCommitted(old *raftmeta.Image, producer int64, topic uuid.ID) bool {
	source, _ := old.TopicByID(topic)
	for t := range old.Transactions(source.Tenant) {
		if t.State == raftmeta.TxnPrepareCommit && t.Marker.ID == producer {
			return true
		}
	}
	return false
}

// awaitReplicated returns when all of the log is committed.
func awaitReplicated(ctx context.Context, r *partition.Replica, epoch int32) error {
	for until := time.Now().Add(3 * commitWait); ; {
		_, leads := r.Leading()
		switch o := r.Offsets(); {
		case !leads || o.LeaderEpoch != epoch:
			return partition.ErrNotLeader
		case o.HighWatermark >= o.End:
			return nil
		case time.Now().After(until):
			return errors.New("too few replicas are in sync")
		}
		if err := deadline.Sleep(ctx, 5*time.Millisecond); err != nil {
			return err
		}
	}
}
