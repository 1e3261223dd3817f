package groups

import (
	"slices"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/raftmeta"
)

// doubts is what the world knows of saves whose outcome the group does not learn.
type doubts struct {
	history []*raftmeta.Group // everything that ever was saved
	late    []sentSave        // may yet arrive
	sent    int               // how many saves were sent
	kept    int               // which of them is what is saved, counted from 1
	floor   int32             // what the shell remembers for a group out of memory
	behind  bool              // one has arrived of which the group in memory knows nothing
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

// send gives the save in flight its turn. A group has one in flight at a time, so that counting them when
// they end counts them in the order in which they were sent.
func (w *world) send(op *operation) sentSave {
	w.doubts.sent++
	return sentSave{op.group, w.doubts.sent}
}

// keep is the store taking a save.
func (w *world) keep(s sentSave) {
	g := s.group
	if w.saved != nil && g.Generation < w.saved.Generation {
		w.t.Fatalf("saved generation %d after %d", g.Generation, w.saved.Generation)
	}
	w.saved, w.doubts.kept, w.doubts.behind = g, s.turn, false
	w.doubts.history = append(w.doubts.history, g)
}

// lose ends the save in flight with an unknown outcome: it has arrived, or will, or never does.
func (w *world) lose(t *rapid.T) {
	op := w.g.op
	if op == nil || op.kind != opSave {
		return
	}
	w.part(t, op)
	if !op.leavesDoubt(raftmeta.ErrOutcomeUnknown) {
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

// putDown takes the group out of memory within its epoch, and back.
func (w *world) putDown() {
	w.doubts.floor = max(w.doubts.floor, w.g.inDoubt())
	w.closeGroup()
	w.reload()
}

// regain puts the shard down and takes it up again.
func (w *world) regain(t *rapid.T) {
	if rapid.IntRange(0, 4).Draw(t, "really") > 0 {
		return
	}
	if op := w.g.op; op != nil && op.kind == opSave {
		w.part(t, op)
	}
	w.putDown()
}

// reload makes the group of what is saved.
func (w *world) reload() {
	w.commits, w.top, w.doubts.behind = 0, 0, false
	w.g = newGroup("", "g")
	if w.saved != nil {
		w.g, w.top = restoreGroup(w.saved, w.now), w.saved.Generation
	}
	w.g.floor = w.doubts.floor
}

// arrive lets a late save reach the store, which takes it unless it has a higher generation. It must not
// undo one that was sent after it.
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
