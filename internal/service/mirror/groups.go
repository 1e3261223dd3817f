package mirror

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/raftmeta"
)

// MoveRequest copies the offsets of a stopped group from a source.
type MoveRequest struct {
	Tenant    string `json:"tenant"`
	Source    string `json:"source"`
	Group     string `json:"group"`
	Overwrite bool   `json:"overwrite"` // replace other offsets that the group has here
}

// MoveResult lists what was copied.
type MoveResult struct {
	Offsets     []MovedOffset `json:"offsets"`
	Kept        []string      `json:"kept"`         // topics in which the group keeps the offsets that it has here
	NotMirrored []string      `json:"not_mirrored"` // topics of the group, whose offsets were not copied
	Warnings    []string      `json:"warnings,omitempty"`
}

// MovedOffset is a committed offset.
type MovedOffset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

// catchUpWait is how long MoveGroup waits for the mirror to reach the group's offsets.
const catchUpWait = 15 * time.Second

// MoveGroup commits a group's offsets here, once the records before them have been copied. The group must have no
// members in either cluster.
func (n *Node) MoveGroup(ctx context.Context, req MoveRequest) (result MoveResult, _ error) {
	topics, _, err := n.begin(ctx, Selection{req.Tenant, req.Source, ".*"})
	if err != nil {
		return result, err
	}
	r, err := n.open(req.Source)
	if err != nil {
		return result, err
	}
	defer r.Close()
	committed, err := r.stoppedGroup(ctx, req.Group)
	if err != nil {
		return result, err
	}
	found, err := r.describe(ctx, namesOf(topics))
	if err != nil {
		return result, err
	}
	for _, t := range topics { // the source silently omits the offsets in a topic that its user may not describe
		if err := found.checkOrigin(t); err != nil && (committed[t.Name] != nil || stateOf(err) == Permission) {
			return result, reject("topic %s: %v", t.Name, err)
		}
		if err := checkNoTrial(n.o.Meta.Image(), t, req.Group, committed); err != nil {
			return result, err
		}
	}
	if r.unstable(ctx, []string{req.Group}, topics) != nil {
		return result, reject("cannot read the offsets of group %s at the source, where a transaction may still be committing them", req.Group)
	}
	topics = slices.DeleteFunc(topics, func(t *raftmeta.Topic) bool { return committed[t.Name] == nil })
	mirrored := namesOf(topics)
	result.NotMirrored = slices.DeleteFunc(slices.Sorted(maps.Keys(committed)), func(name string) bool { return slices.Contains(mirrored, name) })
	if len(topics) == 0 {
		return result, reject("group %s has no offsets in topics that are mirrored from %s; it has offsets in %v", req.Group, req.Source, result.NotMirrored)
	}
	topics, result.Kept, err = unmoved(n.o.Meta.Image(), req, topics, committed)
	if err != nil {
		return result, err
	}
	here := slices.Collect(n.o.Meta.Image().Offsets(req.Tenant, req.Group))
	quietUntil := n.o.Now().Add(n.quietTime()) // a consumer that assigns its partitions is not a member, but it commits
	status, err := n.awaitOffsets(ctx, topics, committed)
	if err != nil {
		return result, err
	}
	starts, _ := found.list(ctx, r, logStart) // afterward, because the starts here follow them
	var offsets []raftmeta.CommittedOffset
	for i, t := range topics {
		for _, o := range offsetsIn(t, committed) {
			if err := checkRetained(req.Group, status[i], o.Partition, o.Offset, starts); err != nil {
				return result, err
			}
			offsets = append(offsets, o)
			result.Offsets = append(result.Offsets, MovedOffset{t.Name, o.Partition, o.Offset})
		}
	}
	if err := deadline.Sleep(ctx, quietUntil.Sub(n.o.Now())); err != nil {
		return result, err
	}
	if again, err := r.stoppedGroup(ctx, req.Group); err != nil || !reflect.DeepEqual(again, committed) {
		return result, cmp.Or(err, reject("group %s is still committing offsets at the source: stop its consumers first", req.Group))
	}
	if !slices.Equal(here, slices.Collect(n.o.Meta.Image().Offsets(req.Tenant, req.Group))) {
		return result, reject("group %s has just committed offsets in this cluster: stop its consumers first", req.Group)
	}
	result.Warnings = warnOfUncommitted(n.o.Meta.Image(), req.Group, topics, committed)
	err = n.commit(ctx, req.Tenant, req.Group, offsets)
	if errors.Is(err, errHasMembers) {
		err = reject("group %s has members in this cluster: stop them first", req.Group)
	}
	for i := 0; err == nil && i < len(topics); i++ {
		err = n.apply(ctx, topics[i], markMoved(moveHash(req.Group, nil), moveHash(req.Group, committed[topics[i].Name])))
	}
	return result, err
}

