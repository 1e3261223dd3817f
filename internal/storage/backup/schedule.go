package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/deadline"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	scheduleCheck = time.Second
	// retryAfter is the longest pause after a scheduled run that has failed.
	retryAfter = 30 * time.Second
	// A partial point is followed by another, because a leader has usually just moved, and little is left to upload.
	maxRounds  = 3
	roundPause = 2 * time.Second
	// A sweep lists all objects, so there are only so many of them in each backup.retention.ms.
	sweepsPerRetention = 24

	keptRuns    = 8
	maxProblems = 10
)

// Run makes the backups that are requested or due, one at a time, until ctx ends.
func (n *Node) Run(ctx context.Context) error {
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
	}
}

// control returns the runs, of which the last is the one that m has requested.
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

func (n *Node) isDue() bool {
	interval := n.interval()
	if interval <= 0 || n.o.Controller() != n.o.NodeID || n.o.Ready() != nil {
		return false
	}
	now := n.o.Now() // the distances are absolute, because clocks can go back
	return now.Sub(n.lastComplete()).Abs() >= interval && now.Sub(n.tried).Abs() >= min(interval, n.pause)
}

func (n *Node) publish(run Run) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.runs[len(n.runs)-1] = run
}

func (n *Node) backUp(ctx context.Context, run Run) {
	began := n.o.Now()
	n.tried, n.pause = began, n.interval()
	err := n.createPoints(ctx, &run)
	switch {
	case errors.Is(err, raftmeta.ErrLevelTooLow):
		run.State, run.Problems = Failed, []string{"backups need a higher feature level: run `chronik cluster upgrade`"}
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
		n.tried, n.pause = n.o.Now(), retryAfter
		n.metrics.failures.Inc()
		n.o.Logger.Error("backup failed", "err", run.Problems[0])
		return
	case run.State == Partial:
		n.metrics.failures.Inc()
		n.o.Logger.Error("backup is partial", "point", run.Point.ID(), "failed_partitions", run.Failed, "first", run.Problems[0])
	default:
		n.o.Logger.Info("backup is complete", "point", run.Point.ID(), "partitions", run.Partitions, "new_bytes", run.NewBytes,
			"took", n.o.Now().Sub(began))
	}
	n.tidy(ctx, *run.Point)
}

// createPoints goes on after a partial point for as long as that helps.
func (n *Node) createPoints(ctx context.Context, run *Run) error {
	select {
	case n.turn <- struct{}{}:
		defer func() { <-n.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	without := distrust{all: run.Full, missing: run.requested, partitions: n.incomplete}
	for round := 1; ; round++ {
		earlier := run.NewBytes
		point, failures, err := n.coordinator.createPoint(ctx, without, func(done, all int, bytes int64) {
			run.PartitionsDone, run.Partitions, run.NewBytes = done, all, earlier+bytes
			n.publish(*run)
		})
		if err != nil {
			return err
		}
		n.incomplete, without = nil, distrust{}
		run.Point, run.Failed, run.Problems = &point, len(failures), slices.Clone(failures[:min(len(failures), maxProblems)])
		if !point.Partial || round == maxRounds || deadline.Sleep(ctx, roundPause) != nil {
			return nil
		}
	}
}

// tidy deletes what has expired, and looks for objects that the newest point has lost.
func (n *Node) tidy(ctx context.Context, newest Point) {
	now, retention := n.o.Now(), n.retention()
	if now.Sub(n.swept).Abs() < min(retention/sweepsPerRetention, time.Hour) {
		return
	}
	n.swept = now
	deleted, err := sweep(ctx, n.o.Store, newest.Cluster, now.Add(-retention))
	if deleted > 0 && err == nil {
		n.o.Logger.Info("deleted expired backup objects", "objects", deleted)
	}
	incomplete, checkErr := newest.incomplete(ctx, n.o.Store)
	n.incomplete = incomplete
	if len(incomplete) > 0 {
		n.metrics.failures.Inc()
		n.o.Logger.Error("objects of the newest backup are missing; the next one uploads their partitions again. "+
			"Check that no lifecycle rule expires them", "point", newest.ID(), "partitions", len(incomplete))
	}
	err = errors.Join(err, checkErr)
	if err != nil && ctx.Err() == nil {
		n.metrics.failures.Inc()
		n.o.Logger.Warn("failed to delete expired backups; will retry", "err", err)
	}
}
