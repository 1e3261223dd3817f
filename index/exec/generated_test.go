package exec

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec/brute"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/integration/differential"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// The model knows only a part of the query language. The generator of the differential test knows nearly all of it, and values
// of mixed types. So its searches are compared with the plain form of the engine.

// generatedWorld has documents of the differential test in runs.
func generatedWorld(t *testing.T, rng *rand.Rand, n int) (*world, func() *dsl.Search) {
	data := differential.NewData(rng.Uint64(), 80, false)
	var records []*brute.Record
	for offset, at := range brute.Runs(rng, n, len(data.Documents), n/2) {
		records = append(records, &brute.Record{Offset: int64(offset), Timestamp: recordTime, Doc: brute.Line(data.Documents[at])})
	}
	w := &world{mapping: mappingOf(t, map[string]string{mapping.KeyMaxFields: pick(rng, "256", "256", "256", "20")})}
	w.store(t, rng, records)
	return w, func() *dsl.Search {
		for {
			s, err := dsl.ParseSearch([]byte(pick(rng, data.Search, data.FreeSearch)().Body), dsl.DefaultLimits(), brute.Now)
			if err != nil {
				continue
			}
			if rng.IntN(2) == 0 { // the generator counts and shows all hits
				s.TrackTotalHits, s.Size = nil, min(s.Size, 5)
			}
			return s
		}
	}
}

func TestTuningsAgreeWithThePlainOne(t *testing.T) {
	eachSeed(t, 5, func(t *testing.T, rng *rand.Rand) {
		w, generate := generatedWorld(t, rng, 1400)
		compareTunings(t, rng, w, generate)
		w = &world{mapping: testMapping(t, brute.LogFields+",*")}
		for part := range slices.Chunk(brute.LogLines(rng, 1400, 300), 700) {
			w.store(t, rng, part)
		}
		compareTunings(t, rng, w, func() *dsl.Search { return generateSearch(rng) })
	})
}

func compareTunings(t *testing.T, rng *rand.Rand, w *world, generate func() *dsl.Search) {
	t.Helper()
	const searches = 120
	rejected := 0
	for range searches {
		s := generate()
		want, wantErr := w.outcome(t.Context(), s, plainTuning())
		got, err := w.outcome(t.Context(), s, randomTuning(rng))
		if _, is := errors.AsType[*dsl.Error](wantErr); is {
			rejected++
			continue
		}
		testutil.Must(t, errors.Join(err, wantErr))
		got.check(t, s, want)
	}
	if rejected > searches/2 {
		t.Errorf("%d searches were rejected", rejected)
	}
}

// A search whose time or memory runs out at any point, or that cannot read a record, fails or has the whole result.
func TestInterruptedSearchesAgreeOrFail(t *testing.T) {
	eachSeed(t, 6, func(t *testing.T, rng *rand.Rand) {
		w, generate := generatedWorld(t, rng, 150)
		interruptSearches(t, rng, w, generate)
		records := brute.LogLines(rng, 1200, 500)
		w = &world{mapping: testMapping(t, pick(rng, "_value:text,*", brute.LogFields))}
		w.store(t, rng, records)
		interruptSearches(t, rng, w, func() *dsl.Search { return logSearch(t, rng, records) })
	})
}

var errInterrupted = errors.New("interrupted")

// countdown fails from a given step on. A step is a look at the deadline, or the read of a record.
type countdown struct {
	context.Context
	left int
}

func (c *countdown) Err() error {
	c.left--
	if c.left < 0 {
		return errInterrupted
	}
	return nil
}

