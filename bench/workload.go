package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/bench/bar"
	"github.com/chronik-stream/chronik/bench/host"
	"github.com/chronik-stream/chronik/bench/load"
)

// workload is one experiment: a fresh broker, a load, one or more rows.
type workload struct {
	ID      string // from the list in the package comment
	Case    string // the variant of the workload
	Flush   flushMode
	Quick   bool               // part of --quick
	Main    bool               // part of --quick --kafka
	Fresh   bool               // needs a broker that has not been used
	Cluster bool               // needs three brokers and three replicas
	Delay   time.Duration      // the one-way delay between the brokers
	Tools   bool               // needs the jars that Maven fetches for --kafka
	Owned   bool               // needs a broker that bench starts itself
	Long    time.Duration      // its window, unless --window is given; it is measured once and not in pairs
	Alone   bool               // not run on Kafka
	place   int                // its position in the catalogue
	Recycle bool               // the broker checks retention every second
	Bars    map[string]bar.Bar // for ratios to Kafka, by the names of figures
	OwnBars map[string]bar.Bar // for the figures themselves
	run     func(context.Context, *lab, Target, *workload) ([]Row, error)
}

// Row is one line of the report. A row with an Err has no figures.
type Row struct {
	Workload string    `json:"workload"`
	Case     string    `json:"case"`
	Flush    flushMode `json:"flush_mode"`
	Err      string    `json:"error,omitempty"`
	Client   bool      `json:"client,omitempty"` // the row measures a real client, whose CPU matters as much as the broker's

	WindowSeconds       float64  `json:"window_s,omitempty"`
	Messages            int64    `json:"messages,omitempty"`
	Bytes               int64    `json:"bytes,omitempty"` // of record batches
	MessagesPerSecond   float64  `json:"messages_per_s,omitempty"`
	MBPerSecond         float64  `json:"mb_per_s,omitempty"`
	Latency             *latency `json:"latency_ms,omitempty"`
	CPUPerMillion       float64  `json:"broker_cpu_s_per_million_messages,omitempty"`
	CPUPerGB            float64  `json:"broker_cpu_s_per_gb,omitempty"`
	ClientCPUPerMillion float64  `json:"client_cpu_s_per_million_messages,omitempty"`
	ForeignCPU          float64  `json:"foreign_cpu_share,omitempty"`
	Dropped             int      `json:"dropped_attempts,omitempty"`               // earlier attempts that were dropped because other processes used too much CPU
	CallsPerBatch       float64  `json:"broker_io_calls_per_batch,omitempty"`      // that read or write
	DiskWritten         float64  `json:"disk_bytes_written_per_message,omitempty"` // by all disks of the machine
	RSSMB               float64  `json:"rss_mb,omitempty"`
	PeakRSSMB           float64  `json:"peak_rss_mb,omitempty"`

	// For charts: the requested rate, and the rate achieved in each second of the window.
	Rate      int     `json:"asked_messages_per_s,omitempty"`
	PerSecond []int64 `json:"messages_each_second,omitempty"`

	Facts []Fact `json:"facts,omitempty"` // figures of rows that are not about a stream of messages
}

// latency is a distribution in milliseconds. Max is exact, the quantiles within 0.8 %.
type latency struct {
	P50   float64 `json:"p50"`
	P99   float64 `json:"p99"`
	P999  float64 `json:"p99_9"`
	Max   float64 `json:"max"`
	Count uint64  `json:"count"`
}

// Fact is a named figure with its unit.
type Fact struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
	Unit  string  `json:"unit"`
}

// Names of the figures of a stream.
const (
	throughput = "messages a second"
	brokerCPU  = "broker CPU per million messages"
	clientCPU  = "client CPU per million messages"
	p50        = "p50"
	p99        = "p99"
	p999       = "p99.9"
	resident   = "resident memory"
)

// figures lists the results that can be compared.
func (r Row) figures() []Fact {
	if r.Messages == 0 {
		return r.Facts
	}
	list := []Fact{{throughput, r.MessagesPerSecond, ""}, {brokerCPU, r.CPUPerMillion, "s"}}
	if l := r.Latency; l != nil {
		list = append(list, Fact{p50, l.P50, "ms"}, Fact{p99, l.P99, "ms"}, Fact{p999, l.P999, "ms"})
	}
	if r.Client {
		return append(list, Fact{clientCPU, r.ClientCPUPerMillion, "s"})
	}
	return append(list, Fact{resident, r.RSSMB, "MB"}, Fact{"read and write calls a batch", r.CallsPerBatch, ""}, Fact{"bytes written to the disk per message", r.DiskWritten, ""})
}

