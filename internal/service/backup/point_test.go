package backup

import (
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/uuid"
)

func TestChoice(t *testing.T) {
	point := func(cluster byte, index uint64, partial bool) Point {
		return Point{Cluster: uuid.ID{cluster}, Index: index, Time: time.Unix(int64(index), 0).UTC(), Partial: partial}
	}
	one := []Point{point(1, 10, false), point(1, 20, false), point(1, 30, true)}
	two := append(one[:3:3], point(2, 5, false))
	for _, c := range []struct {
		points []Point
		choice Choice
		want   string
	}{
		{one, Choice{}, one[1].ID()},
		{one, Choice{At: one[1].Time}, one[1].ID()},
		{one, Choice{At: one[1].Time.Add(-time.Millisecond)}, one[0].ID()},
		{one, Choice{At: time.Unix(1, 0)}, "no complete point began"},
		{one, Choice{ID: one[2].ID()}, one[2].ID()},
		{one, Choice{ID: "20"}, "no point or cluster"},
		{one[2:], Choice{}, "all points are partial"},
		{two, Choice{}, "several clusters"},
		{two, Choice{ID: one[0].Cluster.String()}, one[1].ID()},
		{nil, Choice{}, "there is no backup"},
	} {
		p, err := c.choice.among(c.points)
		if err == nil && p.ID() != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %s, %v; want %s", c.choice, p.ID(), err, c.want)
		}
	}
	for _, p := range two {
		if got, ok := parseMarker(p.marker()); !ok || got != p {
			t.Errorf("%s is read as %+v", p.marker(), got)
		}
		if _, ok := parseMarker(p.marker() + ".tmpABC"); ok {
			t.Error("an unfinished file counts as a point")
		}
	}
}

func TestTailsAreMerged(t *testing.T) {
	const full = 1000
	copyOf := func(fulls, tails int, tailBytes int64) (objects []object) {
		for i := range int64(fulls + tails) {
			o := object{From: i, Next: i + 1, Size: full}
			if i >= int64(fulls) {
				o.Size, o.Tail = tailBytes, true
			}
			objects = append(objects, o)
		}
		return objects
	}
	for name, c := range map[string]struct {
		state   logState
		objects []object
		want    int
	}{
		"few tails":                  {logState{extends: true}, copyOf(2, maxTails-1, 1), maxTails + 1},
		"many tails":                 {logState{extends: true}, copyOf(2, maxTails, 1), 2},
		"large tails":                {logState{extends: true}, copyOf(2, 2, full/2), 2},
		"tails with a purge in them": {logState{extends: true, purged: 3}, copyOf(2, maxTails, 1), 0},
		"retention":                  {logState{extends: true, start: 2}, copyOf(3, 1, 1), 2},
		"compaction":                 {logState{extends: true, compacted: true, size: full}, copyOf(3, 0, 0), 0},
		"another history":            {logState{}, copyOf(2, 0, 0), 0},
	} {
		if got := len(c.state.keep(c.objects, full)); got != c.want {
			t.Errorf("%s: %d objects stay, want %d", name, got, c.want)
		}
	}
}
