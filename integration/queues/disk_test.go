package queues

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// A full disk rejects a state with many more ranges. The runbook's way to discard dead letters must still work then.
func TestDeadLettersAreDiscardedOnAFullDisk(t *testing.T) {
	const size, left = 400 << 20, 8 << 20 // below half of the reserve
	dir := filepath.Join(t.TempDir(), "small")
	testutil.Must(t, fleet.MountSmall(dir, size))
	t.Cleanup(func() { testutil.Must(t, fleet.Unmount(dir)) })
	s := startSite(t, dir)
	// With more replicas, the leader would hand over to a node that has not noticed the shared disk yet, and the
	// acknowledgments would fail.
	s.administer("topic create jobs --partitions 1 --replication-factor 1")
	s.administer("group alter workers -c share.auto.offset.reset=earliest -c errors.deadletterqueue.topic.name=dlq.missing")
	s.produce("jobs", jobs("job", 100)...)
	worker := s.client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	records := worker.PollFetches(s.bounded()).Records()
	if len(records) != 100 {
		t.Fatalf("got %d jobs", len(records))
	}

	var usage syscall.Statfs_t
	testutil.Must(t, syscall.Statfs(dir, &usage))
	ballast, err := os.Create(filepath.Join(dir, "ballast"))
	testutil.Must(t, err)
	testutil.Must(t, errors.Join(syscall.Fallocate(int(ballast.Fd()), 0, 0, int64(usage.Bavail)*usage.Bsize-left), ballast.Close()))
	for i, r := range records {
		r.Ack([]kgo.AckStatus{kgo.AckAccept, kgo.AckReject}[i%2])
	}
	testutil.Must(t, worker.FlushAcks(s.bounded()))
	s.eventually(func() error {
		for _, n := range s.Nodes() {
			if strings.Contains(n.LogTail(100), "its state cannot be stored") {
				return nil
			}
		}
		return errors.New("no node warns of the group")
	})
	s.administer("group alter workers --delete errors.deadletterqueue.topic.name")
	s.awaitLag("workers", 0)
}
