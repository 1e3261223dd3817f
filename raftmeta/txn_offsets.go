package raftmeta

import (
	"maps"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta/internal/radix"
)

// StagedOffset is a group's offset that takes effect if its transaction commits (replication.md 17.5).
type StagedOffset struct {
	Group string
	Index uint64 // index of the entry that staged it; an offset from a later entry supersedes it
	CommittedOffset
}

// maxStagedBytes bounds the offsets of one transaction: some 100,000 without metadata.
const maxStagedBytes = 8 << 20

func (t *Transaction) stagedKey(o *StagedOffset) []byte {
	return append(appendOffsetKey(nil, t.Tenant, o.Group, o.TopicID, o.Partition), t.ID...)
}

// OffsetIsStaged reports whether an open transaction may yet change a group's offset.
func (im *Image) OffsetIsStaged(tenant, group string, topic uuid.ID, partition int32) bool {
	return im.staged.Len() > 0 && hasPrefix(im.staged.Root(), appendOffsetKey(nil, tenant, group, topic, partition))
}

func hasPrefix[T any](root *radix.Node[T], prefix []byte) bool {
	for range values(root, prefix) {
		return true
	}
	return false
}

// StageOffsets is CommitOffsets within an open transaction, proposed by the coordinator of the group. Membership is not
// checked if the producer names no member, as before KIP-447.
type StageOffsets struct {
	CommitOffsets
	TxnID    string
	Producer Producer
	Enrol    bool // also add the group to the transaction
}

func (*StageOffsets) kind() kind { return kindStageOffsets }

func (x *StageOffsets) fields(c *coder) {
	x.CommitOffsets.fields(c)
	c.name(&x.TxnID)
	producerFields(c, &x.Producer)
	c.bool(&x.Enrol)
}

func (x *StageOffsets) apply(e *edit) (Result, error) {
	t := e.txn(x.Tenant, x.TxnID)
	if err := x.check(e, t); err != nil {
		return Result{}, err
	}
	next := *t
	if err := next.enrol(nil, []string{x.Group}); err != nil {
		return Result{}, err
	}
	offsets, result := x.known(e)
	if next.stage(x.Group, offsets, e.base.index) > maxStagedBytes {
		return Result{}, ErrTxnTooLarge
	}
	e.keepGroup(x.Tenant, x.Group, offsets)
	if mutant.On(mutant.OffsetsVisibleEarly) {
		e.publishOffsets(&next)
	}
	e.putTxn(&next)
	return result, nil
}

func (x *StageOffsets) check(e *edit, t *Transaction) error {
	if err := e.checkCoordinator(x.Tenant, x.Group, x.CoordEpoch); err != nil {
		return err
	}
	if err := e.checkTenant(x.Tenant); err != nil {
		return err
	}
	if err := t.Check(x.Producer); err != nil {
		return err
	}
	if t.State != TxnOngoing || !x.Enrol && !slices.Contains(t.Groups, x.Group) {
		return ErrNotEnrolled
	}
	g, exists := e.group(x.Tenant, x.Group)
	if x.Generation < 0 && !g.IsShare() {
		return nil
	}
	return x.checkMember(g, exists)
}

// stage adds offsets to t, replacing those for the same partitions. It returns the approximate size of all staged
// offsets.
func (t *Transaction) stage(group string, offsets []CommittedOffset, index uint64) (bytes int) {
	t.unstage(group, partitionsOf(offsets), index)
	for _, o := range offsets {
		t.Offsets = append(t.Offsets, StagedOffset{group, index, o})
	}
	for _, o := range t.Offsets {
		bytes += 48 + len(o.Group) + len(o.Metadata)
	}
	return bytes
}

// unstage removes the offsets for some partitions that were staged up to an index. It gives t a new slice.
func (t *Transaction) unstage(group string, partitions map[TopicPartition]bool, index uint64) {
	old := t.Offsets
	t.Offsets = nil
	for _, o := range old {
		if o.Group != group || o.Index > index || !partitions[TopicPartition{o.TopicID, o.Partition}] {
			t.Offsets = append(t.Offsets, o)
		}
	}
}

func partitionsOf(offsets []CommittedOffset) map[TopicPartition]bool {
	set := make(map[TopicPartition]bool, len(offsets))
	for _, o := range offsets {
		set[TopicPartition{o.TopicID, o.Partition}] = true
	}
	return set
}

// publishOffsets commits the offsets that t has staged, in request order, for the topics that still exist. The caller
// then stores t.
func (e *edit) publishOffsets(t *Transaction) {
	for rest := t.Offsets; len(rest) > 0; {
		first := rest[0]
		commit := CommitOffsets{Tenant: t.Tenant, Group: first.Group}
		for ; len(rest) > 0 && rest[0].Group == first.Group && rest[0].Index == first.Index; rest = rest[1:] {
			e.staged.remove(t.stagedKey(&rest[0])) // so that t does not supersede its own offsets
			commit.Offsets = append(commit.Offsets, rest[0].CommittedOffset)
		}
		commit.store(e, first.Index)
	}
}

// overtakeStaged drops older staged offsets for the partitions that are being committed. The offset that was sent last
// wins, even if an earlier one's transaction commits later.
func (e *edit) overtakeStaged(tenant, group string, offsets []CommittedOffset, sent uint64) {
	if e.base.txnCount == 0 || !hasPrefix(e.staged.root(), appendOffsetPrefix(nil, tenant, group)) {
		return
	}
	ids := map[string]bool{}
	for _, o := range offsets {
		for id := range values(e.staged.root(), appendOffsetKey(nil, tenant, group, o.TopicID, o.Partition)) {
			ids[id] = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		next := *e.txn(tenant, id)
		next.unstage(group, partitionsOf(offsets), sent)
		e.putTxn(&next)
	}
}

// dropStaged removes staged offsets that are being deleted, so that a later commit does not bring them back. It looks
// at the transactions that have staged any under a prefix of the key.
//
// Below IntegrityLevel it does nothing: older releases keep these offsets, and all nodes must apply an entry alike.
func (e *edit) dropStaged(tenant string, prefix []byte, deleted func(StagedOffset) bool) {
	if e.base.featureLevel < IntegrityLevel {
		return
	}
	ids := map[string]bool{}
	for id := range values(e.staged.root(), prefix) {
		ids[id] = true
	}
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		next := *e.txn(tenant, id)
		if !slices.ContainsFunc(next.Offsets, deleted) {
			continue
		}
		next.Offsets = append([]StagedOffset(nil), slices.DeleteFunc(slices.Clone(next.Offsets), deleted)...)
		e.putTxn(&next)
	}
}
