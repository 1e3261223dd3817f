package logread

import (
	"bytes"
	"context"
	"crypto/md5"
	"fmt"
	"hash"
	"hash/crc32"
	"io"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/batches"
	"github.com/chronik-stream/chronik/wire/record"
)

// Upload assembles an object from batches. It reads them twice, first to verify them and compute the checksum, and then
// as the request body. It also compresses them twice, so that a large object needs little memory and no disk space. Their files
// stay open until Release.
//
// Call Fill once, then Body once, and Release in any case.
type Upload struct {
	Read     Reader
	Memory   *budget.Pool
	Holder   string // of the memory for one view
	Compress bool   // the object has zstd frames; see Decompress

	views    []log.View
	sequence batches.Sequence
	next     int64
	object   digest
	framer   framer
}

// digest is the size and the checksums of what is written to it.
type digest struct {
	size int64
	crc  uint32
	md5  hash.Hash
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (d *digest) Write(p []byte) (int, error) {
	d.size, d.crc = d.size+int64(len(p)), crc32.Update(d.crc, castagnoli, p)
	return d.md5.Write(p)
}

// Fill adds the batches from an offset up to limit, and passes each to take, which must not keep it. It ends the object
// early if full returns true, which it calls after each view.
func (u *Upload) Fill(ctx context.Context, from, limit int64, take func(record.Batch), full func(log.View) bool) error {
	u.next = from
	u.sequence = batches.From(0)
	u.object.md5, u.framer.to = md5.New(), &u.object
	var piece Piece
	for u.next < limit {
		view, err := u.Read(u.next)
		if err != nil {
			return err
		}
		u.views = append(u.views, view)
		if view.Size() == 0 {
			return fmt.Errorf("the log has no batch from offset %d to %d", u.next, limit)
		}
		if err := u.add(ctx, &piece, view, take); err != nil {
			return err
		}
		if full(view) {
			break
		}
	}
	u.framer.flush()
	return u.framer.err
}

// Position returns how many bytes the object has before the batch that take is called with, or after Fill in all. A download can
// begin and end there.
func (u *Upload) Position() int64 {
	u.framer.flush()
	return u.object.size
}

// CRC returns the CRC-32C of the object so far.
func (u *Upload) CRC() uint32 { return u.object.crc }

// add verifies that the batches of a view continue the object.
func (u *Upload) add(ctx context.Context, piece *Piece, view log.View, take func(record.Batch)) error {
	memory, err := u.Memory.Wait(ctx, u.Holder, int64(view.Size()))
	if err != nil {
		return err
	}
	defer memory.Release()
	if err := piece.Load(view); err != nil {
		return err
	}
	for rest := piece.Data; len(rest) > 0; {
		b, after, err := u.sequence.Next(rest)
		if err == nil && b.NextOffset() <= u.next {
			err = fmt.Errorf("a batch begins at offset %d", b.BaseOffset())
		}
		if err != nil {
			return fmt.Errorf("%w after offset %d: %w", log.ErrCorrupt, u.next, err)
		}
		take(b)
		if u.Compress {
			u.framer.add(b)
		} else {
			_, _ = u.object.Write(b) // a hash does not fail
		}
		u.next = b.NextOffset()
		rest = after
	}
	return nil
}

// Body returns the batches from their files, followed by footer, which may be nil.
func (u *Upload) Body(footer []byte) objstore.Body {
	_, _ = u.object.Write(footer) // a hash does not fail
	return objstore.Body{Size: u.object.size, MD5: [md5.Size]byte(u.object.md5.Sum(nil)), Open: func() io.Reader {
		var parts []io.Reader
		for _, view := range u.views {
			for _, r := range view.Ranges() {
				parts = append(parts, io.NewSectionReader(r.File, r.Off, r.Len))
			}
		}
		content := io.MultiReader(parts...)
		if u.Compress {
			content = &frameReader{original: content, frames: u.framer.frames}
		}
		return io.MultiReader(content, bytes.NewReader(footer))
	}}
}

// Release closes the files. The Body must not be read any more.
func (u *Upload) Release() {
	for _, view := range u.views {
		view.Release()
	}
}
