package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/cluster/storeowner"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
)

// An object numbered S can be committed only when its list advances to S, and an object that a list has dropped never
// returns. So for any committed head, an object that the head does not refer to is garbage forever, if its number is at
// most that of the head's list. A sweep therefore needs no lease and no clock, and a delayed one only deletes less.

const (
	parallelSweeps = 4
	// Every sweepsPerListing intervals, the whole prefix is listed and unchanged partitions are swept too. That finds
	// abandoned uploads that took effect late.
	sweepsPerListing = 12
	// abandonedAfter is how long an object may wait for its commit.
	abandonedAfter = time.Minute
	// maxOrphans bounds what one listing remembers.
	maxOrphans = 100_000
)

// Pins are the metadata images whose objects must be kept.
type Pins struct {
	// Now is older than any backup that may still be committed.
	Now *raftmeta.Image
	// Oldest and Newest are the images of the oldest and the newest backup, or nil.
	Oldest, Newest *raftmeta.Image
}

// claim describes which objects of one partition the images need.
type claim struct {
	head    *raftmeta.Tier
	alive   bool   // its topic exists
	deletes bool   // the cluster owns the store, and the pins are known
	backup  string // the manifest of the oldest backup
	start   int64  // of that backup
	// Later backups may refer to any log object numbered in (after, upTo].
	after, upTo uint64
}

func (p Pins) claimOn(head *raftmeta.Tier) claim {
	c := claim{head: head}
	_, c.alive = p.Now.TopicByID(head.TopicID)
	if p.Newest == nil || mutant.On(mutant.TierSweepsBackups) {
		return c
	}
	if newest := p.Newest.Tier(head.TopicID, head.Partition); newest != nil {
		c.upTo = newest.Log.Seq
	}
	oldest := p.Oldest.Tier(head.TopicID, head.Partition)
	switch _, alive := p.Oldest.TopicByID(head.TopicID); {
	case oldest == nil:
	case !alive:
		c.upTo = 0
	case oldest.Verified:
		c.after = oldest.Log.Seq
		fallthrough
	default:
		c.backup, c.start = oldest.Log.Name, oldest.Start
	}
	return c
}

// verdict is what a sweep does with an unreferenced object.
type verdict int

const (
	keep verdict = iota
	garbage
	uncommitted
)

func (c claim) judge(name string) verdict {
	seq, ours := seqOf(name)
	isLog, list := strings.HasPrefix(name, logFolder), c.head.Index
	if isLog {
		list = c.head.Log
	}
	switch {
	case !ours:
	case isLog && c.after < seq && seq <= c.upTo, c.alive && !c.head.Verified:
		return keep
	case c.alive && seq > list.Seq && !mutant.On(mutant.TierSweepsAhead):
		return uncommitted
	}
	return garbage
}

// references returns the objects that the head and the oldest backup refer to.
func (c claim) references(ctx context.Context, f folder, read manifests) (map[string]bool, error) {
	names := map[string]bool{c.backup: true}
	add := func(e extent) error {
		names[e.Name] = true
		return nil
	}
	if err := read.each(c.backup, c.start, add); err != nil {
		return nil, fmt.Errorf("the oldest backup: %w", err)
	}
	if !c.alive || !c.head.Verified {
		return names, nil
	}
	names[c.head.Log.Name], names[c.head.Index.Name] = true, true
	var catalog Catalog
	err := read.each(c.head.Log.Name, c.head.Start, add)
	if err == nil && c.head.Index.Name != "" {
		_, err = f.getList(ctx, c.head.Index.Name, &catalog)
	}
	for _, chunk := range catalog.Chunks {
		names[chunk.Name] = chunk.End > c.head.Start
	}
	return names, err
}

type partitionKey struct {
	topic  uuid.ID
	number int32
}

// swept is the controller's record of a partition's last sweep, so that it can skip an unchanged partition.
type swept struct {
	claim claim
	at    time.Time // zero if the next round has to look again
	// waiting summarizes the uncommitted objects, which have been unchanged since the time in since.
	waiting [2]int64
	since   time.Time
}

// sweeper deletes garbage, and finds lost objects. One goroutine owns it.
type sweeper struct {
	node     *Node
	last     map[partitionKey]swept
	listedAt time.Time
	orphans  []string // the keys that the last listing found outside the folders of heads
}

