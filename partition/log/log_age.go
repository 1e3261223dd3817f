package log

import (
	"fmt"

	"github.com/chronik-stream/chronik/wire/record"
)

// NextTimestamp is the largest timestamp in the first batch of [from, limit) with committed records, record.NoTimestamp
// if there is none. limit is not above the last stable offset. It reads a limited number of headers. If all of them are
// markers or aborted, it uses the last one.
func (l *Log) NextTimestamp(from, limit int64) (int64, error) {
	v, next, err := l.ReadRecords(from, limit, 1, true, Reader{Committed: true})
	if err == nil && v.Size() == 0 && next < limit {
		v, err = l.Read(next, limit, 1, true)
	}
	defer v.Release()
	if err != nil || v.Size() == 0 {
		return record.NoTimestamp, err
	}
	header, first := make(record.Batch, record.HeaderSize), v.Ranges()[0]
	if n, err := first.File.ReadAt(header, first.Off); n < len(header) {
		return record.NoTimestamp, fmt.Errorf("read the header of the batch at offset %d: %w", next, err)
	}
	return header.MaxTimestamp(), nil
}
