package raftmeta

import (
	"iter"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/epochs"
	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta/internal/radix"
)

// ShareProtocolType is the protocol type of share groups (KIP-932).
const ShareProtocolType = "share"

// IsShare reports whether g is a share group. g may be nil.
func (g *Group) IsShare() bool {
	return g != nil && g.Consumer != nil && g.ProtocolType == ShareProtocolType // a classic group can claim any type
}

// Share is the progress of a share group in one partition. It lists only unfinished records: every other offset below
// Next was accepted, discarded or written to a dead letter queue.
type Share struct {
	Tenant, Group string
	TopicPartition
	// Epoch is the log index of the ResetShares that created or reset it. It fences a leader that has not seen a reset.
	Epoch uint64
	// Next is the first offset that no leader has looked at. It is negative until a leader has applied
	// share.auto.offset.reset.
	Next int64
	// LeaderEpochs are the last epochs of the records below Next. They show whether the log still has those records.
	LeaderEpochs epochs.History
	Unfinished   []ShareRange // ascending, and below Next
	// Discarded and Expired count the records that the group has given up since Epoch. They are zero below AvailabilityLevel.
	Discarded, Expired ShareLoss
}

// ShareLoss counts records that were finished without an accept or a dead letter.
type ShareLoss struct {
	Records int64
	LastMS  int64 // when the last one was lost, since the Unix epoch
}

func (s *Share) hasLosses() bool { return s.Discarded != ShareLoss{} || s.Expired != ShareLoss{} }

// ShareRange is the unfinished records in [First, End).
type ShareRange struct {
	First, End int64
	Failures   int32 // deliveries that have ended without an accept
	Owed       DeadLetterCause
}

// DeadLetterCause says why records must still be written to a dead letter queue. It is 0 for all other records.
type DeadLetterCause byte

// The causes of a dead letter.
const (
	Rejected DeadLetterCause = iota + 1
	DeliveriesExceeded
)

// Start returns Kafka's share-partition start offset, which is the first unfinished one. It is -1 if it is not set yet.
func (s *Share) Start() int64 {
	if len(s.Unfinished) > 0 {
		return s.Unfinished[0].First
	}
	return s.Next
}

// Lag returns how many offsets of a partition [start, end) the group has not finished, and those before start
// whose dead letters are owed. It is 0 until Next is set.
func (s *Share) Lag(start, end int64) int64 {
	if s.Next < 0 {
		return 0
	}
	lag := max(end-max(s.Next, start), 0)
	for _, r := range s.Unfinished {
		if r.Owed == 0 {
			r.First = max(r.First, start)
		}
		lag += max(min(r.End, end)-r.First, 0)
	}
	return lag
}

// Owed returns how many dead letters are not written yet.
func (s *Share) Owed() (records int64) {
	for _, r := range s.Unfinished {
		if r.Owed != 0 {
			records += r.End - r.First
		}
	}
	return records
}

func (s *Share) key(dst []byte) []byte {
	return appendOffsetKey(dst, s.Tenant, s.Group, s.TopicID, s.Partition)
}

// Share returns a share group's progress in a partition, or nil.
func (im *Image) Share(tenant, group string, p TopicPartition) *Share {
	var buf [keyBuffer]byte
	s, _ := im.shares.Root().Get(appendOffsetKey(buf[:0], tenant, group, p.TopicID, p.Partition))
	return s
}

// Shares iterates over a share group's progress by topic id and partition.
func (im *Image) Shares(tenant, group string) iter.Seq[*Share] {
	return values(im.shares.Root(), appendOffsetPrefix(nil, tenant, group))
}

// AllShares iterates over the progress of all share groups.
func (im *Image) AllShares() iter.Seq[*Share] { return values(im.shares.Root(), nil) }

// ShareStep is what a ResetShares does.
type ShareStep byte

// The steps. ShareOpen needs a group with members, and the others need one that has none and owes no dead letters.
const (
	ShareOpen   ShareStep = iota // creates the states of a topic that is new to the group, with Next unset
	ShareReset                   // is like ShareOpen, and then restarts the named partitions at Next; it creates a missing group
	ShareDelete                  // removes the states of the named topics
)

// ResetShares creates, resets or deletes the progress of a share group.
type ResetShares struct {
	Tenant, Group string
	Step          ShareStep
	Positions     []SharePosition
}

// SharePosition names a partition. Only ShareReset uses more than its topic.
type SharePosition struct {
	TopicPartition
	Next int64
}

func (*ResetShares) kind() kind { return kindResetShares }

