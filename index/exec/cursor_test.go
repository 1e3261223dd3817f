package exec

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/index/exec/brute"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// The law of this file: a cursor is a set of documents with scores. seek, fill, keep and choose all read that set, in any tree
// of cursors and in any order of calls.

// plainCursor has the score of each document.
type plainCursor map[uint64]float64

// cursors generates cursors over a chunk, each with its plain form.
type cursors struct {
	*run
	t    *testing.T
	rng  *rand.Rand
	live map[uint64]*brute.Record
}

func TestCursorsAgreeWithSets(t *testing.T) {
	eachSeed(t, 8, func(t *testing.T, rng *rand.Rand) {
		const n = 5000
		w := &world{mapping: testMapping(t, "level:keyword,msg:text")}
		level, word, length := brute.Runs(rng, n, 8, 1500), brute.Runs(rng, n, 8, 1500), brute.Runs(rng, n, 6, 500)
		var records []*brute.Record
		for i := range n {
			msg := strings.Repeat(string(rune('a'+word[i]))+" ", 1+length[i]/4) + strings.Repeat("all ", length[i]) + fmt.Sprint(i%pick(rng, 3, n))
			records = append(records, &brute.Record{Offset: int64(i), Doc: brute.Doc{Level: []string{fmt.Sprint(level[i])}, Msg: []string{msg}}})
		}
		w.store(t, rng, records)
		c := slices.MaxFunc(w.chunks, func(a, b *Chunk) int { return int(a.Snapshot.Docs()) - int(b.Snapshot.Docs()) })
		g := &cursors{t: t, rng: rng, live: map[uint64]*brute.Record{}}
		for doc := range c.Snapshot.Docs() {
			if r := records[c.Snapshot.ID(doc)]; !slices.Contains(w.Deleted, r) {
				g.live[doc] = r
			}
		}
		for i := range 200 {
			plan, err := NewPlan(parse(t, `{}`), "t", w.mapping, DefaultLimits())
			testutil.Must(t, err)
			plan.tuning = randomTuning(rng)
			g.run, err = plan.newRun(t.Context(), cold(c))
			testutil.Must(t, err)
			tree, plain := g.tree(rng.IntN(4))
			if chooser := g.chooserOf(tree); chooser != nil && i%2 == 0 {
				g.checkChoose(chooser, plain)
			} else {
				g.checkCalls(tree, plain)
			}
		}
	})
}

// where returns the live documents for which score returns true.
func (g *cursors) where(score func(doc uint64, r *brute.Record) (float64, bool)) plainCursor {
	plain := plainCursor{}
	for doc, r := range g.live {
		if s, ok := score(doc, r); ok {
			plain[doc] = s
		}
	}
	return plain
}

func (g *cursors) leaf() (cursor, plainCursor) {
	var c cursor
	var err error
	var has func(*brute.Record) bool
	level := func(r *brute.Record) string { return r.Doc.(brute.Doc).Level[0] }
	a, b := fmt.Sprint(g.rng.IntN(9)), fmt.Sprint(g.rng.IntN(9))
	field := mapping.Field{Path: "level", Kind: mapping.Keyword}
	switch g.rng.IntN(8) {
	case 0:
		c, err = g.every()
		has = func(*brute.Record) bool { return true }
	case 1:
		from, to := g.rng.Int64N(g.chunk.End), g.rng.Int64N(2*g.chunk.End)
		c, err = g.offsetsIn(from, to)
		c, has = scored{c, 1}, func(r *brute.Record) bool { return from <= r.Offset && r.Offset < to }
	case 2:
		c, err = g.anyTermIn(field, []string{a, b})
		has = func(r *brute.Record) bool { return level(r) == a || level(r) == b }
	case 3:
		c, err = g.rangeOf(rangeNode{field, mapping.Interval{Lo: a, End: b}})
		has = func(r *brute.Record) bool { return a <= level(r) && level(r) < b }
	default:
		return g.word(pick(g.rng, "all", "all", a, string(rune('a'+g.rng.IntN(8)))))
	}
	testutil.Must(g.t, err)
	return c, g.where(func(_ uint64, r *brute.Record) (float64, bool) { return 1, has(r) })
}

func (g *cursors) word(word string) (cursor, plainCursor) {
	stats := NewStatistics()
	stats.fields["msg"], stats.terms[fieldTerm{"msg", word}] = mapping.FieldCount{Docs: 100, Terms: 500}, g.rng.Uint64N(100)
	weigh := stats.weigh(mapping.Field{Path: "msg", Kind: mapping.Text}, word)
	c, err := g.storedTerm(fieldTerm{"msg", word}, weigh)
	testutil.Must(g.t, err)
	return c, g.where(func(_ uint64, r *brute.Record) (float64, bool) {
		var freq, length uint32
		for other := range strings.FieldsSeq(r.Doc.(brute.Doc).Msg[0]) {
			freq, length = freq+uint32(oneIf(other == word)), length+1
		}
		return weigh.score(freq, length), freq > 0
	})
}

