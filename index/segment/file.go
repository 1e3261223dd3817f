package segment

import (
	"errors"
	"os"
	"sync/atomic"

	mmap "github.com/blevesearch/mmap-go"
	segmentapi "github.com/blevesearch/scorch_segment_api/v2"
)

// Memory is a segment that is not on disk yet. It implements Bleve's interface.
type Memory struct{ view }

// NewMemory opens data, which is the whole file that Persist writes.
func NewMemory(data []byte) (*Memory, error) {
	s, err := Open(data)
	return &Memory{view{Segment: s}}, err
}

// Persist writes the segment to a new file.
func (m *Memory) Persist(path string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(m.data)
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err != nil {
		_ = os.Remove(path) // the error above is more useful
	}
	return err
}

// The garbage collector frees the memory.

func (m *Memory) Close() error  { return nil }
func (m *Memory) AddRef()       {}
func (m *Memory) DecRef() error { return nil }

// File is an on-disk segment that implements Bleve's interface. It is unmapped when its last reference is released.
type File struct {
	view
	path   string
	mapped mmap.MMap
	refs   atomic.Int64
}

// OpenFile maps a file and returns it with one reference.
func OpenFile(path string) (*File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() // the mapping stays valid
	mapped, err := mmap.Map(f, mmap.RDONLY, 0)
	if err != nil {
		return nil, err
	}
	s, err := Open(mapped)
	if err != nil {
		return nil, errors.Join(err, mapped.Unmap())
	}
	file := &File{view: view{Segment: s}, path: path, mapped: mapped}
	file.refs.Store(1)
	return file, nil
}

// Path returns the file's path.
func (f *File) Path() string { return f.path }

// Size returns 0, because a mapped file uses no heap. Bleve sums these sizes as its memory use.
func (f *File) Size() int { return 0 }

// AddRef adds a reference.
func (f *File) AddRef() { f.refs.Add(1) }

// DecRef releases a reference.
func (f *File) DecRef() error {
	if f.refs.Add(-1) > 0 {
		return nil
	}
	return f.mapped.Unmap()
}

// Close is DecRef.
func (f *File) Close() error { return f.DecRef() }

// Inside returns the segment behind Bleve's s. ok is false if s is of another plugin.
func Inside(s segmentapi.Segment) (inside *Segment, ok bool) {
	switch s := s.(type) {
	case *File:
		return s.Segment, true
	case *Memory:
		return s.Segment, true
	}
	return nil, false
}

var (
	_ segmentapi.UnpersistedSegment = (*Memory)(nil)
	_ segmentapi.PersistedSegment   = (*File)(nil)
)
