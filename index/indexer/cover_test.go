package indexer

import (
	"fmt"
	"testing"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/tier"
)

var (
	ownLayout   = chunk.Layout{Documents: mapping.Layout, Segments: segment.Version}
	otherLayout = chunk.Layout{Documents: mapping.Layout + 1}
)

func TestCoverGivesEachOffsetOneChunk(t *testing.T) {
	const outdated, unreadable = 1, 2
	local := func(base, end int64, sealed bool) *chunk.Part {
		return &chunk.Part{Info: chunk.Info{Base: base, End: end, Sealed: sealed}}
	}
	stored := func(base, end int64, kind uint32) StoredChunk {
		c := chunk.Summary{Base: base, End: end, Fingerprint: kind, MinTimestamp: base, MaxTimestamp: end, Layout: ownLayout}
		if kind == unreadable {
			c.Layout = otherLayout
		}
		return StoredChunk{Summary: c}
	}
	for name, c := range map[string]struct {
		view   *chunk.View // newest first
		stored []StoredChunk
		needed chunk.Range
		want   string
	}{
		"replicas ended their chunks elsewhere": {
			&chunk.View{Parts: []*chunk.Part{local(90, 95, false), local(50, 90, true)}},
			[]StoredChunk{stored(0, 40, 0), stored(30, 60, 0), stored(60, 80, 0)}, chunk.Range{From: 10, End: 50},
			"stored 0 from 10; stored 30 from 40; local 90 from 90; local 50 from 60; missing []",
		},
		"the catalog is unknown": {
			&chunk.View{Parts: []*chunk.Part{local(50, 90, true)}}, nil, chunk.Range{End: 50}, "local 50 from 50; missing [{0 50}]",
		},
		"an empty index begins after the catalog": {
			&chunk.View{}, []StoredChunk{stored(0, 40, 0)}, chunk.Range{End: 70}, "stored 0 from 0; missing [{40 70}]",
		},
		"outdated chunks answer during a rebuild": {
			&chunk.View{Parts: []*chunk.Part{local(30, 35, false)}, Missing: []chunk.Gap{{Range: chunk.Range{From: 35, End: 90}}}},
			[]StoredChunk{stored(0, 50, outdated), stored(0, 30, 0), stored(50, 80, outdated)}, chunk.Range{End: 30},
			"stored 0 from 0; stored 0 from 30; stored 50 from 50; missing [{80 90}]",
		},
		"chunks of another layout leave their times": {
			&chunk.View{Missing: []chunk.Gap{{Range: chunk.Range{From: 70, End: 90}, Timestamps: mapping.TimeSpan{Known: true, Min: 7, Max: 9}}}},
			[]StoredChunk{stored(0, 40, unreadable), stored(0, 30, 0), stored(40, 60, unreadable)}, chunk.Range{End: 70},
			"stored 0 from 0; missing [{30 40} at 0-40 {40 60} at 40-60 {60 70} {70 90} at 7-9]",
		},
	} {
		isCurrent := func(s *chunk.Summary) bool { return s.Fingerprint == 0 }
		found, got := cover(c.view, c.stored, isCurrent, new(chunk.Set).Gap, c.needed), ""
		for _, s := range found.Stored {
			got += fmt.Sprintf("stored %d from %d; ", s.Base, s.From)
		}
		for _, p := range c.view.Parts {
			if from, needed := found.Local[p]; needed {
				got += fmt.Sprintf("local %d from %d; ", p.Base, from)
			}
		}
		var missing []any
		for _, gap := range found.Missing {
			missing = append(missing, gap.Range)
			if span := gap.Timestamps; span.Known {
				missing = append(missing, fmt.Sprintf("at %d-%d", span.Min, span.Max))
			}
		}
		got += fmt.Sprint("missing ", missing)
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

// Until the upgrade, the previous release and its backups may need the stored chunks of its layout.
func TestStoredChunkOfAnotherLayoutStaysUntilTheUpgrade(t *testing.T) {
	set := newWorld(t, log.Config{}).run(Settings{}).index()
	theirs := StoredChunk{chunk.Summary{End: 50, Fingerprint: set.Fingerprint(), Layout: otherLayout}, tier.Chunk{End: 50}}
	ours := StoredChunk{chunk.Summary{End: 60, Fingerprint: set.Fingerprint(), Layout: ownLayout}, tier.Chunk{End: 60}}
	a := &archive{chunks: []StoredChunk{theirs}}
	for onlyTiered, want := range map[chunk.Range]bool{{End: 10}: true, {From: 49, End: 60}: true, {From: 50, End: 60}: false, {}: false} {
		if a.unreadableIn(onlyTiered) != want || (&archive{chunks: []StoredChunk{ours}}).unreadableIn(onlyTiered) {
			t.Errorf("whether searches lack some of %v should be %t", onlyTiered, want)
		}
	}
	for _, upgraded := range []bool{false, true} {
		k := &Keeper{opt: Options{Upgraded: func() bool { return upgraded }}}
		if rebuilt := a.reach(0, k.stays(set)) == 0; rebuilt != upgraded {
			t.Errorf("upgraded %t: its records are indexed again: %t", upgraded, rebuilt)
		}
		c, err := a.catalog(0, k.stays(set), &ours, nil)
		if err != nil || (len(c.Chunks) == 1) != upgraded {
			t.Errorf("upgraded %t: the catalog is %+v, %v", upgraded, c, err)
		}
	}
}