func (s *sweeper) run(ctx context.Context) {
	n := s.node
	if !n.o.Sweeps() || !n.InUse() && !n.o.Store.IsClaimed() {
		*s = sweeper{node: n}
		return
	}
	if writes, _ := n.o.Store.Standing(); !writes {
		return
	}
	err := s.sweep(ctx)
	if err != nil && ctx.Err() == nil && !errors.Is(err, storeowner.ErrNotOwner) {
		n.report("sweep", "the sweep of tiered storage failed; will retry", "", err)
	}
}

func (s *sweeper) sweep(ctx context.Context) error {
	n := s.node
	again := sweepsPerListing * n.o.Config().Millis("remote.sweep.interval.ms")
	if !n.InUse() && len(s.orphans) == 0 && time.Since(s.listedAt) < again {
		return nil
	}
	if err := n.o.Store.Check(ctx); err != nil {
		return err
	}
	pins, pinErr := Pins{Now: n.o.Meta.Image()}, n.o.Store.MayDelete()
	if pinErr == nil && (n.InUse() || len(s.orphans) > 0) {
		if pinned, err := n.o.Pin(ctx); err == nil {
			pins = pinned
		} else {
			pinErr = err // the round still looks for lost objects
		}
	}
	next := map[partitionKey]swept{}
	var mu sync.Mutex // guards next
	var sweeps errgroup.Group
	sweeps.SetLimit(parallelSweeps)
	for head := range pins.Now.Tiers() {
		sweeps.Go(func() (err error) {
			key, c := partitionKey{head.TopicID, head.Partition}, pins.claimOn(head)
			c.deletes = pinErr == nil
			last, lost := s.last[key], state.EncodedLoss(pins.Now, key.topic, key.number) != ""
			if ctx.Err() == nil && (last.claim != c || lost || time.Since(last.at) >= again) {
				last.claim, last.at = c, time.Time{}
				err = n.partitionIn(pins.Now, log.Ident{TopicID: key.topic, Partition: key.number}).sweep(ctx, &last)
			}
			mu.Lock()
			defer mu.Unlock()
			next[key] = last
			return err
		})
	}
	err := sweeps.Wait()
	s.last = next
	if pinErr != nil {
		return cmp.Or(err, pinErr)
	}
	return errors.Join(err, s.sweepOrphans(ctx, pins, again))
}

// sweepOrphans deletes the objects that belong to no head: probes, late uploads of a deleted topic, and anything else
// below the prefix. A head exists before its first object, so it compares the previous listing with newer metadata.
func (s *sweeper) sweepOrphans(ctx context.Context, pins Pins, listAfter time.Duration) error {
	store, prefix := s.node.o.Store, Prefix(pins.Now.ClusterID())
	orphans := slices.DeleteFunc(s.orphans, func(key string) bool { return !pins.isOrphan(strings.TrimPrefix(key, prefix)) })
	s.orphans = nil
	if _, err := objstore.DeleteAll(ctx, store, orphans); err != nil && !errors.Is(err, objstore.ErrLocked) {
		return err
	}
	if time.Since(s.listedAt) < listAfter {
		return nil
	}
	for o, err := range store.List(ctx, prefix) {
		if err != nil {
			return err
		}
		if len(s.orphans) < maxOrphans && pins.isOrphan(strings.TrimPrefix(o.Key, prefix)) {
			s.orphans = append(s.orphans, o.Key)
		}
	}
	s.listedAt = time.Now()
	return nil
}

// ParseKey returns the partition of a key, given without Prefix.
func ParseKey(key string) (of raftmeta.TopicPartition, ok bool) {
	topic, _, _ := strings.Cut(key, "/")
	id, idErr := uuid.Parse(topic)
	_, err := fmt.Sscanf(key[len(topic):], "/%d/", &of.Partition)
	of.TopicID = id
	return of, idErr == nil && err == nil && strings.HasPrefix(key, fmt.Sprintf("%s/%d/", id, of.Partition))
}

