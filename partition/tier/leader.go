package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
)

// leader is a partition that this node led in one leader epoch. All its commits are fenced by that epoch.
type leader struct {
	Partition
	img     *raftmeta.Image
	topic   *raftmeta.Topic
	epoch   int32
	log     *log.Log
	offsets partition.Offsets
	config  *config.TopicConfig
}

// leading returns nil unless both the metadata and the replica say that this node leads. The log then continues the
// head.
func (n *Node) leading(r Replica) *leader {
	id, img := r.Log().Ident(), n.o.Meta.Image()
	topic, ok := img.TopicByID(id.TopicID)
	if !ok || !topic.Has(id.Partition) || topic.Partitions[id.Partition].Leader != n.o.NodeID {
		return nil
	}
	epoch := topic.Partitions[id.Partition].LeaderEpoch
	offsets, err := r.LeaderOffsets(epoch)
	if err != nil {
		return nil
	}
	return &leader{n.partitionIn(img, id), img, topic, epoch, r.Log(), offsets, r.Config}
}

// seq is the number of the objects that the next commit may add.
func (l *leader) seq() uint64 { return l.head.Log.Seq + 1 }

func (l *leader) propose(ctx context.Context, cmd *raftmeta.AlterTier) error {
	cmd.LeaderEpoch = l.epoch
	return l.Partition.propose(ctx, cmd)
}

// duty is one step of a leader's work. A nil duty means that there is nothing to do.
type duty func(context.Context) error

// done records the finished duties that may not have changed the head.
type done struct {
	trimmed  int64  // the start for which the manifest is known to list no expired object
	repaired string // the repairState of the last repair
}

// due returns what the leader has to do next. It makes no request to the store.
func (l *leader) due(last *done) (_ duty, waiting int64) {
	tier := l.config.Tier
	if l.head.HasRecords() && config.DeletesTier(l.topic.Config) {
		return l.disable, 0
	}
	from, limit := l.uploadFrom(), int64(0)
	if tier.Enabled && !tier.CopyDisabled {
		segments, err := l.log.SegmentsFrom(from)
		if err != nil {
			return func(context.Context) error { return err }, 0
		}
		stable := l.offsets.LastStable
		if mutant.On(mutant.TierPassesStable) {
			stable = l.offsets.HighWatermark
		}
		limit, waiting = uploadLimit(segments, stable, tier)
	}
	loss := state.EncodedLoss(l.img, l.id.TopicID, l.id.Partition)
	switch {
	case !l.head.Verified:
		return l.discover, waiting
	case loss != "" && l.head.HasRecords() && last.repaired != l.repairState(loss):
		return func(ctx context.Context) error {
			err := l.repair(ctx, state.DecodeLoss(loss))
			if err == nil {
				last.repaired = l.repairState(loss)
			}
			return err
		}, waiting
	case len(l.unproven(l.topic.Partitions[l.id.Partition].Adding)) > 0: // they join the ISR only afterward
		return l.checkStore, waiting
	case l.head.HasRecords() && from > l.head.End:
		return func(ctx context.Context) error { return l.skipTo(ctx, from) }, waiting
	case from < limit:
		return func(ctx context.Context) error { return l.upload(ctx, from, limit) }, waiting
	case l.head.Index.Name != "" && !config.Searchable(l.topic.Config):
		return l.DropCatalog, 0
	case l.head.HasRecords() && last.trimmed != l.head.Start:
		return func(ctx context.Context) error { return l.trim(ctx, &last.trimmed) }, 0
	}
	return nil, 0
}

func (l *leader) uploadFrom() int64 { return max(l.head.End, l.log.StartOffset()) }

// uploadLimit returns the end offset and size of the segments that are due for upload. They are closed and below the
// last stable offset, so the outcome of each of their transactions is known.
func uploadLimit(segments []log.Segment, stable int64, c config.TierConfig) (limit int64, waiting int64) {
	newer := int64(0)
	for _, s := range segments {
		newer += s.Bytes
	}
	for _, s := range segments {
		newer -= s.Bytes
		byAge := c.CopyLag == 0 || c.CopyLag > 0 && s.LocalAge >= c.CopyLag
		bySize := c.CopyLagBytes >= 0 && newer >= c.CopyLagBytes
		if !s.Closed || s.Next > stable || !byAge && !bySize {
			break
		}
		limit, waiting = s.Next, waiting+s.Bytes
	}
	return limit, waiting
}

