package lag

import "testing"

func TestSkipped(t *testing.T) {
	for name, c := range map[string]struct {
		from, to int64
		gaps     []Gap
		want     int64
	}{
		"it had read what was deleted": {10, 110, nil, 0},
		"it jumps":                     {10, 110, []Gap{{10, 100}}, 90},
		"it had read a part":           {10, 110, []Gap{{40, 100}}, 60},
		"it has not jumped yet":        {10, 40, []Gap{{40, 100}}, 0},
		"twice between two commits":    {10, 300, []Gap{{150, 200}, {10, 100}}, 140},
		"the gap is known twice":       {10, 110, []Gap{{10, 100}, {10, 100}}, 90},
		"the gap of a slower group":    {50, 110, []Gap{{10, 100}}, 0},
		"its first commit":             {NotCommitted, 110, []Gap{{0, 100}}, 0},
	} {
		if got := Skipped(c.from, c.to, c.gaps); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}
