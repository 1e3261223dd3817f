package chaos

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// smallDisk holds several times one node's data for a round.
const smallDisk = 256 << 20

// built is the binary under test, made once per run.
var built struct {
	once sync.Once
	dir  string
	path string
	err  error
}

func TestMain(m *testing.M) {
	code := m.Run()
	if built.dir != "" {
		_ = os.RemoveAll(built.dir) // the leftovers are in a temporary directory
	}
	os.Exit(code)
}

func brokerBinary(t testing.TB) string {
	t.Helper()
	built.once.Do(func() {
		built.dir, built.err = os.MkdirTemp("", "chronik-bin-")
		if built.err != nil {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
		defer cancel()
		built.path, built.err = fleet.Build(ctx, filepath.Join("..", ".."), built.dir)
	})
	if built.err != nil {
		t.Fatal(built.err)
	}
	return built.path
}

// countFrom is the number in an environment variable, if that is set.
func countFrom(t testing.TB, variable string, otherwise int) int {
	t.Helper()
	text := os.Getenv(variable)
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		t.Fatalf("%s is %q, and no count", variable, text)
	}
	return n
}

// keptDir is a directory that outlives a failed test, for its logs.
func keptDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "chronik-chaos-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the logs of the nodes, and their data, are in %s", dir)
			return
		}
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// TestChaos applies every kind of fault at least once to three nodes under load. CHRONIK_SEED replays a schedule,
// CHRONIK_CHAOS_CYCLES makes it longer, and CHRONIK_CHAOS_ONLY selects some kinds ("torn tail,resets"). A run mostly
// waits, so CHRONIK_CHAOS_CLUSTERS divides its cycles among that many concurrent clusters, with consecutive seeds.
func TestChaos(t *testing.T) {
	kinds := Kinds()
	if tiered {
		kinds = slices.Concat(kinds, StoreKinds(), corruptionFaults())
	}
	if text := os.Getenv("CHRONIK_CHAOS_ONLY"); text != "" {
		only := strings.Split(text, ",")
		kinds = slices.DeleteFunc(kinds, func(k FaultKind) bool { return !slices.Contains(only, k.Name) })
		if len(kinds) != len(only) {
			t.Fatalf("CHRONIK_CHAOS_ONLY: not all of %q are faults", only)
		}
	}
	n, clusters, seed := countFrom(t, "CHRONIK_CHAOS_CYCLES", len(kinds)), countFrom(t, "CHRONIK_CHAOS_CLUSTERS", 1), testutil.Seed(t)
	var running sync.WaitGroup
	for i := range clusters {
		running.Go(func() {
			t.Run(fmt.Sprint("cluster-", i+1), func(t *testing.T) { breakCluster(t, seed+uint64(i), (n+i)/clusters, kinds) })
		})
	}
	running.Wait()
}

// tiered is set by make chaos. It adds about half a minute.
var tiered = testutil.Full()

func breakCluster(t *testing.T, seed uint64, n int, kinds []FaultKind) {
	report, err := Run(t.Context(), Config{Binary: brokerBinary(t), Dir: keptDir(t), Seed: seed, Cycles: n, Kinds: kinds,
		SmallDisk: smallDisk, Tiered: tiered, Logf: logf(t)})
	if err != nil {
		t.Error(err)
	}
	if report == nil {
		return
	}
	t.Logf("\n%v", report)
	for _, v := range report.Violations {
		t.Error(v)
	}
	if missing := report.Missing(kinds); n >= len(kinds) && len(missing) > 0 && !t.Failed() {
		t.Errorf("no cycle of these counted: %v", missing)
	}
	if n > 5 && min(report.txns[Acked], report.txns[Refused]) == 0 {
		t.Error("no transaction was committed, or none aborted")
	}
	if q := report.queue; n > 5 && min(q.deadLetters, q.deliveries-q.unconfirmed) == 0 {
		t.Error("the share group has no dead letter, or no confirmed acknowledgment")
	}
	if report.lines.acked == 0 {
		t.Error("no line of _bulk was acknowledged")
	}
	if t.Failed() {
		t.Logf("the schedule:\n%s", describe(Schedule(report.Seed, kinds, n+5)))
	}
}

// logf prints each step as it happens, because a run takes hours and a hang must be locatable.
func logf(t *testing.T) func(format string, args ...any) {
	return func(format string, args ...any) {
		t.Helper()
		if testing.Verbose() {
			fmt.Printf("%s  %s  %s\n", time.Now().UTC().Format("15:04:05.000"), filepath.Base(t.Name()), fmt.Sprintf(format, args...))
		}
	}
}