func (p Pins) isOrphan(key string) bool {
	of, ok := ParseKey(key)
	if !ok {
		return true
	}
	if t, alive := p.Now.TopicByID(of.TopicID); alive && t.Has(of.Partition) && config.Tiered(t.Config) {
		return false // after a rollback, its leader may have yet to discover them
	}
	rollback := func(img *raftmeta.Image) string { return state.Of(img, state.Backups)[raftmeta.RolledBackKey] }
	// A backup from before a rollback can have topics that the metadata has forgotten.
	return !slices.ContainsFunc([]*raftmeta.Image{p.Now, p.Oldest, p.Newest}, func(img *raftmeta.Image) bool {
		return img != nil && (img.Tier(of.TopicID, of.Partition) != nil || rollback(img) != rollback(p.Now))
	})
}

func (p Partition) sweep(ctx context.Context, s *swept) error {
	read, audit := p.folder.manifests(ctx), new(objstore.Audit)
	sizes, err := audit.List(ctx, p.folder.store, p.folder.prefix)
	if err != nil {
		return err
	}
	if err := p.inspect(ctx, read, audit); err != nil {
		return err
	}
	switch {
	case !s.claim.deletes:
		s.at = time.Now()
		return nil
	case s.claim.alive || len(sizes) > 0:
		return p.deleteGarbage(ctx, s, sizes, read)
	}
	if err := p.node.o.Store.Check(ctx); err != nil {
		return err
	}
	return p.propose(ctx, &raftmeta.AlterTier{Step: raftmeta.TierRemove})
}

func (p Partition) deleteGarbage(ctx context.Context, s *swept, sizes map[string]int64, read manifests) error {
	needed, err := s.claim.references(ctx, p.folder, read)
	if err != nil {
		return err
	}
	var waiting [2]int64
	var keys []string
	var highest [2]uint64 // the numbers of uncommitted log objects and chunks
	for name, size := range sizes {
		switch v := s.claim.judge(name); {
		case needed[name]:
		case v == uncommitted:
			seq, _ := seqOf(name)
			list := &highest[1]
			if strings.HasPrefix(name, logFolder) {
				list = &highest[0]
			}
			*list, waiting = max(*list, seq), [2]int64{waiting[0] + 1, waiting[1] + size}
		case v == garbage:
			keys = append(keys, p.folder.prefix+name)
		}
	}
	slices.SortFunc(keys, compareSeq)
	deleted, err := objstore.DeleteAll(ctx, p.folder.store, keys)
	if err != nil && !errors.Is(err, objstore.ErrLocked) {
		return err
	}
	switch {
	case waiting[0] == 0 && (s.claim.alive || deleted == 0):
		s.at = time.Now()
	case waiting != s.waiting:
		s.since = time.Now()
	case waiting[0] > 0 && time.Since(s.since) >= abandonedAfter:
		s.waiting = [2]int64{}
		return p.abandon(ctx, highest[0], highest[1])
	}
	s.waiting = waiting
	return nil
}

func compareSeq(a, b string) int {
	first, _ := seqOf(a)
	second, _ := seqOf(b)
	return cmp.Compare(first, second)
}

// abandon raises the numbers of the head's lists to those of the uncommitted objects, which makes them garbage. A
// recovered copy of the cluster leaves numbers that are far ahead.
func (p Partition) abandon(ctx context.Context, logSeq, indexSeq uint64) error {
	cmd, head := &raftmeta.AlterTier{Step: raftmeta.TierSkip}, p.head
	topic, alive := p.node.o.Meta.Image().TopicByID(p.id.TopicID)
	switch {
	case !alive:
		return nil
	case logSeq > head.Log.Seq+1 && logSeq < math.MaxInt64:
		cmd = &raftmeta.AlterTier{
			Step: raftmeta.TierCommitLog, LeaderEpoch: topic.Partitions[p.id.Partition].LeaderEpoch,
			Start: head.Start, End: head.End, Epochs: head.Epochs, After: head.Log.Seq, List: head.Log,
		}
		cmd.List.Seq = logSeq
	case indexSeq > head.Index.Seq+1 && indexSeq < math.MaxInt64:
		cmd = &raftmeta.AlterTier{Step: raftmeta.TierCommitIndex, After: head.Index.Seq, List: head.Index}
		cmd.List.Seq = indexSeq
	}
	if err := p.propose(ctx, cmd); !lostRace(err) {
		return err
	}
	return nil
}