func interruptSearches(t *testing.T, rng *rand.Rand, w *world, generate func() *dsl.Search) {
	for _, c := range w.chunks {
		read := c.Record
		c.Record = func(ctx context.Context, offset int64) (*mapping.Record, error) {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			return read(ctx, offset)
		}
	}
	failed := 0
	for range 50 {
		s, how := generate(), randomTuning(rng)
		run := func(steps, bytes int) (_ outcome, stepsUsed, bytesUsed int, err error) {
			ctx, memory := &countdown{t.Context(), steps}, budget.NewPool("memory", math.MaxInt32).Meter("")
			taken := memory.Most() - int64(bytes) // a smaller pool would change the tables that a search makes
			testutil.Must(t, memory.Add(taken))
			for _, c := range w.chunks {
				c.Memory = memory
			}
			found, err := w.outcome(ctx, s, how)
			return found, steps - ctx.left, int(memory.Used() - taken), err
		}
		const plenty = 1 << 30
		want, steps, bytes, err := run(plenty, plenty)
		for i := 0; i < 6 && err == nil; i++ {
			limits := [][2]int{{rng.IntN(steps + 1), plenty}, {plenty, rng.IntN(bytes + 1)}}[i%2]
			got, _, _, err := run(limits[0], limits[1])
			if err == nil {
				got.check(t, s, want)
			} else if !errors.Is(err, errInterrupted) && !budget.IsPermanent(err) {
				t.Fatalf("%v: %s", err, show(s))
			} else {
				failed++
			}
		}
	}
	if failed < 50 {
		t.Errorf("only %d searches were interrupted", failed)
	}
}

// outcome is what a client sees of a search.
type outcome struct {
	*Partial
	aggs []AggResult
}

func (w *world) outcome(ctx context.Context, s *dsl.Search, how tuning) (o outcome, err error) {
	o.Partial, err = w.searchAsNode(ctx, s, how)
	if err == nil {
		o.aggs, err = Aggregations(context.Background(), s, DefaultLimits(), o.Partial)
	}
	return o, err
}

func (got outcome) check(t *testing.T, s *dsl.Search, want outcome) {
	t.Helper()
	if !want.AtLeast {
		checkTotal(t, s, got.Partial, want.Total)
	}
	if len(got.Hits) != len(want.Hits) {
		t.Fatalf("%d hits, want %d: %s", len(got.Hits), len(want.Hits), show(s))
	}
	for i, h := range got.Hits {
		// Rounding may decide a tie of scores.
		if len(s.Sort) > 0 && compareHits(&h, &want.Hits[i]) != 0 || len(s.Sort) == 0 && !near(h.Score, want.Hits[i].Score) {
			t.Fatalf("hit %d is %+v, want %+v: %s", i, h, want.Hits[i], show(s))
		}
	}
	if at := difference(reflect.ValueOf(got.aggs), reflect.ValueOf(want.aggs)); at != "" {
		t.Fatalf("the aggregations differ at %s: %s, %+v", at, show(s), s.Aggs)
	}
}

// difference returns where two values differ by more than rounding, or "".
func difference(a, b reflect.Value) string {
	switch {
	case a.Kind() == reflect.Float64:
		if x, y := a.Float(), b.Float(); x == y || near(x, y) || math.IsNaN(x) && math.IsNaN(y) {
			return ""
		}
	case a.Kind() == reflect.Pointer && a.Pointer() == b.Pointer():
		return ""
	case a.Kind() == reflect.Pointer && !a.IsNil() && !b.IsNil():
		return difference(a.Elem(), b.Elem())
	case a.Kind() == reflect.Struct:
		for i := range a.NumField() {
			if at := difference(a.Field(i), b.Field(i)); at != "" {
				return "." + a.Type().Field(i).Name + at
			}
		}
		return ""
	case a.Kind() == reflect.Slice && a.Len() == b.Len():
		for i := range a.Len() {
			if at := difference(a.Index(i), b.Index(i)); at != "" {
				return fmt.Sprintf("[%d]%s", i, at)
			}
		}
		return ""
	case fmt.Sprintf("%#v", a) == fmt.Sprintf("%#v", b):
		return ""
	}
	return fmt.Sprintf(", which is %.200v, want %.200v", a, b)
}
