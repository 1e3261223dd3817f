package batches

import (
	"errors"
	"math"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/wire/record"
)

// firstUnpack is the decompressed size that is tried first. Most batches stay below it.
const firstUnpack = 1 << 20

// Unpack calls open with growing limits until the batch fits. It reserves each limit first, because the decompressed
// size is unknown in advance. It returns record.ErrTooLarge if the batch can never be opened on this node. open must be
// safe to repeat after that error. The batch was accepted, so its compression ratio is no reason to refuse it.
func Unpack(b record.Batch, memory *budget.Meter, open func(record.Limits) error) error {
	if memory == nil {
		return open(record.Limits{MaxRatio: math.MaxInt32})
	}
	most := int(min(record.DefaultMaxDecompressed, memory.Most()/3))
	first := firstUnpack
	if b.Codec() != record.None {
		first = max(first, 8*len(b))
	}
	for size, counted := min(first, most), 0; ; size = min(4*size, most) {
		// The limit bounds the records, and again the parsed headers of one of them.
		if err := memory.Add(2 * int64(size-counted)); err != nil {
			return err
		}
		counted = size
		if err := open(record.Limits{MaxBytes: size, MaxRatio: math.MaxInt32}); size == most || !errors.Is(err, record.ErrTooLarge) {
			return err
		}
	}
}
