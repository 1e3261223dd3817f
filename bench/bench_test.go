package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/chronik-stream/chronik/bench/host"
	"github.com/chronik-stream/chronik/bench/load"
	"github.com/chronik-stream/chronik/integration/fleet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// This runs the whole program against the real broker, with very short windows. Every quick experiment must be verified
// and reported.
func TestSmoke(t *testing.T) {
	bin, err := fleet.Build(t.Context(), "..", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Run("bench", func(t *testing.T) { smokeBench(t, bin) })
	t.Run("verification has teeth", func(t *testing.T) { smokeVerify(t, bin) })
	t.Run("against itself", func(t *testing.T) { smokeMatch(t, bin) })
	t.Run("three brokers", func(t *testing.T) { smokeCluster(t, bin) })
	t.Run("groups join", func(t *testing.T) { smokeRebalance(t, bin) })
	t.Run("security", func(t *testing.T) { smokeSecurity(t, bin) })
}

// smokeRebalance does not wait for late members before the first generation, so that some members are late.
func smokeRebalance(t *testing.T, bin string) {
	target, err := newBroker(chronik(bin), flushOS, t.TempDir(), false, alone, "--set", "group.initial.rebalance.delay.ms=0")
	if err != nil {
		t.Fatal(err)
	}
	rows, err := rebalanceCase{groups: 3, members: 4}.run(t.Context(), &lab{o: options{Window: 100 * time.Millisecond}, log: io.Discard}, target, &workload{})
	if err := errors.Join(err, target.Close()); err != nil || len(rows) != 1 || len(rows[0].Facts) != 3 {
		t.Errorf("%+v, %v", rows, err)
	}
}

// smokeMatch compares Chronik with itself, which covers everything except Kafka.
func smokeMatch(t *testing.T, bin string) {
	o, err := parse([]string{"--kafka", "--quick", "--pairs", "2", "--only", "P1,R1,N1", "--window", "100ms", "--warmup", "10ms", "--dir", t.TempDir()}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	o.Warm, o.RecoverBytes = 0, 1e6
	chosen, err := choose(o)
	if err != nil {
		t.Fatal(err)
	}
	chosen = slices.DeleteFunc(chosen, func(w workload) bool { return !w.Main })
	list, err := newMatch(o, io.Discard, chronik(bin), chronik(bin)).runAll(t.Context(), chosen)
	if err != nil || len(list) != len(chosen) {
		t.Fatalf("%d comparisons of %d: %v", len(list), len(chosen), err)
	}
	for _, c := range list {
		judged := 0
		for _, r := range c.Ratios {
			if r.Low > r.Median || r.Median > r.High || r.Theirs <= 0 {
				t.Errorf("%s %s: %s is %v to %v, in the middle %v", c.Workload, c.Case, r.Name, r.Low, r.High, r.Median)
			}
			if r.Bar != nil {
				judged++
			}
		}
		if c.Err != "" || c.Pairs < 2 || judged == 0 || len(c.lines()) < judged {
			t.Errorf("%+v", c)
		}
	}
}

func smokeCluster(t *testing.T, bin string) {
	var table, progress bytes.Buffer
	args := []string{"--bin", bin, "--dir", t.TempDir(), "--only", "T1", "--modes", "sync", "--window", "1s", "--warmup", "300ms"}
	if err := bench(t.Context(), args, &table, &progress); err != nil {
		t.Fatalf("%v\n%s\n%s", err, progress.String(), table.String())
	}
}

func TestMedian(t *testing.T) {
	for want, v := range map[float64][]float64{2: {3, 1, 2}, 2.5: {4, 1, 3, 2}, 7: {7}} {
		if got := host.Median(v); got != want {
			t.Errorf("median of %v is %v", v, got)
		}
	}
}

func smokeBench(t *testing.T, bin string) {
	jsonFile := filepath.Join(t.TempDir(), "report.json")
	args := []string{"--bin", bin, "--dir", t.TempDir(), "--quick", "--window", "150ms", "--warmup", "50ms",
		"--fill-gb", "0.02", "--recover-gb", "0.02", "--json", jsonFile}
	if testing.Short() {
		args = append(args, "--only", "L1")
	}
	var table, progress bytes.Buffer
	if err := bench(t.Context(), args, &table, &progress); err != nil {
		t.Fatalf("%v\n%s\n%s", err, progress.String(), table.String())
	}
	raw, err := os.ReadFile(jsonFile)
	if err != nil {
		t.Fatal(err)
	}
	var r report
	if err := json.Unmarshal(raw, &r); err != nil {
		t.Fatal(err)
	}
	if len(r.Rows) == 0 || r.Machine.Cores == 0 || r.Machine.Filesystem == "" || r.Machine.Go == "" {
		t.Errorf("%d rows on %+v", len(r.Rows), r.Machine)
	}
	for _, row := range r.Rows {
		if row.Messages == 0 && len(row.Facts) == 0 || row.Messages > 0 && row.RSSMB == 0 {
			t.Errorf("%s %s has no figures", row.Workload, row.Case)
		}
		if !strings.Contains(table.String(), "| "+row.Workload+": "+row.Case+" | "+string(row.Flush)+" |") {
			t.Errorf("%s %s is not in the table:\n%s", row.Workload, row.Case, table.String())
		}
	}
}

// Verification fails if a topic differs from what was sent.
func smokeVerify(t *testing.T, bin string) {
	target, err := newBroker(chronik(bin), flushOS, t.TempDir(), false, alone)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := target.Close(); err != nil {
			t.Error(err)
		}
	}()
	ctx := t.Context()
	if _, err := target.Start(ctx); err != nil {
		t.Fatal(err)
	}
	l := &lab{o: options{Window: time.Second}, log: io.Discard}
	o, err := produceCase{valueBytes: 100, batchBytes: 1000, acks: -1, partitions: 3, connections: 2, inFlight: 5}.options(l, target)
	if err != nil {
		t.Fatal(err)
	}
	if err := createTopic(ctx, target, o); err != nil {
		t.Fatal(err)
	}
	ends, err := fill(ctx, o, 100_000)
	if err != nil {
		t.Fatal(err)
	}
	if err := load.Sample(ctx, o, ends, 4); err != nil {
		t.Errorf("what was sent is there, but: %v", err)
	}
	longer := append([]int64(nil), ends...)
	longer[1] += int64(o.Batches[0].Records)
	if err := load.Sample(ctx, o, longer, 4); !errors.Is(err, load.ErrVerify) {
		t.Errorf("a batch is missing, and Sample says %v", err)
	}
	o.Batches[0], o.Batches[1] = o.Batches[1], o.Batches[0]
	if err := load.Sample(ctx, o, ends, 4); !errors.Is(err, load.ErrVerify) {
		t.Errorf("two partitions are mixed up, and Sample says %v", err)
	}
	if _, err := fill(ctx, o, 1); !errors.Is(err, load.ErrLedger) {
		t.Errorf("the topic was not empty, and the ledger says %v", err)
	}
	killedProducer(t, ctx, target, o)
}

// killedProducer checks that a producer ends with an error when its broker dies.
func killedProducer(t *testing.T, ctx context.Context, target Target, o load.ProduceOptions) {
	producer, err := load.StartProducer(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	if err := target.Kill(); err != nil {
		t.Error(err)
	}
	<-producer.Failed()
	if _, err := producer.Stop(); err == nil {
		t.Error("the broker was killed, and the producer has no error")
	}
}

func TestFlags(t *testing.T) {
	for _, c := range []struct {
		args string
		want string // in the error
	}{
		{"--broker 127.0.0.1:1", "--pid"},
		{"--broker 127.0.0.1:1 --pid 1 --pin", "--pin"},
		{"--broker 127.0.0.1:1 --pid 1 --kafka", "--kafka"},
		{"--modes os,async", "async"},
		{"--window 1ms", "--window"},
		{"--only X9", "X9"},
		{"--case nothing", "--list"},
		{"--kafka --try a=b", "--try"},
		{"--try GOGC", "GOGC"},
		{"extra", "extra"},
	} {
		if err := bench(t.Context(), append(strings.Fields(c.args), "--list"), io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want a word on %s", c.args, err, c.want)
		}
	}
	var help bytes.Buffer
	if err := bench(t.Context(), []string{"--help"}, io.Discard, &help); !errors.Is(err, flag.ErrHelp) || !strings.Contains(help.String(), "-quick") {
		t.Errorf("--help: %v\n%s", err, help.String())
	}
}

func TestChosenExperiments(t *testing.T) {
	list := func(args ...string) []string {
		var out bytes.Buffer
		if err := bench(t.Context(), append(args, "--list"), &out, io.Discard); err != nil {
			t.Fatal(err)
		}
		return strings.Split(strings.TrimSpace(out.String()), "\n")
	}
	all, quick := list(), list("--quick")
	if len(quick) == 0 || len(quick) >= len(all) {
		t.Errorf("%d quick experiments of %d", len(quick), len(all))
	}
	if knob := list("--quick", "--try", "GOGC=100"); slices.ContainsFunc(knob, func(line string) bool { return strings.HasPrefix(line, "K1 ") }) || len(knob) >= len(all) {
		t.Errorf("--try runs %q", knob)
	}
	for _, line := range list("--only", "P1", "--modes", "sync") {
		if !strings.HasPrefix(line, "P1 ") || !strings.HasSuffix(line, "=sync") {
			t.Errorf("--only P1 --modes sync lists %q", line)
		}
	}
	if long := list("--only", "T1", "--case", "5 minutes"); len(long) != 1 || !strings.HasPrefix(long[0], "T1 ") {
		t.Errorf("--only T1 --case '5 minutes' lists %q", long)
	}
	seen := map[string]bool{}
	for _, line := range list("--broker", "127.0.0.1:1", "--pid", "1") {
		if strings.HasPrefix(line, "R1 ") || seen[line] || !strings.HasSuffix(line, "=as is") {
			t.Errorf("a foreign broker gets %q", line)
		}
		seen[line] = true
	}
}
