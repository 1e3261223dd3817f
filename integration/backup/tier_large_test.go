package backup

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestTieredBeyondTheDisk produces, reads and searches a topic that is ten times the size of the node's file system.
func TestTieredBeyondTheDisk(t *testing.T) {
	testutil.SkipUnlessFull(t, "bucket-test")
	const disk = 32 << 20
	store, small := filepath.Join(t.TempDir(), "store"), filepath.Join(t.TempDir(), "small")
	testutil.Must(t, fleet.MountSmall(small, disk))
	t.Cleanup(func() { testutil.Must(t, fleet.Unmount(small)) })
	s := newSiteIn(t, store, 1, func(int32) string { return filepath.Join(small, "data") }, quickly(store, "--set", "log.journal.bytes=0")...)
	s.run("chronik serve ", "chronik topic create logs -c search.enable=true -c segment.bytes=2000000"+tiering)
	client, began := s.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10)), time.Now()
	padded := func(i int) *kgo.Record {
		r := logLine("logs", i)
		r.Value = append(r.Value, strings.Repeat(" ", 2000)...)
		return r
	}
	records := 0
	for bytes := 0; bytes < 10*disk; {
		var round []*kgo.Record
		for ; len(round) < 3000; records++ {
			round = append(round, padded(records))
			bytes += len(round[len(round)-1].Value)
		}
		testutil.Must(t, client.ProduceSync(s.bounded(), round...).FirstErr())
		s.awaitTiered(client, "logs", int64(records-4000))
	}
	produced, next := time.Since(began), 0
	s.consume("logs", records, func(r *kgo.Record) {
		if r.Offset != int64(next) || string(r.Value) != string(padded(next).Value) {
			t.Fatalf("offset %d has %.100s, want record %d", r.Offset, r.Value, next)
		}
		next++
	})
	read := time.Since(began) - produced
	for lag := float64(records); lag > 0; { // no overall deadline, as long as it makes progress
		s.eventually(func() error {
			before := lag
			lag = s.metric(1, `chronik_search_lag_records{topic="logs"}`)
			if lag >= before {
				return fmt.Errorf("%.0f records are not indexed", lag)
			}
			return nil
		})
		time.Sleep(time.Second)
	}
	s.awaitCount(1, "logs", records)
	searched := time.Now()
	r, err := s.search(1, "logs", `{"track_total_hits":true,"query":{"match":{"text":"u42"}}}`)
	if want := (records + 4957) / 5000; err != nil || r.Hits.Total.Value != want {
		t.Errorf("%d hits, want %d: %v", r.Hits.Total.Value, want, err)
	}
	_, logBytes := files(store, ".log")
	chunks, indexBytes := files(store, ".chunk")
	t.Logf("%d MiB of records and %d chunks of %d MiB on a disk of %d MiB: produced in %v, read in %v, searched in %v", logBytes>>20,
		len(chunks), indexBytes>>20, disk>>20, produced, read, time.Since(searched))
}
