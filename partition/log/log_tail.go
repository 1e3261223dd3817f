package log

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/chronik-stream/chronik/wire/record"
)

// tailChunkBytes is how much of a tail is copied at a time.
const tailChunkBytes = 1 << 20

// SaveTail copies the batches from offset on into a directory beside the log, which is removed after a week, and logs
// where that is. A follower calls it before a truncation that may cut acknowledged records. A failure is only logged:
// without the truncation the replica could never be in sync again. The log must get no appends meanwhile.
func (l *Log) SaveTail(offset int64) {
	d := l.dir
	logger := d.logger.With("log", l.id.String(), "from", offset, "to", l.EndOffset())
	dir, err := asidePath(l.path, truncatedKind)
	if err == nil {
		err = d.fs.MkdirAll(dir)
	}
	if err == nil {
		err = errors.Join(l.copyTail(segmentPath(dir, offset, logSuffix), offset), d.fs.SyncDir(dir), d.fs.SyncDir(filepath.Dir(dir)))
	}
	if err != nil {
		logger.Error("failed to save records that are truncated after an unclean election", "err", err)
		return
	}
	logger.Warn("saved records that are truncated after an unclean election; read them with `chronik log dump` within a week", "path", dir)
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
