package inverted

import (
	"errors"
	"os"
	"sync/atomic"

	mmap "github.com/blevesearch/mmap-go"
	segment "github.com/blevesearch/scorch_segment_api/v2"
)

// Memory is a segment that is not on disk yet, as Bleve wants it.
type Memory struct{ view }

// NewMemory reads data, which is all of the file that Persist writes.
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

// OpenFile maps a file. There is one reference to it.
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
	s.kept = true
	file := &File{view: view{Segment: s}, path: path, mapped: mapped}
	file.refs.Store(1)
	return file, nil
}

// Path is where the file lies.
func (f *File) Path() string { return f.path }

// Size is the heap that writing the segment would free, which is none: a file is mapped. Bleve adds these up to the memory
// in use.
func (f *File) Size() int { return 0 }

// AddRef adds a reference.
func (f *File) AddRef() { f.refs.Add(1) }

// DecRef takes one back.
func (f *File) DecRef() error {
	if f.refs.Add(-1) > 0 {
		return nil
	}
	for _, field := range f.fields {
		field.kept.free()
	}
	return f.mapped.Unmap()
}

// Close is DecRef.
func (f *File) Close() error { return f.DecRef() }

// Inside is the segment that Bleve knows as s; ok is false if it is of Bleve's own format.
func Inside(s segment.Segment) (inside *Segment, ok bool) {
	switch s := s.(type) {
	case *File:
		return s.Segment, true
	case *Memory:
		return s.Segment, true
	}
	return nil, false
}

var (
	_ segment.UnpersistedSegment = (*Memory)(nil)
	_ segment.PersistedSegment   = (*File)(nil)
	_ segment.DocValueVisitable  = (*File)(nil)
)
