package groups

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// drawAssignment generates topics, and previous targets with partitions that are deleted or no longer subscribed.
func drawAssignment(t *rapid.T, equal bool) (topics []wantedTopic, former [][]partition) {
	former = make([][]partition, rapid.IntRange(1, 9).Draw(t, "members"))
	for i := range rapid.IntRange(1, 5).Draw(t, "topics") {
		topic := wantedTopic{id: uuid.ID{byte(i + 1)}, partitions: rapid.Int32Range(1, 20).Draw(t, "partitions")}
		for m := range former {
			if equal || rapid.Bool().Draw(t, "subscribes") {
				topic.subscribers = append(topic.subscribers, m)
			}
		}
		for p := range topic.partitions {
			if m := rapid.IntRange(-1, len(former)-1).Draw(t, "had"); m >= 0 {
				former[m] = append(former[m], partition{TopicID: topic.id, Partition: p})
			}
		}
		if len(topic.subscribers) > 0 {
			topics = append(topics, topic)
		}
	}
	return topics, former
}

// dealtOnce checks that each partition is assigned to exactly one of its subscribers, and that nothing else is
// assigned.
func dealtOnce(t *rapid.T, topics []wantedTopic, targets [][]partition) map[partition]int {
	owner, left := map[partition]int{}, 0
	for m, target := range targets {
		left += len(target)
		for _, p := range target {
			owner[p] = m
		}
	}
	for _, topic := range topics {
		for p := range topic.partitions {
			left--
			if m, ok := owner[partition{TopicID: topic.id, Partition: p}]; !ok || !slices.Contains(topic.subscribers, m) {
				t.Fatalf("partition %d of %v has no subscriber: %v", p, topic, targets)
			}
		}
	}
	if left != 0 {
		t.Fatalf("%d partitions too many: %v", left, targets)
	}
	return owner
}

func keptOf(former [][]partition, owner map[partition]int) (kept int) {
	for m, target := range former {
		for _, p := range target {
			if now, ok := owner[p]; ok && now == m {
				kept++
			}
		}
	}
	return kept
}

func TestUniformIsBalancedAndSticky(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		equal := rapid.Bool().Draw(t, "equal subscriptions")
		topics, former := drawAssignment(t, equal)
		targets := assignUniformly(topics, former)
		owner := dealtOnce(t, topics, targets)
		for _, topic := range topics {
			for p := range topic.partitions {
				m := owner[partition{TopicID: topic.id, Partition: p}]
				if slices.ContainsFunc(topic.subscribers, func(other int) bool { return len(targets[other])+1 < len(targets[m]) }) {
					t.Fatalf("member %d could give away partition %d of %v: %v", m, p, topic, targets)
				}
			}
		}
		if keptOf(assignUniformly(topics, targets), owner) != len(owner) {
			t.Fatalf("partitions move although nothing has changed")
		}
		most, above, quota := 0, 0, len(owner)/len(former)
		for _, target := range former {
			most += min(len(target), quota)
			above += min(max(len(target)-quota, 0), 1)
		}
		most += min(above, len(owner)%len(former))
		if equal && keptOf(former, owner) != most {
			t.Fatalf("%d partitions stay, and %d could", keptOf(former, owner), most)
		}
	})
}

func TestRangesFollowEachOther(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		topics, former := drawAssignment(t, false)
		owner := dealtOnce(t, topics, assignRanges(topics, former))
		for _, topic := range topics {
			var want []int
			for p := range int(topic.partitions) {
				want = append(want, topic.subscribers[p%len(topic.subscribers)])
			}
			slices.Sort(want)
			for p, m := range want {
				if got := owner[partition{TopicID: topic.id, Partition: int32(p)}]; got != m {
					t.Fatalf("partition %d of %v is with member %d, want %d", p, topic, got, m)
				}
			}
		}
	})
}

// BenchmarkUniform adds one member to a group of 1,000, with 100 topics of 100 partitions.
func BenchmarkUniform(b *testing.B) {
	topicsFor := func(members int) (topics []wantedTopic) {
		all := make([]int, members)
		for m := range all {
			all[m] = m
		}
		for i := range 100 {
			topics = append(topics, wantedTopic{uuid.ID{byte(i + 1)}, 100, all})
		}
		return topics
	}
	topics, former := topicsFor(1001), assignUniformly(topicsFor(1000), make([][]partition, 1001))
	for b.Loop() {
		assignUniformly(topics, former)
	}
}
