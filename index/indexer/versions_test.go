package indexer

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

// leftToCompare returns the offsets that a pass would read after it has restored the saved results.
func leftToCompare(t *testing.T, s *Shard) int64 {
	s.passTurn <- struct{}{}
	defer func() { <-s.passTurn }()
	view, err := s.Acquire(0, math.MaxInt64)
	testutil.Must(t, err)
	defer view.Release()
	v := s.Versions(view, nil, s.Truncations())
	defer v.Close()
	v.End = s.index().Next()
	s.restore(v)
	pass, err := v.Plan(t.Context(), v.Chunks)
	testutil.Must(t, err)
	return pass.Offsets()
}

// The indexer compares a large table without a search, and a restart keeps the result unless its file is corrupt.
func TestPassesSurviveARestart(t *testing.T) {
	w, random := newWorld(t, log.Config{}), rand.New(rand.NewPCG(testutil.Seed(t), 0))
	w.config.Latest = true
	const batch = 10_000
	for range LongPass / batch {
		records := make([]record.Record, batch)
		for i := range records {
			records[i] = record.Record{Key: fmt.Append(nil, random.IntN(1000)), Value: []byte{}}
		}
		w.append(record.Spec{}, records...)
	}
	s := w.run(Settings{CPUPercent: 10_000})
	w.wait(s, LongPass)
	_, err := s.Offer(t.Context(), 0) // which seals the chunk, so that no later merge changes its segments
	testutil.Must(t, err)
	eventually(t, func() (bool, error) {
		if left := leftToCompare(t, s); left > 0 {
			return false, fmt.Errorf("%d offsets are not compared", left)
		}
		return true, nil
	})

	w.alone = true
	s = w.run(Settings{})
	if left := leftToCompare(t, s); left != 0 {
		t.Errorf("after a restart, %d offsets are compared again", left)
	}
	saved, err := os.ReadFile(s.versionsPath())
	testutil.Must(t, err)
	saved[random.IntN(len(saved))] ^= 1 << random.IntN(8)
	testutil.Must(t, os.WriteFile(s.versionsPath(), saved, 0o600))
	if left := leftToCompare(t, w.run(Settings{})); left != LongPass {
		t.Errorf("with a corrupt file, %d offsets are compared", left)
	}
}
