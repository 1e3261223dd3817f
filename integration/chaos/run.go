package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// Config configures a run.
type Config struct {
	Binary string // the broker
	Dir    string // data and logs; kept
	Seed   uint64 // of the schedule, the targets and the load
	Cycles int    // faults that must bite
	// RoundCycles is the number of cycles in a round. After each round, all nodes are stopped, everything is checked,
	// and new topics are created. Default 25.
	RoundCycles int
	Nodes       int         // default 3
	Kinds       []FaultKind // default all
	// SmallDisk is the size of the file system of the last node. 0: none, and no full disks.
	SmallDisk int64
	// Tiered adds backups and topics in tiered storage.
	Tiered bool
	Logf   func(format string, args ...any)
}

// partitionsEach is the number of partitions of each load topic.
const partitionsEach = 3

// run is a Run in progress.
type run struct {
	Config
	world    *World
	report   *Report
	steps    []Step
	attempts int // steps taken
}

// Run injects faults until Config.Cycles of them have bitten, and checks everything that the load observed. Violations
// are in the report. An error means that the run could not be completed.
func Run(ctx context.Context, c Config) (_ *Report, err error) {
	if c.RoundCycles == 0 {
		c.RoundCycles = 25
	}
	if c.Kinds == nil {
		c.Kinds = Kinds()
	}
	r := &run{Config: c, world: &World{}, report: newReport(c.Seed), steps: Schedule(c.Seed, c.Kinds, 2*c.Cycles+len(c.Kinds))}
	if c.SmallDisk > 0 {
		if err := r.mount(); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, fleet.Unmount(r.world.SmallDisk.Dir)) }()
	}
	options := fleet.Options{Binary: c.Binary, Dir: c.Dir, Nodes: c.Nodes, DataDir: r.dataDir, Settings: settings()}
	if c.Tiered {
		options, err = r.world.prepareStore(options)
		if err != nil {
			return nil, err
		}
	}
	r.world.Fleet, err = fleet.New(options)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.world.Fleet.Close()) }()
	for round := 1; r.report.bitten < c.Cycles && len(r.report.Violations) == 0; round++ {
		if err := r.round(ctx, round); err != nil {
			return r.report, fmt.Errorf("round %d: %w", round, err)
		}
	}
	if c.Tiered && len(r.report.Violations) == 0 {
		return r.report, r.judgeOrphans(ctx)
	}
	return r.report, nil
}

// settings returns the configs of every node. Automatic topic creation is off, because a recreated topic would look like
// a lost deletion.
func settings() []string {
	return []string{
		"group.initial.rebalance.delay.ms=0", "auto.create.topics.enable=false", "log.segment.delete.delay.ms=1000",
		"log.cleaner.backoff.ms=200",
		"group.consumer.session.timeout.ms=6000", "group.consumer.heartbeat.interval.ms=200", "group.consumer.assignment.interval.ms=200",
		"group.share.min.session.timeout.ms=4000", "group.share.session.timeout.ms=4000",
		"group.share.min.heartbeat.interval.ms=500", "group.share.heartbeat.interval.ms=500",
		"group.share.min.record.lock.duration.ms=1000", fmt.Sprint("group.share.record.lock.duration.ms=", recordLock.Milliseconds()),
	}
}

func (r *run) mount() error {
	nodes := r.Nodes
	if nodes == 0 {
		nodes = 3
	}
	r.world.SmallDisk.Node, r.world.SmallDisk.Dir = int32(nodes), filepath.Join(r.Dir, "small")
	return fleet.MountSmall(r.world.SmallDisk.Dir, r.SmallDisk)
}

func (r *run) dataDir(id int32) string {
	if id == r.world.SmallDisk.Node {
		return filepath.Join(r.world.SmallDisk.Dir, "data")
	}
	return filepath.Join(r.Dir, fmt.Sprintf("node-%d", id), "data")
}

