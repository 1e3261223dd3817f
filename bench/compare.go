package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/bench/bar"
	"github.com/chronik-stream/chronik/bench/host"
)

// comparison is one row of an experiment that ran on both brokers in interleaved pairs.
type comparison struct {
	Workload string    `json:"workload"`
	Case     string    `json:"case"`
	Flush    flushMode `json:"flush_mode"`
	Err      string    `json:"error,omitempty"`
	Rival    string    `json:"rival"`
	Long     bool      `json:"long,omitempty"` // measured once, for minutes
	Pairs    int       `json:"pairs"`
	Dropped  int       `json:"dropped_pairs,omitempty"` // dropped because other processes used too much CPU
	Noisy    bool      `json:"noisy,omitempty"`         // too few quiet pairs were available
	Ratios   []ratio   `json:"ratios"`

	place    int // the experiment's position in the catalogue
	OurRow   Row `json:"chronik_row"` // of the first pair
	TheirRow Row `json:"beside_row"`

	// Bottleneck names the process that used the most CPU in a real client's run, with Chronik and with Kafka.
	Bottleneck string `json:"bottleneck,omitempty"`
}

// ratio is Chronik's result divided by that of Kafka or of the baseline, pair by pair. Without Theirs it holds Chronik's
// result alone.
type ratio struct {
	Name   string   `json:"name"`
	Unit   string   `json:"unit"`
	Median float64  `json:"median"`
	Low    float64  `json:"low"`
	High   float64  `json:"high"`
	Ours   float64  `json:"chronik"` // the median
	Theirs float64  `json:"beside"`
	Bar    *bar.Bar `json:"bar,omitempty"`
}

// contender is a product under comparison. Its brokers keep running between experiments, because a JVM needs to warm up.
// Experiments on startup or memory get new brokers.
type contender struct {
	product
	o    options
	log  io.Writer
	kept map[kind]Target
}

// kind is the configuration that identifies a reusable broker.
type kind struct {
	flush   flushMode
	cluster bool
	delay   time.Duration
	recycle bool
	fresh   bool // never reused
}

func (w *workload) kind() kind {
	if w.Fresh {
		return kind{fresh: true}
	}
	return kind{flush: w.Flush, cluster: w.Cluster, delay: w.Delay, recycle: w.Recycle}
}

// lasting is a reused broker, which its experiments neither start nor close.
type lasting struct{ Target }

func (lasting) Start(context.Context) (time.Duration, error) { return 0, nil }
func (lasting) Close() error                                 { return nil }

func (c *contender) run(ctx context.Context, w *workload) ([]Row, error) {
	l := &lab{o: c.o, log: c.log, newTarget: func(w *workload) (Target, error) { return c.o.start(c.product, w) }}
	if !w.Fresh {
		t, err := c.keep(ctx, w)
		if err != nil {
			return nil, err
		}
		l.newTarget = func(*workload) (Target, error) { return lasting{t}, nil }
	}
	rows, err := l.runOne(ctx, w)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", c.name, err), c.forget(w))
	}
	return rows, nil
}

// keep returns the running broker, or starts one.
func (c *contender) keep(ctx context.Context, w *workload) (Target, error) {
	if t := c.kept[w.kind()]; t != nil {
		return t, nil
	}
	t, err := c.o.start(c.product, w)
	if err != nil {
		return nil, err
	}
	c.kept[w.kind()] = t
	_, err = t.Start(ctx)
	if err == nil && c.idlePartitions > 0 {
		err = createIdlePartitions(ctx, t, c.idlePartitions)
	}
	if err != nil {
		return nil, errors.Join(err, c.forget(w))
	}
	return t, nil
}

// forget stops the broker that was kept running, if there is one, because its state is unknown after a failure.
func (c *contender) forget(w *workload) error {
	t := c.kept[w.kind()]
	if t == nil {
		return nil
	}
	delete(c.kept, w.kind())
	return t.Close()
}

// warm repeats an experiment until the CPU per message is steady within 5 %, and returns that.
func (c *contender) warm(ctx context.Context, w *workload) (float64, error) {
	last := math.Inf(1)
	for began := time.Now(); ; {
		rows, err := c.run(ctx, w)
		if err != nil {
			return 0, err
		}
		now := rows[0].CPUPerMillion
		if math.Abs(now-last) <= last/20 || time.Since(began) > c.o.Warm {
			return now, nil
		}
		last = now
	}
}

// closeBut stops the brokers that were kept running, except the one of the needed kind.
func (c *contender) closeBut(needed kind) error {
	var errs []error
	for k, t := range c.kept {
		if k != needed {
			delete(c.kept, k)
			errs = append(errs, t.Close())
		}
	}
	return errors.Join(errs...)
}

// match is a comparison of Chronik with Kafka.
type match struct {
	o      options
	log    io.Writer
	ours   *contender
	rivals []*contender
}

func newMatch(o options, log io.Writer, ours product, rivals ...product) *match {
	enter := func(p product) *contender { return &contender{p, o, log, map[kind]Target{}} }
	m := &match{o: o, log: log, ours: enter(ours)}
	for _, p := range rivals {
		m.rivals = append(m.rivals, enter(p))
	}
	return m
}

