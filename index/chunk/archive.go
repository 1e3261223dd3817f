package chunk

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/blevesearch/bleve/v2/index/scorch"
	index "github.com/blevesearch/bleve_index_api"

	"github.com/chronik-stream/chronik/index/inverted"
	"github.com/chronik-stream/chronik/index/schema"
	"github.com/chronik-stream/chronik/internal/schemaid"
)

// In tiered storage a sealed chunk is one object: the length of its chunk.json in four bytes, that file, and then the
// files of its index by name.

// Summary is what a search needs to know of a chunk in tiered storage to leave it out.
type Summary struct {
	Base         int64           `json:"base"`
	End          int64           `json:"end"`
	Layout       uint32          `json:"layout"` // see Set.Layout
	Docs         int64           `json:"docs"`
	Omitted      Range           `json:"omitted,omitzero"`
	MinTimestamp int64           `json:"min_timestamp"`
	MaxTimestamp int64           `json:"max_timestamp"`
	Untimed      bool            `json:"untimed,omitempty"`
	EventTimes   schema.TimeSpan `json:"event_times,omitzero"`
	Schemas      *schemaid.Uses  `json:"schemas,omitempty"` // nil unless its records were decoded
}

// StaleSchemas is Info.StaleSchemas for a chunk in tiered storage.
func (s *Set) StaleSchemas(c *Summary) bool {
	return c.Schemas != nil && s.opt.Schemas != nil && c.Schemas.Stale(s.opt.Schemas)
}

// Current returns a function that reports whether a chunk in tiered storage would look the same if it were made now.
func (s *Set) Current() func(*Summary) bool {
	layout := s.Layout()
	return func(c *Summary) bool { return c.Layout == layout && !s.StaleSchemas(c) }
}

// Layout stands for the mapping and the format of the chunks that are made now.
func (s *Set) Layout() uint32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.layoutLocked()
}

func (s *Set) layoutLocked() uint32 {
	return crc32.ChecksumIEEE(fmt.Append(nil, s.mapping.String(), newest.segments))
}

// SetMaxBytes replaces Options.MaxBytes.
func (s *Set) SetMaxBytes(n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opt.MaxBytes = n
}

// Export is a sealed chunk on its way to tiered storage.
type Export struct {
	Summary
	Epoch   int32 // leader epoch of the record before End
	Learned []schema.Field

	set      *Set
	manifest *manifest
}

// Exportable counts the chunks at the start of the row that Export can return without more indexing.
func (s *Set) Exportable() (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for n < len(s.row) && s.row[n].completeLocked() && !s.row[n].stale && !s.row[n].outdatedLocked() {
		n++
	}
	return n
}

// Export returns the chunk that holds offset, if it is sealed and not due to be built again.
func (s *Set) Export(offset int64) *Export {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.row {
		if max(c.base, c.state.Low) > offset || offset >= c.end ||
			!c.sealedLocked() || c.dropped || c.stale || c.outdatedLocked() {
			continue
		}
		p := c.partLocked()
		e := &Export{
			Summary: Summary{
				Base: p.Base, End: p.End, Layout: s.layoutLocked(), Docs: p.Docs, Omitted: p.Omitted,
				MinTimestamp: p.MinTimestamp, MaxTimestamp: p.MaxTimestamp, Untimed: p.Untimed, EventTimes: p.EventTimes,
			},
			Epoch: c.state.Epoch, Learned: c.state.Learned, set: s, manifest: c.manifestLocked(),
		}
		if c.config.Decodes() {
			e.Schemas = new(c.state.Schemas)
		}
		return e
	}
	return nil
}

// Open returns the object. Reading fails with Gone if the chunk changes meanwhile, and with Corrupt if a file is not
// what was sealed.
func (e *Export) Open() io.Reader {
	head, err := e.manifest.marshal()
	head = append(binary.BigEndian.AppendUint32(nil, uint32(len(head))), head...)
	parts := []io.Reader{&fileReader{err: err}, bytes.NewReader(head)}
	files := e.manifest.Sealed.Files
	for _, name := range slices.Sorted(maps.Keys(files)) {
		piece := Piece{Base: e.manifest.Base, File: name, Bytes: files[name].Bytes, CRC32: files[name].CRC32}
		parts = append(parts, &fileReader{set: e.set, next: piece})
	}
	return io.MultiReader(parts...)
}

