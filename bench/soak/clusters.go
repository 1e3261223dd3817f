package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// tally adds up the clusters of one slice. They share a line of the ledger, so a failure of one resets the hours of all.
type tally struct {
	commit string
	keep   func(slice) error

	mu    sync.Mutex // guards parts, and orders the calls of keep
	parts []slice    // one for each cluster
}

// update replaces what one cluster has seen, and keeps the new sum.
func (t *tally) update(cluster int, part slice) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.parts[cluster] = part
	sum := slice{commit: t.commit, clusters: len(t.parts)}
	for _, p := range t.parts {
		sum.hours, sum.stalls, sum.unexplained = sum.hours+p.hours, sum.stalls+p.stalls, sum.unexplained+p.unexplained
		for kind := range p.costs {
			sum.costs[kind] = append(sum.costs[kind], p.costs[kind]...)
		}
	}
	return t.keep(sum)
}

// barrier returns a function that blocks until it has been called n times.
func barrier(n int) func(context.Context) error {
	var arrived atomic.Int64
	open := make(chan struct{})
	return func(ctx context.Context) error {
		if arrived.Add(1) == int64(n) {
			close(open)
		}
		select {
		case <-open:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// soakClusters runs one cluster for each part of t, in a directory under home. The first failure stops all of them.
func soakClusters(ctx context.Context, binary, home string, length time.Duration, t *tally, out io.Writer) error {
	all, ctx := errgroup.WithContext(ctx)
	awaitOthers := barrier(len(t.parts))
	for i := range t.parts {
		name := fmt.Sprint("cluster-", i+1)
		all.Go(func() error {
			l, err := openLab(ctx, binary, filepath.Join(home, name), log.New(out, name+": ", 0))
			if err == nil {
				var s slice
				err = errors.Join(l.soak(ctx, length, &s, awaitOthers, func() error { return t.update(i, s) }), l.close())
			}
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			return nil
		})
	}
	return all.Wait()
}
