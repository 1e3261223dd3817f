package record

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// TestZstdIsUnpackedAsFarAsNeeded also has the frames that a Reader must decompress whole, and a limit that the batch exceeds.
func TestZstdIsUnpackedAsFarAsNeeded(t *testing.T) {
	rng, records := rand.New(rand.NewPCG(1, 1)), simpleRecords(1000, 0)
	for i := range records {
		records[i].Value = mixedText(rng)
	}
	plain, ours := build(t, Spec{}, records).Payload(), build(t, Spec{Codec: Zstd, Level: 1}, records)
	head := ours[:len(ours)-len(ours.Payload())]
	stream := func(src []byte, window int) []byte {
		var out bytes.Buffer
		w, err := zstd.NewWriter(&out, zstd.WithWindowSize(window), zstd.WithEncoderConcurrency(1))
		if err != nil {
			t.Fatal(err)
		}
		_, err = w.Write(src)
		if err := errors.Join(err, w.Flush(), w.Close()); err != nil {
			t.Fatal(err)
		}
		return out.Bytes()
	}
	for name, test := range map[string]struct {
		payload  []byte
		inPieces bool
	}{
		"ours":                 {ours.Payload(), true},
		"a small window":       {stream(plain, 64<<10), true},
		"a large window":       {stream(plain, 8<<20), false},
		"a later large window": {slices.Concat(stream(plain[:len(plain)/2], 64<<10), stream(plain[len(plain)/2:], 8<<20)), true},
	} {
		for _, room := range []int{0, len(plain) / 2, 2 * len(plain)} { // of the buffer that the pool has
			r, err := Batch(slices.Concat(head, test.payload)).Open(Limits{})
			if err != nil {
				t.Fatal(err)
			}
			r.payload = make([]byte, 0, room)
			for _, i := range []int{100, 7, 101, 400, 700, 999, 0} {
				got, err := r.Find(records[i].Offset)
				if err != nil || got == nil || !bytes.Equal(got.Value, records[i].Value) {
					t.Fatalf("%s, room for %d, record %d: %v, %v", name, room, i, got, err)
				}
				if i == 100 && len(r.payload) < len(plain) != (test.inPieces && room > 0) {
					t.Errorf("%s, room for %d: %d of %d bytes are unpacked", name, room, len(r.payload), len(plain))
				}
			}
			r.Close()
		}
	}
	r, err := ours.Open(Limits{MaxBytes: len(plain) / 2})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	_, err = r.Find(records[600].Offset)
	mustBe(t, err, ErrTooLarge)
}