// runAll runs the experiments grouped by kind of broker, so that no idle broker runs during a measurement. A failure
// becomes a row, and the run continues.
func (m *match) runAll(ctx context.Context, all []workload) ([]comparison, error) {
	turn := map[kind]int{}
	for i := range all {
		all[i].place = i
		if _, known := turn[all[i].kind()]; !known {
			turn[all[i].kind()] = i
		}
	}
	slices.SortStableFunc(all, func(a, b workload) int { return turn[a.kind()] - turn[b.kind()] })
	list := runEach(ctx, m.log, all, func(ctx context.Context, w *workload) ([]comparison, error) {
		if err := m.closeBut(w.kind()); err != nil {
			return nil, err
		}
		return m.run(ctx, w)
	}, func(w *workload, err error) comparison {
		return comparison{place: w.place, Workload: w.ID, Case: w.Case, Flush: w.Flush, Err: err.Error()}
	})
	slices.SortStableFunc(list, func(a, b comparison) int { return a.place - b.place })
	return list, m.closeBut(kind{})
}

func (m *match) closeBut(needed kind) error {
	err := m.ours.closeBut(needed)
	for _, c := range m.rivals {
		err = errors.Join(err, c.closeBut(needed))
	}
	return err
}

// pair holds the rows of both brokers for one experiment.
type pair struct{ ours, theirs []Row }

func (p pair) noisy() bool { return slices.ContainsFunc(append(p.ours, p.theirs...), Row.noisy) }

func (m *match) run(ctx context.Context, w *workload) ([]comparison, error) {
	rival, err := m.better(ctx, w)
	if err != nil {
		return nil, err
	}
	want := m.o.Pairs
	if w.Long > 0 {
		want = 1
	}
	var quiet, noisy []pair
	for len(quiet) < want && len(quiet)+len(noisy) < 2*want {
		var theirs []Row
		if !w.Alone {
			theirs, err = rival.run(ctx, w)
			if err != nil {
				return nil, err
			}
		}
		ours, err := m.ours.run(ctx, w)
		if err != nil {
			return nil, err
		}
		if p := (pair{ours, theirs}); p.noisy() {
			noisy = append(noisy, p)
		} else {
			quiet = append(quiet, p)
		}
	}
	pairs, few := quiet, len(quiet) <= want/2
	if few {
		pairs = append(quiet, noisy...)
	}
	var list []comparison
	for i, row := range pairs[0].ours {
		bottleneck := ""
		if row.Client {
			bottleneck = fmt.Sprintf("bottleneck: %s, with Kafka %s", row.busiest(), pairs[0].theirs[i].busiest())
		}
		theirs := Row{}
		if !w.Alone {
			theirs = pairs[0].theirs[i]
		}
		list = append(list, comparison{place: w.place, Bottleneck: bottleneck, OurRow: row, TheirRow: theirs,
			Workload: w.ID, Case: row.Case, Flush: w.Flush, Rival: rival.name, Long: w.Long > 0, Pairs: len(pairs), Noisy: few,
			Dropped: len(quiet) + len(noisy) - len(pairs), Ratios: append(ratios(w, pairs, i), own(w, pairs, i)...),
		})
	}
	return list, nil
}

// better warms up the Kafka configurations and returns the one that uses less CPU per message. Chronik needs no warm-up.
func (m *match) better(ctx context.Context, w *workload) (*contender, error) {
	if w.Alone || w.Fresh || w.Long > 0 { // a start is always cold, and a long run warms up by itself
		return m.rivals[0], nil
	}
	best, least := m.rivals[0], math.Inf(1)
	for _, c := range m.rivals {
		used, err := c.warm(ctx, w)
		if err != nil {
			return nil, err
		}
		if used < least {
			best, least = c, used
		}
	}
	return best, nil
}

// ratios compares row i of all pairs, figure by figure.
func ratios(w *workload, pairs []pair, i int) (list []ratio) {
	if w.Alone {
		return nil
	}
	for at, f := range pairs[0].ours[i].figures() {
		var ours, theirs, both []float64
		for _, p := range pairs {
			a, b := p.ours[i].figures()[at].Value, p.theirs[i].figures()[at].Value
			if b > 0 { // a small CPU time can round to zero
				ours, theirs, both = append(ours, a), append(theirs, b), append(both, a/b)
			}
		}
		if len(both) == 0 {
			continue
		}
		r := ratio{
			Name: f.Name, Unit: f.Unit, Median: host.Median(both), Low: slices.Min(both), High: slices.Max(both),
			Ours: host.Median(ours), Theirs: host.Median(theirs),
		}
		if b, judged := w.Bars[f.Name]; judged {
			b.Judge(r.Median)
			r.Bar = &b
		}
		list = append(list, r)
	}
	return list
}

// own returns Chronik's absolute results: those with a target, or all if there are no ratios.
func own(w *workload, pairs []pair, i int) (list []ratio) {
	for at, f := range pairs[0].ours[i].figures() {
		b, judged := w.OwnBars[f.Name]
		if !judged && !w.Alone {
			continue
		}
		var ours []float64
		for _, p := range pairs {
			ours = append(ours, p.ours[i].figures()[at].Value)
		}
		r := ratio{Name: f.Name, Unit: f.Unit, Ours: host.Median(ours)}
		if judged {
			b.Judge(r.Ours)
			r.Bar = &b
		}
		list = append(list, r)
	}
	return list
}
