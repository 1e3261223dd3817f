package search

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/index/exec/brute"
	"github.com/chronik-stream/chronik/integration/corpus"
	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// setting reads a numeric test setting from the environment.
func setting(t *testing.T, name string, usual uint64) uint64 {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return usual
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// TestSearchesFindWhatAScanDoes compares 320 searches with a scan of the log, on one node and then on each of three. It
// checks ids and their order, totals and aggregations, over every clause and aggregation type. The records are every
// tenth Debian package and as many log lines. CHRONIK_SEARCH_EVERY=1 uses all packages, and CHRONIK_SEED changes the
// searches.
func TestSearchesFindWhatAScanDoes(t *testing.T) {
	set, err := corpus.Packages(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	every, seed := int(setting(t, "CHRONIK_SEARCH_EVERY", 10)), testutil.Seed(t)
	t.Logf("every package of %d of %s", every, set.Origin)
	var packages []corpus.Package
	for i := 0; i < len(set.Packages); i += every {
		packages = append(packages, set.Packages[i])
	}

	var log []*kgo.Record // both clusters have the same records
	var questions []*question
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			c := startCluster(t, nodes, fields, "search.cpu.percent=200", "search.max.expansions=100000", "search.max.leaf.terms=1000000")
			c.produce(t, records(packages))
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			scan, err := c.scan(ctx)
			if err != nil {
				t.Fatal(err)
			}
			slices.SortFunc(scan, func(a, b *kgo.Record) int {
				return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
			})
			if log == nil {
				log = scan
				questions = draw(t, modelOf(t, log), seed)
			} else if !slices.EqualFunc(log, scan, func(a, b *kgo.Record) bool { return a.Offset == b.Offset && string(a.Value) == string(b.Value) }) {
				t.Fatal("the log differs from that of one node")
			}
			if err := fleet.Eventually(ctx, func() error { // a search waits for 30 s at most, and all packages take longer
				a, err := ask(ctx, c.Node(1), "wait=hw&wait_timeout=30s&timeout=30s", []byte(`{"size":0}`))
				if err == nil && a.Shards.Failed > 0 {
					err = fmt.Errorf("not all is indexed: %+v", a.Shards)
				}
				return err
			}); err != nil {
				t.Fatal(err)
			}
			for i, q := range questions {
				n := c.Nodes()[i%nodes]
				a, err := ask(ctx, n, "wait=hw&wait_timeout=30s&timeout=30s", q.body)
				if err != nil {
					t.Errorf("%d: node %d: %s: %v", i, n.ID, q.body, err)
					continue
				}
				if !t.Run(fmt.Sprint(i), func(t *testing.T) { q.check(t, a) }) {
					t.Logf("node %d was asked %s", n.ID, q.body)
				}
			}
		})
	}
}

const searches = 320

func draw(t *testing.T, m *brute.Model, seed uint64) (questions []*question) {
	began, found := time.Now(), 0
	d := &drawer{Rand: rand.New(rand.NewPCG(seed, 0)), records: m.Indexed}
	for i := range searches {
		q := scanned(t, m, d.question(i))
		questions = append(questions, q)
		if len(q.hits) > 0 {
			found++
		}
	}
	t.Logf("%d of %d searches find something among %d records, says a scan of %v", found, searches, len(m.Indexed), time.Since(began))
	if found < searches*2/3 {
		t.Error("too few searches find anything to prove much")
	}
	return questions
}
