package indexer

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

const (
	openers      = 8                // indexes that are opened or closed concurrently; that work mostly waits for the disk
	reopenAfter  = 5 * time.Second  // after a system error
	closeTimeout = 10 * time.Second // for flushing one index, and for all of them when the node stops
)

// job opens or closes the index of one partition. The jobs of one partition run in order.
type job struct {
	id     ID
	open   *Shard
	close  *Shard
	remove bool // from the disk, too
}

func (k *Keeper) enqueueLocked(j job) {
	k.todo = append(k.todo, j)
	k.signal()
}

func (k *Keeper) signal() {
	select {
	case k.jobs <- struct{}{}:
	default:
	}
}

// host opens and closes indexes until ctx ends, which also ends all work on them. The indexes that it closes are flushed
// until closing ends.
func (k *Keeper) host(ctx, closing context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer k.endAll()
	for ctx.Err() == nil {
		if j, ok := k.nextJob(); ok {
			tasks.Go(func() { k.work(closing, j) })
			continue
		}
		select {
		case <-k.jobs:
		case <-ctx.Done():
		}
	}
}

// nextJob takes the first job whose partition is not busy.
func (k *Keeper) nextJob() (j job, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	i := slices.IndexFunc(k.todo, func(j job) bool { return !k.busy[j.id] })
	if i < 0 || len(k.busy) >= openers {
		return job{}, false
	}
	j = k.todo[i]
	k.todo = slices.Delete(k.todo, i, i+1)
	k.busy[j.id] = true
	return j, true
}

func (k *Keeper) work(ctx context.Context, j job) {
	if j.open != nil {
		k.open(j.open)
	} else {
		k.shut(ctx, j)
	}
	k.mu.Lock()
	delete(k.busy, j.id)
	k.signal()
	k.mu.Unlock()
}

func (k *Keeper) endAll() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, s := range k.shards {
		s.end()
	}
}

func (k *Keeper) open(s *Shard) {
	if err := s.open(); err != nil && s.life.Err() == nil {
		if !atLimit(err) {
			k.opt.Logger.Error("the index of a partition cannot be opened, trying again",
				"partition", s.name(), "err", err)
		}
		s.mu.Lock()
		s.reopenAt = k.opt.Now().Add(reopenAfter)
		s.mu.Unlock()
	}
	select {
	case k.opened <- struct{}{}:
	default:
	}
}

// reopen retries opening an index, unless the partition has been released.
func (k *Keeper) reopen(s *Shard) {
	s.mu.Lock()
	due := !s.reopenAt.IsZero() && !k.opt.Now().Before(s.reopenAt)
	if due {
		s.reopenAt = time.Time{}
	}
	s.mu.Unlock()
	if !due {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.shards[s.id] == s {
		k.enqueueLocked(job{id: s.id, open: s})
	}
}

func (k *Keeper) shut(ctx context.Context, j job) {
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	var err error
	if j.close != nil {
		err = j.close.close(ctx)
	}
	if j.remove {
		err = os.RemoveAll(k.dir(j.id))
		if err == nil {
			k.opt.Logger.Info("the index of a partition was removed", "topic_id", j.id.Topic, "partition", j.id.Partition)
		}
	}
	if err != nil {
		k.opt.Logger.Error("close the index of a partition", "topic_id", j.id.Topic, "partition", j.id.Partition, "err", err)
	}
}

// close closes the indexes that remain after Run, and flushes them until ctx ends.
func (k *Keeper) close(ctx context.Context) {
	k.mu.Lock()
	for id, s := range k.shards {
		k.todo = append(k.todo, job{id: id, close: s})
	}
	k.mu.Unlock()
	k.todoAll(ctx)
	k.pool.Close()
}

// todoAll runs all remaining jobs, without opening any more indexes.
func (k *Keeper) todoAll(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	for {
		j, ok := k.nextJob()
		switch {
		case ok:
			tasks.Go(func() { k.work(ctx, j) })
		case k.done():
			return
		default:
			<-k.jobs
		}
	}
}

func (k *Keeper) done() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.todo) == 0 && len(k.busy) == 0
}

// dir returns the directory of a partition's index. It uses the topic id, so that a recreated topic need not wait until
// the old index is deleted.
func (k *Keeper) dir(id ID) string {
	return filepath.Join(k.opt.Dir, id.Topic.String()+"-"+strconv.Itoa(int(id.Partition)))
}

func parseDir(name string) (id ID, ok bool) {
	i := strings.LastIndexByte(name, '-')
	if i < 0 {
		return ID{}, false
	}
	topic, err := uuid.Parse(name[:i])
	partition, numErr := strconv.ParseInt(name[i+1:], 10, 32)
	return ID{topic, int32(partition)}, err == nil && numErr == nil && partition >= 0
}

// Sweep removes the indexes on disk for which Keep was not called. The metadata must be current, because an index that
// is removed by mistake has to be rebuilt.
func (k *Keeper) Sweep() error {
	entries, err := os.ReadDir(k.opt.Dir)
	if err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, e := range entries {
		if id, ok := parseDir(e.Name()); ok && k.shards[id] == nil {
			k.enqueueLocked(job{id: id, remove: true})
		}
	}
	return nil
}

// open opens the index. A new one begins at the topic's search.start.
func (s *Shard) open() error {
	if s.life.Err() != nil {
		return s.life.Err()
	}
	k, p := s.keeper, s.Partition()
	o := p.Replica.Offsets()
	start := o.Start
	if p.Config.Start == mapping.StartLatest {
		start = o.LastStable
	}
	options := chunk.Options{
		Dir: k.dir(s.id), TopicID: s.id.Topic.String(), Config: p.Config, Pool: k.pool, Start: start,
		Logger: k.opt.Logger, Now: k.opt.Now, MaxBytes: k.limits.chunkBytes,
	}
	if vfs.Missing(vfs.OS{}, options.Dir) { // an index that exists must open, to be searched and to shrink
		if err := s.checkDisk(0, 0); err != nil {
			return err
		}
	}
	if k.opt.Schemas != nil {
		options.Schemas = k.opt.Schemas(p.Tenant)
	}
	k.opt.tune(&options)
	set, err := chunk.Open(s.life, options)
	if err != nil {
		return err
	}
	s.expect(max(set.Next(), o.LastStable)) // searches may have found these records, before a crash or in another index
	behind := s.timeAt(set.Next())
	s.mu.Lock()
	s.set = set
	if s.behind.IsZero() || behind.Before(s.behind) {
		s.behind = behind // a lost index has been lagging since before the loss was noticed
	}
	config := s.partition.Config
	s.mu.Unlock()
	set.SetConfig(config) // it may have changed since
	k.queue.Add(s, k.opt.Now())
	return nil
}

// close closes the index once it has no writer.
func (s *Shard) close(ctx context.Context) error {
	s.end()
	s.Partition().Replica.Forget(alarm{s})
	set := s.index()
	if set == nil {
		return nil
	}
	select {
	case s.passTurn <- struct{}{}: // so that no pass writes into the directory afterward
	case <-ctx.Done():
	}
	err := set.Close(ctx)
	s.account(set)
	s.progressed()
	if ctx.Err() != nil {
		return nil // unflushed data is reindexed
	}
	return err
}
