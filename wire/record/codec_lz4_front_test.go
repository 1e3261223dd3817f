package record

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pierrec/lz4/v4"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

func lz4InBlocks(t testing.TB, src []byte, size lz4.BlockSize) []byte {
	var out bytes.Buffer
	w := lz4.NewWriter(&out)
	if err := w.Apply(lz4.BlockSizeOption(size)); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(src); err != nil || w.Close() != nil {
		t.Fatal("cannot compress: ", err)
	}
	return out.Bytes()
}

// mixedText has short and long literals, and short, long and overlapping matches.
func mixedText(rng *rand.Rand) (text []byte) {
	for range rng.IntN(40) {
		text = fmt.Appendf(text, "word%d ", rng.IntN(500))
	}
	for range rng.IntN(20) * rng.IntN(20) {
		text = append(text, byte(rng.Uint32()))
	}
	return append(text, bytes.Repeat([]byte("abcdefghijklmnopqrs"[rng.IntN(19):]), rng.IntN(30))...)
}

// TestOnlyTheFrontIsUnpacked checks this for all block sizes, and that the records are unchanged.
func TestOnlyTheFrontIsUnpacked(t *testing.T) {
	rng, records := rand.New(rand.NewPCG(1, 1)), simpleRecords(2000, 0)
	for i := range records {
		records[i].Value = mixedText(rng)
	}
	plain, head := build(t, Spec{}, records).Payload(), build(t, Spec{Codec: LZ4}, records)
	head = head[:len(head)-len(head.Payload())]
	for _, size := range []lz4.BlockSize{lz4.Block64Kb, lz4.Block256Kb, lz4.Block4Mb} {
		for _, room := range []int{0, len(plain) / 2, len(plain), 2 * len(plain)} { // of the buffer that the pool has
			r, err := Batch(append(bytes.Clone(head), lz4InBlocks(t, plain, size)...)).Open(Limits{})
			if err != nil {
				t.Fatal(err)
			}
			r.payload = make([]byte, 0, room)
			for _, i := range []int{100, 7, 101, 900, 1500, 1999, 0} {
				got, err := r.Find(records[i].Offset)
				if err != nil || got == nil || !bytes.Equal(got.Value, records[i].Value) {
					t.Fatalf("blocks of %v, room for %d, record %d: %v, %v", size, room, i, got, err)
				}
				if room > 0 && i == 100 && len(r.payload) > len(plain)/10 || room >= len(plain) && r.whole {
					t.Errorf("blocks of %v, room for %d: %d of %d bytes are unpacked for record %d", size, room, len(r.payload), len(plain), i)
				}
			}
			r.Close()
		}
	}
}

// TestNoBufferYet matters because a new reader has no buffer, and a block may start with a sequence that the library
// copies without checking for space.
func TestNoBufferYet(t *testing.T) {
	text := []byte("aaaaaaaaaaaaaaaa, and then enough words for a block that is longer than a wide step of the decoder, and then enough words")
	for _, size := range []lz4.BlockSize{lz4.Block64Kb, lz4.Block4Mb} {
		frame := lz4InBlocks(t, text, size)
		front := newLZ4Front(frame)
		if out, ok := front.more(nil); ok {
			t.Errorf("blocks of %v: %q came without room", size, out)
		}
		if out, err := Decompress(LZ4, frame, nil, Limits{}); err != nil || !bytes.Equal(out, text) {
			t.Errorf("blocks of %v: %q, %v", size, out, err)
		}
	}
}

// FuzzLZ4Front uses its input both as a frame and as the content of a frame. The pieces must be a prefix of what
// Decompress returns.
func FuzzLZ4Front(f *testing.F) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 8 {
		text := append(mixedText(rng), mixedText(rng)...)
		f.Add(text, uint16(len(text)))
		f.Add(lz4InBlocks(f, text, lz4.Block4Mb), uint16(20_000))
	}
	testutil.Fuzz(f, func(t *testing.T, data []byte, room uint16) {
		for _, frame := range [][]byte{data, lz4InBlocks(t, data, lz4.Block256Kb)} {
			whole, err := Decompress(LZ4, frame, nil, Limits{MaxBytes: 1 << 20})
			front := newLZ4Front(frame)
			for out, ok := front.more(make([]byte, 0, room)); ok; out, ok = front.more(out) {
				if err == nil && !bytes.HasPrefix(whole, out) {
					t.Fatalf("%q is not the front of %q", out, whole)
				}
			}
		}
	})
}
