package kafka

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/wire/record"
)

const (
	// The decompressed size is not known in advance. The first attempt reserves memory for a typical ratio, so that many
	// can run at once.
	usualRatio, leastOpenBytes = 32, 256 << 10
	// openCopies is how many copies of the records can exist at once: decompressed, rebuilt in a growing buffer, and
	// compressed.
	openCopies = 4
)

var errNoMemoryToOpen = refuse(kerr.RequestTimedOut, "the broker has no memory free to decompress or convert records")

// lender is a request that reserves memory for one of its steps, as wire.Request does.
type lender interface {
	Borrow(n int64) (budget.Reservation, error)
}

// withOpenRecords reserves memory, and calls open to decompress or convert records of the given size. If that fails with
// record.ErrTooLarge, it retries once with the highest limits.
func (a *API) withOpenRecords(r lender, size int, open func(record.Limits) error) error {
	most := record.DefaultMaxDecompressed
	if a.memory != nil {
		most = min(most, int(a.memory.Largest()/openCopies/2))
	}
	usual := min(max(usualRatio*size, leastOpenBytes), most)
	err := openWithin(r, usual, size, open)
	if errors.Is(err, record.ErrTooLarge) && usual < most {
		return openWithin(r, most, size, open)
	}
	return err
}

func openWithin(r lender, limit, size int, open func(record.Limits) error) error {
	memory, err := r.Borrow(int64(openCopies*limit + 2*size))
	switch {
	case neverFits(err):
		return fmt.Errorf("%w: %v", record.ErrTooLarge, err)
	case err != nil:
		return errNoMemoryToOpen
	}
	defer memory.Release()
	return open(record.Limits{MaxBytes: limit})
}
