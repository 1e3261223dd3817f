package log

import (
	"context"
	"errors"
	"io/fs"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/wire/record"
)

// fewFiles is a file system that limits the number of open files.
type fewFiles struct {
	vfs.FS
	mu   sync.Mutex // guards left
	left int
}

func (f *fewFiles) take(name string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.left == 0 {
		return &fs.PathError{Op: "open", Path: name, Err: syscall.EMFILE}
	}
	f.left--
	return nil
}

func (f *fewFiles) give() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.left++
}

func (f *fewFiles) OpenFile(name string, flag int) (vfs.File, error) {
	if err := f.take(name); err != nil {
		return nil, err
	}
	file, err := f.FS.OpenFile(name, flag)
	if err != nil {
		f.give()
		return nil, err
	}
	return &fewFile{file, f}, nil
}

func (f *fewFiles) SyncDir(name string) error {
	if err := f.take(name); err != nil {
		return err
	}
	defer f.give()
	return f.FS.SyncDir(name)
}

type fewFile struct {
	vfs.File
	of *fewFiles
}

func (f *fewFile) Close() error {
	f.of.give()
	return f.File.Close()
}

// TestFewDescriptors uses more partitions than there may be open files. Appends, truncation, deletion, file cache
// eviction, a stop and a restart must all work, and no error may count as a disk failure.
func TestFewDescriptors(t *testing.T) { synctest.Test(t, fewDescriptors) } // waits for a file use virtual time

func fewDescriptors(t *testing.T) {
	const partitions, files = 60, 24
	fsys := &fewFiles{FS: memfs.New(), left: files}
	for run := range int64(2) {
		d, err := OpenDir(DirOptions{Path: "/data", FS: fsys, MaxOpenFiles: 2, MaxUsedFiles: 8, JournalBytes: 128 << 10})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan error, 1)
		go func() { done <- d.Run(ctx) }()
		for i := range int32(partitions) {
			l, err := d.Open(Ident{Topic: "t", Partition: i, TopicID: uuid.ID{1}}, testConfig())
			if err != nil {
				t.Fatalf("run %d: open partition %d: %v", run, i, err)
			}
			if l.EndOffset() != run {
				t.Fatalf("run %d: partition %d ends at %d", run, i, l.EndOffset())
			}
			if _, err := l.Append(producedBatch(t, 0, record.Producer{ID: run*partitions + int64(i)}, 1, false), AppendOptions{}); err != nil {
				t.Fatalf("run %d: append to partition %d: %v", run, i, err)
			}
			l.SetHighWatermark(l.EndOffset())
		}
		for _, l := range d.openLogs() {
			if err := errors.Join(l.Sync(), l.Roll()); err != nil {
				t.Fatalf("run %d: %v", run, err)
			}
		}
		cancel()
		if err := errors.Join(<-done, d.Failed(), d.Close()); err != nil {
			t.Fatalf("run %d: %v", run, err)
		}
		if fsys.left != files {
			t.Fatalf("run %d: %d files are open after the stop", run, files-fsys.left)
		}
	}
}

// TestPassingErrorsFailNothing checks that a temporary error before an operation starts never fails the directory, for
// any operation.
func TestPassingErrorsFailNothing(t *testing.T) {
	for _, kind := range []memfs.OpKind{memfs.OpOpen, memfs.OpCreate, memfs.OpSyncDir, memfs.OpWrite, memfs.OpTruncate, memfs.OpRename, memfs.OpRemove} {
		for _, cause := range []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.EINTR, syscall.EAGAIN} {
			if kind == memfs.OpSyncDir && !errors.Is(cause, syscall.EMFILE) && !errors.Is(cause, syscall.ENFILE) {
				continue // after a failed sync, it is unknown which writes are durable
			}
			w, rng := newTestWorld(t, testConfig())
			must(t, w.append(rng))
			must(t, w.sync())
			times := 0
			w.m.OnOp(func(op memfs.Op) error {
				if op.Kind != kind || times == 3 {
					return nil
				}
				times++
				return &fs.PathError{Op: op.Kind.String(), Path: op.Name, Err: cause}
			})
			for range 30 {
				if err := w.append(rng); err != nil && !errors.Is(err, cause) {
					t.Fatalf("%v at %v: append: %v", cause, kind, err)
				}
				_ = w.l.Sync() // it may have to be repeated
			}
			w.m.OnOp(nil)
			if err := errors.Join(w.d.Failed(), w.l.Sync(), w.d.Close()); err != nil {
				t.Fatalf("%v at %v: %v", cause, kind, err)
			}
		}
	}
}

func TestIndexesOfClosedSegmentFilesHoldNoDescriptors(t *testing.T) {
	const files, segments = 1000, 50
	fsys := &fewFiles{FS: memfs.New(), left: files}
	open := func() *Log {
		d, err := OpenDir(DirOptions{Path: "/data", FS: fsys, MaxOpenFiles: 2})
		must(t, err)
		l, err := d.Open(testIdent, Config{SegmentBytes: 100})
		must(t, err)
		return l
	}
	l := open()
	for id := range int64(segments) {
		_, err := l.Append(producedBatch(t, 0, record.Producer{ID: id}, 1, false), AppendOptions{})
		must(t, err)
	}
	must(t, l.dir.Close())
	for name, use := range map[string]func(*segment) error{
		"check":        func(s *segment) error { s.indexesUsable(); return nil },
		"largest time": func(s *segment) error { _, err := s.largestTime(); return err },
		"sync":         (*segment).syncIndexes,
	} {
		l = open()
		for _, s := range l.list() {
			must(t, use(s))
		}
		if used := files - fsys.left; len(l.list()) < segments || used > 8 {
			t.Errorf("%s: %d descriptors for %d segments", name, used, len(l.list()))
		}
		must(t, l.dir.Close())
	}
}
