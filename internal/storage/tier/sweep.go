package tier

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/mutant"
	"github.com/chronik-stream/chronik/internal/storage/objstore"
	"github.com/chronik-stream/chronik/internal/uuid"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
)

// An object numbered S can be committed only by the step of its list to S, and one that a list has dropped never
// returns. So for any committed head, an object that is numbered up to the head's list, and that the head does not refer
// to, is garbage forever. A sweep therefore needs no lease and no clock: one that is late deletes less.

const (
	parallelSweeps  = 4
	parallelDeletes = 8
	// sweepAgain is when an unchanged partition is swept, for uploads that were given up and arrived all the same.
	sweepAgain = time.Hour
	// abandonedAfter is how long an object may wait for its commit.
	abandonedAfter = time.Minute
)

// Pins are the images of the metadata whose objects must stay.
type Pins struct {
	// Now is older than any backup that may still be committed.
	Now *raftmeta.Image
	// Oldest and Newest are those of the backups that exist, or nil.
	Oldest, Newest *raftmeta.Image
}

// claim is what the images say about the objects of one partition.
type claim struct {
	head   *raftmeta.Tier
	alive  bool   // its topic exists
	backup string // the manifest of the oldest backup
	start  int64  // of that backup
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

// verdict is what a sweep does with an object that nothing refers to.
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
	case !ours, isLog && c.after < seq && seq <= c.upTo, c.alive && !c.head.Verified:
		return keep
	case c.alive && seq > list.Seq && !mutant.On(mutant.TierSweepsAhead):
		return uncommitted
	}
	return garbage
}

// references returns the objects that the head and the oldest backup refer to.
func (c claim) references(ctx context.Context, f folder) (map[string]bool, error) {
	names := map[string]bool{c.backup: true}
	read, add := f.manifests(ctx), func(e extent) error {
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

// swept is what the controller remembers of a partition, so that it does not list an unchanged one.
type swept struct {
	claim claim
	at    time.Time // zero if the next round has to look again
	// waiting stands for the uncommitted objects, which have not changed since.
	waiting [2]int64
	since   time.Time
	missing int // objects with records that should be in the store
}

// sweep deletes the garbage of all partitions.
func (n *Node) sweep(ctx context.Context, last map[partitionKey]swept) (map[partitionKey]swept, error) {
	pins, err := n.o.Pin(ctx)
	if err != nil {
		return last, err
	}
	next := map[partitionKey]swept{}
	var mu sync.Mutex // guards next
	var sweeps errgroup.Group
	sweeps.SetLimit(parallelSweeps)
	for head := range pins.Now.Tiers() {
		sweeps.Go(func() (err error) {
			key, c := partitionKey{head.TopicID, head.Partition}, pins.claimOn(head)
			s := last[key]
			if ctx.Err() == nil && (s.claim != c || time.Since(s.at) >= sweepAgain) {
				s.claim, s.at = c, time.Time{}
				err = n.partitionIn(pins.Now, log.Ident{TopicID: key.topic, Partition: key.number}).sweep(ctx, &s)
			}
			mu.Lock()
			defer mu.Unlock()
			next[key] = s
			return err
		})
	}
	err = sweeps.Wait()
	return next, err
}

func (p Partition) sweep(ctx context.Context, s *swept) error {
	sizes, err := p.folder.list(ctx)
	if err != nil {
		return err
	}
	if !s.claim.alive && len(sizes) == 0 {
		return p.propose(ctx, &raftmeta.AlterTier{Step: raftmeta.TierRemove})
	}
	needed, err := s.claim.references(ctx, p.folder)
	if errors.Is(err, objstore.ErrNotFound) && p.isCurrent() {
		s.missing = max(s.missing, 1) // a list
	}
	if err != nil {
		return err
	}
	var waiting [2]int64
	var deletes errgroup.Group
	deletes.SetLimit(parallelDeletes)
	deleted := false
	for name, size := range sizes {
		switch v := s.claim.judge(name); {
		case needed[name]:
		case v == uncommitted:
			waiting = [2]int64{waiting[0] + 1, waiting[1] + size}
		case v == garbage:
			deleted = true
			deletes.Go(func() error { return p.folder.store.Delete(ctx, p.folder.prefix+name) })
		}
	}
	if err := deletes.Wait(); err != nil {
		return err
	}
	switch {
	case waiting != s.waiting:
		s.waiting, s.since = waiting, time.Now()
	case waiting[0] > 0 && time.Since(s.since) >= abandonedAfter:
		s.waiting = [2]int64{}
		if err := p.propose(ctx, &raftmeta.AlterTier{Step: raftmeta.TierSkip}); !errors.Is(err, raftmeta.ErrUnknownTopic) {
			return err
		}
	}
	s.missing, err = p.checkComplete(needed, sizes)
	if err != nil {
		return err
	}
	if waiting[0] == 0 && (s.claim.alive || !deleted) {
		s.at = time.Now()
	}
	return nil
}

// checkComplete fails if the store lacks a log object that is needed, so that an operator learns of it before a reader or
// a restore does.
func (p Partition) checkComplete(needed map[string]bool, sizes map[string]int64) (int, error) {
	missing, first := 0, ""
	for name := range needed {
		if _, exists := sizes[name]; !exists && strings.HasSuffix(name, ".log") {
			missing++
			if first == "" || name < first {
				first = name
			}
		}
	}
	if missing == 0 || !p.isCurrent() {
		return 0, nil
	}
	return missing, fmt.Errorf("%s lacks %d objects with records, such as %s%s: put them back, or give them up with "+
		"`chronik topic delete-records`", p.folder.store, missing, p.folder.prefix, first)
}

// isCurrent reports whether the head still starts where it did. Otherwise another sweep may have deleted objects rightly.
func (p Partition) isCurrent() bool {
	now := p.node.Partition(p.id).head
	return now.Start == p.head.Start && now.HasRecords()
}
