package chunk

import (
	"context"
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
//
// Most partitions never fill a chunk, so Offer first ends and seals the last one if that is worth copying. That takes seconds.
func (s *Set) Offer(ctx context.Context, offset int64) ([]byte, error) {
	// After a failure there is nothing to offer. The owner's next Index or Seal meets it again, and reports it.
	if ended, _ := s.endLast(ctx, func(c *chunk) bool { return c.worthCopying(offset) }); ended {
		_ = s.Seal(ctx)
	}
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

// worthCopying reports whether the last chunk should end for a replica whose index ends at offset. The chunk must be large enough to
// end with a log segment, and the replica must lack nine tenths of it. So one that merely lags does not cause many small chunks.
func (c *chunk) worthCopying(offset int64) bool {
	if !c.full(true) {
		return false
	}
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	from := max(c.base, c.state.Low)
	whole := c.state.Docs == c.state.Next-from // see Incomplete
	return c.end == openEnd && !c.dropped && whole && c.base <= offset && offset-from < c.state.Docs/10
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
