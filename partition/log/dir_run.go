package log

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/base/deadline"
)

const (
	maintenanceTick = time.Second
	// advancesPerCheckpoint limits how many recovery points advance at each checkpoint, because each costs several
	// syncs. The other logs need a slightly longer scan after a crash.
	advancesPerCheckpoint = 32
)

// Run does the directory's background work until ctx ends: group commits, checkpoints, retention, compaction, scrubbing,
// deferred deletion and watching the free space. Without it, only Log.Sync makes appends durable.
func (d *Dir) Run(ctx context.Context) error {
	var work errgroup.Group
	work.Go(func() error { return d.commits.due.Run(ctx) })
	work.Go(func() error { d.runCommits(ctx); return nil })
	work.Go(func() error { d.writeback.run(ctx); return nil })
	work.Go(func() error { d.journal.run(ctx); return nil })
	work.Go(func() error { d.runMaintenance(ctx); return nil })
	work.Go(func() error { d.runCleaner(ctx); return nil })
	work.Go(func() error { d.runCompactionLag(ctx); return nil })
	work.Go(func() error { d.runScrub(ctx); return nil })
	work.Go(func() error { d.scrubSuspects(ctx); return nil })
	return work.Wait()
}

// wakeMaintenance asks for the recovery point of l to advance past its closed segments. It does not block.
func (d *Dir) wakeMaintenance(l *Log) {
	d.mu.Lock()
	if !slices.Contains(d.rolled, l) {
		d.rolled = append(d.rolled, l)
	}
	d.mu.Unlock()
	select {
	case d.haveRolled <- struct{}{}:
	default:
	}
}

func (d *Dir) runMaintenance(ctx context.Context) {
	tick := time.NewTicker(maintenanceTick)
	defer tick.Stop()
	checkpoint := time.NewTicker(d.options.CheckpointInterval)
	defer checkpoint.Stop()
	retention := time.NewTicker(d.options.RetentionCheckInterval)
	defer retention.Stop()
	reclaim := time.NewTicker(reclaimInterval)
	defer reclaim.Stop()
	_ = d.options.Ballast.Refill() // the first tick reports an error
	for {
		var err error
		select {
		case <-ctx.Done():
			return
		case <-d.haveRolled:
			err = errors.Join(d.advanceRolled(ctx), d.writeCheckpoints(knownSegmentFile))
		case <-tick.C:
			d.unlinkDue()
			d.commits.retryBlocked()
			d.writeback.expire()
			d.forgetExpectedFiles()
			err = errors.Join(d.trimDamaged(), d.options.Ballast.Refill(), d.checkSpace())
		case <-checkpoint.C:
			err = errors.Join(d.advanceLagging(ctx), d.writeChanged())
		case <-retention.C:
			err = errors.Join(d.retain(), d.expireAside())
			d.measureExpired()
		case <-reclaim.C:
			err = d.reclaim(ctx)
		}
		if err != nil && d.Failed() == nil {
			d.logger.Warn("maintenance of the data directory failed and will be tried again", "path", d.path, "err", err)
		}
	}
}

func (d *Dir) runCleaner(ctx context.Context) {
	for d.restCleaner(ctx) {
		if err := d.cleaner.cleanDue(ctx); err != nil && d.Failed() == nil && ctx.Err() == nil {
			d.logger.Warn("compaction failed and will be tried again", "path", d.path, "err", err)
		}
	}
}

// shortestRest is the minimum pause of the cleaner, so that a backoff of 0 does not make it spin.
const shortestRest = 100 * time.Millisecond

// restCleaner waits between two rounds of the cleaner, and notices if the configured interval changes meanwhile. It
// returns false if ctx has ended.
func (d *Dir) restCleaner(ctx context.Context) bool {
	for began := time.Now(); ; {
		left := d.options.CleanerInterval() - time.Since(began)
		if deadline.Sleep(ctx, min(max(left, shortestRest), maintenanceTick)) != nil {
			return false
		}
		if time.Since(began) >= d.options.CleanerInterval() {
			return true
		}
	}
}

// advanceRolled moves the recovery points of logs that have closed segments.
func (d *Dir) advanceRolled(ctx context.Context) error {
	d.mu.Lock()
	rolled := d.rolled
	d.rolled = nil
	d.mu.Unlock()
	var errs []error
	for _, l := range rolled {
		if ctx.Err() != nil {
			break // Close does the rest
		}
		if err := l.advanceRecoveryPoint(false); err != nil && d.Failed() == nil {
			errs = append(errs, err)
			d.mu.Lock()
			d.rolled = append(d.rolled, l) // retried with the next roll or checkpoint
			d.mu.Unlock()
		}
	}
	return errors.Join(errs...)
}

// advanceLagging advances the recovery points that are furthest behind their log's synced offset.
func (d *Dir) advanceLagging(ctx context.Context) error {
	err := d.advanceRolled(ctx)
	type lagging struct {
		log *Log
		lag int64
	}
	var logs []lagging
	for _, l := range d.openLogs() {
		if lag := l.synced.Load() - l.recovery.Load(); lag > 0 && l.config().FlushMode != OS && l.Failed() == nil {
			logs = append(logs, lagging{l, lag})
		}
	}
	slices.SortFunc(logs, func(a, b lagging) int { return cmp.Compare(b.lag, a.lag) })
	for _, next := range logs[:min(len(logs), advancesPerCheckpoint)] {
		if ctx.Err() != nil || !d.maySnapshot() {
			break
		}
		err = errors.Join(err, next.log.advanceRecoveryPoint(true))
	}
	return err
}