func (x *ResetShares) fields(c *coder) {
	c.string(&x.Tenant, maxTenant)
	c.name(&x.Group)
	c.byte((*byte)(&x.Step))
	list(c, &x.Positions, 16+2, func(c *coder, p *SharePosition) {
		c.id(&p.TopicID)
		c.int32(&p.Partition)
		c.int64(&p.Next)
	})
}

func (x *ResetShares) check(e *edit) error {
	g, exists := e.group(x.Tenant, x.Group)
	switch {
	case x.Step > ShareDelete || !validTenant(x.Tenant):
		return ErrInvalidRequest
	case exists && !g.IsShare():
		return ErrGroupType
	case !exists && x.Step != ShareReset:
		return ErrUnknownGroup
	case x.Step == ShareOpen && !g.HasMembers(): // a late fetch must not undo a deletion
		return ErrUnknownMember
	case x.Step != ShareOpen && exists && g.HasMembers():
		return ErrNonEmptyGroup
	case x.Step != ShareOpen && e.owesDeadLetters(x.Tenant, x.Group):
		return ErrOwesDeadLetters
	}
	for _, p := range x.Positions {
		t, _, err := e.partition(p.TopicID, p.Partition)
		if err != nil {
			return err
		}
		if t.Tenant != x.Tenant || p.Next < 0 {
			return ErrInvalidRequest
		}
	}
	return e.checkTenant(x.Tenant)
}

func (e *edit) owesDeadLetters(tenant, group string) bool {
	for s := range values(e.shares.root(), appendOffsetPrefix(nil, tenant, group)) {
		if s.Owed() > 0 {
			return true
		}
	}
	return false
}

func (x *ResetShares) apply(e *edit) (Result, error) {
	if err := x.check(e); err != nil {
		return Result{}, err
	}
	if _, exists := e.group(x.Tenant, x.Group); !exists {
		e.putGroup(&Group{Tenant: x.Tenant, ID: x.Group, ProtocolType: ShareProtocolType, Consumer: &ConsumerGroup{}})
	}
	group := GroupKey{x.Tenant, x.Group}
	for id := range x.topics() {
		if t, _ := e.topic(id); x.Step == ShareDelete {
			e.removeOffsets(x.Tenant, x.Group, id)
		} else {
			e.openShares(group, t, -1)
		}
	}
	if x.Step == ShareReset {
		for _, p := range x.Positions {
			e.putShare(e.newShare(group, p))
		}
	}
	e.dirty.group(group)
	return Result{}, nil
}

// openShares creates the states that a group lacks in a topic.
func (e *edit) openShares(g GroupKey, t *Topic, next int64) {
	for n := range int32(len(t.Partitions)) {
		s := e.newShare(g, SharePosition{TopicPartition{t.ID, n}, next})
		if _, exists := e.shares.get(s.key(nil)); !exists {
			e.putShare(s)
		}
	}
	e.dirty.group(g)
}

func (e *edit) newShare(g GroupKey, p SharePosition) *Share {
	return &Share{Tenant: g.Tenant, Group: g.ID, TopicPartition: p.TopicPartition, Epoch: e.base.index, Next: p.Next}
}

// shareGroupsOf returns the share groups that have states in a topic.
func shareGroupsOf(topic uuid.ID, offsetGroups *radix.Node[int], group func(tenant, id string) (*Group, bool)) (keys []GroupKey) {
	for key := range offsetGroups.All(topic[:]) {
		if g, _ := group(splitTopicGroupKey(key)); g.IsShare() {
			keys = append(keys, GroupKey{g.Tenant, g.ID})
		}
	}
	return keys
}

// topics yields each topic once.
func (x *ResetShares) topics() iter.Seq[uuid.ID] {
	return func(yield func(uuid.ID) bool) {
		seen := map[uuid.ID]bool{}
		for _, p := range x.Positions {
			if !seen[p.TopicID] && !yield(p.TopicID) {
				return
			}
			seen[p.TopicID] = true
		}
	}
}

func (x *ResetShares) growth(im *Image) (g growth) {
	if x.Step == ShareDelete {
		return g
	}
	if _, exists := im.Group(x.Tenant, x.Group); !exists {
		g.usage = emptyGroupUsage(x.Group)
	}
	for id := range x.topics() {
		t, ok := im.TopicByID(id)
		for n := int32(0); ok && t.Has(n); n++ {
			if im.Share(x.Tenant, x.Group, TopicPartition{id, n}) == nil {
				g.usage = g.plus((&Share{Group: x.Group}).usage()).plus(topicOfGroupUsage(x.Group))
			}
		}
	}
	return g
}

// PutShare replaces a Share. It fails with ErrFencedLeaderEpoch unless its sender still leads the partition, and with
// ErrShareEpoch if the state was reset or deleted since the sender loaded it.
type PutShare struct {
	LeaderEpoch int32
	Share       Share
}

