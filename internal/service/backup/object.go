package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/logread"
	"github.com/chronik-stream/chronik/wire/batches"
	"github.com/chronik-stream/chronik/wire/record"
)

const (
	// pieceBytes is how much of an object is in memory at a time, unless one batch is larger.
	pieceBytes = 1 << 20
	// maxPieces ends an object of tiny segments early, because each piece keeps its file open.
	maxPieces = 96
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// putObject uploads the batches from an offset up to limit.
func (u *uploader) putObject(ctx context.Context, key string, l *log.Log, from, limit int64, compress bool) (object, error) {
	o := object{Key: key, From: from, Next: from}
	upload := &logread.Upload{Memory: u.memory, Holder: memoryHolder, Compress: compress, Read: func(from int64) (log.View, error) {
		return u.read(ctx, l, from, limit)
	}}
	defer upload.Release()
	take := func(b record.Batch) {
		o.Next = b.NextOffset()
		o.Size += int64(len(b))
	}
	pieces := 0
	full := func(log.View) bool {
		pieces++
		if o.Next <= l.StartOffset() && u.tier != nil { // it may be from the cache, which one upload must not fill
			pieces += maxPieces / 4
		}
		return o.Size >= u.objectBytes || pieces >= maxPieces
	}
	if err := upload.Fill(ctx, from, limit, take, full); err != nil {
		return o, err
	}
	o.CRC = upload.CRC()
	if compress {
		o.CompressedSize = upload.Position()
	}
	err := u.store.Put(ctx, key, upload.Body(nil))
	if err == nil {
		u.uploaded.Add(float64(o.stored()))
	}
	return o, err
}

// memoryHolder owns the backups' share of the memory budget, so that no tenant can starve them.
const memoryHolder = "(backup)"

// read passes the batches of an object to take, in pieces that take must not keep. The object's checksum is verified
// last, so after an error the caller must discard all pieces. The batches must continue sequence.
func (o object) read(ctx context.Context, store objstore.Store, sequence *batches.Sequence, take func([]byte) error) error {
	content, err := store.Get(ctx, o.Key)
	if err != nil {
		return err
	}
	defer content.Close()
	crc := crc32.New(castagnoli)
	source := &objstore.Source{Reader: io.TeeReader(io.LimitReader(content, o.stored()), crc)}
	if o.CompressedSize > 0 {
		original := logread.Decompress(source.Reader)
		defer original.Release()
		source.Reader = original
	}
	in := bufio.NewReader(source)
	var piece []byte
	for left := o.Size; left > 0; left -= int64(len(piece)) {
		piece, err = o.readPiece(in, piece[:0], left, sequence)
		if source.Err != nil {
			err = source.Err
		}
		if err == nil {
			err = take(piece)
		}
		if err != nil {
			return fmt.Errorf("object %s: %w", o.Key, err)
		}
	}
	if crc.Sum32() != o.CRC {
		return fmt.Errorf("object %s: %w: its checksum is %08x, want %08x", o.Key, objstore.ErrCorrupt, crc.Sum32(), o.CRC)
	}
	return nil
}

// readPiece appends whole, verified batches of at most left bytes. None of them ends beyond the object.
func (o object) readPiece(in *bufio.Reader, piece []byte, left int64, sequence *batches.Sequence) ([]byte, error) {
	for len(piece) < pieceBytes && int64(len(piece)) < left {
		header, err := in.Peek(record.HeaderSize)
		if err != nil {
			return nil, endsEarly(err)
		}
		at, size := len(piece), record.Batch(header).Size()
		if size < record.HeaderSize || int64(at)+int64(size) > left {
			return nil, fmt.Errorf("%w: a batch claims %d bytes", objstore.ErrCorrupt, size)
		}
		if next := record.Batch(header).NextOffset(); next > o.Next || next <= o.From {
			return nil, fmt.Errorf("%w: a batch ends at offset %d, outside of (%d, %d]", objstore.ErrCorrupt, next, o.From, o.Next)
		}
		if at > 0 && record.Batch(header).NextOffset()-record.Batch(piece).BaseOffset() > maxBatchOffsets {
			break // a piece goes into one segment, whose range of offsets is limited
		}
		piece = slices.Grow(piece, size)[:at+size]
		if _, err := io.ReadFull(in, piece[at:]); err != nil {
			return nil, endsEarly(err)
		}
	}
	if err := sequence.Verify(piece); err != nil {
		return nil, fmt.Errorf("%w: %w", objstore.ErrCorrupt, err)
	}
	return piece, nil
}

func endsEarly(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: it is truncated", objstore.ErrCorrupt)
	}
	return err
}
