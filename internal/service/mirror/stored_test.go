package mirror

import (
	"maps"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

const partitionsOfTests = 3

func topicWith(configs map[string]string) *raftmeta.Topic {
	return &raftmeta.Topic{Config: configs, Partitions: make([]raftmeta.Partition, partitionsOfTests)}
}

// applied is what raftmeta.SetTopicConfig does with a transition that a leader has derived from seen.
func applied(configs map[string]string, seen stored, ops transition) map[string]string {
	change := seen.guarded(ops)
	if slices.ContainsFunc(change.Ops, func(op raftmeta.ConfigOp) bool {
		return op.Kind == raftmeta.ConfigExpect && configs[op.Key] != op.Value
	}) {
		return configs
	}
	return change.Applied(configs)
}

// TestStoredText has the text of release 0.4.
func TestStoredText(t *testing.T) {
	s := stored{source: "old", clusterID: "c", topicID: uuid.ID{1}, keep: true, starts: map[int32]int64{0: 0, 1: 5, 2: 1 << 40}}
	configs := applied(nil, stored{}, s.create())
	for _, ops := range []transition{
		markDiverged(2), markDamaged(1), markUnchecked(0), markUnchecked(2), markStale("why"), markMoved("a", "b"), s.markSkipped(1, skip{3, 9, 88}),
	} {
		configs = applied(configs, s, ops)
	}
	want := map[string]string{
		"mirror.source": "old", "mirror.source.cluster.id": "c", "mirror.source.topic.id": "AQAAAAAAAAAAAAAAAAAAAA", "mirror.keep": "true",
		"mirror.source.start.offsets": "1:5,2:1099511627776", "mirror.diverged": "2", "mirror.damaged": "1",
		"mirror.unchecked": "0,2", "mirror.stale": "why", "mirror.moved.groups": "a,b", "mirror.skipped": "1:3:9:88",
	}
	if !maps.Equal(configs, want) {
		t.Errorf("a mirror has %v", configs)
	}
	want = map[string]string{
		"mirror.promoted.from": "old", "mirror.promoted.end.offsets": "0:7", "mirror.source.cluster.id": "c",
		"mirror.source.topic.id": "AQAAAAAAAAAAAAAAAAAAAA", "mirror.moved.groups": "h",
	}
	if got := applied(configs, s, s.promote(map[int32]int64{0: 7, 1: 0}, []string{"h"})); !maps.Equal(got, want) {
		t.Errorf("a promoted topic has %v", got)
	}
}

func TestMalformedStateIsAnError(t *testing.T) {
	for key, values := range map[string][]string{
		"mirror.skipped":              {"1:2", "1:2:3:x", "1:2:3:4:5"},
		"mirror.diverged":             {"x", "1:2", "4294967296", "01"},
		"mirror.source.start.offsets": {"1", "1:"},
		"mirror.source.topic.id":      {"x"},
	} {
		for _, value := range values {
			if err := (catalog{}).checkOrigin(topicWith(map[string]string{key: value})); stateOf(err) != Paused {
				t.Errorf("%s=%s: %v", key, value, err)
			}
		}
	}
}

// TestStoredAgainstAModel applies transitions in any order. The leader of each partition derives its own from the state that it
// saw after its last one, so it may not know of the others', or of a promotion.
func TestStoredAgainstAModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		none := storedIn(topicWith(nil))
		model := storedIn(topicWith(nil))
		model.source, model.clusterID, model.topicID = "old", "c", uuid.ID{1}
		model.keep = rapid.Bool().Draw(t, "keep")
		configs := applied(nil, none, model.create())
		if rapid.Bool().Draw(t, "marked by 0.4") {
			configs = applied(configs, model, markStale(presumedStale))
			model.presumed = true
			model.unchecked = map[int32]bool{0: true, 1: true, 2: true}
		}
		seen := slices.Repeat([]stored{storedIn(topicWith(configs))}, partitionsOfTests)
		ofLeader := func(change func(s stored, p int32) transition, effect func(s stored, p int32)) func(*rapid.T) {
			return func(t *rapid.T) {
				p := rapid.Int32Range(0, partitionsOfTests-1).Draw(t, "partition")
				if seen[p].source == "" {
					return // it has stopped copying
				}
				configs = applied(configs, seen[p], change(seen[p], p))
				if model.source != "" {
					effect(seen[p], p)
				}
				seen[p] = storedIn(topicWith(configs))
			}
		}
		detach := func(from string) {
			model = stored{clusterID: "c", promotedFrom: from, starts: none.starts, promotedEnds: none.promotedEnds, skipped: none.skipped,
				diverged: none.diverged, damaged: none.damaged, unchecked: none.unchecked}
		}
		flagged := map[int32]bool{} // the partitions that are listed in the text, and not only presumed to be
		t.Repeat(map[string]func(*rapid.T){
			"diverge": ofLeader(func(_ stored, p int32) transition { return markDiverged(p) }, func(_ stored, p int32) { model.diverged[p] = true }),
			"damage":  ofLeader(func(_ stored, p int32) transition { return markDamaged(p) }, func(_ stored, p int32) { model.damaged[p] = true }),
			"gap": ofLeader(func(_ stored, p int32) transition { return markUnchecked(p) }, func(_ stored, p int32) {
				model.unchecked[p] = true
				flagged[p] = true
			}),
			"skip": ofLeader(func(s stored, p int32) transition { return s.markSkipped(p, skip{s.skipped[p].total + 1, 2, 3}) },
				func(_ stored, p int32) { model.skipped[p] = skip{model.skipped[p].total + 1, 2, 3} }),
			"check passes": ofLeader(stored.markChecked, func(s stored, p int32) {
				if s.presumed == model.presumed {
					model.presumed = false
					delete(model.unchecked, p)
				}
			}),
			"check fails": ofLeader(func(stored, int32) transition { return markStale("a key") }, func(stored, int32) {
				if model.presumed {
					model.unchecked = maps.Clone(flagged)
				}
				model.stale = "a key"
				model.presumed = false
			}),
			"promote": func(t *rapid.T) {
				if now := storedIn(topicWith(configs)); now.source != "" && rapid.IntRange(0, 4).Draw(t, "now") == 0 {
					configs = applied(configs, now, now.promote(map[int32]int64{1: 4}, []string{"h"}))
					detach("old")
					model.topicID, model.promotedEnds, model.moved = uuid.ID{1}, map[int32]int64{1: 4}, []string{"h"}
				}
			},
			"force or finish": func(t *rapid.T) {
				if rapid.IntRange(0, 4).Draw(t, "now") == 0 {
					configs = applied(configs, storedIn(topicWith(configs)), markCopied())
					detach("")
				}
			},
			"": func(t *rapid.T) {
				if got := storedIn(topicWith(configs)); !reflect.DeepEqual(got, model) {
					t.Fatalf("%v is read as\n%+v, want\n%+v", configs, got, model)
				}
			},
		})
	})
}
