package exec

import (
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec/brute"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

func pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }

func drawRand(t *rapid.T) *rand.Rand { return rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0)) }

// eachSeed runs a test for n seeds, or for twenty times as many with CHRONIK_FULL. The name of a subtest is the CHRONIK_SEED
// with which it comes first.
func eachSeed(t *testing.T, n int, test func(*testing.T, *rand.Rand)) {
	if testutil.Full() {
		n *= 20
	}
	first := testutil.Seed(t)
	for i := range uint64(n) {
		t.Run(fmt.Sprint(first+i), func(t *testing.T) { test(t, rand.New(rand.NewPCG(first+i, 0))) })
	}
}

// randomTuning is sometimes the default. Otherwise each value is its default or an extreme, and most shortcuts are on.
func randomTuning(rng *rand.Rand) tuning {
	d := defaultTuning()
	if rng.IntN(5) == 0 {
		return d
	}
	on := func() bool { return rng.IntN(6) > 0 }
	const never = 1 << 30
	return tuning{
		shortcuts: shortcuts{
			fillBlocks: on(), keepByColumn: on(), unions: on(), skipByScore: on(), scanRanges: on(), ranks: on(), cutoffs: on(),
			rarestWord: on(), anyPath: on(), knownCounts: on(), classes: on(), compositePages: on(),
		},
		blockDocs:        pick(rng, d.blockDocs, 128, 128+rng.IntN(d.blockDocs-128)),
		windowDocs:       pick(rng, d.windowDocs, 64, 256),
		manyScored:       pick(rng, d.manyScored, 1, never),
		manyRangeTerms:   pick(rng, d.manyRangeTerms, 0),
		fewLive:          pick(rng, d.fewLive, 1, never),
		fewMatches:       pick(rng, d.fewMatches, 0, never),
		rangeGrowth:      pick(rng, d.rangeGrowth, 2),
		matchesPerHit:    pick(rng, d.matchesPerHit, 0),
		waitingPerHit:    pick(rng, d.waitingPerHit, 1),
		spareGroups:      pick(rng, d.spareGroups, 0),
		shareEvery:       pick(rng, d.shareEvery, 1),
		maxPivotLists:    pick(rng, d.maxPivotLists, 0, 1),
		byOrdinal:        pick(rng, d.byOrdinal, 0, never),
		byBlock:          pick(rng, d.byBlock, 0, never),
		byCounter:        pick(rng, d.byCounter, 0, never),
		freeOrdinals:     pick(rng, d.freeOrdinals, 0),
		spareBuckets:     pick(rng, d.spareBuckets, 0, 3),
		countedTerms:     pick(rng, d.countedTerms, 0, never),
		rankedTerms:      pick(rng, d.rankedTerms, 0),
		docsPerBucket:    pick(rng, d.docsPerBucket, 0, never),
		negligibleRatio:  pick(rng, d.negligibleRatio, 1, 2),
		termGrowth:       pick(rng, d.termGrowth, 2),
		maxClassSpans:    pick(rng, d.maxClassSpans, 1, 3),
		docsPerClassSpan: pick(rng, d.docsPerClassSpan, 1, never),
		freeClassSpans:   pick(rng, d.freeClassSpans, 0, 2),
		maxClassCells:    pick(rng, d.maxClassCells, 0, 100),
	}
}

// plainTuning has no shortcuts, and no tables by ordinal.
func plainTuning() tuning {
	plain := defaultTuning()
	plain.shortcuts = shortcuts{}
	plain.byOrdinal, plain.byBlock, plain.byCounter, plain.freeOrdinals = 0, 0, 0, 0
	return plain
}

// A field that randomTuning forgets would have its default or zero, and only in the default tuning the former.
func TestRandomTuningVariesEveryField(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for _, field := range reflect.VisibleFields(reflect.TypeFor[tuning]()) {
		values := map[string]bool{}
		for range 200 {
			if one := randomTuning(rng); one != defaultTuning() {
				values[fmt.Sprint(reflect.ValueOf(one).FieldByIndex(field.Index))] = true
			}
		}
		if len(values) < 2 {
			t.Errorf("%s is always %v", field.Name, values)
		}
	}
}

// store puts the records of a partition into up to three chunks of random storage, and deletes runs of them. The chunks are in
// any order.
func (w *world) store(t cleanTB, rng *rand.Rand, records []*brute.Record) {
	t.Helper()
	made := mapping.NewMapping(w.mapping.Config())
	for _, part := range brute.Split(rng, records, pick(rng, 2, 4, 40)*len(records)) {
		var all []mapping.Record
		var deleted []int64
		keptOfTen := pick(rng, 10, 10, 9, 2)
		for i, fate := range brute.Runs(rng, len(part), 10, 1+len(part)/10) {
			all = append(all, part[i].Schema())
			if fate < keptOfTen || i == 0 { // a chunk without documents has no statistics
				w.Indexed = append(w.Indexed, part[i])
			} else {
				w.Deleted, deleted = append(w.Deleted, part[i]), append(deleted, part[i].Offset)
			}
		}
		info := Info{Topic: "t", Base: part[0].Offset, End: part[len(part)-1].Offset + 1}
		b := buildChunk(t, made, info, brute.Split(rng, all, len(all)), rng.IntN(2) == 0)
		how := pick(rng, storages...)
		for how == interleaved && len(b.segments) > 2 {
			into := rng.IntN(len(b.segments) - 1)
			b.merge(t, into, into+1+rng.IntN(len(b.segments)-1-into))
		}
		if how == sealed || how == sparse {
			b.seal(t)
		}
		c := b.open(t, deleted, how == sparse)
		c.Mapping, w.mapping = made.With(c.Learned), made.With(mapping.Union(w.mapping.Learned(), c.Learned))
		w.chunks = slices.Insert(w.chunks, rng.IntN(len(w.chunks)+1), c)
	}
}

func (w *world) search(t rapid.TB, s *dsl.Search, how tuning) *Partial {
	t.Helper()
	found, err := w.searchAsNode(context.Background(), s, how)
	if err != nil {
		t.Fatalf("%v: %s", err, show(s))
	}
	return found
}
