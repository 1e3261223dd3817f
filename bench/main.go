package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/bench/host"
)

// options are the flags. Durations and sizes that a flag leaves at zero depend on Quick.
type options struct {
	Bin      string
	Broker   string
	PID      int
	Dir      string
	JSON     string
	Draw     string
	Quick    bool
	List     bool
	Pin      bool
	Kafka    bool
	Security bool
	Beside   string   // another Chronik binary to compare with
	Idle     int      // idle partitions to compare with none
	Try      []string // broker configs and environment variables, KEY=VALUE
	Only     []string
	Case     string // a substring of case names
	Modes    []flushMode

	Attempts     int           // attempts for an experiment that other processes disturb
	Pairs        int           // interleaved pairs for each comparison
	Starts       int           // broker starts in a startup experiment
	Warm         time.Duration // the longest warm-up for a JVM
	Window       time.Duration
	Cut          bool // also shorten long experiments
	Warmup       time.Duration
	FillBytes    int64 // of the topic that C1 reads
	RecoverBytes int64 // of the log that R1 recovers
}

func main() { host.Main("bench", bench) }

// errUnverified means that at least one experiment has no results.
var errUnverified = errors.New("an experiment failed: it has no figures")

func bench(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	o, err := parse(args, stderr)
	if err != nil {
		return err
	}
	var chosen []workload
	if !o.Security { // the security benchmark has its own cases
		chosen, err = choose(o)
		if err != nil {
			return err
		}
	}
	if o.List {
		for _, w := range chosen {
			fmt.Fprintf(stdout, "%s  %s, flush.mode=%s\n", w.ID, w.Case, w.Flush)
		}
		return nil
	}
	if o.Pin {
		if err := pinSelf(); err != nil {
			return err
		}
	}
	placement := "broker and client share the cores"
	if o.Pin {
		placement = "broker on one core, client on the others"
	}
	r := report{Machine: host.Describe(o.ownBin(), o.Dir, placement)}
	switch {
	case o.Security:
		return measureSecurity(ctx, o, r.Machine, stdout, stderr)
	case o.Kafka:
		if err := fetchKafka(ctx, stderr); err != nil {
			return err
		}
		rivals := kafkas()
		if o.Quick {
			rivals = rivals[:1]
		}
		r.Beside = "Kafka"
		r.Comparisons, err = newMatch(o, stderr, chronik(o.Bin), rivals...).runAll(ctx, chosen)
	case o.paired():
		ours := chronik(o.Bin).with(o.Try)
		ours.idlePartitions = o.Idle
		r.Beside = cmp.Or(o.Beside, "without it")
		r.Comparisons, err = newMatch(o, stderr, ours, chronik(cmp.Or(o.Beside, o.Bin))).runAll(ctx, chosen)
	default:
		r.Rows = (&lab{o: o, newTarget: o.newTarget, log: stderr}).runAll(ctx, chosen)
	}
	if err != nil {
		return err
	}
	if err := r.writeMarkdown(stdout); err != nil {
		return err
	}
	if o.JSON != "" {
		if err := r.writeJSON(o.JSON); err != nil {
			return err
		}
	}
	if o.Draw != "" {
		if err := r.draw(o.Draw); err != nil {
			return err
		}
	}
	if r.failed() {
		return errUnverified
	}
	return ctx.Err()
}

func (o options) newTarget(w *workload) (Target, error) {
	if o.Broker != "" {
		return &external{addr: o.Broker, pid: o.PID}, nil
	}
	return o.start(chronik(o.Bin), w)
}

// start creates the target that a workload needs.
func (o options) start(p product, w *workload) (Target, error) {
	if w.Cluster {
		return newTrio(p, w.Flush, o.Dir, w.Delay)
	}
	var more []string
	if w.Recycle {
		more = []string{"--set", "log.retention.check.interval.ms=1000"}
	}
	return newBroker(p, w.Flush, o.Dir, o.Pin, alone, more...)
}

// ownBin is the binary that bench starts, if it starts one.
func (o options) ownBin() string {
	if o.Broker != "" {
		return ""
	}
	return o.Bin
}