// round runs cycles with its own topics and ledger, and checks them.
func (r *run) round(ctx context.Context, number int) error {
	w := r.world
	if err := startAll(ctx, w.Fleet); err != nil {
		return err
	}
	w.Ledger, w.Topics, w.Transacted, w.Tiered, w.Shipped = NewLedger(), nil, nil, nil, nil
	if err := w.AwaitWhole(ctx); err != nil {
		return fmt.Errorf("a cluster without topics is not whole: %w\n%s", err, w.state(ctx))
	}
	if err := w.DeleteTopics(ctx); err != nil {
		return fmt.Errorf("delete the topics of the round before: %w", err)
	}
	for _, mode := range []string{"sync", "os"} {
		w.Topics = append(w.Topics, Topic{fmt.Sprintf("round-%d-%s", number, mode), partitionsEach})
		w.Transacted = append(w.Transacted, Topic{fmt.Sprintf("round-%d-%s-transacted", number, mode), partitionsEach})
	}
	w.Shipped = []Topic{{fmt.Sprintf("round-%d-shipped", number), partitionsEach}}
	if r.Tiered {
		w.Tiered = []Topic{{fmt.Sprintf("round-%d-tiered", number), partitionsEach}}
		w.Transacted[0].Name += "-tiered"
	}
	if err := w.CreateTopics(ctx); err != nil {
		return err
	}
	load, err := StartWorkload(ctx, w.Fleet.Bootstrap(), slices.Concat(w.Topics, w.Tiered), w.Transacted, w.Ledger, rand.New(rand.NewPCG(r.Seed, uint64(number))))
	if err != nil {
		return err
	}
	defer load.Stop()
	shippers := load.ship(ctx, w.Fleet.Nodes(), w.Shipped[0])
	if err := r.cycles(ctx, number); err != nil {
		return r.broken(ctx, "I27", err)
	}
	return r.judge(ctx, load, shippers)
}

// cycles takes steps until the round is full.
func (r *run) cycles(ctx context.Context, number int) error {
	for bitten := 0; bitten < r.RoundCycles && r.report.bitten < r.Cycles; {
		if err := errors.Join(r.world.AwaitWhole(ctx), r.world.AwaitProgress(ctx)); err != nil {
			return fmt.Errorf("before step %d: %w", r.attempts+1, err)
		}
		if r.attempts == len(r.steps) {
			return fmt.Errorf("of %d faults only %d have bitten", r.attempts, r.report.bitten)
		}
		step := r.steps[r.attempts]
		r.attempts++
		bit, err := r.cycle(ctx, step)
		if err != nil {
			return fmt.Errorf("step %d, %v: %w", r.attempts, step, err)
		}
		if bit {
			bitten++
		}
	}
	return errors.Join(r.world.AwaitWhole(ctx), r.world.AwaitProgress(ctx))
}

// biteDeadline is how long a fault may be extended while it has shown no effect.
const biteDeadline = 8 * time.Second

// cycle applies one fault and waits until the cluster has recovered. It reports whether the fault bit.
func (r *run) cycle(ctx context.Context, s Step) (bit bool, err error) {
	w := r.world
	f, err := s.Kind.draw(ctx, w, rand.New(rand.NewPCG(s.Seed, 0)))
	if err != nil {
		r.Logf("step %d: %s could not be applied: %v", r.attempts, s.Kind.Name, err)
		return false, nil
	}
	f.Name = s.Kind.Name
	began, from := time.Now(), w.Ledger.Now()
	r.Logf("step %d: %s for %v: %s", r.attempts, f.Name, ms(s.Hold), f.Target)
	if err := f.apply(ctx); err != nil {
		return false, fmt.Errorf("apply: %w", err)
	}
	noEffect := r.hold(ctx, f, s.Hold)
	var broken error
	if f.requires != nil {
		broken = f.requires(ctx)
	}
	if err := f.heal(ctx); err != nil {
		return false, fmt.Errorf("heal: %w", err)
	}
	if broken != nil {
		return false, fmt.Errorf("during the fault: %w", broken)
	}
	healed := time.Now()
	if err := w.AwaitWhole(ctx); err != nil {
		return false, err
	}
	wholeIn := time.Since(healed)
	if noEffect == nil && f.proves != nil {
		noEffect = f.proves(ctx)
	}
	if err := w.AwaitProgress(ctx); err != nil {
		return false, err
	}
	r.report.add(f, noEffect, wholeIn, w.Ledger.longestWait(from, w.Ledger.Now()))
	if noEffect != nil {
		r.Logf("step %d: it did not bite and does not count: %v", r.attempts, noEffect)
	} else {
		r.Logf("step %d: bit; whole %v after it was healed, %v in all", r.attempts, ms(wholeIn), ms(time.Since(began)))
	}
	return noEffect == nil, nil
}

// hold keeps the fault for its planned time, and longer if it has had no effect yet. It returns an error if there is
// still none.
func (r *run) hold(ctx context.Context, f *Fault, hold time.Duration) error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, hold+f.latency+biteDeadline)
	defer cancel()
	err := fleet.Eventually(ctx, func() error { return f.bites(ctx) })
	_ = deadline.Sleep(ctx, hold-time.Since(began))
	return err
}