func (l *leader) read(from, limit int64, maxBytes int) (log.View, error) {
	if mutant.On(mutant.TierPassesStable) && limit > l.offsets.LastStable {
		return l.log.Read(from, limit, maxBytes, true)
	}
	return l.log.ReadCommitted(from, limit, maxBytes)
}

// current returns a copy of the head's manifest without expired objects, and whether it had some.
func (l *leader) current(ctx context.Context) (_ *manifest, changed bool, _ error) {
	m := &manifest{Start: l.head.Start, End: l.head.End, Epochs: l.head.Epochs}
	if l.head.Log.Name == "" {
		return m, false, nil
	}
	read := l.waiting(ctx).manifest
	old, err := read(l.head.Log.Name)
	if err == nil {
		m.Extents, err = l.folder.trimmed(ctx, read, l.seq(), old.Extents, m.Start)
	}
	return m, bytesOf(m.Extents) != l.head.Log.Bytes, err
}

// commit stores a manifest and commits it as the head's. It reads the manifest back first, because local records are
// deleted after the commit, and the credentials may allow only writes.
func (l *leader) commit(ctx context.Context, seq uint64, m *manifest) (err error) {
	list := raftmeta.TierList{Seq: seq, Bytes: bytesOf(m.Extents)}
	if m.Start < m.End {
		list.Name, m.Writer = newName(logFolder, seq, "manifest"), l.epoch
		m.Extents, err = l.folder.paged(ctx, seq, m.Extents, l.node.sizes.page)
		if err == nil {
			err = l.folder.putList(ctx, list.Name, m)
		}
		if err == nil {
			_, err = l.waiting(ctx).manifest(list.Name)
		}
		if err == nil && l.head.Verified { // discover has just listed the store
			err = l.checkSameStore(ctx)
		}
		if err != nil {
			return err
		}
	}
	return l.propose(ctx, &raftmeta.AlterTier{
		Step: raftmeta.TierCommitLog, Start: m.Start, End: m.End, Epochs: m.Epochs, After: l.head.Log.Seq, List: list,
	})
}

// upload adds one object.
func (l *leader) upload(ctx context.Context, from, limit int64) error {
	if err := l.checkStore(ctx); err != nil {
		return err
	}
	m, _, err := l.current(ctx)
	if err != nil {
		return err
	}
	if !l.head.HasRecords() {
		m.Start = from
	}
	object, history, err := l.putObject(ctx, from, limit)
	if err == nil { // the store may have been unmounted during the upload
		err = errors.Join(l.checkSameStore(ctx), l.folder.checkExists(ctx, object.Name))
	}
	if err != nil {
		return fmt.Errorf("upload the records from offset %d: %w", from, err)
	}
	m.Extents, m.End, m.Epochs = append(slices.Clip(m.Extents), object), object.Next, history
	return l.commit(ctx, l.seq(), m)
}

// skipTo leaves a gap for records that are neither in the store nor in the log, so that readers can pass it.
func (l *leader) skipTo(ctx context.Context, offset int64) error {
	m, _, err := l.current(ctx)
	if err != nil {
		return err
	}
	m.End = offset
	if err := l.commit(ctx, l.seq(), m); err != nil {
		return err
	}
	l.node.o.Logger.Error("records are missing: the leader's log begins after the end of tiered storage",
		"log", l.id.String(), "from", l.head.End, "to", offset)
	return nil
}

// trim removes expired objects from the manifest, so that the head counts only the bytes that are left.
func (l *leader) trim(ctx context.Context, trimmed *int64) error {
	m, changed, err := l.current(ctx)
	if err == nil && changed {
		err = l.commit(ctx, l.seq(), m)
	}
	if err == nil {
		*trimmed = l.head.Start
	}
	return err
}

func (l *leader) disable(ctx context.Context) error {
	start := l.log.StartOffset()
	err := l.propose(ctx, &raftmeta.AlterTier{Step: raftmeta.TierDisable, Start: start})
	if err == nil {
		l.node.o.Logger.Info("tiered storage is turned off; deleted its records", "log", l.id.String(), "start", start)
	}
	return err
}
