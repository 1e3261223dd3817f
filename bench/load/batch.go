package load

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Codec is a compression codec, by its number in the attributes of a batch.
type Codec int16

// The codecs that batches are measured with.
const (
	None Codec = 0
	LZ4  Codec = 3
	Zstd Codec = 4
)

// String is Kafka's name of the codec.
func (c Codec) String() string {
	switch c {
	case None:
		return "none"
	case LZ4:
		return "lz4"
	case Zstd:
		return "zstd"
	}
	return fmt.Sprintf("codec %d", int16(c))
}

// Positions in a record batch of magic 2. Base offset, length and leader epoch lie outside the CRC.
const (
	batchHeaderSize = 61
	posLength       = 8 // the length of the rest of the batch
	posMagic        = 16
	posCRC          = 17
	posAttributes   = 21 // first byte under the CRC
	posLastDelta    = 23
	posBaseTime     = 27
	posMaxTime      = 35
	posProducer     = 43 // id, epoch, sequence: all ones for none
	posCount        = 57
	prefixSize      = 12 // the bytes that the length does not include
)

// StampSize is how many bytes at the start of the first record's value hold the send time.
const StampSize = 8

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Batch is one encoded record batch. Only Stamp changes it, and only a copy that its caller owns.
type Batch struct {
	Bytes   []byte // header and records as they go on the wire, base offset 0
	Records int    // at least 1
	stampAt int    // where the first record's value starts; 0 if the batch is compressed or the value is too short
}

// BatchSpec describes the content of a batch.
type BatchSpec struct {
	ValueBytes int   // size of each record's value; keys are null
	BatchBytes int   // the size limit before compression; a batch always has at least one record
	Codec      Codec // the whole batch is compressed once
	Seed       uint64
	TimeMillis int64 // timestamp of every record
}

// NewBatch encodes a batch of as many equal records as fit. The values are words from a small vocabulary, so that they
// compress about as well as logs and JSON.
func NewBatch(spec BatchSpec) (*Batch, error) {
	if spec.ValueBytes < 0 || spec.BatchBytes < 0 {
		return nil, fmt.Errorf("batch of %d bytes with values of %d: sizes cannot be negative", spec.BatchBytes, spec.ValueBytes)
	}
	text := newText(spec.Seed)
	var records []byte
	count, stampAt := 0, 0
	for {
		record, valueAt := encodeRecord(count, text.next(spec.ValueBytes))
		if count > 0 && batchHeaderSize+len(records)+len(record) > spec.BatchBytes {
			break
		}
		if count == 0 && spec.Codec == None && spec.ValueBytes >= StampSize {
			stampAt = batchHeaderSize + valueAt
		}
		records = append(records, record...)
		count++
	}
	packed, err := compress(spec.Codec, records)
	if err != nil {
		return nil, fmt.Errorf("compress batch: %w", err)
	}
	return &Batch{Bytes: sealBatch(spec, packed, count), Records: count, stampAt: stampAt}, nil
}

// BatchOf encodes an uncompressed batch of these values, at least one.
func BatchOf(values [][]byte, timeMillis int64) *Batch {
	var records []byte
	for i, value := range values {
		record, _ := encodeRecord(i, value)
		records = append(records, record...)
	}
	return &Batch{Bytes: sealBatch(BatchSpec{TimeMillis: timeMillis}, records, len(values)), Records: len(values)}
}

// encodeRecord returns record number delta of a batch, and where in it the value starts.
func encodeRecord(delta int, value []byte) (record []byte, valueAt int) {
	body := []byte{0}                              // attributes
	body = binary.AppendVarint(body, 0)            // timestamp delta
	body = binary.AppendVarint(body, int64(delta)) // offset delta
	body = binary.AppendVarint(body, -1)           // null key
	body = binary.AppendVarint(body, int64(len(value)))
	valueAt = len(body)
	body = append(body, value...)
	body = binary.AppendVarint(body, 0) // no headers
	record = binary.AppendVarint(nil, int64(len(body)))
	return append(record, body...), valueAt + len(record)
}

