package backup

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

const (
	scheduleCheck = time.Second
	// retryAfter is the pause after a scheduled run that has failed. After a partial one, it doubles up to maxPause.
	retryAfter = 30 * time.Second
	maxPause   = 10 * time.Minute
	// A partial point is retried, because usually a leader has just moved and little is left to upload. The retries end
	// after maxRounds, or after sameRounds with the same failures.
	maxRounds, sameRounds = 10, 3
	roundPause            = 2 * time.Second

	keptRuns    = 8
	maxProblems = 10
)

// Run makes the backups that are requested or due, one at a time, until ctx ends. It also verifies the store, looks for
// leftovers, and loads the topics that are being restored.
func (n *Node) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var others sync.WaitGroup
	defer others.Wait()
	defer cancel() // or a panic would wait for the others forever
	others.Go(func() { n.runVerifications(ctx) })
	others.Go(func() { n.runRestores(ctx) })
	others.Go(func() { n.watchLeftovers(ctx) })
	tick := time.NewTicker(scheduleCheck)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-n.wake:
		case <-tick.C:
		}
		if run, ok := n.next(); ok {
			n.backUp(ctx, run)
		}
		n.tidy(ctx)
	}
}

// control returns the recent runs. If m requests a run, that is the last one.
func (n *Node) control(m message) []Run {
	n.mu.Lock()
	defer n.mu.Unlock()
	if m.Start {
		if n.requested == nil {
			n.requested = &Run{ID: rand.Text(), State: Waiting, requested: true}
		}
		n.requested.Full = n.requested.Full || m.Full
		select {
		case n.wake <- struct{}{}:
		default:
		}
	}
	runs := append([]Run{}, n.runs...)
	if n.requested != nil {
		runs = append(runs, *n.requested)
	}
	return runs
}

// next begins a run if one is requested or due.
func (n *Node) next() (run Run, ok bool) {
	due := n.isDue()
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.requested != nil:
		run, n.requested = *n.requested, nil
	case due:
		run.ID = rand.Text()
	default:
		return run, false
	}
	run.State = Running
	n.runs = append(n.runs[max(len(n.runs)-keptRuns+1, 0):], run)
	return run, true
}

// isDue also asks for a backup that replaces a corrupt one, with or without a schedule.
func (n *Node) isDue() bool {
	interval, now := n.interval(), n.o.Now() // the distances are absolute, because clocks can go back
	scheduled := interval > 0 && now.Sub(n.lastComplete()).Abs() >= interval && n.isController()
	n.mu.Lock()
	if !scheduled {
		n.dueSince = time.Time{}
	} else if n.dueSince.IsZero() {
		n.dueSince = now
	}
	n.mu.Unlock()
	if n.damage() != "" && n.damageState() != n.repaired && n.isController() {
		return now.Sub(n.tried).Abs() >= min(retryAfter, n.pause)
	}
	return scheduled && now.Sub(n.tried).Abs() >= min(interval, n.pause)
}

// damageState changes when another attempt to replace a corrupt backup may succeed.
func (n *Node) damageState() string {
	return fmt.Sprint(n.lastComplete(), n.damage(), len(state.Losses(n.o.Meta.Image())))
}

func (n *Node) publish(run Run) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.runs[len(n.runs)-1] = run
}

func (n *Node) backUp(ctx context.Context, run Run) {
	began, damage := n.o.Now(), n.damageState()
	err := n.createPoints(ctx, &run)
	n.tried = n.o.Now()
	switch {
	case err != nil:
		run.State, run.Problems = Failed, []string{err.Error()}
	case run.Point.Partial:
		run.State = Partial
	default:
		run.State = Complete
	}
	n.publish(run)
	switch {
	case ctx.Err() != nil:
		return
	case run.State == Failed:
		n.pause = retryAfter
		n.metrics.failures.Inc()
		n.o.Logger.Error("backup failed", "err", run.Problems[0])
	case run.State == Partial:
		n.pause, n.repaired = min(max(2*n.pause, retryAfter), maxPause), damage
		n.metrics.failures.Inc()
		n.o.Logger.Error("backup is partial", "point", run.Point.ID(), "failed_partitions", run.Failed, "first", run.Problems[0])
	default:
		n.pause = 0
		n.mu.Lock()
		n.dueSince = time.Time{}
		n.mu.Unlock()
		n.o.Logger.Info("backup is complete", "point", run.Point.ID(), "partitions", run.Partitions, "new_bytes", run.NewBytes,
			"took", n.o.Now().Sub(began))
	}
}

// createPoints retries a partial point for as long as that makes progress.
func (n *Node) createPoints(ctx context.Context, run *Run) error {
	err := n.o.Store.Await(ctx)
	if err == nil && (n.hasOwnStore() || !n.o.Meta.Image().HasTiers()) { // otherwise a wrong store makes the point partial
		err = n.o.Store.Check(ctx)
	}
	if err == nil {
		err = n.rememberStores(ctx)
	}
	if err != nil {
		return err
	}
	select {
	case n.turn <- struct{}{}:
		defer func() { <-n.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	without := distrust{
		all: run.Full, suspects: n.suspectKeys(),
		missing: run.requested || n.damage() != "" || n.o.Now().Sub(n.checked).Abs() >= n.checkInterval(),
	}
	var before []string
	for round, same := 1, 1; ; round++ {
		earlier := run.NewBytes
		point, failures, err := n.coordinator.createPoint(ctx, without, func(done, all int, bytes int64) {
			run.PartitionsDone, run.Partitions, run.NewBytes = done, all, earlier+bytes
			n.publish(*run)
		})
		if err != nil {
			return err
		}
		run.Point, run.Failed, run.Problems = &point, len(failures), slices.Clone(failures[:min(len(failures), maxProblems)])
		if !point.Partial {
			if without.missing {
				n.checked = point.Time
			}
			return nil
		}
		n.checked, without.all, without.missing = time.Time{}, false, true
		same++
		if !slices.Equal(failures, before) {
			same, before = 1, failures
		}
		if round == maxRounds || same == sameRounds {
			return n.coordinator.publish(ctx, point)
		}
		if err := deadline.Sleep(ctx, roundPause); err != nil {
			return err
		}
	}
}