func parse(args []string, stderr io.Writer) (options, error) {
	var o options
	var only, modes, try string
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.SetOutput(stderr)
	f.StringVar(&o.Bin, "bin", "bin/chronik", "the broker to start, once for every experiment")
	f.StringVar(&o.Broker, "broker", "", "`HOST:PORT` of a broker that runs already on this machine; needs --pid; no R1")
	f.IntVar(&o.PID, "pid", 0, "process `id` of that broker, for its CPU and memory")
	f.StringVar(&o.Dir, "dir", os.TempDir(), "where data directories are made; flat-out runs write some GB there.\nOn tmpfs (/dev/shm) the disk's writeback is out of the picture in os mode")
	f.StringVar(&o.JSON, "json", "", "write the report to this `file` too")
	f.StringVar(&o.Draw, "pictures", "", "with --kafka, draw latency by load and throughput over time into this `directory`")
	f.BoolVar(&o.Quick, "quick", false, "the main experiments only, with short windows: under 90 s")
	f.BoolVar(&o.List, "list", false, "list the experiments that would run")
	f.BoolVar(&o.Pin, "pin", false, "broker on the first core, bench on the others")
	f.BoolVar(&o.Kafka, "kafka", false, "measure Apache Kafka "+kafkaVersion+" too, which Maven fetches, and print the ratios")
	f.BoolVar(&o.Security, "security", false, "measure only what ACLs, quotas and TLS cost, in some 3 minutes; with --kafka, also TLS beside Kafka.\n--pairs, --window, --only and --case narrow it down")
	f.StringVar(&try, "try", "", "compare Chronik with these broker configs, and environment variables in capitals, to Chronik without,\nfor example `log.segment.bytes=134217728,GOGC=100`.\nWith CHRONIK_TLS_CERT and CHRONIK_TLS_KEY the load speaks TLS, too")
	f.StringVar(&o.Beside, "beside", "", "compare with another Chronik `binary`, such as that of the last release")
	f.IntVar(&o.Idle, "idle-partitions", 0, "compare Chronik with this many idle partitions to Chronik without them")
	f.IntVar(&o.Pairs, "pairs", 0, "in a comparison, how often both are measured one after the other; default 5, 2 with --quick")
	f.StringVar(&only, "only", "", "run these workloads only, for example `P1,L1`; with all their cases")
	f.StringVar(&o.Case, "case", "", "run only cases with this `text` in their name, as --list prints it")
	f.StringVar(&modes, "modes", "", "run these flush modes only, `os,sync,default`")
	f.IntVar(&o.Attempts, "attempts", 1, "how often an experiment is tried while others use more than a tenth of the CPU")
	f.DurationVar(&o.Window, "window", 0, "how long each experiment is measured; default 10s, 4s with --quick, and minutes for the long ones")
	f.DurationVar(&o.Warmup, "warmup", 0, "how long it runs before that; default 3s, 1s with --quick")
	fill := f.Float64("fill-gb", 0, "size of the topic that C1 reads; default 4, 1 with --quick")
	recovered := f.Float64("recover-gb", 1, "size of the log that R1 starts on after kill -9")
	f.Usage = func() {
		fmt.Fprintln(stderr, "Usage: go run ./bench [flags]\n\nMeasures a broker as a process. Tables go to standard output, progress to standard error.\n\nFlags:")
		f.PrintDefaults()
	}
	if err := f.Parse(args); err != nil {
		return o, err
	}
	o.Only, o.Try = split(only), split(try)
	o.FillBytes, o.RecoverBytes = int64(*fill*1e9), int64(*recovered*1e9)
	for _, m := range split(modes) {
		o.Modes = append(o.Modes, flushMode(m))
	}
	o.settle()
	return o, o.validate(f.Args())
}

// paired reports whether each experiment is a comparison.
func (o *options) paired() bool { return o.Kafka || o.besideChronik() }

// besideChronik reports whether Chronik is compared with another version or configuration of itself.
func (o *options) besideChronik() bool { return len(o.Try) > 0 || o.Beside != "" || o.Idle > 0 }

func split(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
}

// settle fills in the defaults of unset options.
func (o *options) settle() {
	pick := func(long, quick time.Duration) time.Duration {
		if o.Quick {
			return quick
		}
		return long
	}
	o.Cut = o.Window != 0
	if !o.Cut {
		o.Window = pick(10*time.Second, 4*time.Second)
		if o.Quick && o.paired() { // it is measured several times
			o.Window = 2500 * time.Millisecond
		}
	}
	if o.Warmup == 0 {
		o.Warmup = pick(3*time.Second, time.Second)
	}
	o.Warm = pick(time.Minute, 10*time.Second)
	if o.Pairs == 0 && o.Quick {
		o.Pairs = 2
	} else if o.Pairs == 0 {
		o.Pairs = 5
	}
	o.Starts = 5
	if o.paired() {
		o.Starts = 1 // for each pair
	}
	if o.FillBytes == 0 && o.Quick {
		o.FillBytes = 1e9
	} else if o.FillBytes == 0 {
		o.FillBytes = 4e9
	}
}

func (o *options) validate(rest []string) error {
	var errs []error
	if len(rest) > 0 {
		errs = append(errs, fmt.Errorf("%q is not a flag", rest[0]))
	}
	if (o.Broker == "") != (o.PID == 0) {
		errs = append(errs, errors.New("--broker and --pid belong together"))
	}
	if o.Broker != "" && o.Pin {
		errs = append(errs, errors.New("--pin is for a broker that bench starts"))
	}
	if o.Broker != "" && o.paired() {
		errs = append(errs, errors.New("--kafka, --try, --beside and --idle-partitions are for a broker that bench starts"))
	}
	if o.Security && (o.besideChronik() || o.Broker != "" || o.JSON != "" || o.Pairs < 2) {
		errs = append(errs, errors.New("--security needs 2 pairs at least, and goes without --try, --beside, --idle-partitions, --broker and --json"))
	}
	if o.Kafka && o.besideChronik() {
		errs = append(errs, errors.New("--kafka cannot be combined with --try, --beside or --idle-partitions"))
	}
	for _, s := range o.Try {
		if !strings.Contains(s, "=") {
			errs = append(errs, fmt.Errorf("--try: %q is not KEY=VALUE", s))
		}
	}
	if o.Draw != "" && !o.Kafka {
		errs = append(errs, errors.New("--pictures needs --kafka"))
	}
	if o.Attempts < 1 || o.Pairs < 1 {
		errs = append(errs, errors.New("--attempts and --pairs must be at least 1"))
	}
	if o.Window < 100*time.Millisecond || o.Warmup < 0 || o.FillBytes < 0 || o.RecoverBytes <= 0 {
		errs = append(errs, errors.New("--window must be at least 100ms, --warmup and the sizes not negative"))
	}
	for _, m := range o.Modes {
		if m != flushOS && m != flushSync && m != flushDefault {
			errs = append(errs, fmt.Errorf("--modes: %q is not os, sync or default", m))
		}
	}
	return errors.Join(errs...)
}
