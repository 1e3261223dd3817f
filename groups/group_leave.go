package groups

import "time"

// leaveEvent is a LeaveGroup.
type leaveEvent struct {
	LeaveRequest
	reply func(LeaveReply)
}

func (e *leaveEvent) refuse(err error, fx *effects) {
	fx.replies = append(fx.replies, func() { e.reply(LeaveReply{Err: err}) })
}

func (e *leaveEvent) apply(g *group, now time.Time, fx *effects) {
	r := leaveReply(e.LeaveRequest, func(m LeaveMember) error { return g.leave(now, m, fx) })
	if g.consumers != nil {
		g.consumers.answerOnceSaved(e, func() { e.reply(r) })
		return
	}
	fx.replies = append(fx.replies, func() { e.reply(r) })
}

// leaveReply calls leave for each member. Before version 3, the single member's error is the request's error.
func leaveReply(req LeaveRequest, leave func(LeaveMember) error) LeaveReply {
	var r LeaveReply
	for _, m := range req.Members {
		err := leave(m)
		r.Members = append(r.Members, LeaveMemberReply{LeaveMember: m, Err: err})
		if req.Version < 3 {
			r.Err = err
		}
	}
	return r
}

// leave removes one member. An administrator can remove a static member by its instance ID alone.
func (g *group) leave(now time.Time, who LeaveMember, fx *effects) error {
	if _, ok := g.pending[who.MemberID]; ok {
		delete(g.pending, who.MemberID)
		g.advanceRound(now, fx)
		return nil
	}
	if g.consumers != nil {
		return g.consumers.leave(who, fx)
	}
	what := "a member left"
	if who.MemberID == "" && who.InstanceID != "" {
		what = "a static member was removed by its instance id"
		if owner := g.statics[who.InstanceID]; owner != nil {
			who.MemberID = owner.id
		}
	}
	if err := g.check(who.MemberID, who.InstanceID); err != nil {
		return err
	}
	m := g.members[who.MemberID]
	g.remove(now, m, m.because(what, who.Reason), fx)
	return nil
}

// deleteEvent permanently removes an Empty group, because of DeleteGroups or because it expired.
type deleteEvent struct {
	ifNoOffsets bool // the group has expired, so keep it if it has gained offsets since
	reply       func(error)
}

func (e *deleteEvent) refuse(err error, fx *effects) { fx.answer(e.reply, err) }

func (e *deleteEvent) apply(g *group, now time.Time, fx *effects) {
	// A commit in flight would outlive the group that it belongs to, so it counts as a member.
	if g.state != Empty || g.commits > 0 {
		e.refuse(errNonEmptyGroup, fx)
		return
	}
	if g.saved < 0 && g.floor == 0 { // only member IDs were issued, and the group was never saved
		g.state = Dead
		fx.answer(e.reply, nil)
		return
	}
	g.start(&operation{kind: opDeleteGroup, ifNoOffsets: e.ifNoOffsets, finish: func(_ time.Time, err error, fx *effects) {
		if err == nil {
			g.state = Dead
		}
		fx.answer(e.reply, clientError(err))
	}}, fx)
}
