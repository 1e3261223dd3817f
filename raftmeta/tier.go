package raftmeta

import (
	"encoding/binary"
	"iter"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/epochs"
	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// Tier is the head of what one partition has in the object store (replication.md 22). An object counts once a head
// refers to it. The head outlives its topic until the objects are deleted.
type Tier struct {
	TopicID   uuid.ID
	Partition int32
	// The store has the records in [Start, End). Start never falls, and no replica serves a record below it.
	Start, End int64
	Epochs     epochs.History // of those records
	Log, Index TierList
	// Verified is false in a new head and after a rollback. The store may then have objects that the head does not know,
	// so nothing is uploaded or deleted until the leader has looked.
	Verified bool
}

// TierList names a partition's list of log objects, or its list of index chunks.
type TierList struct {
	Seq   uint64 // an object numbered Seq can be committed only by the step to Seq
	Name  string // empty if there is no list
	Bytes int64  // of the listed objects
}

// HasRecords reports whether the store has records of the partition. t may be nil.
func (t *Tier) HasRecords() bool { return t != nil && t.Start < t.End }

// Tier returns the head of a partition, or nil if it has never been tiered.
func (im *Image) Tier(topic uuid.ID, partition int32) *Tier {
	var buf [keyBuffer]byte
	t, _ := im.tiers.Root().Get(appendTierKey(buf[:0], topic, partition))
	return t
}

// HasTiers reports whether there is any head.
func (im *Image) HasTiers() bool { return im.tiers.Len() > 0 }

// Tiers iterates over all heads, including those of deleted topics.
func (im *Image) Tiers() iter.Seq[*Tier] { return values(im.tiers.Root(), nil) }

func appendTierKey(dst []byte, topic uuid.ID, partition int32) []byte {
	return binary.BigEndian.AppendUint32(append(dst, topic[:]...), uint32(partition))
}

// TierStep is what an AlterTier does.
type TierStep byte

// The steps. Only the leader of the partition may take the first three.
const (
	TierRaiseStart  TierStep = iota // deletes the records below Start
	TierCommitLog                   // replaces the list of log objects, which now reaches End
	TierDisable                     // deletes all records in the store; the local log begins at Start
	TierCommitIndex                 // replaces the list of index chunks
	TierSkip                        // abandons the uploads in progress, so that their objects can be deleted
	TierRemove                      // removes the head of a deleted topic
)

// AlterTier changes the head of a partition. A commit fails with ErrPartitionEpoch unless the list that it replaces
// still has the number After, so it takes effect at most once.
type AlterTier struct {
	TopicID     uuid.ID
	Partition   int32
	Step        TierStep
	LeaderEpoch int32
	Start, End  int64
	Epochs      epochs.History
	After       uint64
	List        TierList
}

func (*AlterTier) kind() kind { return kindAlterTier }

func (x *AlterTier) fields(c *coder) {
	c.id(&x.TopicID)
	c.int32(&x.Partition)
	c.byte((*byte)(&x.Step))
	c.int32(&x.LeaderEpoch)
	c.int64(&x.Start)
	c.int64(&x.End)
	epochFields(c, &x.Epochs)
	c.uint64(&x.After)
	x.List.fields(c)
}

func (x *AlterTier) apply(e *edit) (Result, error) {
	next := Tier{TopicID: x.TopicID, Partition: x.Partition}
	old := e.tier(x.TopicID, x.Partition)
	if old != nil {
		next = *old
	}
	topic, p, err := e.partition(x.TopicID, x.Partition)
	switch {
	case x.Step == TierRemove && err != nil:
		e.removeTier(old)
		return Result{}, nil
	case err != nil:
	case x.Step <= TierDisable && x.LeaderEpoch != p.LeaderEpoch && !mutant.On(mutant.TierIgnoresEpoch):
		err = ErrFencedLeaderEpoch
	default:
		err = x.change(&next, topic)
	}
	if err != nil {
		return Result{}, err
	}
	next.End = max(next.End, next.Start)
	next.Epochs = next.Epochs.Within(next.Start, next.End)
	if !next.HasRecords() {
		next.Log, next.Index = TierList{Seq: next.Log.Seq}, TierList{Seq: next.Index.Seq}
	}
	e.putTier(&next)
	return Result{}, nil
}

func (x *AlterTier) change(t *Tier, topic *Topic) error {
	switch x.Step {
	case TierRaiseStart:
		t.Start = max(t.Start, x.Start)
	case TierCommitLog:
		if err := x.replace(&t.Log); err != nil {
			return err
		}
		if t.Verified && x.End < t.End && t.HasRecords() || len(x.Epochs) > epochs.MaxEntries {
			return ErrInvalidRequest
		}
		t.Start, t.End, t.Epochs, t.Verified = max(t.Start, x.Start), x.End, x.Epochs, true
	case TierDisable:
		if !config.DeletesTier(topic.Config) { // the config has changed again since the leader saw it
			return ErrConfigChanged
		}
		t.Start = max(t.Start, x.Start)
		t.End, t.Verified = t.Start, true
		fallthrough
	case TierSkip:
		t.Log.Seq, t.Index.Seq = t.Log.Seq+1, t.Index.Seq+1
	case TierCommitIndex:
		return x.replace(&t.Index)
	default:
		return ErrInvalidRequest
	}
	return nil
}

func (x *AlterTier) replace(list *TierList) error {
	if (x.After != list.Seq || x.List.Seq <= list.Seq) && !mutant.On(mutant.TierIgnoresSeq) {
		return ErrPartitionEpoch
	}
	*list = x.List
	return nil
}

// rolledBack returns the head for a cluster that may have lost later ones. The index is built again, because its list
// may be deleted by now.
func (t Tier) rolledBack(j jump) *Tier {
	t.Log.Seq, t.Index, t.Verified = j.counter(t.Log.Seq), TierList{Seq: j.counter(t.Index.Seq)}, false
	return &t
}

func (t *Tier) fields(c *coder) {
	c.id(&t.TopicID)
	c.int32(&t.Partition)
	c.int64(&t.Start)
	c.int64(&t.End)
	epochFields(c, &t.Epochs)
	t.Log.fields(c)
	t.Index.fields(c)
	c.bool(&t.Verified)
}

func (l *TierList) fields(c *coder) {
	c.uint64(&l.Seq)
	c.string(&l.Name, maxTenant)
	c.int64(&l.Bytes)
}

func epochFields(c *coder, h *epochs.History) {
	list(c, (*[]epochs.Entry)(h), 2, func(c *coder, e *epochs.Entry) {
		c.int32(&e.Epoch)
		c.int64(&e.Start)
	})
}

func (e *edit) tier(topic uuid.ID, partition int32) *Tier {
	t, _ := e.tiers.get(appendTierKey(nil, topic, partition))
	return t
}

func (e *edit) putTier(t *Tier) {
	if old, ok := e.tiers.set(appendTierKey(nil, t.TopicID, t.Partition), t); ok {
		e.base.sum.subtract(e.encoded(recordTier, old.fields))
	}
	e.base.sum.add(e.encoded(recordTier, t.fields))
	e.dirty.topic(t.TopicID)
}

func (e *edit) removeTier(t *Tier) {
	if t != nil {
		e.tiers.remove(appendTierKey(nil, t.TopicID, t.Partition))
		e.base.sum.subtract(e.encoded(recordTier, t.fields))
	}
}
