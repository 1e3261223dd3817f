package search

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/index/exec/brute"
	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestLongLogFindsWhatAScanDoes writes log lines as they occur into one partition of a node, with the default mapping and in
// requests of random sizes. It compares searches with a scan while the first index chunk is open and merging, and again once
// that is sealed.
func TestLongLogFindsWhatAScanDoes(t *testing.T) {
	const early, all, searches = 40_000, 100_000, 20
	rng := rand.New(rand.NewPCG(testutil.Seed(t), 0))
	lines := brute.LogLines(rng, all, 3000)
	c := startCluster(t, 1, "_value:text,*", "search.cpu.percent=200")
	small := []kadm.AlterConfig{{Name: "segment.bytes", Value: new("200000")}} // a chunk ends with a segment of the log
	altered, err := kadm.NewClient(c.client).AlterTopicConfigs(t.Context(), small, topic)
	testutil.Must(t, err)
	testutil.Must(t, altered[0].Err)

	compare := func(lines []*brute.Record) {
		m := &brute.Model{Indexed: lines, Dynamic: true}
		for range searches {
			body := brute.LogSearches{Rand: rng, Records: lines}.Search()
			if query, _ := json.Marshal(body["query"]); body["sort"] == nil && strings.Contains(string(query), "@timestamp") {
				body["sort"] = "_offset" // a chunk that is skipped does not count for the scores
			}
			q := scanned(t, m, body)
			a, err := ask(t.Context(), c.Node(1), "wait=hw&wait_timeout=30s&timeout=60s", q.body)
			testutil.Must(t, err)
			q.check(t, a)
			if t.Failed() {
				t.Fatalf("%d lines: %s", len(lines), q.body)
			}
		}
	}
	c.produceLines(t, rng, lines[:early])
	compare(lines[:early])
	c.produceLines(t, rng, lines[early:])
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	testutil.Must(t, fleet.Eventually(ctx, func() error { return hasSealedChunk(c.Node(1)) }))
	compare(lines)
}

// produceLines returns when the lines are in the index.
func (c *cluster) produceLines(t *testing.T, rng *rand.Rand, lines []*brute.Record) {
	t.Helper()
	for _, request := range brute.Split(rng, lines, 10_000) {
		var records []*kgo.Record
		for _, line := range request {
			records = append(records, &kgo.Record{Timestamp: time.UnixMilli(line.Timestamp), Value: line.Schema().Value})
		}
		c.produce(t, records)
		_, err := ask(t.Context(), c.Node(1), "wait=hw&wait_timeout=30s&timeout=60s", []byte(`{"size":0}`))
		testutil.Must(t, err)
	}
}

func hasSealedChunk(n *fleet.Node) error {
	manifests, err := filepath.Glob(filepath.Join(n.DataDir, "index", "*", "*", "chunk.json"))
	sealed := slices.ContainsFunc(manifests, func(path string) bool {
		text, _ := os.ReadFile(path) // a chunk may be gone by now
		return strings.Contains(string(text), `"sealed"`)
	})
	if !sealed {
		return errors.Join(err, fmt.Errorf("none of %d index chunks is sealed", len(manifests)))
	}
	return nil
}
