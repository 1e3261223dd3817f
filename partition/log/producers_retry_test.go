package log

import (
	"maps"
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/wire/record"
)

// FindRetried returns exactly the batches of one producer and epoch from a sequence on, among any others.
func TestFindRetriedAgainstModel(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		cfg := testConfig()
		cfg.SegmentBytes = 1000
		w, _ := newTestWorld(t, cfg)
		next := []record.Producer{{ID: 0, Sequence: math.MaxInt32 - 20}, {ID: 1}}
		type sent struct {
			batch record.Batch
			at    Position
		}
		history := make([][]sent, len(next)) // of the current epoch
		for i := range rapid.IntRange(1, 60).Draw(r, "batches") {
			id := rapid.IntRange(0, 1).Draw(r, "producer")
			if rapid.IntRange(0, 30).Draw(r, "new epoch") == 30 {
				next[id] = record.Producer{ID: int64(id), Epoch: next[id].Epoch + 1}
				history[id] = nil
			}
			batch := producedBatch(t, 0, next[id], rapid.IntRange(1, 9).Draw(r, "records"), false)
			if found, err := w.l.FindRetried(batch); len(found) > 0 || err != nil {
				r.Fatalf("found %v for a new batch (%v)", found, err)
			}
			appended, err := w.l.Append(batch, AppendOptions{LeaderEpoch: int32(i / 10)})
			must(t, err)
			history[id] = append(history[id], sent{batch, Position{appended.Base, int32(i / 10)}})
			next[id].Sequence = record.AddSequence(next[id].Sequence, batch.Count())
		}
		for _, batches := range history {
			want := map[int32]Position{}
			for i := len(batches) - 1; i >= 0; i-- {
				want[batches[i].batch.BaseSequence()] = batches[i].at
				if got, err := w.l.FindRetried(batches[i].batch); !maps.Equal(got, want) || err != nil {
					r.Fatalf("found %v, want %v (%v)", got, want, err)
				}
			}
		}
	})
}