func (*PutShare) kind() kind { return kindPutShare }

func (x *PutShare) fields(c *coder) {
	c.int32(&x.LeaderEpoch)
	x.Share.fields(c)
}

// diskGrowth counts only a state that becomes more fragmented than is usual, so that queues can drain on a full disk.
func (x *PutShare) diskGrowth(im *Image) usage {
	const usualRanges = 16
	old := im.Share(x.Share.Tenant, x.Share.Group, x.Share.TopicPartition)
	if old == nil || len(x.Share.Unfinished) <= max(len(old.Unfinished), usualRanges) {
		return usage{}
	}
	return x.Share.usage().minus(old.usage())
}

func (x *PutShare) checkSender(e *edit) error {
	_, p, err := e.partition(x.Share.TopicID, x.Share.Partition)
	old, exists := e.shares.get(x.Share.key(nil))
	switch {
	case err != nil:
		return err
	case x.LeaderEpoch != p.LeaderEpoch && !mutant.On(mutant.ShareIgnoresLeaderEpoch):
		return ErrFencedLeaderEpoch
	case !exists || old.Epoch != x.Share.Epoch && !mutant.On(mutant.ShareIgnoresStateEpoch):
		return ErrShareEpoch
	}
	return nil
}

func (x *PutShare) apply(e *edit) (Result, error) {
	if err := x.checkSender(e); err != nil {
		return Result{}, err
	}
	if !x.Share.valid() {
		return Result{}, ErrInvalidRequest
	}
	e.putShare(&x.Share)
	return Result{}, nil
}

func (s *Share) valid() bool {
	var end int64
	for _, r := range s.Unfinished {
		if r.First < end || r.End <= r.First || r.End > s.Next || r.Failures < 0 || r.Owed > DeliveriesExceeded {
			return false
		}
		end = r.End
	}
	return true
}

func (s *Share) fields(c *coder) {
	s.progressFields(c)
	s.lossFields(c)
}

// lossFields must come last. They are left out while they are zero, which is the encoding of release 0.4.
func (s *Share) lossFields(c *coder) {
	if !s.hasLosses() && (!c.decoding || len(c.buf) == 0) {
		return
	}
	for _, loss := range [...]*ShareLoss{&s.Discarded, &s.Expired} {
		c.int64(&loss.Records)
		c.int64(&loss.LastMS)
	}
	if !s.hasLosses() {
		c.corrupt("the losses of a share are zero")
	}
}

func (s *Share) progressFields(c *coder) {
	c.string(&s.Tenant, maxTenant)
	c.name(&s.Group)
	c.id(&s.TopicID)
	c.int32(&s.Partition)
	c.uint64(&s.Epoch)
	c.int64(&s.Next)
	epochFields(c, &s.LeaderEpochs)
	shareRangeFields(c, &s.Unfinished)
}

func shareRangeFields(c *coder, ranges *[]ShareRange) {
	list(c, ranges, 4, func(c *coder, r *ShareRange) {
		c.int64(&r.First)
		c.int64(&r.End)
		c.int32(&r.Failures)
		c.byte((*byte)(&r.Owed))
	})
}

// usage includes what the leader keeps of an idle share-partition.
func (s *Share) usage() usage {
	return usage{groupBytes: 2048 + 2*lengthOf(s.Group) + 24*int64(len(s.Unfinished)), heapOnly: 1536}
}

// putShare does not notify reconcilers. A share counts as an offset of its group, so that deleting a topic finds it.
func (e *edit) putShare(s *Share) {
	change := s.usage()
	if old, had := e.shares.set(s.key(nil), s); had {
		e.base.sum.subtract(e.encoded(recordShare, old.fields))
		change = change.minus(old.usage())
	} else {
		e.countOffset(s.Tenant, s.Group, s.TopicID, 1)
	}
	e.charge(s.Tenant, change)
	e.base.sum.add(e.encoded(recordShare, s.fields))
}

// removeShares removes the shares whose keys have a prefix.
func (e *edit) removeShares(prefix []byte) {
	for _, s := range slices.Collect(values(e.shares.root(), prefix)) {
		e.shares.remove(s.key(nil))
		e.base.sum.subtract(e.encoded(recordShare, s.fields))
		e.refund(s.Tenant, s.usage())
		e.countOffset(s.Tenant, s.Group, s.TopicID, -1)
	}
}

func (e *edit) loadShare(body []byte) error {
	s := &Share{}
	return loadObject(body, s.fields, func() bool {
		g, _ := e.group(s.Tenant, s.Group)
		_, twice := e.shares.get(s.key(nil))
		return twice || !g.IsShare() || !s.valid()
	}, func() { e.putShare(s) })
}