func latencyOf(h *load.Hist) *latency {
	return &latency{
		P50: milliseconds(h.Quantile(0.5)), P99: milliseconds(h.Quantile(0.99)), P999: milliseconds(h.Quantile(0.999)),
		Max: milliseconds(h.Max()), Count: h.Count(),
	}
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// lab is what all experiments of one run share.
type lab struct {
	o         options
	newTarget func(*workload) (Target, error)
	log       io.Writer // receives progress messages
}

// runAll runs the experiments one after the other. A failure becomes a row, and the run continues.
func (l *lab) runAll(ctx context.Context, all []workload) []Row {
	return runEach(ctx, l.log, all, l.runQuietly, func(w *workload, err error) Row {
		return Row{Workload: w.ID, Case: w.Case, Flush: w.Flush, Err: err.Error()}
	})
}

func runEach[R any](ctx context.Context, log io.Writer, all []workload, run func(context.Context, *workload) ([]R, error), failed func(*workload, error) R) (rows []R) {
	for i := range all {
		w := &all[i]
		if ctx.Err() != nil {
			break
		}
		fmt.Fprintf(log, "%d/%d  %s  %s, flush.mode=%s\n", i+1, len(all), w.ID, w.Case, w.Flush)
		got, err := run(ctx, w)
		if err != nil {
			fmt.Fprintf(log, "      failed: %v\n", err)
			got = []R{failed(w, err)}
		}
		rows = append(rows, got...)
	}
	return rows
}

// runQuietly repeats an experiment that other processes disturbed, as often as the options allow, and returns the last
// attempt. A failed experiment is never repeated.
func (l *lab) runQuietly(ctx context.Context, w *workload) ([]Row, error) {
	for dropped := 0; ; dropped++ {
		rows, err := l.runOne(ctx, w)
		for i := range rows {
			rows[i].Dropped = dropped
		}
		if err != nil || !slices.ContainsFunc(rows, Row.noisy) || dropped+1 >= l.o.Attempts {
			return rows, err
		}
		fmt.Fprintf(l.log, "      dropped: %.0f %% of the CPU went to others\n", rows[0].ForeignCPU*100)
	}
}

func (l *lab) runOne(ctx context.Context, w *workload) (rows []Row, err error) {
	if w.Long > 0 && !l.o.Cut {
		own := *l
		own.o.Window, l = w.Long, &own
	}
	target, err := l.newTarget(w)
	if err != nil {
		return nil, err
	}
	defer func() {
		if trouble := target.Trouble(); err != nil && trouble != "" {
			fmt.Fprintf(l.log, "the end of the broker's log:\n%s\n", trouble)
		}
		err = errors.Join(err, target.Close())
	}()
	return w.run(ctx, l, target, w)
}

// stream is a load that is running: a load.Producer, a load.Consumer, or both.
type stream struct {
	progress func() load.Progress
	measure  []func(bool)
	failed   [2]<-chan struct{} // nil: cannot fail
}

// errStreamFailed means that the load failed. The stream's Stop returns the details.
var errStreamFailed = errors.New("the load ended early")

// window lets a stream warm up, measures it for the window and returns a row without latencies.
func (l *lab) window(ctx context.Context, t Target, w *workload, s stream) (Row, error) {
	if err := s.pause(ctx, l.o.Warmup); err != nil {
		return Row{}, err
	}
	before, err := host.ReadUsage(t.PIDs()...)
	if err != nil {
		return Row{}, err
	}
	first := s.progress()
	for _, measure := range s.measure {
		measure(true)
	}
	perSecond, pauseErr := s.watch(ctx, l.o.Window)
	done := s.progress().Minus(first)
	after, err := host.ReadUsage(t.PIDs()...)
	for _, measure := range s.measure {
		measure(false)
	}
	mem, memErr := host.ReadMemory(t.PIDs()...)
	if err := errors.Join(pauseErr, err, memErr); err != nil {
		return Row{}, err
	}
	if done.Records == 0 {
		return Row{}, errors.New("not one message in the whole window")
	}
	row := rowOf(w, before, after, done, mem)
	row.PerSecond = perSecond
	return row, nil
}

// watch is like pause, but samples the progress each second.
func (s stream) watch(ctx context.Context, window time.Duration) (perSecond []int64, err error) {
	last := s.progress().Records
	for ; window > time.Second; window -= time.Second {
		if err := s.pause(ctx, time.Second); err != nil {
			return perSecond, err
		}
		now := s.progress().Records
		perSecond, last = append(perSecond, now-last), now
	}
	return perSecond, s.pause(ctx, window)
}

func rowOf(w *workload, before, after host.Usage, done load.Progress, mem host.Memory) Row {
	seconds := after.At.Sub(before.At).Seconds()
	cpu := (after.Broker - before.Broker).Seconds()
	million, mb := float64(done.Records)/1e6, float64(done.Bytes)/1e6
	row := Row{
		Workload: w.ID, Case: w.Case, Flush: w.Flush,
		WindowSeconds: seconds, Messages: done.Records, Bytes: done.Bytes,
		MessagesPerSecond: float64(done.Records) / seconds, MBPerSecond: mb / seconds,
		CPUPerMillion:       cpu / million,
		ClientCPUPerMillion: (after.Self - before.Self).Seconds() / million,
		ForeignCPU:          after.ForeignSince(before),
		DiskWritten:         float64(after.Disks.Written-before.Disks.Written) / float64(done.Records),
		RSSMB:               float64(mem.Now) / 1e6, PeakRSSMB: float64(mem.Peak) / 1e6,
	}
	if done.Batches > 0 {
		row.CallsPerBatch = float64(after.Calls-before.Calls) / float64(done.Batches)
	}
	if mb > 0 { // offset commits have no bytes
		row.CPUPerGB = cpu / (mb / 1e3)
	}
	return row
}

// pause waits for d, or until the stream fails.
func (s stream) pause(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-s.failed[0]:
	case <-s.failed[1]:
	case <-ctx.Done():
		return ctx.Err()
	}
	return errStreamFailed
}
