package indexer

import (
	"context"
	"errors"
	"time"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
)

// An index that is far behind, such as a new replica's, copies the chunks of other replicas, which takes far less CPU than
// building them. Chunks are copied in offset order, one at a time per node. The partition keeps indexing up to the start of
// the copy, and continues from its end once it is complete. Its newest records wait until then, and searches go to the source
// replica. Other partitions get their time slices as usual. An index that begins far behind builds nothing until the peers
// have no more to offer.
//
// A chunk is valid for this log if the record before its end has the same leader epoch here, because the logs are then
// identical up to that point. It must have a document for every offset, so that it lacks nothing that this log may
// have, whatever compaction removed from the other log. For logs that are currently compacted, it is not worth
// searching for such a chunk.
//
// Any failure leaves the index unchanged, and the records are then indexed locally:
//
//	the peer dies, hangs or is slow       the deadline of a piece, or of the chunk, ends the copy
//	the peer drops or rebuilds the chunk  the next piece is rejected, because it names the file by its CRC
//	bytes change on the way               the file's CRC in the offer detects that; the offer has a CRC too
//	the disk is full                      the partial copy is removed, and the next attempt is delayed
//	this log is truncated meanwhile       align truncates the index where the histories diverge
//	this index is dropped, the node stops Set.Close ends the copy and waits for it

const (
	copyRate     = 32 << 20 // bytes per second that a node sends and receives; less while producers wait
	leastRate    = 1 << 20  // a slower copy is abandoned after copyGrace
	copyGrace    = 10 * time.Second
	peerWithin   = 10 * time.Second // for a piece, and for an offer, which may have to seal the chunk
	offerAgain   = 5                // upkeep rounds to wait after no peer had anything to copy
	failureAgain = 60               // upkeep rounds to wait after a failed copy
)

// Peer is the index of the same partition on another node. Shard implements it.
type Peer interface {
	// Offer describes the chunk that holds offset, for chunk.ParseOffer. It returns nil if there is none to copy.
	Offer(ctx context.Context, offset int64) ([]byte, error)
	// Read reads a piece of that chunk. It returns nothing if the chunk has since been dropped or modified.
	Read(ctx context.Context, p chunk.Piece) ([]byte, error)
}

// Copy copies the chunks that peers have and this node's indexes lack, until ctx ends. peers lists the possible
// sources, best first.
func (k *Keeper) Copy(ctx context.Context, peers func(Partition) []Peer) {
	k.sources.Store(&peers)
	defer k.sources.Store(nil)
	var round int64
	k.tick(ctx, func() {
		round++
		for copied := true; copied; {
			copied = false
			for _, s := range k.toVisit(round) {
				copied = s.copyNext(ctx, peers) || copied
			}
		}
	})
}