func sealBatch(spec BatchSpec, records []byte, count int) []byte {
	b := append(make([]byte, batchHeaderSize, batchHeaderSize+len(records)), records...)
	binary.BigEndian.PutUint32(b[posLength:], uint32(len(b)-prefixSize))
	b[posMagic] = 2
	binary.BigEndian.PutUint16(b[posAttributes:], uint16(spec.Codec))
	binary.BigEndian.PutUint32(b[posLastDelta:], uint32(count-1))
	binary.BigEndian.PutUint64(b[posBaseTime:], uint64(spec.TimeMillis))
	binary.BigEndian.PutUint64(b[posMaxTime:], uint64(spec.TimeMillis))
	for i := posProducer; i < posCount; i++ {
		b[i] = 0xff
	}
	binary.BigEndian.PutUint32(b[posCount:], uint32(count))
	sealCRC(b)
	return b
}

func sealCRC(b []byte) {
	binary.BigEndian.PutUint32(b[posCRC:], crc32.Checksum(b[posAttributes:], castagnoli))
}

func compress(codec Codec, raw []byte) ([]byte, error) {
	switch codec {
	case None:
		return raw, nil
	case LZ4:
		var out bytes.Buffer
		w := lz4.NewWriter(&out)
		if _, err := w.Write(raw); err != nil {
			return nil, err
		}
		err := w.Close()
		return out.Bytes(), err
	case Zstd:
		enc, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
		if err != nil {
			return nil, err
		}
		return enc.EncodeAll(raw, nil), enc.Close()
	}
	return nil, fmt.Errorf("codec %d is not one of none, lz4 and zstd", codec)
}

// Clone returns a copy that may be stamped.
func (b *Batch) Clone() *Batch {
	c := *b
	c.Bytes = bytes.Clone(b.Bytes)
	return &c
}

// Stampable reports whether the first record's value is uncompressed and long enough for a stamp.
func (b *Batch) Stampable() bool { return b.stampAt > 0 }

// Stamp writes a send time into the first record's value and updates the CRC, which takes 0.7 µs for 16 KiB. The batch
// must be Stampable.
func (b *Batch) Stamp(nanos int64) {
	binary.BigEndian.PutUint64(b.Bytes[b.stampAt:], uint64(nanos))
	sealCRC(b.Bytes)
}

// ErrBatch means that a fetched batch differs from the one that was sent.
var ErrBatch = errors.New("bad batch")

// checkBatch checks that whole is exactly one intact batch.
func checkBatch(whole []byte) error {
	if whole[posMagic] != 2 {
		return fmt.Errorf("%w: magic %d at offset %d", ErrBatch, whole[posMagic], baseOffsetOf(whole))
	}
	want := binary.BigEndian.Uint32(whole[posCRC:])
	if got := crc32.Checksum(whole[posAttributes:], castagnoli); got != want {
		return fmt.Errorf("%w: CRC %08x at offset %d, its header says %08x", ErrBatch, got, baseOffsetOf(whole), want)
	}
	return nil
}

// sameBatch reports whether whole equals sent, ignoring the fields that a broker and Stamp may change: the base offset,
// the leader epoch and, if stamped, the stamp and the CRC.
func sameBatch(whole []byte, sent *Batch, stamped bool) bool {
	if len(whole) != len(sent.Bytes) || !bytes.Equal(whole[posLength:prefixSize], sent.Bytes[posLength:prefixSize]) {
		return false
	}
	if !stamped {
		return bytes.Equal(whole[posMagic:], sent.Bytes[posMagic:])
	}
	after := sent.stampAt + StampSize
	return whole[posMagic] == sent.Bytes[posMagic] &&
		bytes.Equal(whole[posAttributes:sent.stampAt], sent.Bytes[posAttributes:sent.stampAt]) &&
		bytes.Equal(whole[after:], sent.Bytes[after:])
}

func baseOffsetOf(b []byte) int64 { return int64(binary.BigEndian.Uint64(b)) }
func batchSizeOf(b []byte) int {
	return int(int32(binary.BigEndian.Uint32(b[posLength:]))) + prefixSize
}
func countOf(b []byte) int { return int(int32(binary.BigEndian.Uint32(b[posCount:]))) }

// text is an endless, repeatable text.
type text struct {
	rng   *rand.Rand
	words [][]byte
}

func newText(seed uint64) *text {
	t := &text{rng: rand.New(rand.NewPCG(seed, 1)), words: make([][]byte, 512)}
	for i := range t.words {
		word := make([]byte, 3+t.rng.IntN(8), 11)
		for j := range word {
			word[j] = byte('a' + t.rng.IntN(26))
		}
		t.words[i] = append(word, ' ')
	}
	return t
}

func (t *text) next(n int) []byte {
	out := make([]byte, 0, n+11)
	for len(out) < n {
		out = append(out, t.words[t.rng.IntN(len(t.words))]...)
	}
	return out[:n]
}
