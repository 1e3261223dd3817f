package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/lowprio"
	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/tier"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	parallelUploads = 4
	// objectBytes is the size at which an object ends.
	objectBytes = 64 << 20
	// maxTails is the number of small objects in a row after which they are merged.
	maxTails = 64
	// turnLength is how long a leader starts new objects for one request. The controller then sends another, so it sees
	// the progress, and a failure loses little work.
	turnLength = 20 * time.Second
	// commitWait is how long a request waits for its cuts to be committed, and for this node to apply its point.
	commitWait = 10 * time.Second
)

// uploadRequest asks a leader to extend the copies of some partitions up to their cuts.
type uploadRequest struct {
	Point Point
	Term  uint64 // of the point's entry
	Tasks []task
	// Compress follows from the point's metadata. The leader's own may have a higher feature level by now.
	Compress bool `json:",omitempty"`
}

type task struct {
	Copy        entry // so far
	LeaderEpoch int32 // in the point's metadata
	TieredEnd   int64 `json:",omitempty"` // also from that metadata; the copy needs no record below it
}

// outcome is the result of a task. If it is not Done and has no Failure, repeating the request continues it.
type outcome struct {
	Copy entry
	Done bool
}

// uploader uploads the partitions that this node leads.
type uploader struct {
	store       objstore.Store
	image       func() *raftmeta.Image
	reach       func(context.Context, raftmeta.Committed) error
	replica     func(partitionID) *partition.Replica // nil if this node has none
	tier        *tier.Node
	memory      *budget.Pool
	uploaded    prometheus.Counter
	objectBytes int64
	turnLength  time.Duration
}

// serve returns an outcome for each task.
func (u *uploader) serve(ctx context.Context, req uploadRequest) ([]outcome, error) {
	began := time.Now()
	patient, cancel := context.WithDeadline(ctx, began.Add(commitWait))
	defer cancel()
	if err := u.reach(patient, raftmeta.Committed{Index: req.Point.Index, Term: req.Term}); err != nil {
		return nil, fmt.Errorf("the leader's metadata is behind: %w", err)
	}
	if err := u.checkStore(ctx, req.Point); err != nil {
		return nil, err
	}
	outcomes := make([]outcome, len(req.Tasks))
	var uploads errgroup.Group
	uploads.SetLimit(parallelUploads)
	for i, t := range req.Tasks {
		outcomes[i].Copy = t.Copy
		if i >= parallelUploads && time.Since(began) > u.turnLength {
			continue
		}
		uploads.Go(func() error {
			next, err := u.extend(ctx, req, t, began)
			if err != nil {
				next = outcome{Copy: t.Copy}
				next.Copy.Failure = fmt.Sprintf("%.500s", err)
			}
			outcomes[i] = next
			return nil
		})
	}
	return outcomes, uploads.Wait()
}

// checkStore makes sure that this node and the controller use the same store. Otherwise the only copy of a partition
// could go to a directory that a restore never reads.
func (u *uploader) checkStore(ctx context.Context, p Point) error {
	content, err := u.store.Get(ctx, p.metadataKey())
	if errors.Is(err, objstore.ErrNotFound) {
		return fmt.Errorf("the leader's object store, %s, is not the controller's: give all nodes the same --object-store "+
			"and --backup-store, which must be a bucket or a shared directory", u.store)
	} else if err != nil {
		return err
	}
	return content.Close()
}

// extend uploads the missing records of one partition, for up to one turn. After an error, the old copy is still valid.
func (u *uploader) extend(ctx context.Context, req uploadRequest, t task, began time.Time) (outcome, error) {
	p, r := req.Point, u.replica(t.Copy.partitionID)
	if r == nil {
		return outcome{}, errors.New("the leader has not opened the partition")
	}
	cut, err := r.Cut(p.Index, t.LeaderEpoch)
	if err != nil {
		return outcome{}, err
	}
	if u.image().BackupPoint() != p.Index { // checked after the cut: appends have not fixed one since then
		return outcome{}, errors.New("the leader has lost track of this backup")
	}
	l := r.Log()
	release, err := l.HoldCompaction(cut)
	if err != nil {
		return outcome{}, err
	}
	defer release()
	if err := awaitCommit(ctx, r, t.LeaderEpoch, cut, began.Add(commitWait)); err != nil {
		return outcome{}, err
	}
	now := stateOf(r, t, cut, p.Time)
	if now.extends && t.Copy.End == now.cut && t.Copy.Start == now.start {
		return outcome{t.Copy, true}, nil
	}
	lowprio.Enter()
	next, err := u.upload(ctx, req, t, r, now, began)
	if err == nil && (l.EndOffset() < cut || l.StartOffset() < cut && l.EpochAt(cut-1) != now.lastEpoch) {
		err = errors.New("the log was truncated during the upload")
	}
	return outcome{next, next.End >= cut}, err
}

