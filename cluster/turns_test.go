package cluster

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

func TestWhoIsNeeded(t *testing.T) {
	type ids = []int32
	three := Votes{Up: ids{1, 2, 3}, Wanted: 3}
	for name, c := range map[string]struct {
		replicas, isr ids
		min           string
		votes         Votes
		want          ids
	}{
		"all in sync":             {ids{1, 2, 3}, ids{1, 2, 3}, "2", three, nil},
		"one lags":                {ids{1, 2, 3}, ids{1, 3}, "2", three, ids{1, 3}},
		"one lags, one will do":   {ids{1, 2, 3}, ids{1, 3}, "1", three, nil},
		"the last one in sync":    {ids{1, 2}, ids{1}, "1", three, ids{1}},
		"no other replica":        {ids{1}, ids{1}, "2", three, nil},
		"as good as it gets":      {ids{1, 2, 3}, ids{1, 2, 3}, "3", three, nil},
		"a voter of three away":   {ids{1}, ids{1}, "1", Votes{Up: ids{1, 2}, Away: ids{3}, Wanted: 3}, ids{1, 2}},
		"a voter of five away":    {ids{1}, ids{1}, "1", Votes{Up: ids{1, 2, 3, 4}, Away: ids{5}, Wanted: 5}, nil},
		"a vote is still to come": {ids{1}, ids{1}, "1", Votes{Up: ids{1, 2}, Waiting: ids{3}, Wanted: 3}, ids{1, 2}},
		"the only voter":          {ids{1}, ids{1}, "1", Votes{Up: ids{1}, Wanted: 1}, nil},
	} {
		x, id := newTable(t), newID(t)
		x.active(1, 2, 3)
		x.do(&raftmeta.CreateTopic{ID: id, Name: "t", Assignments: []ids{c.replicas}, Config: map[string]string{"min.insync.replicas": c.min}})
		x.join(id, 0, c.isr...)
		if needed := Needed(x.image(), c.votes); !slices.Equal(slices.Sorted(maps.Keys(needed)), c.want) {
			t.Errorf("%s: needed are %v, want %v", name, needed, c.want)
		}
	}
}

func TestTurnsComeOneAtATime(t *testing.T) {
	s := newScript(t)
	s.active(1, 2, 3)
	s.topic("t", []int32{1, 2})
	asks := func(in *sound) { in.wantShutdown, in.patient = true, true }
	look := func() {
		s.after(turnPoll)
		s.live.giveTurn(s.image(), func() Votes { return Votes{} }, s.now)
	}
	s.beat(1, asks)
	s.beat(2, asks)
	look()
	s.expect("") // for all that this controller knows, 3 is dead
	s.beat(3)
	look()
	look() // the first stop is not applied yet
	s.expect("1 BeginShutdown stopping")
	look()
	s.expect("")
	if j := s.beat(2, asks); j.shouldShutdown {
		t.Error("the last replica in sync is let go")
	}
	s.listen(100 * time.Millisecond)
	s.beat(2, wantShutdown) // its time is over
	s.expect("2 BeginShutdown stopping")
}
