package raftmeta

import (
	"bytes"
	"math"
	"testing"
)

// TestDeletionDropsStagedOffsets has two transactions stage offsets of two groups and two topics, deletes something,
// and commits. Below IntegrityLevel the outcome must stay that of the older releases, which apply the same log.
func TestDeletionDropsStagedOffsets(t *testing.T) {
	a, b := testID(2), testID(3)
	type key struct {
		group string
		topic byte
	}
	all := []key{{"g", 'a'}, {"g", 'b'}, {"gg", 'a'}, {"gg", 'b'}}
	offsets := func(before int64) Command {
		return &DeleteOffsets{CoordEpoch: firstOwner, Tenant: "acme", Group: "g", Offsets: []OffsetKey{{a, 0, before}}}
	}
	for name, c := range map[string]struct {
		deletion    []Command
		left, older string // a mark for each of all that has an offset in the end
	}{
		"offsets":   {[]Command{offsets(math.MaxInt64)}, "-xxx", "xxxx"},
		"an expiry": {[]Command{offsets(1000)}, "xxxx", "xxxx"},
		"a group":   {[]Command{&DeleteGroup{CoordEpoch: firstOwner, Tenant: "acme", ID: "g"}}, "--xx", "xxxx"},
		"a topic": {[]Command{
			&DeleteTopic{ID: a}, &CreateTopic{ID: testID(4), Tenant: "acme", Name: "a", Assignments: [][]int32{{1}}},
		}, "-x-x", "-x-x"},
		"a tenant": {nil, "----", "----"},
	} {
		for level, want := range map[uint16]string{ComparisonLevel: c.older, IntegrityLevel: c.left} {
			im := applyAll(t, worldForFuzzing(), &CreateTopic{ID: b, Tenant: "acme", Name: "b", Assignments: [][]int32{{1}}})
			im.featureLevel = level
			var commits []Command
			for _, id := range []string{"x", "y"} {
				head := TxnRequest{CoordEpoch: firstOwner, Tenant: "acme", ID: id, Producer: NoProducer}
				im = applyAll(t, im, &InitTxn{TxnRequest: head})
				head.Producer = im.Transaction("acme", id).Producer
				im = applyAll(t, im, &EnrolTxn{TxnRequest: head})
				for _, group := range []string{"g", "gg"} {
					commit := CommitOffsets{CoordEpoch: firstOwner, Tenant: "acme", Group: group, Generation: -1,
						Offsets: []CommittedOffset{{TopicID: a, Offset: 9}, {TopicID: b, Offset: 9}}}
					im = applyAll(t, im, &StageOffsets{commit, id, head.Producer, true})
				}
				commits = append(commits, &EndTxn{head, true, false})
			}
			before, state := im, im.appendState(nil)
			im = applyAll(t, im, c.deletion...)
			if c.deletion == nil {
				im = replaceTenant(t, im, "acme", commits[0])
			}
			if !bytes.Equal(before.appendState(nil), state) {
				t.Errorf("%s: the deletion has changed an earlier image", name)
			}
			staged, got := snapshotAndBack(t, im), ""
			for _, commit := range commits {
				im, _, _ = Apply(im, im.Index()+1, 1, commit) // a tenant's transactions are gone
			}
			for i, k := range all {
				topic := map[byte][16]byte{'a': a, 'b': b}[k.topic]
				_, ok := im.Offset("acme", k.group, topic, 0)
				got += map[bool]string{true: "x", false: "-"}[ok]
				if level == IntegrityLevel && staged.OffsetIsStaged("acme", k.group, topic, 0) != (want[i] == 'x') {
					t.Errorf("%s: %+v is staged: %v", name, k, want[i] != 'x')
				}
			}
			if _, exists := im.Group("acme", "g"); got != want || exists != (want[:2] != "--") {
				t.Errorf("%s at level %d: offsets %s, want %s; the group exists: %v", name, level, got, want, exists)
			}
		}
	}
}

// replaceTenant deletes a tenant, applies another command during the deletion, and creates a tenant with the same name.
func replaceTenant(t *testing.T, im *Image, name string, meanwhile Command) *Image {
	t.Helper()
	old, _ := im.Tenant(name)
	im = applyAll(t, im, &PutTenant{Tenant{Name: name, State: TenantDeleting, Revision: old.Revision}}, &RemoveTenant{name}, meanwhile)
	for _, broker := range worldBrokers {
		im = applyAll(t, im, &ConfirmDeletion{testID(2), broker}, &ConfirmDeletion{testID(3), broker})
	}
	for range 4 {
		im = applyAll(t, im, &RemoveTenant{name})
	}
	return applyAll(t, im, &PutTenant{Tenant{Name: name}})
}
