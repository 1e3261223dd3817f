package chunk

import (
	"os"
	"path/filepath"
)

// PieceBytes is how much of a file Read returns at once.
const PieceBytes = 1 << 20

// Piece is up to PieceBytes of a sealed chunk's file, starting at At. The file is identified by its content as well as
// its name, because the chunk may replace it between two pieces, and the receiver must not get parts of both.
type Piece struct {
	Base  int64 // of the chunk
	File  string
	Bytes int64 // size and CRC of the whole file
	CRC32 uint32
	At    int64
}

// Offer describes the sealed chunk that holds offset, for ParseOffer on another node. It is nil if there is none.
func (s *Set) Offer(offset int64) ([]byte, error) {
	s.mu.Lock()
	var m *manifest
	for _, c := range s.row {
		if c.base <= offset && offset < c.end && c.sealedLocked() && !c.dropped && !c.stale {
			m = c.manifestLocked()
		}
	}
	s.mu.Unlock()
	if m == nil {
		return nil, nil
	}
	return m.marshal()
}

// Read reads a piece, and holds a reference to the chunk meanwhile. If the chunk was dropped or modified since the last
// piece, there is nothing to read.
func (s *Set) Read(p Piece) ([]byte, error) {
	s.mu.Lock()
	c := s.holdLocked(p)
	if c == nil {
		s.mu.Unlock()
		return nil, nil
	}
	name := filepath.Join(c.dir, indexName, p.File)
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		c.refs--
		s.removeUnusedLocked(c)
	}()
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data := make([]byte, min(PieceBytes, p.Bytes-p.At))
	_, err = f.ReadAt(data, p.At)
	return data, err
}

// holdLocked adds a reference to the chunk that has the file of p.
func (s *Set) holdLocked(p Piece) *chunk {
	for _, c := range s.row {
		if file, ok := c.files[p.File]; ok && c.base == p.Base && file == (fileSum{p.Bytes, p.CRC32}) && 0 <= p.At && p.At < p.Bytes {
			c.refs++
			return c
		}
	}
	return nil
}
