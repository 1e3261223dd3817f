package indexer

import (
	"fmt"
	"testing"

	"github.com/chronik-stream/chronik/index/chunk"
)

func TestCoverGivesEachOffsetOneChunk(t *testing.T) {
	const outdated = 1
	local := func(base, end int64, sealed bool) *chunk.Part {
		return &chunk.Part{Info: chunk.Info{Base: base, End: end, Sealed: sealed}}
	}
	stored := func(base, end int64, layout uint32) StoredChunk {
		return StoredChunk{Summary: chunk.Summary{Base: base, End: end, Layout: layout}}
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
			&chunk.View{Parts: []*chunk.Part{local(30, 35, false)}, Missing: []chunk.Range{{From: 35, End: 90}}},
			[]StoredChunk{stored(0, 50, outdated), stored(0, 30, 0), stored(50, 80, outdated)}, chunk.Range{End: 30},
			"stored 0 from 0; stored 0 from 30; stored 50 from 50; missing [{80 90}]",
		},
	} {
		found, got := cover(c.view, c.stored, func(s *chunk.Summary) bool { return s.Layout != outdated }, c.needed), ""
		for _, s := range found.Stored {
			got += fmt.Sprintf("stored %d from %d; ", s.Base, s.From)
		}
		for _, p := range c.view.Parts {
			if from, needed := found.Local[p]; needed {
				got += fmt.Sprintf("local %d from %d; ", p.Base, from)
			}
		}
		got += fmt.Sprint("missing ", found.Missing)
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
