package integration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

var readCommitted, readUncommitted = kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchIsolationLevel(kgo.ReadUncommitted())

var must = testutil.Must

// franzClient lasts until the test ends.
func franzClient(t *testing.T, addr string, opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(slices.Concat(franzSeeds(addr), opts, []kgo.Opt{kgo.MetadataMinAge(50 * time.Millisecond)})...)
	must(t, err)
	t.Cleanup(cl.Close)
	return cl
}

// witness uses franz-go to observe the results of other clients' transactions. The test fails if it times out.
type witness struct {
	ctx  context.Context
	t    *testing.T
	addr string
	adm  *kadm.Client
}

func newWitness(t *testing.T, addr string, within time.Duration) *witness {
	ctx, cancel := context.WithTimeout(t.Context(), within)
	t.Cleanup(cancel)
	return &witness{ctx: ctx, t: t, addr: addr, adm: kadm.NewClient(franzClient(t, addr))}
}

// create creates topics with the default replication factor, and waits for their leaders.
func (w *witness) create(partitions int32, topics ...string) {
	w.t.Helper()
	created, err := w.adm.CreateTopics(w.ctx, partitions, -1, nil, topics...)
	must(w.t, errors.Join(err, created.Error()))
	w.awaitStable(topics...)
}

// ends returns the high watermarks, and the total lag of the last stable offsets behind them.
func (w *witness) ends(topics ...string) (ends kadm.ListedOffsets, unstable int64, err error) {
	ends, err = w.adm.ListEndOffsets(w.ctx, topics...)
	stable, stableErr := w.adm.ListCommittedOffsets(w.ctx, topics...)
	ends.Each(func(end kadm.ListedOffset) { unstable += max(0, end.Offset-stable[end.Topic][end.Partition].Offset) })
	return ends, unstable, errors.Join(err, stableErr, ends.Error(), stable.Error())
}

// awaitStable returns the ends of topics at a moment when no transaction is open in them.
func (w *witness) awaitStable(topics ...string) (ends kadm.ListedOffsets) {
	w.t.Helper()
	must(w.t, fleet.Eventually(w.ctx, func() (err error) {
		var unstable int64
		ends, unstable, err = w.ends(topics...)
		if err == nil && unstable > 0 {
			return fmt.Errorf("%d offsets of %v are not stable", unstable, topics)
		}
		return err
	}))
	return ends
}

// values waits until a topic has no open transaction, and returns the values of each partition in order.
func (w *witness) values(topic string, isolation kgo.Opt) (values []string) {
	w.t.Helper()
	left := map[int32]int64{}
	w.awaitStable(topic).Each(func(end kadm.ListedOffset) {
		if end.Offset > 0 {
			left[end.Partition] = end.Offset
		}
	})
	cl := franzClient(w.t, w.addr, kgo.ConsumeTopics(topic), isolation, kgo.KeepControlRecords())
	for len(left) > 0 {
		fetches := cl.PollFetches(w.ctx)
		must(w.t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				values = append(values, string(r.Value))
			}
			if r.Offset+1 >= left[r.Partition] {
				delete(left, r.Partition)
			}
		})
	}
	return values
}

// awaitOffset waits until a group has committed an offset for partition 0; -1 is none.
func (w *witness) awaitOffset(group, topic string, want int64) {
	w.t.Helper()
	must(w.t, fleet.Eventually(w.ctx, func() error {
		offsets, err := w.adm.FetchOffsetsForTopics(w.ctx, group, topic)
		if got := offsets[topic][0].At; err == nil && got != want {
			return fmt.Errorf("%s is at offset %d of %s, want %d", group, got, topic, want)
		}
		return err
	}))
}

// sameValues fails the test at the first difference.
func sameValues(t *testing.T, what string, got, want []string) {
	t.Helper()
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			t.Fatalf("%s: %d values, want %d; from number %d on %q, want %q", what, len(got), len(want), i, got[i:min(i+5, len(got))], want[i:min(i+5, len(want))])
		}
	}
}
