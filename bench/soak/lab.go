package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

const (
	nodes    = 3
	shortest = 20 * time.Minute
	roundIn  = 30 * time.Minute // a slice has one fault of each kind per this much time, and at least leastSamples
	warmUp   = 5                // minutes after the last start, in which a node may grow
	patience = 2 * time.Minute  // for the cluster to recover, and for each probe to succeed
)

// lab is a cluster with its clients.
type lab struct {
	dir         string
	log         *log.Logger
	fleet       *fleet.Fleet
	watch       watch
	clients     sync.WaitGroup
	stopClients func()
}

// openLab reuses the data in dir, if any. It returns when each probe has succeeded once.
func openLab(ctx context.Context, binary, dir string, log *log.Logger) (*lab, error) {
	f, err := fleet.New(fleet.Options{Binary: binary, Dir: dir, Nodes: nodes, Settings: hurried, Flags: []string{"--watchdog", "1s"}})
	if err != nil {
		return nil, err
	}
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	l := &lab{dir: dir, log: log, fleet: f, watch: watch{last: map[string]time.Time{}}, stopClients: stop}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err = makeWhole(ctx, f)
	if err == nil {
		err = l.createTopics(ctx)
	}
	if err == nil {
		l.startClients(life)
		_, err = l.settle(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, l.close())
	}
	return l, nil
}

func (l *lab) close() error {
	l.stopClients()
	l.clients.Wait()
	return l.fleet.Close()
}

// settle waits until the cluster is healthy, and returns the gaps until then.
func (l *lab) settle(ctx context.Context) ([]gap, error) {
	if err := errors.Join(makeWhole(ctx, l.fleet), awaitLeaders(ctx, l.fleet), deadline.Sleep(ctx, leastGap)); err != nil {
		return nil, err
	}
	return l.watch.take(ctx)
}

// soak runs one slice and fills in s. The faults come first, so that the nodes then run for a long time without a
// restart that would hide a leak. It calls keep after each change of s, so the results survive an interruption or a
// crash.
func (l *lab) soak(ctx context.Context, length time.Duration, s *slice, awaitOthers func(context.Context) error, keep func() error) (err error) {
	defer func() {
		if err != nil && ctx.Err() == nil {
			s.unexplained++
			err = errors.Join(err, keep()) // keep bad slices too, so that the results cannot be cherry-picked
		}
	}()
	end := time.Now().Add(length)
	for i := range max(leastSamples, int(length/roundIn)) * len(faults) {
		if err := l.strike(ctx, i%len(faults), l.fleet.Nodes()[rand.IntN(nodes)], s); err != nil {
			return err
		}
		if err := keep(); err != nil {
			return err
		}
	}
	if err := l.endFaults(ctx, awaitOthers, s); err != nil {
		return err
	}
	var readings []reading
	for time.Until(end) > time.Minute || len(readings) < 2*warmUp {
		r, err := l.leaveAlone(ctx, time.Minute, s)
		if err != nil {
			return err
		}
		if err := keep(); err != nil {
			return err
		}
		readings = append(readings, r)
	}
	return judgeAgeing(readings[warmUp:], l.log)
}

func (l *lab) strike(ctx context.Context, kind int, victim *fleet.Node, s *slice) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	struck := faults[kind].strike(ctx, l.fleet, victim)
	gaps, err := l.settle(ctx)
	if err := errors.Join(struck, err); err != nil {
		return fmt.Errorf("%s: %w", faults[kind].name, err)
	}
	s.costs[kind] = append(s.costs[kind], cost(gaps))
	l.log.Printf("%s costs %.2f s %v", faults[kind].name, cost(gaps), gaps)
	return nil
}

// endFaults waits until no cluster restarts nodes any more, which takes the CPU from all of them. The wait adds no hours,
// and its gaps count for the last fault.
func (l *lab) endFaults(ctx context.Context, awaitOthers func(context.Context) error, s *slice) error {
	if err := awaitOthers(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	gaps, err := l.watch.take(ctx)
	costs := s.costs[len(faults)-1]
	costs[len(costs)-1] += cost(gaps)
	l.log.Printf("waiting for the other clusters costs %.2f s %v", cost(gaps), gaps)
	return err
}

func (l *lab) leaveAlone(ctx context.Context, d time.Duration, s *slice) (reading, error) {
	ctx, cancel := context.WithTimeout(ctx, d+patience)
	defer cancel()
	slept := deadline.Sleep(ctx, d)
	gaps, err := l.watch.take(ctx)
	if err := errors.Join(slept, err); err != nil {
		return reading{}, err
	}
	if !explained(gaps) {
		return reading{}, fmt.Errorf("nothing explains %v: see the logs in %s", gaps, l.dir)
	}
	s.hours, s.stalls = s.hours+d.Hours(), s.stalls+cost(gaps)
	l.log.Printf("%.2f hours %v", s.hours, gaps)
	return read(ctx, l.fleet)
}
