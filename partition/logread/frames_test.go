package logread

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/klauspost/compress/zstd"

	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// drawBatch returns text or random bytes, of any size from one byte to several frames.
func drawBatch(rng *rand.Rand) (batch []byte) {
	size, random := 1+rng.IntN(1<<rng.IntN(20)), rng.IntN(2) == 0
	if rng.IntN(8) == 0 {
		size = maxFrameBytes - 1 + rng.IntN(3)
	}
	for len(batch) < size {
		if random {
			batch = append(batch, byte(rng.Uint32()))
		} else {
			batch = fmt.Appendf(batch, `{"level":"info","message":"request %d completed"}`, rng.IntN(1000))
		}
	}
	return batch[:size]
}

func decompressed(download io.Reader) ([]byte, error) {
	content := Decompress(download)
	defer content.Release()
	return io.ReadAll(content)
}

// The second pass of an upload writes the bytes of the first, and every range between two positions gives back its batches.
func TestFramesGiveBackTheirBatches(t *testing.T) {
	rng := rand.New(rand.NewPCG(testutil.Seed(t), 0))
	for range 40 {
		var object bytes.Buffer
		var original []byte
		f, stored, plain := framer{to: &object}, []int{0}, []int{0}
		for left := 1 + rng.IntN(12); left > 0; left-- {
			batch := drawBatch(rng)
			original = append(original, batch...)
			f.add(batch)
			if left == 1 || rng.IntN(3) == 0 {
				f.flush()
				stored, plain = append(stored, object.Len()), append(plain, len(original))
			}
		}
		testutil.Must(t, f.err)
		const headerBytes = 12
		if object.Len() > len(original)+headerBytes*len(f.frames) {
			t.Fatalf("%d bytes have become %d, in %d frames", len(original), object.Len(), len(f.frames))
		}
		testutil.Must(t, iotest.TestReader(&frameReader{original: bytes.NewReader(original), frames: f.frames}, object.Bytes()))
		first := rng.IntN(len(stored) - 1)
		last := first + 1 + rng.IntN(len(stored)-1-first)
		got, err := decompressed(bytes.NewReader(object.Bytes()[stored[first]:stored[last]]))
		if err != nil || !bytes.Equal(got, original[plain[first]:plain[last]]) {
			t.Fatalf("the bytes %d to %d come back as %d other bytes: %v", plain[first], plain[last], len(got), err)
		}
	}
}

// Only a corrupt object counts as lost, because that starts a repair.
func TestAFailedDownloadIsNotCorruption(t *testing.T) {
	whole, reset := frame{}.append(nil, bytes.Repeat([]byte("a line of a log\n"), 100)), errors.New("connection reset")
	for n := 1; n < len(whole); n++ {
		if _, err := decompressed(bytes.NewReader(whole[:n])); !errors.Is(err, objstore.ErrCorrupt) {
			t.Errorf("an object of %d of %d bytes: %v", n, len(whole), err)
		}
		if _, err := decompressed(io.MultiReader(bytes.NewReader(whole[:n]), iotest.ErrReader(reset))); err != reset {
			t.Errorf("a download that fails after %d bytes: %v", n, err)
		}
	}
}

// A frame that expands to 2 GiB either is rejected, or takes no more memory than any other.
func TestAFrameCannotClaimMemory(t *testing.T) {
	const blocks = 1 << 14
	repeated := []byte{2, 0, maxFrameBytes >> 13, 'x'} // a block of the type RLE_Block
	for _, header := range []zstd.Header{
		{SingleSegment: true, HasFCS: true, FrameContentSize: blocks * maxFrameBytes}, {WindowSize: 1 << 30}, {WindowSize: maxFrameBytes},
	} {
		bomb, err := header.AppendTo(nil)
		testutil.Must(t, err)
		content := Decompress(bytes.NewReader(append(bomb, slices.Repeat(repeated, blocks)...)))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err = io.CopyN(io.Discard, content, 64<<20)
		runtime.ReadMemStats(&after)
		if fits := header.WindowSize == maxFrameBytes; fits != (err == nil) || after.TotalAlloc-before.TotalAlloc > 4<<20 {
			t.Errorf("%+v: allocated %d bytes: %v", header, after.TotalAlloc-before.TotalAlloc, err)
		}
		content.Release()
	}
}
