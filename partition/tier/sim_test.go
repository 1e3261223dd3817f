package tier

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/simstore"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

func TestSeeds(t *testing.T) {
	first, seeds, read := testutil.Seed(t), 4, 0
	if n, err := strconv.Atoi(os.Getenv("CHRONIK_SIM_SEEDS")); err == nil {
		seeds = max(n/500, seeds)
	}
	for seed := first; seed < first+uint64(seeds); seed++ {
		records, err := play(t, seed)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		read += records
	}
	t.Logf("%d seeds, %d records read from the store", seeds, read)
	if read < 100*seeds {
		t.Error("too little was tiered")
	}
}

// play runs a minute of load and faults. By its seed, it also has a rollback, a rehearsal on a copy and an unmounted store,
// or a locked bucket and lost objects. It returns how many records its checks have read from the store.
func play(t *testing.T, seed uint64) (read int, err error) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, seed)
		var old *raftmeta.Image
		var stopCopy, mount func()
		if seed%4 == 3 {
			w.store.Retain(lockTime)
		}
		for step := 1; step <= 600 && w.ok(); step++ {
			time.Sleep(100 * time.Millisecond)
			w.locked(w.step)
			if seed%4 == 3 && w.rng.IntN(10) == 0 {
				w.loseObject()
			}
			if step == 1+int(seed%3)*200 { // the later objects are compressed
				w.locked(func() { w.must(&raftmeta.RaiseFeatureLevel{Level: raftmeta.ResilienceLevel}) })
			}
			switch {
			case step == 150 && seed%4 == 1:
				stopCopy = w.rehearse()
			case step == 370 && seed%4 == 1 && w.isNamed():
				mount = w.store.Unmount()
			case step == 530 && mount != nil:
				mount()
				mount = nil
			case step == 350:
				w.locked(func() { old = w.img })
			case step == 450 && seed%2 == 0:
				w.rollBack(old)
			case step%60 == 0:
				read += w.verify()
			case w.rng.IntN(60) == 0 && mount == nil: // a restart may change the store on purpose
				b := w.brokers[w.rng.IntN(2)]
				b.stop()
				b.start()
			}
		}
		if stopCopy != nil {
			stopCopy()
		}
		w.net.Heal()
		time.Sleep(simstore.MaxLateness)
		if w.ok() {
			read += w.settle(seed%2 == 0)
		}
		for _, b := range w.brokers {
			b.stop()
		}
		w.net.Late.Wait()
		if key := w.store.WrittenTwice(); key != "" {
			w.fail("%s was written twice", key)
		}
		err = w.broken
	})
	return read, err
}