// copyNext copies one chunk from a peer, if the shard is far behind and a peer has the chunk.
func (s *Shard) copyNext(ctx context.Context, peers func(Partition) []Peer) (copied bool) {
	k, p := s.keeper, s.Partition()
	set := s.index()
	lacks := s.lacks(set, p)
	if len(lacks) == 0 || ctx.Err() != nil || k.opt.Now().Before(s.copyAt) {
		return false
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	pause, ahead := time.Duration(offerAgain), false
	for _, peer := range peers(p) {
		for _, r := range lacks {
			o, err := s.find(ctx, set, peer, r)
			if err == nil && o != nil {
				err = s.copy(ctx, set, peer, o)
			}
			switch {
			case err == nil && o != nil:
				k.metrics.copied.Inc()
				return true
			case ctx.Err() != nil || s.life.Err() != nil:
				return false
			case errors.Is(err, errAhead):
				ahead = true
			case err != nil:
				pause = failureAgain
				s.refuse(err)
			}
		}
	}
	if ahead && pause == offerAgain {
		return false // the next round asks again
	}
	s.copyAt = k.opt.Now().Add(pause * k.opt.upkeepEvery)
	if !s.asked.Swap(true) {
		k.queue.Add(s, k.opt.Now())
	}
	return false
}

// awaitsCopy reports whether an index began far behind, and its peers may still have chunks for it. The deadlines of copyNext
// bound the wait.
func (s *Shard) awaitsCopy(set *chunk.Set, p Partition) bool {
	peers := s.keeper.sources.Load()
	if s.asked.Load() || peers == nil || s.expectedEnd()-set.Next() <= s.keeper.opt.copyFrom {
		return false
	}
	return len(s.lacks(set, p)) > 0 && len((*peers)(p)) > 0
}

// lacks lists the gaps and the unindexed ranges that would take more than one time slice to index.
func (s *Shard) lacks(set *chunk.Set, p Partition) (ranges []chunk.Range) {
	if !p.Active || !s.reads.enter() {
		return nil
	}
	defer s.reads.leave()
	l := p.Replica.Log()
	if swaps, compacts := l.Cleaned(); compacts || swaps > 0 {
		return nil
	}
	all := set.Missing()
	if next, end := set.Next(), p.Replica.Offsets().Visible(partition.ReadCommitted); next < end {
		all = append(all, chunk.Range{From: next, End: end})
	}
	for _, r := range all {
		if r.End-r.From > s.keeper.opt.copyFrom || l.Size() > batchBytes && sizeOf(l, r) > batchBytes {
			ranges = append(ranges, r)
		}
	}
	return ranges
}

// sizeOf returns the bytes that a log has in r. It stops counting a little above batchBytes.
func sizeOf(l *log.Log, r chunk.Range) int {
	view, err := l.Read(r.From, r.End, 2*batchBytes, true)
	if err != nil {
		return 0
	}
	defer view.Release()
	return view.Size()
}

// errAhead means that a peer has a chunk whose last records have yet to arrive in this log.
var errAhead = errors.New("the chunk ends after the log")

// find asks a peer for the first chunk in r that is worth copying, and excludes its range from indexing.
func (s *Shard) find(ctx context.Context, set *chunk.Set, peer Peer, r chunk.Range) (*chunk.Offer, error) {
	for at := r.From; at < r.End; {
		o, err := s.ask(ctx, peer, at)
		if err != nil || o == nil {
			return nil, err
		}
		if o.End > s.Partition().Replica.Offsets().Visible(partition.ReadCommitted) {
			return nil, errAhead
		}
		if o.End-max(o.Base, r.From) >= (o.End-o.Base)/10 { // indexing that much takes longer than copying the whole chunk
			err = s.reserve(set, o)
			if !errors.Is(err, chunk.Overlaps) {
				return o, err
			}
		}
		at = o.End
	}
	return nil, nil
}

func (s *Shard) ask(ctx context.Context, peer Peer, at int64) (*chunk.Offer, error) {
	ctx, cancel := context.WithTimeout(ctx, peerWithin)
	defer cancel()
	data, err := peer.Offer(ctx, at)
	if err != nil || data == nil {
		return nil, err
	}
	o, err := chunk.ParseOffer(data)
	if err == nil && (at < o.Base || at >= o.End) {
		err = chunk.Corrupt
	}
	return o, err
}

// errHistory means that a chunk was made from records that this log does not have.
const errHistory = chunk.Refusal("history")

// reserve keeps time slices from indexing the range being copied. None is running, because busy is held.
func (s *Shard) reserve(set *chunk.Set, o *chunk.Offer) error {
	s.busy.Lock()
	defer s.busy.Unlock()
	if !s.reads.enter() {
		return chunk.ErrClosed
	}
	epoch := s.Partition().Replica.History().EpochAt(o.End - 1)
	s.reads.leave()
	if epoch < 0 || epoch != o.Epoch {
		return errHistory
	}
	if err := set.Accepts(o); err != nil {
		return err
	}
	if err := s.checkDisk(o.Bytes, 0); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.copying = chunk.Range{From: o.Base, End: o.End}
	return nil
}

// copy copies a chunk for which reserve was called.
func (s *Shard) copy(ctx context.Context, set *chunk.Set, peer Peer, o *chunk.Offer) error {
	ctx, cancel := context.WithTimeout(ctx, copyGrace+time.Duration(o.Bytes/leastRate)*time.Second)
	defer cancel()
	err := set.Copy(ctx, o, func(ctx context.Context, p chunk.Piece) ([]byte, error) {
		ctx, cancel := context.WithTimeout(ctx, peerWithin)
		defer cancel()
		began := s.keeper.opt.Now()
		data, err := peer.Read(ctx, p)
		s.keeper.metrics.copiedBytes.Add(float64(len(data)))
		s.keeper.spread(ctx, began, len(data))
		return data, err
	})
	behind := s.timeAt(set.Next())
	s.mu.Lock()
	s.copying = chunk.Range{}
	if err == nil {
		s.behind = behind
	}
	s.mu.Unlock()
	s.progressed()
	s.keeper.queue.Add(s, s.keeper.opt.Now())
	return err
}

// refuse counts a chunk that was not copied. Unsuitable chunks are normal while configs and versions change, so only
// problems with a peer or a disk are logged.
func (s *Shard) refuse(err error) {
	reason := chunk.Refusal("failed")
	if !errors.As(err, &reason) && !atLimit(err) {
		s.keeper.opt.Logger.Warn("the index of a partition cannot be copied from another node", "partition", s.name(), "err", err)
	}
	s.keeper.metrics.copyRefused.WithLabelValues(string(reason)).Inc()
}

// besideCopy returns the part of r before the range being copied, if r contains that range.
func (s *Shard) besideCopy(r chunk.Range) chunk.Range {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.From < s.copying.End && s.copying.From < r.End {
		r.End = max(r.From, s.copying.From)
	}
	return r
}

// spread waits until copying n bytes since began is within the rate limit.
func (k *Keeper) spread(ctx context.Context, began time.Time, n int) {
	due := time.Duration(float64(n) / (copyRate * k.cpu.left()) * float64(time.Second))
	_ = deadline.Sleep(ctx, due-k.opt.Now().Sub(began))
}

// Offer implements Peer.
func (s *Shard) Offer(ctx context.Context, offset int64) ([]byte, error) {
	return s.index().Offer(ctx, offset)
}

// Read implements Peer. However many nodes copy, one piece is sent at a time, at copyRate.
func (s *Shard) Read(ctx context.Context, p chunk.Piece) ([]byte, error) {
	k := s.keeper
	select {
	case k.sending <- struct{}{}:
		defer func() { <-k.sending }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	began := k.opt.Now()
	data, err := s.index().Read(p)
	k.spread(ctx, began, len(data))
	return data, err
}
