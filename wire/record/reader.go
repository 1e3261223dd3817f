package record

import "fmt"

// Reader finds records in one batch by offset. It skips earlier records by their lengths and does not read later ones,
// so it may not notice corruption in them. It is not safe for concurrent use.
type Reader struct {
	o     *opener
	batch Batch
	count int32
	dense bool // each offset of the batch has a record
	lim   Limits
	line  timeline

	payload []byte // as far as it is unpacked
	front   front  // unpacks more of it; may be nil
	whole   bool

	at   int   // position in payload after the record in o.rec
	read int32 // number of records before that position
}

// front decompresses a payload piece by piece, so that a reader of one record need not pay for the later ones.
type front interface {
	// more appends the next piece to out, within its capacity. out must hold all earlier pieces. It reports no errors: if it
	// returns false, the caller falls back to Decompress, and must not call it again.
	more(out []byte) (_ []byte, ok bool)
}

// Open returns a Reader for b, which must not change until Close. It trusts the header, and it and Find return the same
// errors as Each.
func (b Batch) Open(lim Limits) (*Reader, error) {
	r := &Reader{o: openers.Get().(*opener), batch: b, count: b.Count(), dense: b.Count()-1 == b.LastOffsetDelta(), lim: lim, line: b.timeline()}
	r.payload = r.o.buf[:0:min(cap(r.o.buf), lim.allowance(len(b.Payload())))]
	switch {
	case b.Codec() == LZ4:
		r.o.lz4 = newLZ4Front(b.Payload())
		r.front = &r.o.lz4
	case b.Codec() == Zstd && r.o.zstd.start(b.Payload()):
		r.front = &r.o.zstd
	case r.count > 0:
		if err := r.unpackMore(); err != nil {
			r.o.release()
			return nil, err
		}
	}
	r.rewind()
	return r, nil
}

// Close releases r, and invalidates the records that it returned.
func (r *Reader) Close() { r.o.release() }

func (r *Reader) rewind() {
	r.at, r.read = 0, 0
	r.o.rec.Offset = r.line.baseOffset - 1
}

// Find returns the record at offset, or nil. The record is valid until the next call. Seeking backward restarts from the
// first record. After an error, no later record can be read.
func (r *Reader) Find(offset int64) (*Record, error) {
	rec := &r.o.rec
	if rec.Offset > offset {
		r.rewind()
	}
	if len(r.payload) == 0 && offset-r.line.baseOffset > int64(r.line.lastDelta)*2/3 {
		r.front = nil // all at once is faster than most of it in pieces
	}
	for rec.Offset < offset {
		if r.read >= r.count {
			return nil, nil
		}
		if err := r.advance(offset); err != nil {
			r.count = r.read
			r.rewind()
			return nil, err
		}
	}
	if rec.Offset != offset || r.read == 0 {
		return nil, nil
	}
	return rec, nil
}

// advance reads the next record that could be at offset. In a dense batch, it skips straight to it.
func (r *Reader) advance(offset int64) error {
	wanted := r.read
	if r.dense {
		wanted = int32(min(offset-r.line.baseOffset, int64(r.count-1)))
	}
	if err := r.passTo(wanted); err != nil {
		return err
	}
	rec, rest := &r.o.rec, newCursor(r.payload[r.at:], r.lim)
	before := rec.Offset
	if err := rest.next(int(r.read), r.count, rec, r.line); err != nil {
		return err
	}
	if r.dense {
		rec.Offset = r.line.baseOffset + int64(r.read) // as in Each
	}
	if rec.Offset <= before {
		return fmt.Errorf("%w: record %d has offset %d after %d", ErrCorrupt, r.read, rec.Offset, before)
	}
	r.at, r.read = len(r.payload)-len(rest.b), r.read+1
	return nil
}

// passTo skips to the record with the given index, and ensures that it is decompressed. It stops at a record with an
// invalid length.
func (r *Reader) passTo(number int32) error {
	for {
		length, size := varint(r.payload[r.at:])
		switch there := size > 0 && length >= 0 && length <= int64(len(r.payload)-r.at-size); {
		case there && r.read < number:
			r.at, r.read = r.at+size+int(length), r.read+1
		case there || r.whole:
			return nil
		default:
			if err := r.unpackMore(); err != nil {
				return err
			}
		}
	}
}

// unpackMore unpacks the next piece of the payload or, where that cannot be done, all of it.
func (r *Reader) unpackMore() error {
	if r.front != nil {
		if more, ok := r.front.more(r.payload); ok {
			r.payload = more
			return nil
		}
	}
	var err error
	r.payload, err = r.o.open(r.batch.Codec(), r.batch.Payload(), r.lim)
	r.whole = true
	if err != nil {
		r.rewind() // the pieces are overwritten
	}
	return err
}
