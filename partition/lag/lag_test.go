package lag

import (
	"testing"

	"github.com/chronik-stream/chronik/raftmeta"
)

func TestAShareGroupMissesOnlyUnfinishedRecords(t *testing.T) {
	p := Position{share: &raftmeta.Share{Next: 100, Unfinished: []raftmeta.ShareRange{{First: 0, End: 1, Owed: 1}, {First: 40, End: 45}}}}
	for start, want := range map[int64]int64{0: 0, 40: 0, 42: 2, 100: 5, 110: 15} {
		if got := p.Missed(start); got != want {
			t.Errorf("with the log start %d, it has missed %d, want %d", start, got, want)
		}
	}
}
