package record

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// plainRecords is the payload of an uncompressed batch, large enough for several blocks of LZ4 that refer to each other.
func plainRecords(t *testing.T) Batch {
	builder := NewBuilder(Spec{})
	for i := range int64(300) {
		must(t, builder.Add(&Record{Offset: i, Timestamp: 1000, Key: []byte("key"), Value: bytes.Repeat([]byte{byte(i), 7}, 400)}))
	}
	b, err := builder.Build(nil)
	must(t, err)
	return b
}

var must = testutil.Must

// compressedAs puts a payload from another compressor into b.
func compressedAs(b Batch, codec Codec, payload []byte) Batch {
	out := Batch(append(slices.Clone(b[:HeaderSize]), payload...))
	binary.BigEndian.PutUint16(out[posAttributes:], uint16(codec))
	binary.BigEndian.PutUint32(out[posLength:], uint32(len(out)-PrefixSize))
	out.Seal()
	return out
}

// chainedLZ4 produces what lz4js writes: blocks that refer to earlier blocks.
func chainedLZ4(t *testing.T, p []byte) []byte {
	descriptor := []byte{0x40, 0x40}
	out := append([]byte("\x04\x22\x4D\x18"), descriptor...)
	out = append(out, lz4HeaderSum(descriptor))
	for len(p) > 0 {
		chunk := p[:min(len(p), lz4BlockSize)]
		p = p[len(chunk):]
		room := make([]byte, lz4.CompressBlockBound(len(chunk)))
		n, err := new(lz4.Compressor).CompressBlock(chunk, room)
		must(t, err)
		out = append(binary.LittleEndian.AppendUint32(out, uint32(n)), room[:n]...)
	}
	return append(out, lz4EndMark...)
}

// TestProducedBatchesAreReadableByAll checks that a payload that only some clients can decompress is stored in a form
// that all can.
func TestProducedBatchesAreReadableByAll(t *testing.T) {
	plain := plainRecords(t)
	raw := plain.Payload()
	compressed := func(codec Codec, p []byte) []byte {
		out, err := Compress(codec, 0, p, nil)
		must(t, err)
		return out
	}
	wide, err := zstd.NewWriter(nil, zstd.WithWindowSize(16<<20))
	must(t, err)
	var stream bytes.Buffer // a stream does not declare its size, so its window size counts
	wide.Reset(&stream)
	_, err = wide.Write(raw)
	must(t, err)
	must(t, wide.Flush())
	must(t, wide.Close())
	badSum := compressed(LZ4, raw)
	badSum[6]++
	for name, c := range map[string]struct {
		codec   Codec
		payload []byte
		kept    bool
	}{
		"lz4":                     {LZ4, compressed(LZ4, raw), true},
		"lz4, blocks that refer":  {LZ4, chainedLZ4(t, raw), false},
		"lz4, two frames":         {LZ4, append(compressed(LZ4, raw[:999]), compressed(LZ4, raw[999:])...), false},
		"lz4, a wrong header sum": {LZ4, badSum, false},
		"snappy":                  {Snappy, compressed(Snappy, raw), true},
		"snappy, two streams":     {Snappy, append(compressed(Snappy, raw[:999]), compressed(Snappy, raw[999:])...), false},
		"zstd":                    {Zstd, compressed(Zstd, raw), true},
		"zstd, two frames":        {Zstd, append(compressed(Zstd, raw[:999]), compressed(Zstd, raw[999:])...), false},
		"zstd, a window of 16 MB": {Zstd, stream.Bytes(), false},
		"gzip":                    {Gzip, compressed(Gzip, raw), true},
	} {
		sent := compressedAs(plain, c.codec, c.payload)
		v, err := ValidateProduce(slices.Clone(sent), 9, Rules{MaxMessageBytes: 1 << 20, BeforeMax: noLimit, AfterMax: noLimit})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		stored := v.Batch
		if kept := bytes.Equal(stored, sent); kept != c.kept {
			t.Errorf("%s: stored as it came: %v", name, kept)
		}
		opened, err := Decompress(stored.Codec(), stored.Payload(), nil, Limits{})
		if err != nil || stored.Check() != nil || stored.Codec() != c.codec || !bytes.Equal(opened, raw) || !portable(stored.Codec(), stored.Payload()) {
			t.Errorf("%s: stored as %v, %d bytes of %d, %v", name, stored.Codec(), len(opened), len(raw), err)
		}
	}
}
