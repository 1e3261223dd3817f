package mirror

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestKilledLeaders kills the leader of partition 0 in Kafka, in Chronik, and in both at once, under interleaved
// transactions. Each time, the mirror must continue before the process is back.
func TestKilledLeaders(t *testing.T) {
	l := newLab(t, newest)
	l.create(l.name, copies)
	l.add()
	var written journal
	var stops []func()
	for _, id := range []string{"a", "b", "c"} {
		stops = append(stops, l.load(franzProducer(l, l.kafka.cluster, l.name+id), id, &written, t.Log))
	}
	awaitProgress := func() {
		l.awaitMore(&written)
		end := l.read(l.kafka.cluster, l.name, uncommitted)[0].End
		l.eventually(func() error {
			return differs("the mirror's end", end, min(end, l.read(l.chronik.cluster, l.name, uncommitted)[0].End))
		})
	}
	for _, kill := range []struct{ kafka, chronik bool }{{false, true}, {true, false}, {true, true}, {false, true}} {
		awaitProgress()
		var restarts []func(context.Context) error
		if kill.chronik {
			partitions, err := l.chronik.Topic(l.ctx, l.name)
			l.must(err)
			node := l.chronik.Node(partitions[0].Leader)
			l.must(node.Kill())
			restarts = append(restarts, node.Start)
		}
		if kill.kafka {
			b := l.kafka.brokers[l.describe(l.name).Partitions[0].Leader-1]
			l.must(b.process.Kill())
			restarts = append(restarts, b.start)
		}
		awaitProgress()
		for _, restart := range restarts {
			l.must(restart(l.ctx))
		}
		l.awaitReplicas()
	}
	for _, stop := range stops {
		stop()
	}
	l.awaitCopy(l.name)
	l.succeeds("status", "--check")
	t.Logf("%d records", len(values(l.read(l.chronik.cluster, l.name, uncommitted))))
}

// TestKilledDuringPromotion kills the node that runs a promotion, and repeats the command.
func TestKilledDuringPromotion(t *testing.T) {
	const topics, groups = 8, 16
	promoted := func(l *lab) int {
		log, _ := os.ReadFile(l.chronik.Node(1).Process().Log())
		return len(regexp.MustCompile("mirror topic promoted.*"+l.name).FindAll(log, -1))
	}
	for _, step := range []struct {
		name    string
		listing int             // the number of the ListOffsets request that begins the step
		reached func(*lab) bool // if set, the request passes, and the kill waits for this
	}{
		{"first check", 1, nil},
		{"second check", listings + 1, nil},
		{"offsets", 2 * listings, func(l *lab) bool {
			offsets, _ := l.chronik.admin.FetchOffsets(l.ctx, l.name+"-0")
			return len(offsets) > 0
		}},
		{"topics", 2 * listings, func(l *lab) bool { return promoted(l) > 0 }},
		{"last check", 2*listings + 1, nil},
	} {
		t.Run(step.name, func(t *testing.T) {
			l := newLab(t, newest)
			var names []string
			for i := range topics {
				names = append(names, fmt.Sprint(l.name, "-", i))
				l.create(names[i], 1)
				l.write(l.kafka.cluster, names[i], records("plain", 1, groups))
			}
			for i := range int64(groups) {
				l.commit(fmt.Sprint(l.name, "-", i), i, names...)
			}
			pattern := l.name + "-.*"
			l.useProxy() // before the copy, because a mirror that is still reconnecting cannot be promoted
			l.succeeds("add", pattern)
			for _, name := range names {
				l.awaitCopy(name)
			}
			began, killed := make(chan struct{}), make(chan struct{})
			l.watch(kmsg.ListOffsets, names[0], func(n int) {
				if n == step.listing {
					close(began)
					if step.reached == nil {
						<-killed
					}
				}
			})

			promote := l.command("promote", pattern, "--yes")
			promote.Stderr = t.Output()
			l.must(promote.Start())
			select {
			case <-began:
			case <-time.After(timeout):
				t.Fatal("the promotion did not reach the step")
			}
			for giveUp := time.Now().Add(timeout); step.reached != nil && !step.reached(l); {
				if time.Now().After(giveUp) {
					t.Fatal("the promotion ended before the step:", promote.Wait())
				}
			}
			l.must(l.chronik.Node(1).Kill())
			close(killed)
			t.Logf("%d of %d topics were promoted, and the command ended with: %v", promoted(l), topics, promote.Wait())
			l.must(l.chronik.Node(1).Start(l.ctx))
			l.eventually(func() error {
				if expect(l.command("promote", pattern, "--yes"), 0, "Promoted") == nil {
					return nil
				}
				return expect(l.command("promote", pattern, "--yes"), 1, "promoted already")
			})

			for _, name := range names {
				l.awaitCopy(name)
				l.write(l.chronik.cluster, name, records("local", 1, 1))
			}
			for i := range groups {
				group := fmt.Sprint(l.name, "-", i)
				l.eventually(func() error {
					want, kafkaError := l.kafka.admin.FetchOffsets(l.ctx, group)
					got, err := l.chronik.admin.FetchOffsets(l.ctx, group)
					return errors.Join(kafkaError, err, differs("topics of "+group, topics, len(got)), differs(group, withoutIDs(want), withoutIDs(got)))
				})
			}
			l.awaitReplicas()
		})
	}
}

// withoutIDs drops the topic ids, which differ between the clusters.
func withoutIDs(responses kadm.OffsetResponses) (offsets []kadm.Offset) {
	for _, r := range responses.Sorted() {
		r.TopicID = kadm.TopicID{}
		offsets = append(offsets, r.Offset)
	}
	return offsets
}
