package quota

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/fnv"
	"math"
	"slices"
	"sync/atomic"
	"time"
	"weak"

	"github.com/chronik-stream/chronik/raftmeta"
)

// A cluster-wide limit is divided by demand. Five times a second, each broker whose clients have such a limit asks the
// other brokers for their demand, and computes its own max-min fair share. The shares therefore add up to the limit
// without a central authority. A broker that starts using the limit gets its fair share immediately, and the others
// learn of it with their next request. A broker that does not respond is assumed to use the whole share that it would
// get.

const (
	dealEvery = 200 * time.Millisecond
	// fresh is the maximum age of another broker's report.
	fresh = time.Second
	// onItsOwn is how long a broker may keep serving without contact with any other broker.
	onItsOwn = 10 * time.Second
	// more is the factor by which a share exceeds current usage, so that usage can grow.
	more = 1.1
	// keepParts is how long an unused part is kept, so that a client cannot get a new burst by reconnecting.
	keepParts = time.Minute
	// leastSaved is never drained from a bucket: it evens out the arrival of requests.
	leastSaved = 100 * time.Millisecond
)

// part is this broker's share of a cluster-wide limit. It lives as long as a connection or a Work uses it.
type part struct {
	id     uint64 // the same on all brokers
	bucket *bucket
	bits   atomic.Uint64 // a float64: the fraction of the limit that this broker allows
	taken  atomic.Int64  // usage since the shares were last computed, in nanoseconds of the whole limit
	short  atomic.Bool   // a client was throttled since then
	want   float64       // guarded by Keeper.mu: this broker's demand, as a fraction of the limit
	used   time.Time     // guarded by Keeper.mu

	sharesBurst bool         // savings grow only by this broker's share of what all leave unused
	brokers     atomic.Int64 // that share the limit; at least 1
}

// of returns this broker's share of a rate. A nil part gets the whole rate.
func (p *part) of(rate float64) float64 {
	if p == nil {
		return rate
	}
	return rate * math.Float64frombits(p.bits.Load())
}

// note records usage, in seconds of the whole limit, and whether the client was throttled.
func (p *part) note(seconds float64, short bool) {
	if p == nil {
		return
	}
	p.taken.Add(int64(min(seconds, longest.Seconds()) * float64(time.Second)))
	if short {
		p.short.Store(true)
	}
}

// fair returns this broker's max-min fair share of 1, given the demands of the others.
func fair(others []float64) float64 {
	slices.Sort(others)
	left, sharers := 1.0, float64(len(others)+1)
	for _, want := range others {
		if want*sharers >= left {
			break
		}
		left, sharers = left-want, sharers-1
	}
	return left / sharers
}

// partOf returns the part for a limit, creating it if needed. The names identify the limit on all brokers.
func (k *Keeper) partOf(b *bucket, sharesBurst bool, names ...string) *part {
	h := fnv.New64a()
	for _, name := range names {
		_, _ = h.Write(append(binary.AppendUvarint(nil, uint64(len(name))), name...))
	}
	id := h.Sum64()
	k.mu.Lock()
	defer k.mu.Unlock()
	if p := k.parts[id].Value(); p != nil {
		return p
	}
	p := &part{id: id, bucket: b, sharesBurst: sharesBurst}
	brokers := 0
	for other := range k.o.Image().Brokers() {
		if other.State == raftmeta.Active {
			brokers++
		}
	}
	p.bits.Store(math.Float64bits(1 / float64(max(brokers, 1))))
	p.brokers.Store(int64(max(brokers, 1)))
	k.parts[id] = weak.Make(p)
	k.keepLocked(p, time.Now())
	return p
}

func (k *Keeper) keepLocked(p *part, now time.Time) {
	p.used = now
	if p.sharesBurst && len(k.recent) < k.most {
		k.recent[p.id] = p
	}
}