func (w *world) locked(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

func (w *world) ok() (ok bool) {
	w.locked(func() { ok = w.broken == nil })
	return ok
}

func (w *world) step() {
	switch roll := w.rng.IntN(200); {
	case roll < 120:
		w.produce()
	case roll < 130:
		w.endTransactions()
	case roll < 190:
		w.replicate()
	case roll < 193 && !w.hasLoss() && w.head() != nil && w.head().Verified:
		w.elect()
	case roll < 195 && !w.hasLoss() && w.head() != nil && w.head().Verified:
		w.backups = append(w.backups[max(len(w.backups)-2, 0):], w.img)
	case roll == 195 && w.head().HasRecords(): // DeleteRecords
		offsets := w.leader().replica.Offsets()
		w.must(&raftmeta.AlterTier{
			TopicID: ident.TopicID, Step: raftmeta.TierRaiseStart, LeaderEpoch: offsets.LeaderEpoch,
			Start: offsets.Start + w.rng.Int64N((w.head().End-offsets.Start)/3+1),
		})
		w.leader().hear()
	}
}

// settle checks that a quiet store comes to have exactly the referenced objects, and none after the topic's deletion.
func (w *world) settle(recovered bool) (read int) {
	ctx := context.Background()
	if recovered {
		w.locked(w.brokers[0].hear)
		w.check(w.brokers[0].node.o.Store.Adopt(ctx))
	}
	w.locked(func() {
		for _, b := range w.brokers {
			b.hear()
		}
	})
	for _, stray := range []string{"note.txt", fmt.Sprint(uuid.ID{7}, "/0/log/1-A.log"), fmt.Sprint(ident.TopicID, "/0/log/x"), fmt.Sprint(ident.TopicID, "/9/log/1-A.log")} {
		w.check(w.store.Put(ctx, Prefix(uuid.ID{9})+stray, objstore.Bytes(nil)))
	}
	w.locked(func() { w.backups = nil; w.endTransactions() })
	time.Sleep(30 * time.Second)
	for _, b := range w.brokers { // a new controller looks at every partition
		b.stop()
		b.start()
	}
	time.Sleep(abandonedAfter + 15*time.Second)
	read = w.verify()
	w.locked(func() {
		f := folderOf(w.store.Frozen(), w.img.ClusterID(), ident.TopicID, 0)
		sizes, _ := f.list(context.Background())
		needed, err := claim{head: w.head(), alive: true}.references(ctx, f, f.manifests(ctx))
		delete(needed, "")
		if have, want := slices.Sorted(maps.Keys(sizes)), slices.Sorted(maps.Keys(needed)); err != nil || !slices.Equal(have, want) {
			w.fail("the store has %v, want %v (%v)", have, want, err)
		}
		if w.hasLoss() {
			w.fail("not repaired: %s", LossProblem(w.img))
		}
		if total := w.leader().replica.Log().Size() + w.head().Log.Bytes; total > 20_000 {
			w.fail("retention has left %d bytes", total)
		}
		w.must(&raftmeta.DeleteTopic{ID: ident.TopicID})
	})
	w.store.Retain(0)
	time.Sleep(10 * time.Second)
	w.locked(func() {
		sizes, _ := objstore.Sizes(ctx, w.store.Frozen(), Prefix(w.img.ClusterID()))
		if len(sizes) > 0 || w.head() != nil {
			w.fail("a deleted topic has left %v and %v", sizes, w.head())
		}
	})
	return read
}

// moment is metadata that does not change.
type moment struct {
	state.Metadata
	img *raftmeta.Image
}

func (m moment) Image() *raftmeta.Image { return m.img }

// verify reads the partition as a consumer does, and checks the backups. Virtual time does not advance meanwhile.
func (w *world) verify() (read int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	ctx, store, l := context.Background(), w.store.Frozen(), w.leader()
	for _, img := range w.backups {
		if err := (Stored{store, img.ClusterID(), img.Tier(ident.TopicID, 0)}).Check(ctx, new(objstore.Audit), func(int64) {}); err != nil {
			w.fail("a backup: %w", err)
		}
	}
	if head := w.head(); head == nil || !head.Verified {
		return 0
	}
	l.hear()
	n := w.newNode(0, store, moment{img: w.img}, l.replica)
	defer n.loads.Stop(n.end)
	offsets := l.replica.Offsets()
	if offsets.Start > w.deleted {
		w.fail("the partition begins at %d, and only records below %d were deleted", offsets.Start, w.deleted)
	}
	want := append(slices.Clone(w.settled), l.values[min(len(w.settled), len(l.values)):]...)
	var times []log.TimedOffset
	for at := offsets.Start; at < offsets.LastStable && w.broken == nil; {
		maxBytes := w.rng.IntN(700)
		got, err := l.replica.Read(partition.ReadRequest{
			From: at, MaxBytes: maxBytes, AtLeastOne: true, Isolation: partition.ReadCommitted, Markers: true,
			CurrentEpoch: partition.AnyEpoch, LastFetchedEpoch: partition.AnyEpoch,
		})
		tiered := errors.Is(err, partition.ErrTiered)
		if tiered {
			got.View, _, err = n.Partition(ident).ReadWait(ctx, Query{
				From: at, Limit: l.replica.Log().StartOffset(), MaxBytes: maxBytes, AtLeastOne: true,
				Reader: log.Reader{Markers: true, Committed: true}, Single: w.rng.IntN(4) == 0,
			})
		}
		if err != nil || got.View.Size() == 0 {
			w.fail("no record at offset %d, with the log from %d on: %v. %s", at, l.replica.Log().StartOffset(), err, LossProblem(w.img))
			break
		}
		next, err := compare(got.View, at, want, &times)
		w.check(err)
		if tiered {
			read += int(next - at)
		}
		at = next
	}
	if w.broken == nil && len(times) > 0 {
		w.verifyTimes(n, times, offsets.LastStable)
	}
	return read
}

// compare checks that a view continues at an offset with the wanted values, and that it names the aborted ones.
func compare(view log.View, at int64, want []string, times *[]log.TimedOffset) (int64, error) {
	defer view.Release()
	batches, err := view.Bytes(nil)
	for len(batches) > 0 && err == nil {
		var b record.Batch
		b, batches, err = record.Next(batches)
		if err != nil {
			break
		}
		err = b.Each(record.Limits{}, func(r *record.Record) error {
			value := string(r.Value)
			if b.IsControl() {
				value = ""
			}
			switch {
			case r.Offset < at:
				return nil
			case r.Offset != at || value != want[at]:
				return fmt.Errorf("offset %d has %q, want %q at %d", r.Offset, value, want[at], at)
			case log.SetOf(view.Aborted()).Has(b) != strings.HasPrefix(value, "aborted"):
				return fmt.Errorf("%q comes with the aborted transactions %v", value, view.Aborted())
			}
			at, *times = at+1, append(*times, log.TimedOffset{Offset: r.Offset, Timestamp: r.Timestamp, LeaderEpoch: b.LeaderEpoch()})
			return nil
		})
	}
	return at, err
}

// verifyTimes compares lookups by time and by epoch with a scan of all records.
func (w *world) verifyTimes(n *Node, all []log.TimedOffset, limit int64) {
	r, ctx := w.leader().replica, context.Background()
	largest := all[0]
	for i, at := range all {
		if at.Timestamp > largest.Timestamp {
			largest = at
		}
		if i > 0 && at.LeaderEpoch != all[i-1].LeaderEpoch {
			if _, end := r.History().EpochEnd(all[i-1].LeaderEpoch); end != at.Offset || r.History().EpochAt(end) != at.LeaderEpoch {
				w.fail("epoch %d ends at %d, want %d", all[i-1].LeaderEpoch, end, at.Offset)
			}
		}
	}
	if got, _, err := n.MaxTimestamp(ctx, r.Log(), limit); err != nil || got != largest {
		w.fail("the largest timestamp is %v (%v), want %v", got, err, largest)
	}
	for _, ts := range []int64{0, all[w.rng.IntN(len(all))].Timestamp, all[w.rng.IntN(len(all))].Timestamp + 1, math.MaxInt64} {
		first := slices.IndexFunc(all, func(at log.TimedOffset) bool { return at.Timestamp >= ts })
		if got, found, err := n.OffsetForTime(ctx, r.Log(), ts, limit); err != nil || found != (first >= 0) || found && got != all[first] {
			w.fail("the first record from %d on is %v (%v), want the one at position %d", ts, got, err, first)
		}
	}
}