// awaitCommit returns once the records below cut can no longer be truncated.
func awaitCommit(ctx context.Context, r *partition.Replica, epoch int32, cut int64, until time.Time) error {
	if least := time.Now().Add(time.Second); until.Before(least) {
		until = least
	}
	for {
		offsets, err := r.LeaderOffsets(epoch)
		switch {
		case err != nil || offsets.HighWatermark >= cut:
			return err
		case time.Now().After(until):
			return errors.New("the newest records are not committed: too few replicas are in sync")
		}
		if err := deadline.Sleep(ctx, 5*time.Millisecond); err != nil {
			return err
		}
	}
}

// logState holds the facts that decide how a copy is updated.
type logState struct {
	start, cut     int64 // start <= cut
	lastEpoch      int32 // of the record before the cut
	size           int64
	compacted      bool
	purged, purges int64
	cleaned        int64 // for entry.Cleaned, if the copy is extended
	swaps          int64 // for entry.Cleaned, if the copy starts over
	// extends means that the copy, followed by the log from the copy's end, is a valid log.
	extends bool
}

func stateOf(r *partition.Replica, t task, cut int64, now time.Time) (s logState) {
	l, history := r.Log(), r.History()
	s.start, s.size, s.lastEpoch = max(history.StartOffset(), t.TieredEnd), l.Size(), history.EpochAt(cut-1)
	s.cut = max(cut, s.start)
	s.swaps, s.compacted = l.Cleaned()
	s.purged, s.purges = l.Purged()
	old := t.Copy
	sameHistory := old.Start <= s.start && s.start <= old.End && old.End <= s.cut &&
		(old.End == s.start || history.EpochAt(old.End-1) == old.LastEpoch)
	// A copy that has a record must also get its tombstone or marker, as a follower must (replication.md 10.9).
	noneMissed := s.purged <= old.End || old.LeaderEpoch == t.LeaderEpoch && old.Purges == s.purges && old.Purged == s.purged
	s.extends = sameHistory && (noneMissed || mutant.On(mutant.PurgeNotNoticed))
	// A copy is only ever extended, so it would keep an overwritten or deleted value for as long as there are backups.
	s.cleaned = old.Cleaned
	if old.Cleaned != s.swaps || old.LeaderEpoch != t.LeaderEpoch || old.Start < s.start {
		s.cleaned = -1
	}
	if lag := l.MaxCompactionLag(); lag > 0 && s.cleaned < 0 && old.Manifest != "" && now.Sub(time.UnixMilli(old.Since)) >= lag {
		s.extends = false
	}
	return s
}

// keep returns the objects of a copy that can be kept. The log is uploaded from their end.
func (s logState) keep(objects []object, objectBytes int64) []object {
	objects = slices.DeleteFunc(objects, func(o object) bool { return o.Next <= s.start })
	if !s.extends || s.compacted && sizeOf(objects) > 2*s.size+objectBytes/64 { // mostly records that compaction has removed
		return nil
	}
	full := len(objects)
	for full > 0 && objects[full-1].Tail {
		full--
	}
	tails := objects[full:]
	if len(tails) >= maxTails || len(tails) > 1 && sizeOf(tails) >= objectBytes {
		if full == 0 || s.purged <= tails[0].From {
			return objects[:full]
		}
		return nil
	}
	return objects
}

func (u *uploader) upload(
	ctx context.Context, req uploadRequest, t task, r *partition.Replica, s logState, began time.Time,
) (entry, error) {
	p, l, history := req.Point, r.Log(), r.History()
	var objects []object
	if s.extends {
		var err error
		objects, err = t.Copy.readObjects(ctx, u.store)
		if objstore.IsLost(err) {
			objects = nil
		} else if err != nil {
			return entry{}, err
		}
	}
	objects = s.keep(objects, u.objectBytes)
	e := entry{
		partitionID: t.Copy.partitionID, Start: s.start, End: s.start,
		Purged: s.purged, Purges: s.purges, LeaderEpoch: t.LeaderEpoch,
		Since: p.Time.UnixMilli(), Cleaned: s.swaps,
	}
	if len(objects) > 0 {
		e.End, e.Since, e.Cleaned = objects[len(objects)-1].Next, t.Copy.Since, s.cleaned
	}
	merges := e.End < t.Copy.End // then the result is no tail, or it would be uploaded again and again
	for first := true; e.End < s.cut && (first || time.Since(began) < u.turnLength); first = false {
		o, err := u.putObject(ctx, p.newKey(e.partitionID, "log"), l, e.End, s.cut, req.Compress)
		if start := history.StartOffset(); errors.Is(err, log.ErrOffsetOutOfRange) && start > e.End { // retention was faster
			objects, e.Start, e.End = nil, start, start
			continue
		} else if err != nil {
			return entry{}, err
		}
		o.Tail = o.Size < u.objectBytes && !merges
		objects, e.End = append(objects, o), o.Next
	}
	e.LastEpoch, e.Bytes = history.EpochAt(e.End-1), sizeOf(objects)
	if len(objects) == 0 {
		return e, nil
	}
	e.Manifest = p.newKey(e.partitionID, "manifest")
	return e, putJSON(ctx, u.store, e.Manifest, manifest{objects})
}
