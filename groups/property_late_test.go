package groups

import (
	"slices"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/raftmeta"
)

// doubts tracks the saves whose outcome the group does not learn.
type doubts struct {
	history []*raftmeta.Group // everything that ever was saved
	late    []sentSave        // may yet arrive
	sent    int               // how many saves were sent
	kept    int               // the index of the current saved state, from 1
	floor   int32             // what the shell remembers for a group out of memory
	behind  bool              // a save has arrived that the group in memory does not know of
}

type sentSave struct {
	group *raftmeta.Group
	turn  int // among the saves sent, counted from 1
}

// durable reports whether a member's assignment was saved at some time.
func (d *doubts) durable(generation int32, id, assignment string) bool {
	return slices.ContainsFunc(d.history, func(g *raftmeta.Group) bool {
		return g.Generation == generation && slices.ContainsFunc(g.Members, func(m raftmeta.GroupMember) bool {
			return m.ID == id && string(m.Assignment) == assignment
		})
	})
}

// send numbers the save in flight. A group has one save in flight at a time, so numbering them when they end gives the
// order in which they were sent.
func (w *world) send(op *operation) sentSave {
	w.doubts.sent++
	return sentSave{op.group, w.doubts.sent}
}

// keep applies a save to the store.
func (w *world) keep(s sentSave) {
	g := s.group
	if w.saved != nil && g.Generation < w.saved.Generation {
		w.t.Fatalf("saved generation %d after %d", g.Generation, w.saved.Generation)
	}
	w.saved, w.doubts.kept, w.doubts.behind = g, s.turn, false
	w.doubts.history = append(w.doubts.history, g)
}

// lose ends the save in flight with an unknown outcome. It has arrived, will arrive later, or never does.
func (w *world) lose(t *rapid.T) {
	op := w.g.op
	if op == nil || op.kind != opSave {
		return
	}
	w.part(t, op)
	if !op.outcomeUnknown(raftmeta.ErrOutcomeUnknown) {
		w.step(func(fx *effects) { w.g.endOperation(w.now, raftmeta.ErrOutcomeUnknown, fx) })
		w.reborn()
		return
	}
	w.putDown()
}

// part decides whether an abandoned save is applied now or arrives late.
func (w *world) part(t *rapid.T, op *operation) {
	if s := w.send(op); rapid.Bool().Draw(t, "arrived") {
		w.keep(s)
	} else {
		w.doubts.late = append(w.doubts.late, s)
	}
}

// putDown evicts the group from memory and reloads it, within its epoch.
func (w *world) putDown() {
	w.doubts.floor = max(w.doubts.floor, w.g.uncertainGeneration())
	w.closeGroup()
	w.reload()
}

// regain drops the shard and acquires it again.
func (w *world) regain(t *rapid.T) {
	if rapid.IntRange(0, 4).Draw(t, "really") > 0 {
		return
	}
	if op := w.g.op; op != nil && op.kind == opSave {
		w.part(t, op)
	}
	w.putDown()
}

// reload loads the group from its saved state.
func (w *world) reload() {
	w.commits, w.top, w.doubts.behind = 0, 0, false
	w.g = newGroup("", "g")
	if w.saved != nil {
		w.g, w.top = restoreGroup(w.saved, w.now), w.saved.Generation
	}
	w.g.floor = w.doubts.floor
}

// arrive delivers a late save to the store, which accepts it unless it already has a higher generation. The save must
// not undo a later one.
func (w *world) arrive(*rapid.T) {
	if len(w.doubts.late) == 0 {
		return
	}
	s := w.doubts.late[0]
	w.doubts.late = w.doubts.late[1:]
	if w.saved != nil && s.group.Generation < w.saved.Generation {
		return
	}
	if s.turn < w.doubts.kept && !cmp.Equal(w.saved, s.group) {
		w.t.Fatalf("a late save undoes another\nsaved: %+v\nlate:  %+v", w.saved, s.group)
	}
	w.keep(s)
	w.doubts.behind = true
}
