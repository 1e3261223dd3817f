package rolling

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/indextest"
)

// rollBackDuringRebuild returns a node to the previous release after this one has discarded its index, and has rebuilt only
// a part. Every search of either release is right or says that it is incomplete, and in the end all records are found.
func rollBackDuringRebuild(t *testing.T, previous, current string) {
	const lines = 100_000 // two chunks
	s := newSite(t, fleet.Options{Binary: previous, Nodes: 1})
	n := s.Node(1)
	must(t, s.Start(s.ctx))
	must(t, s.try(n, "", "topic", "create", "logs", "-p", "1", "-c", "search.enable=true", "-c", "segment.bytes=100000"))
	restart := func(stop func() error, binary string) {
		must(t, stop())
		n.Binary = binary
		must(t, n.Start(s.ctx))
	}
	graceful := func() error { return n.Stop(s.ctx) }
	indexWith := func(percent int) {
		must(t, s.try(n, "", "cluster", "config", "set", fmt.Sprint("search.cpu.percent=", percent)))
	}
	await := func(what string, reached func(found int, incomplete bool) bool) {
		s.await(func() error {
			found, incomplete, err := s.count(n, "message:line")
			switch {
			case err != nil:
				return err
			case found != lines && !incomplete:
				t.Fatalf("%s finds %d of %d records, and does not say that some are missing", n.Binary, found, lines)
			case !reached(found, incomplete):
				return fmt.Errorf("waiting for %s: %d records, incomplete: %t", what, found, incomplete)
			}
			return nil
		})
	}

	indexWith(100)
	s.writeLines(0, lines-10)
	restart(graceful, previous) // the last records have another leader epoch than the start of their chunk
	s.writeLines(lines-10, lines)
	s.await(func() error { return s.findsAll(n, lines) })
	must(t, s.try(n, "", "topic", "alter", "logs", "--set", "search.start=latest")) // a new index would be empty

	for _, stop := range []func() error{graceful, n.Kill} {
		indexWith(1)
		must(t, graceful())
		indextest.Relabel(t, filepath.Join(n.DataDir, "index"))
		n.Binary = current
		must(t, n.Start(s.ctx))
		await("a part of the rebuild", func(found int, _ bool) bool { return 0 < found && found < lines })
		if found, incomplete, err := s.count(n, "@timestamp:>2100-01-01"); found > 0 || incomplete || err != nil {
			t.Errorf("a search of other times finds %d records, incomplete: %t, %v", found, incomplete, err)
		}
		restart(stop, previous)
		await("the gaps", func(_ int, incomplete bool) bool { return incomplete })
		indexWith(100)
		await("all records", func(_ int, incomplete bool) bool { return !incomplete })
		must(t, s.findsAll(n, lines))
	}
}

// writeLines writes the records that findsAll expects.
func (s site) writeLines(from, end int) {
	s.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Bootstrap()...), kgo.DefaultProduceTopic("logs"), kgo.ProducerBatchMaxBytes(20_000))
	must(s.t, err)
	defer client.Close()
	var records []*kgo.Record
	for i := from; i < end; i++ {
		records = append(records, &kgo.Record{Value: fmt.Appendf(nil, `{"n":%d,"message":"a line"}`, i)})
	}
	must(s.t, client.ProduceSync(s.ctx, records...).FirstErr())
}

// count returns how many records a query finds, and whether the response says that it is incomplete.
func (s site) count(n *fleet.Node, query string) (found int, incomplete bool, err error) {
	req, err := http.NewRequestWithContext(s.ctx, http.MethodGet, "http://"+n.HTTP+"/logs/_count?q="+url.QueryEscape(query), nil)
	if err != nil {
		return 0, false, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, false, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return 0, false, fmt.Errorf("%s: %s", query, resp.Status)
	}
	var result struct {
		Count  int
		Shards struct{ Failed int } `json:"_shards"`
	}
	err = json.NewDecoder(resp.Body).Decode(&result)
	return result.Count, result.Shards.Failed > 0, err
}
