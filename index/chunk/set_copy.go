package chunk

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// Refusal is a one-word reason why another replica's chunk is not copied.
type Refusal string

// The reasons to reject a chunk. In each case its records are indexed locally instead.
const (
	OtherTopic   Refusal = "topic"   // a different topic, perhaps with the same name
	OtherMapping Refusal = "mapping" // its documents have another layout, because of the config or the release
	OtherVersion Refusal = "version" // its files are of another version of Bleve
	Incomplete   Refusal = "holes"   // it lacks documents for offsets that this log may have
	Overlaps     Refusal = "overlap" // some of it is indexed here
	Gone         Refusal = "gone"    // it was dropped or modified during the copy
	Corrupt      Refusal = "corrupt" // the received bytes do not match its checksums
)

func (r Refusal) Error() string { return "chunk of another replica refused: " + string(r) }

// Offer describes a sealed chunk of another replica over [Base, End).
type Offer struct {
	Base, End int64
	Epoch     int32 // leader epoch of the record before End, or -1
	Bytes     int64 // of its files

	manifest *manifest
}

// maxCopyBytes bounds the disk space of a copy. Most chunks cover at most one log segment, which has at most 2 GiB.
const maxCopyBytes = 16 << 30

// ParseOffer reads what Set.Offer wrote on another node.
func ParseOffer(data []byte) (*Offer, error) {
	m, err := parseManifest(data)
	if err != nil {
		return nil, err
	}
	if m.Sealed == nil {
		return nil, fmt.Errorf("the chunk over [%d, %d) is not sealed", m.Base, m.End)
	}
	o := &Offer{Base: m.Base, End: m.End, Epoch: m.Sealed.State.Epoch, manifest: m}
	for name, file := range m.Sealed.Files {
		known := name == boltName || filepath.Ext(name) == segmentSuffix && name == filepath.Base(name)
		if !known || file.Bytes < 0 || file.Bytes > maxCopyBytes-o.Bytes {
			return nil, fmt.Errorf("%q of %d bytes is no file of an index", name, file.Bytes)
		}
		o.Bytes += file.Bytes
	}
	return o, nil
}

// known returns the offset from which o is complete. Retention may have removed earlier records.
func (o *Offer) known() int64 { return max(o.Base, o.manifest.Sealed.State.Low) }

// Accepts checks whether o could be copied now, and returns a Refusal if not. The owner must check that o was built
// from the same log.
func (s *Set) Accepts(o *Offer) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.roomLocked(o)
	return err
}

// roomLocked returns the chunk that o would replace or follow. A copy never discards records that are indexed beyond o,
// and never leaves a gap:
//
//	being built [0, 5) of [0, …)     o is [0, 70)      replaced, and what follows begins at 70
//	                                 o is [70, 150)    ends at 70, with [5, 70) Pending
//	                                 o is [3, 70)      Overlaps
//
// Only the first chunk may be replaced by one that begins before it.
func (s *Set) roomLocked(o *Offer) (*chunk, error) {
	m := o.manifest
	switch {
	case m.TopicID != s.opt.TopicID:
		return nil, OtherTopic
	case m.Mapping != s.mapping.String():
		return nil, OtherMapping
	case m.Bleve != bleveVersion() || m.otherLayout:
		return nil, OtherVersion
	case m.Sealed.State.Docs != o.End-o.known():
		return nil, Incomplete
	}
	for i, c := range s.row {
		next := c.state.Next
		if c.old != nil || c.dropped || c.completeLocked() || next >= o.End || o.End > c.end {
			continue
		}
		if o.known() <= c.base && (o.Base == c.base || i == 0) || o.known() == o.Base && o.Base > c.base && o.Base >= next {
			return c, nil
		}
	}
	return nil, Overlaps
}

