package batches

import (
	"encoding/binary"

	"github.com/chronik-stream/chronik/wire/record"
)

// MirroredProducer is set in the producer id of the transactional batches and markers that a mirror topic has copied. No
// local producer has such an id.
const MirroredProducer = 1 << 62

// SetProducer replaces the producer of a batch, and computes its CRC again.
func SetProducer(b record.Batch, p record.Producer) {
	const idAt, epochAt, sequenceAt = 43, 51, 53
	binary.BigEndian.PutUint64(b[idAt:], uint64(p.ID))
	binary.BigEndian.PutUint16(b[epochAt:], uint16(p.Epoch))
	binary.BigEndian.PutUint32(b[sequenceAt:], uint32(p.Sequence))
	b.Seal()
}

// ForgetProducer removes the producer from a batch that is copied to another topic, unless a transaction needs it. That
// producer, or one of another cluster with the same id, starts its sequence numbers again there, and its first batches
// would be taken for duplicates.
func ForgetProducer(b record.Batch) {
	if b.ProducerID() != record.NoProducer && !b.IsTransactional() {
		SetProducer(b, record.Producer{ID: record.NoProducer, Epoch: -1, Sequence: record.NoSequence})
	}
}
