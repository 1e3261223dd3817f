package log

import (
	"errors"
	"fmt"
	"time"

	"github.com/chronik-stream/chronik/wire/record"
)

const (
	// producerBytes is the memory of one producer's state in one log.
	producerBytes = 256
	// crowdedExpiration replaces producer.id.expiration.ms while a tenant uses more than half of its share of the budget.
	// It is far above a producer's delivery.timeout.ms, so retries are still recognized.
	crowdedExpiration = 15 * time.Minute
)

// ErrTooManyProducers rejects the first batch of an idempotent producer for whose state there is no memory.
var ErrTooManyProducers = errors.New("too many idempotent producers")

// admitProducerLocked reserves the state of a producer that is new to this log. countProducersLocked settles the
// reservation, also if the append fails.
func (l *Log) admitProducerLocked() error {
	if err := l.producerMemory.Grow(producerBytes); err != nil {
		return fmt.Errorf("%w: reuse producers instead of creating new ones; idle ones expire after %v (%v)",
			ErrTooManyProducers, crowdedExpiration, err)
	}
	return nil
}

// updateProducers applies a batch to p. A marker cannot be rejected for lack of memory. So if memory is short, a
// producer that has only a marker here expires at once. That is safe, because it has no sequence number or transaction,
// and the metadata still fences its old epochs (replication.md 17.4).
func (l *Log) updateProducers(p *producerStates, b record.Batch, now time.Time) error {
	onlyMarker := b.IsControl() && p.producers[b.ProducerID()] == nil
	err := p.update(b, now)
	if onlyMarker && !l.dir.options.ProducerMemory.Ample(l.id.Tenant, int64(len(p.producers))*producerBytes) {
		delete(p.producers, b.ProducerID())
	}
	return err
}

// countProducersLocked makes the reservation match the state. State that a leader sent or recovery found is never
// rejected, but it counts against new producers.
func (l *Log) countProducersLocked() {
	if l.closed {
		l.producerMemory.Release()
		return
	}
	l.producerCount.Store(int64(len(l.producers.producers)))
	l.producerMemory.Set(int64(len(l.producers.producers)) * producerBytes)
}

// maxPendingSnapshotBytes bounds the snapshots of one log that wait in memory, if there are several.
const maxPendingSnapshotBytes = 256 << 10

var errRollsTooFast = fmt.Errorf("%w: segments roll faster than the state of their producers can be saved; "+
	"retry, or raise segment.bytes and segment.ms", ErrDiskFull)

// admitSnapshotLocked checks the producer snapshot that a roll adds. It can be far larger than the segment.
func (l *Log) admitSnapshotLocked() error {
	each, pending := int64(len(l.producers.producers))*snapshotEntrySize, int64(len(l.pending))
	switch {
	case each <= snapshotBytes:
		return nil
	case pending > 1 && pending*each > maxPendingSnapshotBytes:
		l.dir.wakeMaintenance(l)
		return errRollsTooFast
	}
	return l.admitWrite(each)
}

// expireProducersLocked forgets the producers that have been idle for expiration, or sooner if memory is short.
func (l *Log) expireProducersLocked(expiration time.Duration) {
	if len(l.producers.producers) > 0 && l.producerMemory.Crowded() {
		expiration = min(expiration, crowdedExpiration)
	}
	l.producers.expire(l.dir.now(), expiration)
	l.countProducersLocked()
}