// Copy imports a sealed chunk from another replica, instead of indexing its records. read fetches the pieces of its
// files from that replica's Set.Read; data that differs from what was sealed is rejected. The set is unchanged until
// everything is on disk, and may be written concurrently, but not within o's range.
func (s *Set) Copy(ctx context.Context, o *Offer, read func(context.Context, Piece) ([]byte, error)) error {
	written, full := s.opt.Pool.limits.Disk.Reserve(o.Bytes)
	if full != nil {
		return full
	}
	defer written()
	s.mu.Lock()
	_, err := s.roomLocked(o)
	if s.closed {
		err = ErrClosed
	}
	if err == nil {
		s.tasks.Add(1) // Close waits
		defer s.tasks.Done()
	}
	s.mu.Unlock()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	dir, err := os.MkdirTemp(s.opt.Dir, copiedPrefix+"*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) // by then it has been renamed, or is garbage
	if err := o.fetch(ctx, filepath.Join(dir, indexName), read); err != nil {
		return err
	}
	s.opt.AtStep("copy: fetched")
	copied, err := s.takeIn(ctx, o, dir)
	if err != nil {
		return err
	}
	if copied.gate.enter(ctx) == nil { // otherwise the next scrub does it
		defer copied.gate.leave()
		copied.updatePages()
	}
	return nil
}

// fetch writes the files of o into a new directory, durably.
func (o *Offer) fetch(ctx context.Context, dir string, read func(context.Context, Piece) ([]byte, error)) error {
	if err := os.Mkdir(dir, 0o750); err != nil {
		return err
	}
	for name, file := range o.manifest.Sealed.Files {
		if err := fetchFile(ctx, dir, Piece{Base: o.Base, File: name, Bytes: file.Bytes, CRC32: file.CRC32}, read); err != nil {
			return err
		}
	}
	if _, err := checkBolt(dir); err != nil { // it may be intact, but from a machine with another page size
		return errors.Join(Corrupt, err)
	}
	return vfs.OS{}.SyncDir(dir)
}

func fetchFile(ctx context.Context, dir string, p Piece, read func(context.Context, Piece) ([]byte, error)) (err error) {
	f, err := os.OpenFile(filepath.Join(dir, p.File), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	sum := crc32.NewIEEE()
	for p.At < p.Bytes {
		data, err := read(ctx, p)
		if err != nil {
			return err
		}
		if len(data) == 0 {
			return Gone
		}
		if int64(len(data)) > p.Bytes-p.At {
			return Corrupt
		}
		if _, err := f.Write(data); err != nil {
			return err
		}
		sum.Write(data)
		p.At += int64(len(data))
	}
	if sum.Sum32() != p.CRC32 {
		return Corrupt
	}
	return f.Sync()
}

// takeIn inserts the copy in dir into the chunk list, and returns it.
func (s *Set) takeIn(ctx context.Context, o *Offer, dir string) (copied *chunk, err error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	defer s.writer.leave()
	s.mu.Lock()
	c, err := s.roomLocked(o) // the set may have changed since Copy began
	s.mu.Unlock()
	if err != nil {
		return nil, err
	}
	if err := c.gate.enter(ctx); err != nil {
		return nil, err
	}
	defer c.gate.leave()
	s.mu.Lock()
	end, gone := c.end, c.dropped
	s.mu.Unlock()
	if gone { // quarantined just now
		return nil, Overlaps
	}
	copied = s.newChunk(o.Base, o.End)
	if copied.mapping.String() != o.manifest.Mapping { // the topic's mapping has changed just now
		return nil, OtherMapping
	}
	copied.state, copied.files = o.manifest.Sealed.State, o.manifest.Sealed.Files
	row := []*chunk{copied}
	if o.End < end {
		row = append(row, s.newChunk(o.End, end))
	}
	if err := s.place(c, row, dir); err != nil {
		return nil, errors.Join(err, removeAll(row...))
	}
	if c.base < o.Base {
		s.replace(c, append([]*chunk{c}, row...)...)
		return copied, nil
	}
	s.replace(c, row...)
	return copied, s.discard(c)
}

// place writes to disk the chunks that replace or follow c: the copy in dir, and the range left to index after it. The
// caller holds c's gate.
func (s *Set) place(c *chunk, row []*chunk, dir string) error {
	copied, name := row[0], row[0].dir
	for _, rest := range row[1:] {
		if err := rest.create(); err != nil {
			return err
		}
	}
	s.opt.AtStep("copy: rest made")
	copied.dir = dir
	if err := copied.create(); err != nil {
		return err
	}
	if err := os.Rename(dir, name); err != nil {
		return err
	}
	copied.dir = name
	if err := (vfs.OS{}).SyncDir(s.opt.Dir); err != nil {
		return err
	}
	s.opt.AtStep("copy: renamed")
	if copied.base <= c.base {
		return nil
	}
	return c.rewrite(func() { c.end = copied.base })
}