// fileReader reads one file of a sealed chunk.
type fileReader struct {
	set  *Set
	next Piece
	sum  uint32
	rest []byte
	err  error
}

func (r *fileReader) Read(p []byte) (int, error) {
	if len(r.rest) == 0 && r.err == nil {
		r.err = r.fill()
	}
	if r.err != nil {
		return 0, r.err
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *fileReader) fill() (err error) {
	switch {
	case r.next.At == r.next.Bytes && r.sum == r.next.CRC32:
		return io.EOF
	case r.next.At == r.next.Bytes:
		return Corrupt
	}
	if r.rest, err = r.set.Read(r.next); err == nil && len(r.rest) == 0 {
		return Gone
	}
	r.next.At, r.sum = r.next.At+int64(len(r.rest)), crc32.Update(r.sum, crc32.IEEETable, r.rest)
	return err
}

// DropBefore gives up what tiered storage has the index of: the chunks that end at or below offset, and the work of
// indexing up to there. It deletes no single documents.
func (s *Set) DropBefore(ctx context.Context, offset int64) error {
	to := int64(0)
	s.mu.Lock()
	for _, c := range s.row {
		if c.end > offset {
			if c.old == nil && c.state.Next < offset {
				to = offset
			}
			break
		}
		to = c.end
	}
	s.mu.Unlock()
	if to <= s.Start() {
		return nil
	}
	return s.DeleteBefore(ctx, to)
}

// Unpacked is a chunk from tiered storage that is ready to be searched.
type Unpacked struct {
	info    Info
	reader  index.IndexReader
	numbers *inverted.Budget
}

// Unpack writes an object of Export.Open into a new directory, verifies it and opens it.
func (p *Pool) Unpack(dir string, object io.Reader) (*Unpacked, error) {
	o, err := readOffer(object)
	if err != nil {
		return nil, err
	}
	if err := os.Mkdir(dir, 0o750); err != nil {
		return nil, err
	}
	m := o.manifest
	for _, name := range slices.Sorted(maps.Keys(m.Sealed.Files)) {
		if err := unpackFile(filepath.Join(dir, name), object, m.Sealed.Files[name]); err != nil {
			return nil, err
		}
	}
	if _, err := checkBolt(dir); err != nil {
		return nil, err
	}
	h, err := openHandle(&Options{Pool: p}, dir, true, func(*handle, error) {})
	if err != nil {
		return nil, err
	}
	defer h.close(closeLimit) // its reader outlives it, and needs no descriptor
	if err := h.holds(m.Sealed.State); err != nil {
		return nil, err
	}
	part := Part{chunk: &chunk{set: new(Set), base: m.Base}}
	part.describe(m.Sealed.State, schema.MadeMapping(m.Config, m.Mapping).With(m.Sealed.State.Learned), m.End, true)
	reader, err := h.reader()
	return &Unpacked{part.Info, reader, p.numbers}, err
}

var errCorruptObject = errors.New("the object is corrupt; rebuild the topic's index")

func readOffer(object io.Reader) (*Offer, error) {
	var size uint32
	if err := binary.Read(object, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	head, err := io.ReadAll(io.LimitReader(object, int64(min(size, manifestLimit))))
	if err != nil {
		return nil, err
	}
	o, err := ParseOffer(head)
	if err != nil {
		return nil, fmt.Errorf("%v: %w", err, errCorruptObject)
	}
	return o, nil
}

func unpackFile(path string, object io.Reader, want fileSum) (err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	sum := crc32.NewIEEE()
	n, err := io.Copy(io.MultiWriter(f, sum), io.LimitReader(object, want.Bytes))
	if err == nil && (fileSum{n, sum.Sum32()}) != want {
		err = fmt.Errorf("%s does not match its CRC: %w", filepath.Base(path), errCorruptObject)
	}
	return err
}

// Part returns the chunk as a part that belongs to no View.
func (u *Unpacked) Part() *Part { return &Part{Info: u.info, unpacked: u} }

func (u *Unpacked) open() *Reader {
	u.reader.(*scorch.IndexSnapshot).AddRef() // Close takes it back
	return &Reader{u.reader, u.numbers}
}

// Close unmaps the files once the readers of its parts are closed too.
func (u *Unpacked) Close() error { return u.reader.Close() }
