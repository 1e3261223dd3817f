package log

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/wire/record"
)

// rememberedBatches is how many recent batches of a producer are recognized as duplicates. It equals the number that an
// idempotent producer may have in flight.
const rememberedBatches = 5

// Errors of the idempotence and transaction rules; nothing was appended.
var (
	ErrOutOfOrderSequence   = errors.New("out of order sequence number") // OUT_OF_ORDER_SEQUENCE_NUMBER
	ErrInvalidProducerEpoch = errors.New("invalid producer epoch")       // INVALID_PRODUCER_EPOCH
	ErrInvalidTxnState      = errors.New("invalid transaction state")    // INVALID_TXN_STATE
	ErrCoordinatorFenced    = errors.New("transaction coordinator fenced")
)

// ProducerInfo is the state of one producer in one partition, as DescribeProducers shows it.
type ProducerInfo struct {
	ID               int64
	Epoch            int16
	LastSequence     int32 // -1 if unknown
	LastTimestamp    int64 // of its newest batch or marker, in ms; -1 if unknown
	CoordinatorEpoch int32 // of the newest transaction marker; -1 if none
	TxnStartOffset   int64 // first offset of the open transaction; -1 if none
}

// seenBatch holds the fields of a batch that are needed to recognize a retry.
type seenBatch struct {
	lastOffset int64
	timestamp  int64 // the batch's largest, in ms
	lastSeq    int32
	delta      int32 // last offset minus first offset; the same for sequence numbers
}

func (s seenBatch) firstOffset() int64 { return s.lastOffset - int64(s.delta) }

func (s seenBatch) firstSeq() int32 {
	return int32((int64(s.lastSeq) - int64(s.delta)) & 0x7fffffff)
}

// producerState is what a log knows of one producer id: about 250 bytes, map entry included.
type producerState struct {
	epoch            int16
	seen             int8                         // number of batches in window
	window           [rememberedBatches]seenBatch // oldest first, all of this epoch
	lastTimestamp    int64
	lastActive       time.Time // when this process last saw it; carries the monotonic clock
	coordinatorEpoch int32
	txnFirst         int64 // -1 without an open transaction
}

func (s *producerState) lastSeq() int32 {
	if s.seen == 0 {
		return record.NoSequence
	}
	return s.window[s.seen-1].lastSeq
}

func (s *producerState) remember(b seenBatch) {
	if s.seen == rememberedBatches {
		copy(s.window[:], s.window[1:])
		s.seen--
	}
	s.window[s.seen] = b
	s.seen++
}

// producerStates holds the state of a log's producers. It is derived from the batches alone, so all replicas agree on
// it. The zero value is ready to use, and allocates nothing until an idempotent producer writes. producers_budget.go
// bounds its memory, and Log.mu guards it.
type producerStates struct {
	producers map[int64]*producerState
	txns      unstableTxns
	awaited   map[int64]record.Producer // used only on the leader; see Log.AwaitAgain
	plainEnd  int64                     // of the last batch outside a transaction; snapshots lack it, so it may be too low after a restart
}

// check validates a client's batch against the producer state (replication.md 16), without changing it. If the batch is
// a duplicate, dup is the original, and the client gets the same response once that is committed. The errors are
// ErrOutOfOrderSequence, ErrInvalidProducerEpoch and ErrInvalidTxnState.
//
// As in Kafka, a duplicate that is older than the remembered batches gets ErrOutOfOrderSequence, because its offset is
// no longer known.
func (p *producerStates) check(b record.Batch) (dup *seenBatch, err error) {
	id := b.ProducerID()
	if id == record.NoProducer || b.IsControl() {
		return nil, nil
	}
	s := p.producers[id]
	if s == nil {
		if p.overtakes(b) {
			return nil, fmt.Errorf("%w: producer %d sent sequence %d, expected %d", ErrOutOfOrderSequence, id, b.BaseSequence(), p.awaited[id].Sequence)
		}
		return nil, nil // the producer is new or has expired, so any sequence number is valid
	}
	first, last := b.BaseSequence(), b.LastSequence()
	switch epoch := b.ProducerEpoch(); {
	case epoch < s.epoch:
		return nil, fmt.Errorf("%w: producer %d is at epoch %d, batch has %d", ErrInvalidProducerEpoch, id, s.epoch, epoch)
	case epoch > s.epoch:
		if first != 0 {
			return nil, fmt.Errorf("%w: producer %d begins epoch %d with sequence %d", ErrOutOfOrderSequence, id, epoch, first)
		}
	default:
		for i := range s.window[:s.seen] {
			if seen := s.window[i]; seen.firstSeq() == first && seen.lastSeq == last {
				return &seen, nil
			}
		}
		if want := record.AddSequence(s.lastSeq(), 1); first != want {
			return nil, fmt.Errorf("%w: producer %d sent sequence %d, expected %d", ErrOutOfOrderSequence, id, first, want)
		}
	}
	if s.txnFirst >= 0 && !b.IsTransactional() {
		return nil, fmt.Errorf("%w: producer %d has a transaction open since offset %d", ErrInvalidTxnState, id, s.txnFirst)
	}
	return nil, nil
}

