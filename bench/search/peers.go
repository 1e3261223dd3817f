package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/bench/bar"
	"github.com/chronik-stream/chronik/bench/host"
)

// lineKind is a kind of log lines of the part peers.
type lineKind struct {
	name       string
	partitions int
	podField   string // empty if the lines have none
}

var (
	applicationLines = lineKind{"application", 1, "pod"}
	kubernetesLines  = lineKind{"Kubernetes", 6, "kubernetes.pod.name"}
)

// peersSpan is the time that generated lines cover.
const peersSpan = 6 * time.Hour

// peerLines is the input of every server.
type peerLines struct {
	lineKind
	count        int
	bulks        [][]byte
	messageField string
	requests     []peerRequest
	// real means that the lines have text from real logs. Other products split that into other words, so their counts can differ.
	real bool
}

func (l *peerLines) add(line []byte) {
	if l.count%(bulkLines/2) == 0 {
		l.bulks = append(l.bulks, nil)
	}
	bulk := &l.bulks[len(l.bulks)-1]
	*bulk = append(append(append(*bulk, createAction...), line...), '\n')
	l.count++
}

func (k lineKind) generate(count int, next func(after time.Time) []byte) *peerLines {
	l := &peerLines{lineKind: k, messageField: "message"}
	for i := range count {
		line := next(logsBegin.Add(peersSpan / time.Duration(count) * time.Duration(i)))
		l.add(line)
		if i == count/2 {
			_, rest, _ := bytes.Cut(bytes.Replace(line, []byte(`"pod":{"name":`), []byte(`"pod":`), 1), []byte(`"pod":"`))
			l.requests = generatedRequests(count, k.podField, string(rest[:bytes.IndexByte(rest, '"')]))
		}
	}
	return l
}

// readLines returns the lines that a value of --peers-kind names.
func (o *peersOptions) readLines(kind string) (*peerLines, error) {
	switch {
	case kind == "application":
		return applicationLines.generate(o.Lines, newTracer().next), nil
	case kind != "kubernetes":
		return readLog(kind)
	case o.Loghub == "":
		return kubernetesLines.generate(o.Lines, kubernetesLine(generatedKinds())), nil
	}
	long, err := loghubKinds(o.Loghub)
	if err != nil {
		return nil, err
	}
	lines := kubernetesLines.generate(o.Lines, kubernetesLine(long))
	lines.real = true
	return lines, nil
}

// contender is a server of the part peers, with an empty index.
type contender struct {
	*logServer
	load  func(ctx context.Context, bulk []byte) error
	ask   func(ctx context.Context, r peerRequest) (count string, err error)
	close func() error
}

// serverKind is a kind of server.
type serverKind struct {
	name      string
	isChronik bool
	start     func(context.Context, *peerLines) (*contender, error)
}

func (b *bench) peers() []serverKind {
	chronik := func(binary string) func(context.Context, *peerLines) (*contender, error) {
		return func(ctx context.Context, lines *peerLines) (*contender, error) {
			other := *b
			other.Bin = binary
			l, s, err := other.newLogLab(ctx, lines.partitions)
			if err != nil {
				return nil, err
			}
			return s.contender(l.close), nil
		}
	}
	all := []serverKind{{"Chronik", true, chronik(b.Bin)}}
	if b.Beside != "" {
		all = append(all, serverKind{"the other binary", true, chronik(b.Beside)})
	}
	if b.Peers.VictoriaLogs != "" {
		all = append(all, serverKind{"VictoriaLogs", false, b.startVictoriaLogs})
	}
	if b.Peers.OpenSearch {
		all = append(all, serverKind{"OpenSearch", false, func(ctx context.Context, lines *peerLines) (*contender, error) {
			s, stop, err := b.startOpenSearch(ctx, lines.partitions)
			if err != nil {
				return nil, err
			}
			return s.contender(stop), nil
		}})
	}
	return all
}

func (s *logServer) contender(close func() error) *contender {
	load := func(ctx context.Context, bulk []byte) error { return s.bulk(ctx, logsIndex, bulk) }
	ask := func(ctx context.Context, r peerRequest) (string, error) {
		text, err := s.searchLogs(ctx, "{"+r.body+"}")
		return numberAfter(text, `"hits":{"total":{"value":`), err
	}
	return &contender{s, load, ask, close}
}

// numberAfter returns the digits after the first occurrence of a text.
func numberAfter(response []byte, before string) string {
	_, rest, _ := bytes.Cut(response, []byte(before))
	return string(rest[:len(rest)-len(bytes.TrimLeft(rest, "0123456789"))])
}

// peersOptions are the flags of the part peers.
type peersOptions struct {
	Lines        int
	Kinds        string
	Loghub       string
	Steady, Rest time.Duration
	VictoriaLogs string
	OpenSearch   bool
}

func (o *peersOptions) define(f *flag.FlagSet) {
	f.IntVar(&o.Lines, "peers-lines", 500_000, "log lines of the part peers")
	f.StringVar(&o.Kinds, "peers-kind", "application,kubernetes", "the `lines` of that part: application, kubernetes, or the path of a log file")
	f.StringVar(&o.Loghub, "peers-loghub", "", "make the long Kubernetes messages from the samples in this `directory` of loghub")
	f.DurationVar(&o.Rest, "peers-rest", 12*time.Second, "how long a server of that part is idle before its disk is measured")
	f.DurationVar(&o.Steady, "peers-steady", 10*time.Second, "how long that part sends 500 lines a second")
	f.StringVar(&o.VictoriaLogs, "victorialogs", "", "compare that part with this `binary` of VictoriaLogs")
	f.BoolVar(&o.OpenSearch, "peers-opensearch", false, "compare that part with OpenSearch")
}

