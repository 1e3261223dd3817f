package queues

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestQueueAfterClusterRecover recovers from one survivor that lacks the newest records, so new records reuse offsets that
// the group has accepted. The survivor's metadata either lacks those accepts too, or has them.
func TestQueueAfterClusterRecover(t *testing.T) {
	for name, wasDown := range map[string]bool{"the survivor was down": true, "the survivor has lost its newest records": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startSite(t, t.TempDir())
			survivor := s.Node(1)
			s.administer("topic create jobs --partitions 1 -c flush.mode=os -c min.insync.replicas=1")
			s.eventually(func() error {
				return fleet.AlterGroup(s.bounded(), s.client(), "workers", "share.auto.offset.reset=earliest", "share.retry.backoff.ms=600000")
			})
			s.produce("jobs", jobs("kept", 100)...)
			s.work(jobs("kept", 100), "kept-40")
			s.awaitLag("workers", 1)
			s.awaitApplied(survivor)
			segment := filepath.Join(survivor.PartitionDir("jobs", 0), "00000000000000000000.log")
			kept, err := os.Stat(segment)
			testutil.Must(t, err)
			if wasDown {
				testutil.Must(t, survivor.Kill())
			}
			s.produce("jobs", jobs("lost", 100)...)
			s.work(jobs("lost", 100), "")
			s.awaitLag("workers", 1)
			if !wasDown {
				s.awaitApplied(survivor)
			}
			testutil.Must(t, s.Close())
			if !wasDown {
				testutil.Must(t, os.Truncate(segment, kept.Size()))
			}

			testutil.Must(t, s.chronik("cluster recover --yes --data-dir "+survivor.DataDir))
			testutil.Must(t, survivor.Start(s.bounded()))
			s.eventually(func() error {
				return s.chronik("cluster elect jobs:0 --unclean -b " + survivor.Kafka)
			})
			s.produce("jobs", jobs("new", 150)...) // the log is longer than before when the group returns
			testutil.Must(t, fleet.AlterGroup(s.bounded(), s.client(), "workers", "share.retry.backoff.ms=0"))
			got := s.work(append(jobs("new", 150), "kept-40"), "")
			if len(got) != 151 {
				t.Errorf("got %d jobs, want the new ones and the unfinished one: %v", len(got), got)
			}
			s.awaitLag("workers", 0)
		})
	}
}

// work runs a consumer until it has got the wanted jobs, and returns all that it got. It accepts all but the failing one.
func (s *site) work(want []string, failing string) (got []string) {
	s.t.Helper()
	client, ctx := s.client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs")), s.bounded()
	defer client.Close()
	for err := lacking("the group", got, want); err != nil; err = lacking("the group", got, want) {
		if ctx.Err() != nil {
			s.t.Fatal(err)
		}
		for _, r := range client.PollFetches(ctx).Records() {
			got = append(got, string(r.Value))
			if string(r.Value) == failing {
				r.Ack(kgo.AckRelease)
			}
		}
		client.MarkAcks(kgo.AckAccept)
	}
	testutil.Must(s.t, client.FlushAcks(ctx))
	return got
}

// awaitApplied waits until a node has all the metadata that the controller has now.
func (s *site) awaitApplied(n *fleet.Node) {
	s.t.Helper()
	controller, _, err := s.Controller(s.bounded())
	testutil.Must(s.t, err)
	want, err := s.Node(controller).Raft(s.bounded())
	testutil.Must(s.t, err)
	s.eventually(func() error {
		has, err := n.Raft(s.bounded())
		if err == nil && has.AppliedIndex < want.AppliedIndex {
			err = errors.New("the node is behind the controller")
		}
		return err
	})
}