// Run recomputes this broker's shares until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	tick := time.NewTicker(dealEvery)
	defer tick.Stop()
	heard := map[int32]answer{}
	for last := time.Now(); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		k.Searching.forget()
		k.Indexing.forget()
		now := time.Now()
		if parts := k.measure(now, now.Sub(last)); len(parts) > 0 {
			k.ask(ctx, heard)
			k.deal(parts, heard, now.Sub(last))
		}
		last = now
	}
}

// measure computes this broker's demand for each limit.
func (k *Keeper) measure(now time.Time, since time.Duration) (parts []*part) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for id, weakly := range k.parts {
		p := weakly.Value()
		if p == nil {
			delete(k.parts, id)
			continue
		}
		parts = append(parts, p)
		p.want = min(more*float64(p.taken.Swap(0))/float64(since), 1)
		if p.short.Swap(false) || p.bucket.debt(k.clock(now)) > 0 {
			p.want = 1
		}
		if p.want > 0 {
			k.keepLocked(p, now)
		} else if now.Sub(p.used) > keepParts {
			delete(k.recent, id)
		}
	}
	return parts
}

// answer is another broker's demand for each limit, by id.
type answer struct {
	at    time.Time
	wants map[uint64]float64
}

// ask requests the demands of all other brokers.
func (k *Keeper) ask(ctx context.Context, heard map[int32]answer) {
	ctx, cancel := context.WithTimeout(ctx, dealEvery)
	defer cancel()
	k.o.AskOthers(ctx, func(broker int32, data []byte) {
		if wants, err := decodeWants(data); err == nil {
			heard[broker] = answer{time.Now(), wants}
		}
	})
}

// deal computes this broker's share of each limit.
func (k *Keeper) deal(parts []*part, heard map[int32]answer, since time.Duration) {
	var known []map[uint64]float64
	silent := 0
	for other := range k.o.Image().Brokers() {
		a := heard[other.ID]
		switch age := time.Since(a.at); {
		case other.ID == k.o.NodeID:
		case age <= fresh:
			known = append(known, a.wants)
		case other.State == raftmeta.Active || age < onItsOwn:
			silent++
		}
	}
	others := make([]float64, 0, len(known)+silent)
	for _, p := range parts {
		others = others[:0]
		for _, wants := range known {
			others = append(others, wants[p.id])
		}
		for range silent {
			others = append(others, 1)
		}
		p.bits.Store(math.Float64bits(fair(others)))
		if p.sharesBurst {
			p.shareBurst(others, since, k.clock(time.Now()))
		}
	}
}

// shareBurst takes back what the bucket has saved since the last deal, except for this broker's share of the rate that
// the others left unused. Otherwise a client could collect the whole rate on every broker by visiting them in turn.
func (p *part) shareBurst(others []float64, since time.Duration, now int64) {
	unused, brokers := 1.0, len(others)+1
	for _, want := range others {
		unused -= want
	}
	p.brokers.Store(int64(brokers))
	foreign := 1 - max(unused, 0)/float64(brokers)
	p.bucket.drain(time.Duration(foreign*float64(since)), burst/time.Duration(brokers), leastSaved, now)
}

// wantBytes is an id and a float32.
const wantBytes = 8 + 4

// Wants returns this broker's demands to another broker.
func (k *Keeper) Wants(context.Context, []byte) ([]byte, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	data := []byte{}
	for id, weakly := range k.parts {
		if p := weakly.Value(); p != nil && p.want > 0 {
			data = binary.BigEndian.AppendUint64(data, id)
			data = binary.BigEndian.AppendUint32(data, math.Float32bits(float32(p.want)))
		}
	}
	return data, nil
}

var errWants = errors.New("malformed quota demand from a broker")

func decodeWants(data []byte) (map[uint64]float64, error) {
	wants := make(map[uint64]float64, len(data)/wantBytes)
	for ; len(data) >= wantBytes; data = data[wantBytes:] {
		want := float64(math.Float32frombits(binary.BigEndian.Uint32(data[8:])))
		if !(want >= 0 && want <= 1) {
			return nil, errWants
		}
		wants[binary.BigEndian.Uint64(data)] = want
	}
	if len(data) > 0 {
		return nil, errWants
	}
	return wants, nil
}
