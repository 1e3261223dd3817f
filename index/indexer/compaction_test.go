package indexer

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

// An index that was stopped while compaction removed tombstones never reaches the end of the log with the documents that those deleted.
func TestIndexThatMissedTombstonesCatchesUpWithoutTheirDocuments(t *testing.T) {
	rng := rand.New(rand.NewPCG(testutil.Seed(t), 0))
	w := newWorld(t, log.Config{Compact: true, DeleteRetention: time.Millisecond})
	write := func(tombstones bool) (end int64) {
		for range 100 {
			r := text(fmt.Sprint("key ", rng.IntN(100)))
			if tombstones {
				r[0].Value = nil
			}
			end = w.append(record.Spec{}, r...)
		}
		return end
	}
	for range 2 {
		w.wait(w.run(Settings{CPUPercent: 10_000}), write(false))
		w.halt()
		end := write(true)
		for giveUp := time.Now().Add(patience(t)); ; time.Sleep(2 * time.Millisecond) {
			w.append(record.Spec{}, text("last")...)
			w.compact()
			if below, _ := w.log.Purged(); below >= end {
				break
			}
			if time.Now().After(giveUp) {
				t.Fatal("compaction has kept the tombstones")
			}
		}
		s := w.run(Settings{CPUPercent: 10_000})
		w.wait(s, w.log.HighWatermark())
		if got, _ := indexed(t, s); !slices.Equal(got, w.committed()) {
			t.Fatalf("the index has %v, and the log %v", got, w.committed())
		}
		w.halt()
	}
}
