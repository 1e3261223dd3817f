package raftmeta

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func exampleConsumer(id string, epoch int32) Consumer {
	return Consumer{
		id,
		ConsumerProfile{"i", "rack", "c", "/h", epoch, []string{"a", "b"}, "c.*", "range", 2, []GroupProtocol{{"range", []byte{1}}}},
		ConsumerState{epoch, 1, false, []HeldPartition{{TopicPartition{testID(4), 0}, 1, true}, {TopicPartition{testID(4), 1}, epoch, false}}},
		[]TopicPartition{{testID(4), 1}, {testID(5), epoch}},
	}
}

func exampleConsumerChange() Command {
	return &AlterConsumerGroup{
		7, "tenant", "group", 9, 4, 3, 1 << 60, "uniform", -1, true, []Pattern{{"c.*", []string{"cc"}}}, []string{"gone"},
		[]ConsumerChange{{AllParts, exampleConsumer("m", 3)}, {StatePart, Consumer{ID: "n", ConsumerState: ConsumerState{Away: true}}}}, false,
	}
}

func copyParts(to *Consumer, from Consumer, parts ConsumerParts) {
	to.ID = from.ID
	if parts&ProfilePart != 0 {
		to.ConsumerProfile = from.ConsumerProfile
	}
	if parts&StatePart != 0 {
		to.ConsumerState = from.ConsumerState
	}
	if parts&TargetPart != 0 {
		to.Target = from.Target
	}
}

func drawConsumerChange(t *rapid.T, im *Image) Command {
	key, ids := drawFrom(t, []GroupKey{{ID: "g"}, drawGroupKey(t)}), []string{"m1", "m2", "m3"}
	x := &AlterConsumerGroup{CoordEpoch: drawCoordEpoch(t, im, key), Tenant: key.Tenant, ID: key.ID, Epoch: drawFrom(t, []int32{2, 3}), TargetEpoch: 2}
	if g, ok := im.Group(key.Tenant, key.ID); ok && g.Consumer != nil {
		x.Revision = g.Consumer.Revision - drawFrom(t, []uint64{0, 0, 1})
	}
	x.SetPatterns = rapid.Bool().Draw(t, "patterns")
	if x.SetPatterns {
		x.Patterns = []Pattern{{drawFrom(t, ids), ids}}
	}
	x.Remove = drawFrom(t, [][]string{nil, {"m2"}, ids})
	for range rapid.IntRange(0, 3).Draw(t, "changes") {
		change := ConsumerChange{Parts: drawFrom(t, []ConsumerParts{AllParts, AllParts, AllParts, ProfilePart, StatePart, TargetPart})}
		copyParts(&change.Consumer, exampleConsumer(drawFrom(t, ids), drawFrom(t, []int32{1, 2})), change.Parts)
		x.Put = append(x.Put, change)
	}
	return x
}

func (w *twin) followConsumers(x *AlterConsumerGroup) {
	key, members := GroupKey{x.Tenant, x.ID}, map[string]Consumer{}
	next := &ConsumerGroup{Revision: 1, TargetEpoch: x.TargetEpoch}
	if old := w.groups[key].Consumer; old != nil {
		next.Revision, next.Patterns = old.Revision+1, old.Patterns
		for _, m := range old.Members {
			if !slices.Contains(x.Remove, m.ID) {
				members[m.ID] = *m
			}
		}
	}
	if x.SetPatterns {
		next.Patterns = x.Patterns
	}
	for _, change := range x.Put {
		m := members[change.ID]
		copyParts(&m, change.Consumer, change.Parts)
		members[m.ID] = m
	}
	for _, id := range slices.Sorted(maps.Keys(members)) {
		next.Members = append(next.Members, new(members[id]))
	}
	w.groups[key] = Group{Tenant: x.Tenant, ID: x.ID, Generation: x.Epoch, ProtocolType: "consumer", Consumer: next}
}

func TestAnOldEpochCommitsWhatItStillHolds(t *testing.T) {
	g := ConsumerGroup{TargetEpoch: 5, Members: []*Consumer{new(exampleConsumer("m", 3))}} // has 0 since epoch 1, and 1 since 3
	for _, c := range []struct {
		member           string
		epoch, partition int32
		want             error
	}{
		{"m", 3, 9, nil}, {"m", 5, 1, nil}, {"m", 1, 0, nil}, {"n", 3, 0, ErrUnknownMember},
		{"m", 6, 0, ErrIllegalGeneration}, {"m", 2, 1, ErrIllegalGeneration}, {"m", 2, 9, ErrIllegalGeneration},
	} {
		offsets := []CommittedOffset{{TopicID: testID(4)}, {TopicID: testID(4), Partition: c.partition}}
		if err := g.checkCommit(&CommitOffsets{MemberID: c.member, Generation: c.epoch, Offsets: offsets}); err != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