// update applies a batch that is now in the log, whether it came from a client, the leader or recovery. Batches must
// come in offset order.
func (p *producerStates) update(b record.Batch, now time.Time) error {
	if !b.IsTransactional() {
		p.plainEnd = b.LastOffset() + 1
	}
	id := b.ProducerID()
	if id == record.NoProducer {
		return nil
	}
	if b.IsControl() {
		return p.updateMarker(b, now)
	}
	s := p.enter(id, b.ProducerEpoch(), now)
	s.remember(seenBatch{
		lastOffset: b.LastOffset(),
		timestamp:  b.MaxTimestamp(),
		lastSeq:    b.LastSequence(),
		delta:      b.LastOffsetDelta(),
	})
	s.lastTimestamp = b.MaxTimestamp()
	if b.IsTransactional() && s.txnFirst < 0 {
		s.txnFirst = b.BaseOffset()
		p.txns.open = append(p.txns.open, s.txnFirst)
	}
	return nil
}

// enter returns the state of a producer, which is fresh or cleared if epoch is new to it.
func (p *producerStates) enter(id int64, epoch int16, now time.Time) *producerState {
	s := p.producers[id]
	if s == nil {
		if p.producers == nil {
			p.producers = make(map[int64]*producerState)
		}
		s = &producerState{epoch: epoch, coordinatorEpoch: -1, txnFirst: -1, lastTimestamp: record.NoTimestamp}
		p.producers[id] = s
		delete(p.awaited, id)
	}
	if s.epoch != epoch {
		s.epoch, s.seen, s.window = epoch, 0, [rememberedBatches]seenBatch{}
	}
	s.lastActive = now
	return s
}

// expire drops the producers that have been idle for retention (producer.id.expiration.ms) and have no open transaction.
// It returns their number. It uses the broker's monotonic clock, because clients control record timestamps.
func (p *producerStates) expire(now time.Time, retention time.Duration) int {
	before := len(p.producers)
	for id, s := range p.producers {
		if s.txnFirst < 0 && now.Sub(s.lastActive) >= retention {
			delete(p.producers, id)
		}
	}
	if len(p.producers) == 0 {
		p.producers = nil
	}
	return before - len(p.producers)
}

// ids returns the producer ids in order.
func (p *producerStates) ids() []int64 {
	ids := make([]int64, 0, len(p.producers))
	for id := range p.producers {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// list describes all producers, by id.
func (p *producerStates) list() []ProducerInfo {
	infos := make([]ProducerInfo, 0, len(p.producers))
	for _, id := range p.ids() {
		infos = append(infos, p.producers[id].info(id))
	}
	return infos
}

func (s *producerState) info(id int64) ProducerInfo {
	return ProducerInfo{
		ID: id, Epoch: s.epoch, LastSequence: s.lastSeq(), LastTimestamp: s.lastTimestamp, CoordinatorEpoch: s.coordinatorEpoch, TxnStartOffset: s.txnFirst,
	}
}

// lastOffsets returns for each producer the last offset of its newest batch. Compaction keeps the
// headers of those batches: the last sequence would be lost with them.
func (p *producerStates) lastOffsets() map[int64]int64 {
	last := make(map[int64]int64, len(p.producers))
	for id, s := range p.producers {
		if s.seen > 0 {
			last[id] = s.window[s.seen-1].lastOffset
		}
	}
	return last
}