func (g *cursors) tree(depth int) (cursor, plainCursor) {
	if depth == 0 {
		return g.leaf()
	}
	kind := g.rng.IntN(10)
	parts, plains := make([]cursor, 2+g.rng.IntN(2)), make([]plainCursor, 3)
	for i := range parts {
		parts[i], plains[i] = g.tree(g.rng.IntN(depth))
	}
	first, second, atLeast, all := parts[0], parts[1], 1+g.rng.IntN(2), len(parts)
	accept := func(doc uint64) (bool, error) { return doc%7 > 0 && doc/900%3 > 0, nil }
	var c cursor
	switch kind {
	case 0:
		c = newAllOf(parts, nil)
	case 1:
		c = newAllOf(parts[:1], parts[1:])
	case 2, 3:
		c = g.newSomeOf(parts, atLeast)
	case 4:
		c = g.newBestOf(parts, 0.25)
	case 5:
		c = &perhaps{must: first, should: second}
	case 6:
		c = &without{cursor: first, not: second}
	case 7:
		c = newChecked(newAllOf(parts[:2], nil), accept)
	case 8:
		c = boosted{first, 3}
	default:
		c = scored{first, 2}
	}
	return c, g.where(func(doc uint64, _ *brute.Record) (float64, bool) {
		sum, best, count := 0.0, 0.0, 0
		for _, plain := range plains {
			if score, has := plain[doc]; has {
				sum, best, count = sum+score, max(best, score), count+1
			}
		}
		a, inFirst := plains[0][doc]
		b, inSecond := plains[1][doc]
		accepted, _ := accept(doc)
		return [...]float64{sum, a, sum, sum, best + 0.25*(sum-best), a + b, a, a + b, 3 * a, 2}[kind], [...]bool{
			count == all, count == all, count >= atLeast, count >= atLeast, count > 0,
			inFirst, inFirst && !inSecond, inFirst && inSecond && accepted, inFirst, inFirst,
		}[kind]
	})
}

// checkCalls reads c to its end with random calls, and random gaps between them.
func (g *cursors) checkCalls(c cursor, plain plainCursor) {
	all, buffer := append(slices.Sorted(maps.Keys(plain)), end), g.newBlock()
	from := func(doc uint64) []uint64 {
		at, _ := slices.BinarySearch(all, doc)
		return all[at:]
	}
	same := func(a uint32, b uint64) bool { return uint64(a) == b }
	calls, longestGap := pick(g.rng, []int{0}, []int{1}, []int{2}, []int{0, 0, 0, 1, 2}), brute.Length(g.rng, 500)
	for at := uint64(0); at < g.snapshot.Docs(); {
		at += uint64(brute.Length(g.rng, longestGap) - 1)
		switch want := from(at); pick(g.rng, calls...) {
		case 0:
			doc, err := c.seek(at)
			if err != nil || doc != want[0] || doc != end && !near(c.score(), plain[doc]) {
				g.t.Fatalf("%T: seek(%d) gives %d, want %d with the score %v: %v", c, at, doc, want[0], plain[want[0]], err)
			}
			at = max(doc, doc+g.rng.Uint64N(2))
		case 1:
			docs, next, err := c.fill(at, buffer)
			want = want[:len(want)-len(from(next))]
			if err != nil || next <= at || !slices.EqualFunc(docs, want, same) {
				g.t.Fatalf("%T: fill of [%d, %d) gives %v, want %v: %v", c, at, next, docs, want, err)
			}
			at = next
		default:
			asked, step := buffer[:0], brute.Length(g.rng, 50)
			want = nil
			for most := brute.Length(g.rng, len(buffer)); at < g.snapshot.Docs() && len(asked) < most; at += 1 + uint64(g.rng.IntN(step)) {
				if g.live[at] != nil {
					asked = append(asked, uint32(at))
				}
				if _, has := plain[at]; has {
					want = append(want, at)
				}
			}
			if docs, err := c.keep(asked); err != nil || !slices.EqualFunc(docs, want, same) {
				g.t.Fatalf("%T: keep gives %v, want %v: %v", c, docs, want, err)
			}
		}
	}
}

// checkChoose raises the least score as a search for the best hits does. c may skip only lower ones, and must count them.
func (g *cursors) checkChoose(c chooser, plain plainCursor) {
	rest, least := append(slices.Sorted(maps.Keys(plain)), end), 0.0
	exactly := pick(g.rng, 0, 300, int64(segment.MaxDocs))
	for at := uint64(0); len(rest) > 0; {
		left := &leftOut{exactly: exactly - g.found.Total, shareEvery: g.tuning.shareEvery}
		doc, err := c.choose(at, least, left)
		skipped, found := slices.BinarySearch(rest, doc)
		if err != nil || !found || doc != end && !near(c.score(), plain[doc]) {
			g.t.Fatalf("%T: choose(%d) gives %d, which has the score %v: %v", c, at, doc, plain[doc], err)
		}
		if slices.ContainsFunc(rest[:skipped], func(doc uint64) bool { return plain[doc] > least && !near(plain[doc], least) }) {
			g.t.Fatalf("%T skips a document of [%d, %d) that scores more than %v", c, at, doc, least)
		}
		g.found.AtLeast = g.found.AtLeast || left.more
		if left.docs > int64(skipped) || left.docs < int64(skipped) && (!g.found.AtLeast || g.found.Total+left.docs < exactly) {
			g.t.Fatalf("%T counts %d of the %d documents of [%d, %d)", c, left.docs, skipped, at, doc)
		}
		g.found.Total += left.docs + 1
		if g.rng.IntN(5) == 0 {
			least = max(least, plain[doc]*pick(g.rng, 1, 1.001))
		}
		at, rest = doc+1, rest[skipped+1:]
	}
}
