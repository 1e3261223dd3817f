package share

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/epochs"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

// TestSeeds plays the state machine and the metadata's commands against a model that has one entry for each offset.
func TestSeeds(t *testing.T) {
	first, seeds := testutil.Seed(t), 100
	if n, err := strconv.Atoi(os.Getenv("CHRONIK_SIM_SEEDS")); err == nil {
		seeds = max(n/5, seeds)
	}
	seen := map[string]int{}
	for seed := first; seed < first+uint64(seeds); seed++ {
		if err := play(t, seed, seen); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
	t.Log(seen)
	for _, event := range []string{"delivered", "alone", "at the bound", "invalid", "dead letter", "expired", "reused offsets", "reset"} {
		if seen[event] == 0 {
			t.Errorf("no seed has reached the case %q", event)
		}
	}
}

// modelRecord is an unfinished record.
type modelRecord struct {
	failures int32
	owed     raftmeta.DeadLetterCause
	holder   *holder
	until    time.Time
}

type model struct {
	next    int64
	records map[int64]modelRecord
}

// successor returns what the next leader must find.
func (m model) successor() model {
	stored := model{m.next, map[int64]modelRecord{}}
	for offset, r := range m.records {
		stored.records[offset] = modelRecord{failures: r.failures, owed: r.owed}
	}
	return stored
}

type modelBatch struct {
	base, end int64
	epoch     int32
	hidden    bool // a marker, an aborted batch or a gap
}

type world struct {
	t     *testing.T
	rng   *rand.Rand
	seen  map[string]int
	now   time.Time
	rules policy
	bound int64
	img   *raftmeta.Image

	batches    []modelBatch
	start, end int64
	lostFrom   int64 // the lowest offset that was truncated since the last write, or -1

	// The leader.
	progress
	leaderEpoch int32
	stateEpoch  uint64
	epochs      epochs.History
	savedNext   int64
	members     [3]*holder

	memory, durable model
	late            []*raftmeta.PutShare // of leaders that have lost the partition or missed a reset
}

var modelPartition = raftmeta.TopicPartition{TopicID: uuid.ID{7}}

type violation struct{ error }

func (w *world) check(ok bool, format string, args ...any) {
	if !ok {
		panic(violation{fmt.Errorf(format, args...)})
	}
}

func (w *world) apply(cmd raftmeta.Command) (err error) {
	w.img, _, err = raftmeta.Apply(w.img, w.img.Index()+1, 1, cmd)
	return err
}

func (w *world) activate(id int32) {
	b, _ := w.img.Broker(id)
	testutil.Must(w.t, w.apply(&raftmeta.ActivateBroker{ID: id, Epoch: b.Epoch}))
}

func play(t *testing.T, seed uint64, seen map[string]int) (err error) {
	defer func() {
		switch v := recover().(type) {
		case nil:
		case violation:
			err = v
		default:
			panic(v)
		}
	}()
	rng := rand.New(rand.NewPCG(seed, 1))
	w := &world{t: t, rng: rng, seen: seen, now: time.Unix(1e9, 0), img: raftmeta.NewImage(), bound: 5 + rng.Int64N(60), lostFrom: -1}
	w.rules = policy{30 * time.Second, 2 + rng.Int32N(5), time.Duration(rng.IntN(3)) * time.Second, 5 * time.Second, rng.IntN(3) > 0}
	testutil.Must(t, w.apply(&raftmeta.InitCluster{ClusterID: uuid.ID{9}}))
	for id := int32(1); id <= 2; id++ {
		testutil.Must(t, w.apply(&raftmeta.RegisterBroker{ID: id, Incarnation: uuid.ID{8, byte(id)}, Levels: raftmeta.SupportedLevels}))
		w.activate(id)
	}
	testutil.Must(t, w.apply(&raftmeta.RaiseFeatureLevel{Level: raftmeta.MinLevel}))
	testutil.Must(t, w.apply(&raftmeta.CreateTopic{ID: modelPartition.TopicID, Name: "t", Assignments: [][]int32{{1, 2}}}))
	w.reset(0)
	for range 600 {
		w.step()
		w.compare()
	}
	return nil
}

func (w *world) step() {
	member := w.rng.IntN(len(w.members))
	switch roll := w.rng.IntN(100); {
	case roll < 15:
		b := modelBatch{w.end, w.end + 1 + w.rng.Int64N(12), w.leaderEpoch, w.rng.IntN(4) == 0}
		w.batches, w.end = append(w.batches, b), b.end
	case roll < 40:
		w.fetch(w.members[member])
	case roll < 65:
		w.ack(w.members[member])
	case roll < 75:
		w.now = w.now.Add(time.Duration(w.rng.IntN(12_000)) * time.Millisecond)
		w.expireLocks(w.rules, w.now)
		w.failWhere(func(r modelRecord) bool { return !r.until.After(w.now) })
	case roll < 77:
		w.release(func(s *span) bool { return s.holder == w.members[member] }, w.rules, w.now)
		w.failWhere(func(r modelRecord) bool { return r.holder == w.members[member] })
	case roll < 87:
		w.save()
	case roll < 92:
		for _, s := range w.owedSpans(1 + w.rng.Int64N(8)) {
			for offset := s.first; offset < s.end; offset++ {
				w.check(w.memory.records[offset].owed != 0, "offset %d needs no dead letter", offset)
				delete(w.memory.records, offset)
				w.seen["dead letter"]++
			}
			w.finish([]run{{first: s.first, end: s.end}})
		}
	case roll < 95:
		w.failOver()
	case roll < 96:
		w.start += w.rng.Int64N((w.end-w.start)/2 + 1)
	case roll < 97 && w.img.Share("", "g", modelPartition).Owed() > 0:
		err := w.apply(&raftmeta.ResetShares{Group: "g", Step: raftmeta.ShareStep(1 + w.rng.IntN(2))})
		w.check(errors.Is(err, raftmeta.ErrOwesDeadLetters), "a reset while dead letters are owed: %v", err)
	case roll < 97:
		w.late = append(w.late, w.put())
		w.reset(w.start + w.rng.Int64N(w.end-w.start+1))
		w.seen["reset"]++
	case len(w.late) > 0:
		_ = w.apply(w.late[w.rng.IntN(len(w.late))]) // compare notices any effect
	}
}

func (w *world) put() *raftmeta.PutShare {
	w.epochs, w.savedNext = withEpoch(w.epochs, w.epochAt(max(w.next-1, w.start)), w.savedNext), w.next
	return &raftmeta.PutShare{LeaderEpoch: w.leaderEpoch, Share: raftmeta.Share{
		Group: "g", TopicPartition: modelPartition, Epoch: w.stateEpoch, Next: w.next, LeaderEpochs: w.epochs, Unfinished: w.progress.stored(),
	}}
}

func (w *world) save() {
	var cmd raftmeta.Command = w.put()
	if w.rng.IntN(4) > 0 {
		cmd = w.put().Patch(w.img.Share("", "g", modelPartition).Unfinished)
	}
	for range 1 + w.rng.IntN(2) { // a write with an unknown outcome is repeated
		err := w.apply(cmd)
		w.check(err == nil, "the leader's write: %v", err)
	}
	w.check(slices.Equal(w.img.Share("", "g", modelPartition).Unfinished, w.progress.stored()), "the stored ranges differ from the leader's")
	w.durable, w.lostFrom = w.memory.successor(), -1
}

func (w *world) epochAt(offset int64) int32 {
	if i := slices.IndexFunc(w.batches, func(b modelBatch) bool { return b.end > offset }); i >= 0 {
		return w.batches[i].epoch
	}
	return w.leaderEpoch
}

func (w *world) epochEnd(epoch int32) (int32, int64) {
	known, end := epoch, int64(0)
	for _, b := range append(slices.Clone(w.batches), modelBatch{w.end, w.end, w.leaderEpoch, true}) {
		if b.epoch <= epoch {
			known, end = b.epoch, b.end
		}
	}
	return known, end
}

func (w *world) reset(next int64) {
	at := []raftmeta.SharePosition{{TopicPartition: modelPartition, Next: next}}
	testutil.Must(w.t, w.apply(&raftmeta.ResetShares{Group: "g", Step: raftmeta.ShareReset, Positions: at}))
	w.durable, w.lostFrom = model{next, map[int64]modelRecord{}}, -1
	w.load()
	w.save()
}

// failOver elects another leader. It may lack the end of the log, and may get new records before it loads the state.
func (w *world) failOver() {
	w.late = append(w.late, w.put())
	old, _ := w.img.Broker(leaderOf(w.img, modelPartition).Leader)
	testutil.Must(w.t, w.apply(&raftmeta.FenceBroker{ID: old.ID, Epoch: old.Epoch}))
	w.activate(old.ID)
	w.leaderEpoch = leaderOf(w.img, modelPartition).LeaderEpoch
	if keep := w.rng.IntN(3 * (len(w.batches) + 1)); keep < len(w.batches) && w.batches[keep].base >= w.start {
		w.batches, w.end, w.lostFrom = w.batches[:keep], w.batches[keep].base, w.batches[keep].base
		if more := w.rng.Int64N(40); more > 0 {
			w.batches, w.end = append(w.batches, modelBatch{w.end, w.end + more, w.leaderEpoch, false}), w.end+more
		}
	}
	w.load()
}

func (w *world) load() {
	stored := w.img.Share("", "g", modelPartition)
	w.progress, w.stateEpoch, w.epochs = load(stored, w.rules, w.now), stored.Epoch, stored.LeaderEpochs
	w.memory, w.members = w.durable.successor(), [3]*holder{{}, {}, {}}
	end := divergence(stored, w.end, w.epochEnd)
	if w.lostFrom < 0 || w.lostFrom >= stored.Next {
		w.check(end == stored.Next, "the log has all below %d, but the state was cut to %d", stored.Next, end)
	} else {
		w.check(end <= w.lostFrom, "the offsets from %d on are reused, but the state continues at %d", w.lostFrom, end)
		w.seen["reused offsets"]++
	}
	maps.DeleteFunc(w.memory.records, func(offset int64, _ modelRecord) bool { return offset >= end })
	for offset, r := range w.memory.records {
		if r.owed == 0 {
			r.until = w.dueAfter(r.failures)
			w.memory.records[offset] = r
		}
	}
	w.memory.next, w.savedNext, w.lostFrom = end, end, -1
	if end < w.next {
		w.cut(end)
		w.epochs = nil
		w.save()
	}
}

func (w *world) dueAfter(failures int32) time.Time {
	if failures == 0 || w.rules.backoff == 0 {
		return time.Time{}
	}
	return w.now.Add(min(w.rules.backoff<<(failures-1), w.rules.maxBackoff))
}

func (w *world) failOne(offset int64, cause raftmeta.DeadLetterCause) {
	r := modelRecord{failures: w.memory.records[offset].failures + 1}
	if cause == 0 && r.failures >= w.rules.deliveries {
		cause = raftmeta.DeliveriesExceeded
	}
	r.owed = cause
	if cause == 0 {
		r.until = w.dueAfter(r.failures)
	}
	w.memory.records[offset] = r
	if cause != 0 && !w.rules.deadLetters {
		delete(w.memory.records, offset)
	}
}

func (w *world) failWhere(matches func(modelRecord) bool) {
	for offset, r := range w.memory.records {
		if r.holder != nil && matches(r) {
			w.failOne(offset, 0)
		}
	}
}

func (w *world) hidden(offset int64) bool {
	return slices.ContainsFunc(w.batches, func(b modelBatch) bool { return b.hidden && b.base <= offset && offset < b.end })
}

func (w *world) expireRecords() {
	want := max(w.start-w.memory.next, 0)
	for offset, r := range w.memory.records {
		if offset < w.start && r.holder == nil && r.owed == 0 {
			delete(w.memory.records, offset)
			want++
		}
	}
	w.memory.next, w.counts = max(w.memory.next, w.start), counts{}
	w.trim(w.start)
	w.check(w.counts.expired == want, "%d records were counted as expired, want %d", w.counts.expired, want)
	w.seen["expired"] += int(want)
}

func (w *world) fetch(by *holder) {
	w.expireRecords()
	isDue := func(r modelRecord) bool { return r.holder == nil && r.owed == 0 && !r.until.After(w.now) }
	due := slices.ContainsFunc(slices.Collect(maps.Values(w.memory.records)), isDue)
	room := w.bound - int64(len(w.memory.records))
	w.check(w.hasWork(w.end, w.bound, w.now) == (due || room > 0 && w.memory.next < w.end), "hasWork is wrong")
	for offset := w.memory.next; offset < w.end && room > 0; offset++ {
		due = due || !w.hidden(offset)
	}

	most := 1 + w.rng.Int64N(20)
	sel := w.offer(most, w.bound-w.unfinished, w.rules, w.now)
	for _, b := range w.batches {
		switch from, ok := sel.wants(); {
		case !ok || from >= b.end:
		case b.hidden:
			sel.skip(b.end)
		default:
			sel.take(b.end)
		}
	}
	w.acquire(sel.picked, by, w.now.Add(w.rules.lock))

	var delivered, lastAttempts int64
	for _, picked := range sel.picked {
		for offset := picked.first; offset < picked.end; offset++ {
			r, known := w.memory.records[offset]
			w.check(known && isDue(r) || offset == w.memory.next, "offset %d is not available: %+v", offset, r)
			w.check(picked.skip == w.hidden(offset) && picked.failures == r.failures, "offset %d: picked as %+v, but is %+v", offset, picked, r)
			w.memory.next = max(w.memory.next, offset+1)
			if !picked.skip {
				w.memory.records[offset] = modelRecord{failures: r.failures, holder: by, until: w.now.Add(w.rules.lock)}
				delivered++
			}
			if r.failures == w.rules.deliveries-1 {
				lastAttempts++
			}
		}
	}
	w.check(due == (delivered > 0), "%d records were delivered, and any were due: %v", delivered, due)
	w.check(delivered <= most, "%d records were delivered, with a limit of %d", delivered, most)
	w.check(lastAttempts == 0 || delivered == 1, "a last attempt came among %d records", delivered)
	w.seen["delivered"] += int(delivered)
	w.seen["alone"] += int(lastAttempts)
	if int64(len(w.memory.records)) == w.bound {
		w.seen["at the bound"]++
	}
}

func (w *world) ack(by *holder) {
	var acks []Ack
	valid, stray := true, w.rng.IntN(8) == 0
	for offset := w.start - min(w.start, 30); offset < w.end+2; offset++ {
		held := w.memory.records[offset].holder == by
		if held && w.rng.IntN(4) == 0 || !held && (!stray || w.memory.records[offset].holder == nil && w.rng.IntN(50) > 0) {
			continue
		}
		valid = valid && held
		ack := []int8{ackGap, ackAccept, ackAccept, ackRelease, ackRelease, ackRelease, ackReject, ackRenew}[w.rng.IntN(8)]
		if n := len(acks) - 1; n >= 0 && acks[n].Last == offset-1 {
			acks[n].Last, acks[n].Types = offset, append(acks[n].Types, ack)
		} else {
			acks = append(acks, Ack{offset, offset, []int8{ack}})
		}
	}
	runs, err := runsOf(acks, true, true)
	testutil.Must(w.t, err)
	err = w.acknowledge(runs, by, w.rules, w.now)
	w.check(valid == (err == nil), "acknowledgments %v: %v", acks, err)
	if !valid {
		w.seen["invalid"]++
		return
	}
	for _, a := range acks {
		for i, ack := range a.Types {
			switch offset := a.First + int64(i); ack {
			case ackRelease:
				w.failOne(offset, 0)
			case ackReject:
				w.failOne(offset, raftmeta.Rejected)
			case ackRenew:
				w.memory.records[offset] = modelRecord{failures: w.memory.records[offset].failures, holder: by, until: w.now.Add(w.rules.lock)}
			default:
				delete(w.memory.records, offset)
			}
		}
	}
}

// compare checks the leader's memory and the stored state against the model.
func (w *world) compare() {
	records, event := map[int64]modelRecord{}, time.Time{}
	for _, s := range w.spans {
		for offset := s.first; offset < s.end; offset++ {
			records[offset] = modelRecord(s.spanState)
		}
	}
	w.check(w.next == w.memory.next && maps.Equal(records, w.memory.records), "the leader has %d %v, the model %v", w.next, records, w.memory)
	w.check(w.unfinished == int64(len(records)) && w.unfinished <= w.bound, "%d of %d unfinished records are counted, with a bound of %d", w.unfinished, len(records), w.bound)
	for _, r := range records {
		if r.until.After(w.now) && (event.IsZero() || r.until.Before(event)) {
			event = r.until
		}
	}
	w.check(w.nextEvent(w.now).Equal(event), "the next event is at %v, want %v", w.nextEvent(w.now), event)

	stored, lag := w.img.Share("", "g", modelPartition), max(w.end-max(w.durable.next, w.start), 0)
	clear(records)
	for _, r := range stored.Unfinished {
		for offset := r.First; offset < r.End; offset++ {
			records[offset] = modelRecord{failures: r.Failures, owed: r.Owed}
		}
	}
	w.check(stored.Next == w.durable.next && maps.Equal(records, w.durable.records), "%+v is stored, the model has %v", stored, w.durable)
	for offset, r := range w.durable.records {
		if (w.start <= offset || r.owed != 0) && offset < w.end {
			lag++
		}
	}
	w.check(stored.Lag(w.start, w.end) == lag, "the lag is %d, want %d", stored.Lag(w.start, w.end), lag)
}
