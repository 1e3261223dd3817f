package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"github.com/chronik-stream/chronik/bench/bar"
	"github.com/chronik-stream/chronik/integration/corpus"
)

// peerSearches gives the target for each search, as a multiple of Tantivy's CPU time.
var peerSearches = map[string]float64{"match, all counted": 5, "newest": 1, "date_histogram": 4, "terms, few values": 2, "terms, many values": 8}

// peerBatch is how many documents are committed together.
const peerBatch = 10_000

// measurePeer compares Chronik's index with Tantivy, the cheapest known engine, on the same documents and queries. They
// run one after the other, without log or network.
func measurePeer(ctx context.Context, b *bench) error {
	if _, err := exec.LookPath("cargo"); err != nil {
		fmt.Fprintln(b.log, "peer: Tantivy is not measured, for there is no cargo to build it")
		return nil
	}
	ours, theirs, err := b.buildEngines(ctx)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(b.dir, "peer-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	p := peer{b, dir}
	if err := p.writeCorpora(); err != nil {
		return err
	}
	for _, c := range []struct {
		kind    string
		perByte float64
	}{{"packages", 0.6}, {"lines", 1}, {"json", 0}} {
		if err := p.compareIndexes(ctx, ours, theirs, c.kind, c.perByte); err != nil {
			return err
		}
	}
	return p.compareSearches(ctx, ours, theirs)
}

// buildEngines builds the programs that are compared. Cargo caches its build.
func (b *bench) buildEngines(ctx context.Context) (ours, theirs string, err error) {
	ours, target := filepath.Join(b.dir, "engine"), filepath.Join(b.Cache, "tantivy")
	for _, command := range [][]string{
		{"go", "build", "-o", ours, "./bench/search/engine"},
		{"cargo", "build", "--release", "--locked", "--manifest-path", "bench/search/tantivy/Cargo.toml", "--target-dir", target},
	} {
		out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput()
		if err != nil {
			return "", "", fmt.Errorf("%s: %w\n%s", command[0], err, out)
		}
	}
	return ours, filepath.Join(target, "release", "peer"), nil
}

// peer holds the files that both engines read.
type peer struct {
	*bench
	dir string
}

func (p peer) path(name string) string { return filepath.Join(p.dir, name) }

func (p peer) writeCorpora() error {
	for kind, valueOf := range map[string]func(i int) (key string, value []byte){
		"packages": func(i int) (string, []byte) {
			one := &p.set.Packages[i%len(p.set.Packages)]
			return one.Name, one.JSON()
		},
		"json":  func(i int) (string, []byte) { return "", corpus.JSONLine(i) },
		"lines": func(i int) (string, []byte) { return "", corpus.TextLine(i) },
	} {
		err := p.write(kind, func(w *bufio.Writer) {
			for i := range p.Docs {
				key, value := valueOf(i)
				fmt.Fprintf(w, "%d\t%s\t%s\n", corpus.LineTime(i).UnixMilli(), key, value)
			}
		})
		if err != nil {
			return err
		}
	}
	rng := rand.New(rand.NewPCG(1, 1))
	return p.write("queries", func(w *bufio.Writer) {
		for range 1000 {
			fmt.Fprintln(w, p.someWords(rng))
		}
	})
}

func (p peer) write(name string, fill func(*bufio.Writer)) error {
	f, err := os.Create(p.path(name))
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	fill(w)
	return errors.Join(w.Flush(), f.Close())
}

// compareIndexes indexes one corpus with both, and leaves the indexes of packages.
func (p peer) compareIndexes(ctx context.Context, ours, theirs, kind string, perByte float64) error {
	var built [2]struct {
		CPU  float64 `json:"us_per_doc"`
		Size float64 `json:"bytes_per_byte"`
		Peak float64 `json:"peak_mib"`
	}
	for i, engine := range []string{ours, theirs} {
		dir := p.path(kind + strconv.Itoa(i))
		err := p.run(ctx, func(line []byte) error { return json.Unmarshal(line, &built[i]) }, engine, "index", kind, p.path(kind), dir, strconv.Itoa(peerBatch))
		if err != nil {
			return err
		}
		if kind != "packages" {
			if err := os.RemoveAll(dir); err != nil {
				return err
			}
		}
	}
	var most *bar.Bar
	if perByte > 0 {
		most = bar.AtMost(perByte)
	}
	name := "index alone, " + kind + ", "
	p.report.add(name+"bytes per byte of values (Tantivy "+bar.Number(built[1].Size)+")", built[0].Size, "", 0, most)
	p.report.add(name+"memory at most (Tantivy "+bar.Number(built[1].Peak)+")", built[0].Peak, "MiB", 0, bar.AtMost(300))
	p.report.add(name+"CPU of a document, to Tantivy's", built[0].CPU/built[1].CPU, "", 0, nil)
	return nil
}

func (p peer) compareSearches(ctx context.Context, ours, theirs string) error {
	type cost struct {
		Name string  `json:"name"`
		CPU  float64 `json:"cpu_ms"`
	}
	var costs [2][]cost
	for i, engine := range []string{ours, theirs} {
		err := p.run(ctx, func(line []byte) error {
			var c cost
			err := json.Unmarshal(line, &c)
			if c.Name != "" {
				costs[i] = append(costs[i], c)
			}
			return err
		}, engine, "search", p.path("packages"+strconv.Itoa(i)), p.path("queries"), "1000")
		if err != nil {
			return err
		}
	}
	if len(costs[0]) != len(costs[1]) {
		return errors.New("the engines did not answer the same searches")
	}
	for i, our := range costs[0] {
		var most *bar.Bar
		if times := peerSearches[our.Name]; times > 0 {
			most = bar.AtMost(times)
		}
		their := costs[1][i]
		name := fmt.Sprintf("%s, CPU to Tantivy's (%s and %s ms)", our.Name, bar.Number(our.CPU), bar.Number(their.CPU))
		p.report.add(name, our.CPU/their.CPU, "", 0, most)
	}
	return nil
}

// run runs a program and passes each line of its output to take.
func (p peer) run(ctx context.Context, take func(line []byte) error, program string, args ...string) error {
	var complaints bytes.Buffer
	c := exec.CommandContext(ctx, program, args...)
	c.Stderr = &complaints
	out, err := c.Output()
	if err != nil {
		return fmt.Errorf("%s %s: %w\n%s", filepath.Base(program), args[0], err, complaints.String())
	}
	for line := range bytes.Lines(out) {
		if err := take(line); err != nil {
			return fmt.Errorf("%s printed %q: %w", filepath.Base(program), line, err)
		}
	}
	return nil
}