// warnOfUncommitted names the partitions in which a group will have no offset, of the topics in which it has some at the source.
func warnOfUncommitted(img *raftmeta.Image, group string, topics []*raftmeta.Topic, committed kadm.Offsets) []string {
	var names []string
	for _, t := range topics {
		for number := range int32(len(t.Partitions)) {
			_, here := img.Offset(t.Tenant, group, t.ID, number)
			if _, there := committed[t.Name][number]; !here && !there && committed[t.Name] != nil {
				names = append(names, fmt.Sprintf("%s:%d", t.Name, number))
			}
		}
	}
	if names == nil {
		return nil
	}
	return []string{fmt.Sprintf("group %s has no offset in %s; with auto.offset.reset=latest, its consumers skip what was written there "+
		"since they stopped, unless you set one with `chronik group reset`", group, strings.Join(shorten(names), ", "))}
}

// moveHash stands for a group and its offsets in stored.moved, because an id can be long and have commas.
func moveHash(group string, offsets map[int32]kadm.Offset) string {
	text := fmt.Appendf(nil, "%q", group)
	for _, number := range slices.Sorted(maps.Keys(offsets)) {
		text = fmt.Appendf(text, " %d:%d", number, offsets[number].At)
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// wasMoved reports whether MoveGroup has copied these offsets of a group, or with nil, any.
func wasMoved(t *raftmeta.Topic, group string, offsets map[int32]kadm.Offset) bool {
	return slices.Contains(storedIn(t).moved, moveHash(group, offsets))
}

// checkNoTrial rejects a group that has not moved yet, but has an offset here in a partition where it has none at the
// source. No copy would replace that offset, so the group would skip the records before it.
func checkNoTrial(img *raftmeta.Image, t *raftmeta.Topic, group string, committed kadm.Offsets) error {
	for number := range int32(len(t.Partitions)) {
		_, here := img.Offset(t.Tenant, group, t.ID, number)
		if _, there := committed[t.Name][number]; here && !there {
			// MoveGroup checks a topic in which the group has no offsets at the source, but does not mark it.
			if wasMoved(t, group, nil) || (committed[t.Name] == nil && wasMovedInAny(img, t.Tenant, group, committed)) {
				return nil
			}
			return reject("group %s has an offset in %s:%d here, and none at the source; if the group has moved, delete it at the source, "+
				"and if that offset is from a trial, delete the group here with `chronik group delete`", group, t.Name, number)
		}
	}
	return nil
}

func wasMovedInAny(img *raftmeta.Image, tenant, group string, committed kadm.Offsets) bool {
	for name := range committed {
		if t, ok := img.Topic(tenant, name); ok && wasMoved(t, group, nil) {
			return true
		}
	}
	return false
}

// unmoved drops the topics in which the group has other offsets here, as it does after it has moved with some topics and
// read on. It is an error if no topic is left.
func unmoved(img *raftmeta.Image, req MoveRequest, topics []*raftmeta.Topic, committed kadm.Offsets) (_ []*raftmeta.Topic, kept []string, _ error) {
	kept = []string{}
	var conflict error
	topics = slices.DeleteFunc(topics, func(t *raftmeta.Topic) bool {
		for _, o := range offsetsIn(t, committed) {
			if here, ok := img.Offset(req.Tenant, req.Group, t.ID, o.Partition); ok && here.Offset != o.Offset && !req.Overwrite {
				kept, conflict = append(kept, t.Name), reject("group %s has offset %d in %s:%d here, and %d at the source; "+
					"if it has moved already, leave them; to replace its offsets, add --overwrite", req.Group, here.Offset, t.Name, o.Partition, o.Offset)
				return true
			}
		}
		return false
	})
	isNew := func(t *raftmeta.Topic) bool {
		_, moved := img.Offset(req.Tenant, req.Group, t.ID, offsetsIn(t, committed)[0].Partition)
		return !moved
	}
	if conflict != nil && !slices.ContainsFunc(topics, isNew) {
		return nil, kept, conflict
	}
	return topics, kept, nil
}

// validOffsets returns the offsets that a group has committed, from the result of a request for them.
func validOffsets(responses kadm.OffsetResponses, err error) (kadm.Offsets, error) {
	return responses.Offsets(), cmp.Or(err, responses.Error())
}

// offsetsIn converts offsets for a commit here. It drops their leader epochs, which belong to the other cluster.
func offsetsIn(t *raftmeta.Topic, committed kadm.Offsets) (offsets []raftmeta.CommittedOffset) {
	for _, number := range slices.Sorted(maps.Keys(committed[t.Name])) {
		o := committed[t.Name][number]
		offsets = append(offsets, raftmeta.CommittedOffset{TopicID: t.ID, Partition: number, Offset: o.At, LeaderEpoch: -1, Metadata: o.Metadata})
	}
	return offsets
}

// isActive uses the state in ListGroups, the only request that covers groups of all protocols.
func isActive(g kadm.ListedGroup) bool { return g.State != "Empty" && g.State != "Dead" }

// stoppedGroup returns the offsets of a group that has no members, after any transaction on them has ended.
func (r remote) stoppedGroup(ctx context.Context, group string) (kadm.Offsets, error) {
	ctx, cancel := context.WithTimeout(ctx, requestWait)
	defer cancel()
	adm := kadm.NewClient(r.Client)
	listed, err := adm.ListGroups(ctx)
	if err != nil {
		return nil, reject("cannot list the groups at the source: %v", err)
	}
	g, ok := listed[group]
	if !ok {
		return nil, reject("the source does not list group %s: it does not exist, the source's user lacks the permission Describe on it, "+
			"or the broker that coordinates it is down", group)
	}
	if g.ProtocolType == raftmeta.ShareProtocolType {
		return nil, reject("group %s is a share group, whose start offsets `chronik mirror promote` copies", group)
	}
	if isActive(g) {
		return nil, reject("group %s has members at the source (state %s): stop them first. "+
			"A member that did not leave counts until its session times out", group, g.State)
	}
	offsets, err := validOffsets(adm.FetchOffsets(kadm.RequireStable(ctx), group))
	if err != nil {
		return nil, reject("cannot read the offsets of group %s at the source: %v", group, err)
	}
	return offsets, nil
}

// awaitOffsets waits until the high watermarks have reached the offsets, in logs that are known to match the source's. It
// returns the status that showed it.
func (n *Node) awaitOffsets(ctx context.Context, topics []*raftmeta.Topic, committed kadm.Offsets) ([]Topic, error) {
	giveUp := n.o.Now().Add(catchUpWait)
	for {
		status := n.Describe(ctx, n.current(topics))
		final, err := firstUnreached(status, committed)
		if err == nil || final || n.o.Now().After(giveUp) || deadline.Sleep(ctx, firstRetry) != nil {
			return status, err
		}
	}
}

// firstUnreached returns an error for an offset that cannot be committed yet, or with final, that never can.
func firstUnreached(topics []Topic, committed kadm.Offsets) (final bool, _ error) {
	for _, t := range topics {
		for number, o := range committed[t.Name] {
			if number < 0 || int(number) >= len(t.Partitions) {
				return false, reject("%s:%d is not mirrored yet; see `chronik mirror status`", t.Name, number)
			}
			switch p := t.Partitions[number]; {
			case p.State != Copying && p.State != Paused:
				return p.State == Diverged, reject("%s:%d is in state %s; see `chronik mirror status`", t.Name, number, p.State)
			case p.Damage != "":
				return true, reject("%s:%d is damaged here; see `chronik mirror status`", t.Name, number)
			case p.Lag == 0 && p.HighWatermark < o.At:
				return false, reject("the group is at offset %d in %s:%d, but that ends at %d; reset the group at the source",
					o.At, t.Name, number, p.HighWatermark)
			case p.HighWatermark < o.At:
				return false, reject("%s:%d is copied up to offset %d, and the group is at %d; repeat the command when the mirror has caught up",
					t.Name, number, p.HighWatermark, o.At)
			}
		}
	}
	return false, nil
}

// current replaces topics by their newest state. A deleted one stays as it was.
func (n *Node) current(topics []*raftmeta.Topic) []*raftmeta.Topic {
	img, newest := n.o.Meta.Image(), slices.Clone(topics)
	for i, old := range topics {
		if t, ok := img.TopicByID(old.ID); ok {
			newest[i] = t
		}
	}
	return newest
}
