package segment

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"
)

// The law of this file: each encoding gives back what was written, at every width, length and alignment. What follows it in the
// segment does not matter, and an encoding that is cut short is rejected.

var trailing = bytes.Repeat([]byte{0xff}, behind)

func TestEncodingOfDistances(t *testing.T) {
	rng := newRand(t)
	for width := range BitmapWidth + 1 {
		for count := 1; count <= BlockDocs; count++ {
			before := rng.Int64N(100) - 1
			distances, want, last := make([]uint32, count), make([]uint32, count), before
			for i := range distances {
				distances[i] = rng.Uint32() & (1<<width - 1)
				last += int64(distances[i]) + 1
				want[i] = uint32(last)
			}
			got := make([]uint32, count)
			end := unpack(got, append(AppendBits(nil, distances, 0, width), trailing...), uint64(width), before)
			if end != last || !slices.Equal(got, want) {
				t.Fatalf("width %d: %v, want %v", width, got, want)
			}
		}
	}
}

func TestEncodingOfBitmaps(t *testing.T) {
	rng := newRand(t)
	for span := 1; span <= 4*BlockDocs; span++ {
		before, share := rng.Int64N(100)-1, rng.Float64()
		data := make([]byte, (span+7)/8)
		var want []uint32
		for bit := range span {
			if bit == span-1 || rng.Float64() < share && len(want) < BlockDocs-1 {
				data[bit/8] |= 1 << (bit % 8)
				want = append(want, uint32(before+1)+uint32(bit))
			}
		}
		got := make([]uint32, len(want))
		if end := unpackBitmap(got, append(data, trailing...), before); end != before+int64(span) || !slices.Equal(got, want) {
			t.Fatalf("%d bits: %v, want %v", span, got, want)
		}
		if end := unpackBitmap(append(got, 0), append(data, make([]byte, behind)...), before); end <= MaxDocs {
			t.Fatalf("%d bits have a further document, %d", span, end)
		}
	}
}

func TestEncodingOfFrequencies(t *testing.T) {
	rng := newRand(t)
	for need := range 32 {
		code, width := FreqBits(need)
		want := make([]uint32, BlockDocs)
		for i := range want {
			want[i] = 1 + rng.Uint32()&(1<<need-1)
		}
		l, got := List{freqs: append(AppendBits(nil, want, 1, width), trailing...), width: uint64(freqBits[code])}, make([]uint32, BlockDocs)
		l.readFreqs(got)
		for i := range want {
			if got[i] != want[i] || l.Freq(i) != want[i] || want[i] > l.bound().Freq {
				t.Fatalf("%d bits: frequency %d is %d and %d, with the bound %v, want %d", need, i, got[i], l.Freq(i), l.bound(), want[i])
			}
		}
	}
}

func TestEncodingOfNumbers(t *testing.T) {
	rng := newRand(t)
	for width := range 65 {
		most := uint64(1)<<width - 1
		for _, want := range []uint64{most, most/2 + 1, rng.Uint64() & most} {
			for rest := range behind + 1 {
				in := source{data: append(binary.AppendUvarint(nil, want), trailing[:rest]...)}
				if got := in.number(); got != want || in.bad || len(in.data) != rest {
					t.Fatalf("%d and %d further bytes are read as %d and %d", want, rest, got, len(in.data))
				}
			}
			number, id := binary.AppendUvarint(nil, want), []byte(ID(int64(want/2)))
			if got, ok := ParseID(id); !ok || got != int64(want/2) {
				t.Fatalf("the id %d is read as %d, %t", want/2, got, ok)
			}
			cut := source{data: number[:len(number)-1]}
			if _, ok := ParseID(id[:len(id)-1]); ok || cut.number() != 0 || cut.byte() != 0 || cut.take(1) != nil || cut.err() == nil {
				t.Fatalf("%d is read without its last byte", want)
			}
		}
	}
}

func TestEncodingOfDeletions(t *testing.T) {
	rng := newRand(t)
	for first := range uint32(2 * 64) {
		docs := 1 + rng.Uint32N(200)
		deleted, marks := make(Bits, (docs+63)/64), slices.Repeat(Bits{1<<64 - 1}, int(first+docs)/64+1)
		want := make([]bool, 64*len(marks))
		for doc := range docs {
			if rng.IntN(2) == 0 {
				deleted.Add(doc)
				want[first+doc] = true
			}
		}
		deleted.removeFrom(marks, first)
		for doc, gone := range want {
			if marks.Has(uint32(doc)) == gone {
				t.Fatalf("%d documents from %d on: %d is deleted: %t, want %t", docs, first, doc, !gone, gone)
			}
		}
	}
}