// measurePeers loads each kind of lines into each server in turn, and reports the medians of the rounds.
func measurePeers(ctx context.Context, b *bench) error {
	peers := b.peers()
	for kind := range strings.SplitSeq(b.Peers.Kinds, ",") {
		lines, err := b.Peers.readLines(kind)
		if err != nil {
			return err
		}
		runs := make([][]workloadRun, len(peers))
		for round := range b.Rounds {
			for i := range peers {
				which := (round + i) % len(peers) // so that none always runs first
				run, err := b.runPeer(ctx, peers[which], lines)
				if err != nil {
					return fmt.Errorf("%s: %w", peers[which].name, err)
				}
				runs[which] = append(runs[which], run)
				if want := runs[0][0].results; !slices.Equal(run.results, want) {
					difference := fmt.Sprintf("%s counts %v, and Chronik %v", peers[which].name, run.results, want)
					if !lines.real || peers[which].isChronik {
						return errors.New(difference)
					}
					fmt.Fprintln(b.log, difference)
				}
			}
		}
		for i, c := range runs[0][0].costs {
			name := fmt.Sprintf("%s lines: %s", lines.name, c.name)
			ours := func(round int) float64 { return runs[0][round].costs[i].value }
			b.report.add(name, b.median(ours), c.unit, 0, nil)
			for which := 1; which < len(peers); which++ {
				if theirs := func(round int) float64 { return runs[which][round].costs[i].value }; theirs(0) > 0 {
					b.report.add(fmt.Sprintf("%s, to %s (%s %s)", name, peers[which].name, bar.Number(b.median(theirs)), c.unit),
						b.median(func(round int) float64 { return ours(round) / theirs(round) }), "", 0, nil)
				}
			}
		}
	}
	return nil
}

func (b *bench) runPeer(ctx context.Context, p serverKind, lines *peerLines) (run workloadRun, err error) {
	s, err := p.start(ctx, lines)
	if err != nil {
		return run, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	add := func(name, unit string, value float64) { run.costs = append(run.costs, workloadCost{name, unit, value}) }
	perLine := func(value int64) float64 { return float64(value) / float64(lines.count) }
	ingest, err := s.cpuOf(func() error {
		for _, bulk := range lines.bulks {
			if err := s.load(ctx, bulk); err != nil {
				return err
			}
		}
		return errors.Join(s.settle(ctx, lines.count), s.awaitIdle(ctx))
	})
	memory, memoryErr := host.ReadMemory(s.pid)
	if err := errors.Join(err, memoryErr); err != nil {
		return run, err
	}
	add("CPU until searchable", "µs a line", perLine(ingest.Microseconds()))
	add("peak memory", "MB", float64(memory.Peak)/1e6)
	for _, r := range lines.requests {
		var count string
		cpu, err := s.leastCPU(func() (err error) {
			count, err = s.ask(ctx, r)
			return err
		})
		if err != nil {
			return run, fmt.Errorf("%s: %w", r.name, err)
		}
		add("CPU for "+r.name, "ms", milliseconds(cpu))
		if strings.HasPrefix(r.name, "counting") {
			run.results = append(run.results, count)
		}
	}
	rest, settleErr := s.cpuOf(func() error { // each server has merges left, and keeps their inputs for a while
		time.Sleep(b.Peers.Rest)
		return errors.Join(s.settle(ctx, lines.count), s.awaitIdle(ctx))
	})
	add("CPU until at rest", "µs a line", perLine((ingest + rest).Microseconds()))
	disk, err := treeBytes(s.dataDir)
	index, _ := treeBytes(filepath.Join(s.dataDir, "index")) // only Chronik has it
	add("disk", "bytes a line", perLine(disk))
	add("index", "bytes a line", perLine(index))
	steady, steadyErr := s.steadyCPU(ctx, lines, b.Peers.Steady)
	add("CPU at 500 lines a second", "µs a line", steady)
	return run, errors.Join(settleErr, err, steadyErr)
}

// leastCPU repeats a request for a while, so that a JVM warms up, and returns its least cost.
func (s *logServer) leastCPU(request func() error) (least time.Duration, err error) {
	const fewest, most, enough = 5, 50, 300 * time.Millisecond
	least = time.Duration(1<<63 - 1)
	for n, began := 0, time.Now(); err == nil && (n < fewest || n < most && time.Since(began) < enough); n++ {
		var used time.Duration
		used, err = s.cpuOf(request)
		least = min(least, used)
	}
	return least, err
}

// steadyCPU sends 500 lines once a second, as a shipper does, and returns the microseconds for each.
func (s *contender) steadyCPU(ctx context.Context, lines *peerLines, length time.Duration) (float64, error) {
	const rate = 500
	seconds := int(length.Seconds())
	used, err := s.cpuOf(func() error {
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for i := range seconds {
			bulk := bytes.SplitAfter(lines.bulks[i%len(lines.bulks)], []byte("\n"))
			if err := s.load(ctx, bytes.Join(bulk[:min(2*rate, len(bulk))], nil)); err != nil {
				return err
			}
			<-tick.C
		}
		return nil
	})
	return float64(used.Microseconds()) / float64(max(1, rate*seconds)), err
}

// post is like call, for a request whose response does not matter.
func (s *logServer) post(ctx context.Context, path string, body []byte) error {
	_, err := s.call(ctx, http.MethodPost, path, body)
	return err
}
