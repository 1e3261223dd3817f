package chunk

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"io"

	index "github.com/blevesearch/bleve_index_api"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// In tiered storage a sealed chunk is one object: a head, and then its segment. remote.go reads it.

// Summary holds what a search needs in order to skip a chunk in tiered storage.
type Summary struct {
	Base         int64            `json:"base"`
	End          int64            `json:"end"`
	HeadBytes    int64            `json:"head_bytes"`        // of the object; set by Export.Prepare
	Fingerprint  uint32           `json:"layout"`            // see Set.Fingerprint
	Layout       Layout           `json:"versions,omitzero"` // see Readable
	Docs         int64            `json:"docs"`
	Omitted      Range            `json:"omitted,omitzero"`
	Omission     mapping.Omission `json:"omission,omitzero"`
	MinTimestamp int64            `json:"min_timestamp"`
	MaxTimestamp int64            `json:"max_timestamp"`
	Untimed      bool             `json:"untimed,omitempty"`
	EventTimes   mapping.TimeSpan `json:"event_times,omitzero"`
	TimeForm     string           `json:"time_form,omitempty"` // the mapping.Config.TimeForm of EventTimes
	Schemas      *schemaid.Uses   `json:"schemas,omitempty"`   // nil unless its records were decoded
	HasIDs       bool             `json:"has_ids,omitempty"`   // some records were written with an _id
	Keys         string           `json:"keys,omitempty"`      // mapping.Config.KeyForm
}

// unnamedLayout is that of a Summary without one. Releases 0.3 to 0.5 uploaded no other.
var unnamedLayout = Layout{Documents: 7, Segments: 1}

// Readable reports whether the chunk has this release's Layout.
func (c *Summary) Readable() bool { return cmp.Or(c.Layout, unnamedLayout) == ownLayout }

// StaleSchemas is Info.StaleSchemas for a chunk in tiered storage.
func (s *Set) StaleSchemas(c *Summary) bool {
	return c.Schemas != nil && s.opt.Schemas != nil && c.Schemas.Stale(s.opt.Schemas)
}

// Current returns a function that reports whether a chunk in tiered storage would be the same if it were built now.
func (s *Set) Current() func(*Summary) bool {
	fingerprint := s.Fingerprint()
	return func(c *Summary) bool { return c.Readable() && c.Fingerprint == fingerprint && !s.StaleSchemas(c) }
}

// Fingerprint identifies the current mapping and Layout.
func (s *Set) Fingerprint() uint32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fingerprintLocked()
}

func (s *Set) fingerprintLocked() uint32 {
	return crc32.ChecksumIEEE(fmt.Append(nil, s.mapping.String(), ownLayout.Segments))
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
	Learned []mapping.Field

	set      *Set
	manifest *manifest
	head     []byte
	segment  Piece // zero without documents
}

// Exportable counts the oldest chunks that Export can return without more indexing.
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
				Base: p.Base, End: p.End, Fingerprint: s.fingerprintLocked(), Layout: ownLayout,
				Docs: p.Docs, Omitted: p.Omitted, Omission: p.Omission,
				MinTimestamp: p.MinTimestamp, MaxTimestamp: p.MaxTimestamp, Untimed: p.Untimed, EventTimes: p.EventTimes,
				HasIDs: p.HasIDs(), Keys: c.config.KeyForm(), TimeForm: c.config.TimeForm(),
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

// Prepare makes the head of the object, and must precede Open. It fails with Gone if the chunk has changed.
func (e *Export) Prepare(ctx context.Context) error {
	view, err := e.set.Acquire(e.Base, e.End)
	if err != nil {
		return err
	}
	defer view.Release()
	if len(view.Parts) != 1 || !view.Parts[0].Sealed || view.Parts[0].Docs != e.Docs {
		return Gone
	}
	r, err := view.Parts[0].chunk.read(ctx)
	if err != nil {
		return err
	}
	defer r.Close()
	h := &head{}
	h.Manifest, err = e.manifest.marshal()
	if err != nil {
		return err
	}
	if e.Docs > 0 {
		if err := guarded(func() error { return e.describe(r, h) }); err != nil {
			return err
		}
	}
	e.head, err = h.marshal()
	e.HeadBytes = int64(len(e.head))
	return err
}

// describe records in h the segment that r reads.
func (e *Export) describe(r index.IndexReader, h *head) error {
	content, err := contentOf(r, decodeState)
	if err != nil {
		return err
	}
	if len(content.segments) != 1 || content.memory > 0 || content.state.Docs != e.Docs {
		return Gone
	}
	file, sealed := e.manifest.Sealed.Files[content.segments[0]]
	if !sealed {
		return Gone
	}
	e.segment = Piece{Base: e.manifest.Base, File: content.segments[0], Bytes: file.Bytes, CRC32: file.CRC32}
	snapshot, err := segment.Of(r)
	if err != nil {
		return err
	}
	var data []byte
	h.Bytes, h.PageBytes = int(file.Bytes), pageBytes(file.Bytes)
	h.Outline, data, err = snapshot.Outline(h.PageBytes)
	if err != nil {
		return err
	}
	h.Sums = pageSums(data, h.PageBytes) // if data is corrupt, so is what Open reads, and that fails
	return nil
}

// Open returns the object. Reading fails with Gone if the chunk changes meanwhile, and with Corrupt if the segment is not
// what was sealed.
func (e *Export) Open() io.Reader {
	return io.MultiReader(bytes.NewReader(e.head), &fileReader{set: e.set, next: e.segment})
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
	r.rest, err = r.set.Read(r.next)
	if err == nil && len(r.rest) == 0 {
		return Gone
	}
	r.next.At, r.sum = r.next.At+int64(len(r.rest)), crc32.Update(r.sum, crc32.IEEETable, r.rest)
	return err
}

// DropBefore drops the chunks that end at or below offset, and stops indexing below it, because tiered storage has that
// index. It does not delete individual documents.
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
