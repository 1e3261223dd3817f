package log

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/wire/record"
)

// tailChunkBytes is how much of a tail is copied at a time.
const tailChunkBytes = 1 << 20

// SaveTail keeps a copy of the batches from offset on. A follower calls it before a truncation that may cut acknowledged
// records. The log must get no appends meanwhile.
func (l *Log) SaveTail(offset int64) {
	l.saveAside("records that are truncated after an unclean election", offset,
		func(path string) error { return l.copyTail(path, offset) }, "to", l.EndOffset())
}

// saveAside has write create a segment in a directory beside the log, which is removed after a week, and logs where that
// is. A failure is only logged: without the truncation that follows, the replica could never be used again.
func (l *Log) saveAside(what string, offset int64, write func(path string) error, attributes ...any) {
	d := l.dir
	logger := d.logger.With("log", l.id.String(), "from", offset).With(attributes...)
	dir, err := asidePath(l.path, truncatedKind)
	if err == nil {
		err = d.fs.MkdirAll(dir)
	}
	if err == nil {
		err = errors.Join(write(segmentPath(dir, offset, logSuffix)), d.fs.SyncDir(dir), d.fs.SyncDir(filepath.Dir(dir)))
	}
	if err != nil {
		logger.Error("failed to save "+what, "err", err)
		return
	}
	logger.Warn("saved "+what+"; read them with `chronik log dump` within a week", "path", dir)
}

// copyFrom copies the bytes of a file from pos on, valid or not.
func (l *Log) copyFrom(path string, from vfs.File, pos int64) error {
	f, err := l.dir.fs.OpenFile(path, os.O_WRONLY|os.O_CREATE)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(f, 0), io.NewSectionReader(from, pos, maxSegmentBytes))
	return errors.Join(err, f.Sync(), f.Close())
}

func (l *Log) copyTail(path string, from int64) (err error) {
	f, err := l.dir.fs.OpenFile(path, os.O_WRONLY|os.O_CREATE)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	var batches []byte
	for pos := int64(0); ; pos += int64(len(batches)) {
		if l.dir.full.Load() {
			return ErrDiskFull
		}
		batches, from, err = l.readChunk(batches[:0], from)
		if err != nil {
			return err
		}
		if len(batches) == 0 {
			return f.Sync()
		}
		if _, err := f.WriteAt(batches, pos); err != nil {
			return err
		}
	}
}

// readChunk appends the batches from an offset on to dst, and returns the offset after them.
func (l *Log) readChunk(dst []byte, from int64) (_ []byte, next int64, err error) {
	view, err := l.Read(from, l.EndOffset(), tailChunkBytes, true)
	if err != nil {
		return nil, from, err
	}
	defer view.Release()
	dst, err = view.Bytes(dst)
	for rest := dst; len(rest) > 0 && err == nil; {
		var b record.Batch
		b, rest, err = record.Next(rest)
		if err == nil {
			from = b.NextOffset()
		}
	}
	return dst, from, err
}
