package chunk

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"weak"

	mmap "github.com/blevesearch/mmap-go"

	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// chunk.json has one CRC for a whole segment, so checking it takes a search as long as reading all of the index. A sealed
// chunk therefore also has a file with a CRC for each page, in the format of the head of a chunk in tiered storage. Until
// Scrub has verified the chunk after a start, a search reads it as it would read one from there, and checks only the pages
// that it needs.
//
// The file is optional. If it is missing, corrupt or of other files, as in a chunk of release 0.4, the first search
// checks the whole segment, and Scrub writes the file.

const (
	pagesName = "pages.json.gz"
	// minPagedBytes is the size below which checking a whole segment costs little more than reading its page checksums.
	minPagedBytes   = 1 << 20
	localPageBytes  = 16 << 10
	localSampleStep = 64 << 10 // bytes of a dictionary; see segment.Sample
)

// pages is the content of that file.
type pages struct {
	head
	files map[string]fileSum // of the chunk, when it was written
}

// pagedSegment returns the name of the segment among the files of a sealed chunk. ok is false if it gets no checksums by
// page.
func pagedSegment(files map[string]fileSum) (name string, ok bool) {
	for name, file := range files {
		if name != boltName && len(files) == 2 && file.Bytes >= minPagedBytes {
			return name, true
		}
	}
	return "", false
}

func readPages(dir string) (*pages, error) {
	data, err := vfs.ReadFile(vfs.OS{}, filepath.Join(dir, pagesName), maxHeadBytes)
	if err != nil {
		return nil, err
	}
	h, o, err := parseHead(data)
	if err != nil {
		return nil, err
	}
	return &pages{*h, o.manifest.Sealed.Files}, nil
}

// updatePages makes the page checksums match a sealed chunk, which it verifies if need be. A failure only costs time after the
// next start. The caller holds the gate.
func (c *chunk) updatePages() {
	s := c.set
	s.mu.Lock()
	dir, m := c.dir, c.manifestLocked()
	s.mu.Unlock()
	if m.Sealed == nil {
		return
	}
	old, err := readPages(dir)
	if err == nil && maps.Equal(old.files, m.Sealed.Files) {
		return
	}
	err = os.Remove(filepath.Join(dir, pagesName)) // it may have terms that the chunk has lost
	if name, paged := pagedSegment(m.Sealed.Files); paged {
		err = guarded(func() error { return c.writePages(dir, name, m, old) })
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) && s.life.Err() == nil {
		s.opt.Logger.Warn("failed to write the page checksums of an index chunk; the next scrub will retry", "dir", dir, "err", err)
	}
}

// writePages writes the checksums of a segment. old may be nil.
func (c *chunk) writePages(dir, name string, m *manifest, old *pages) error {
	opened, r, err := c.reopenEntered(c.set.life)
	if err != nil {
		return err
	}
	defer r.Close()
	c.touch(opened)
	snapshot, err := segment.Of(r)
	if err != nil {
		return err
	}
	file := m.Sealed.Files[name]
	h := &head{Bytes: int(file.Bytes), PageBytes: localPageBytes}
	var data []byte
	h.Outline, data, err = snapshot.Outline(localSampleStep)
	if err != nil {
		return err
	}
	if old != nil && old.files[name] == file { // only documents were deleted
		h.PageBytes, h.Sums, h.Outline.Samples = old.PageBytes, old.Sums, old.Outline.Samples
	} else {
		h.Sums = pageSums(data, h.PageBytes)
		if crc32.ChecksumIEEE(data) != file.CRC32 { // last, so that it covers all that was read
			return fmt.Errorf("%s does not match its CRC", name)
		}
	}
	h.Manifest, err = m.marshal()
	if err != nil {
		return err
	}
	packed, err := h.marshal()
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(vfs.OS{}, filepath.Join(dir, pagesName), packed)
}

// readPaged returns a snapshot that checks each page when it first needs it. It returns nil if the chunk needs none, or if
// anything is amiss, which the usual way of opening it will report.
func (c *chunk) readPaged() *segment.Snapshot {
	if c.verified.Load() {
		return nil
	}
	s := c.set
	s.mu.Lock()
	dir, files, p, usable := c.dir, c.files, c.pages.Value(), !s.closed && !c.dropped
	s.mu.Unlock()
	name, paged := pagedSegment(files)
	if !paged || !usable {
		return nil
	}
	if p == nil {
		p, _ = readPages(dir)
		s.mu.Lock()
		c.pages = weak.Make(p)
		s.mu.Unlock()
	}
	if p == nil || !maps.Equal(p.files, files) {
		return nil
	}
	r, err := openPaged(filepath.Join(dir, indexName, name), &p.head, c.suspect)
	if err != nil {
		return nil
	}
	return r
}

// suspect verifies the chunk in the background, and quarantines it if it is corrupt.
func (c *chunk) suspect() {
	s := c.set
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || c.suspected {
		return
	}
	c.suspected = true
	s.tasks.Go(func() {
		if err := c.scrub(s.life, nil); err != nil && s.life.Err() == nil {
			s.opt.Logger.Warn("scrub of an index chunk", "dir", s.opt.Dir, "base", c.base, "err", err)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		c.suspected = false
	})
}

// pagedFile is a segment that one search has open.
type pagedFile struct {
	*head
	file    *os.File
	mapped  mmap.MMap
	checked []bool // by page
	buffer  []byte
	corrupt func() // is called if a page does not match its checksum
}

func openPaged(path string, h *head, corrupt func()) (r *segment.Snapshot, err error) {
	f := &pagedFile{head: h, checked: make([]bool, len(h.Sums)), buffer: make([]byte, h.PageBytes), corrupt: corrupt}
	f.file, err = os.Open(path)
	if err != nil {
		return nil, err
	}
	f.mapped, err = mmap.MapRegion(f.file, h.Bytes, mmap.RDONLY, 0, 0)
	if err != nil {
		return nil, errors.Join(err, f.file.Close())
	}
	err = guarded(func() error {
		if err := f.check(h.Bytes-len(h.Outline.Tail), h.Bytes); err != nil { // a search reads the tail without asking for it
			return err
		}
		sparse, err := segment.OpenSparse(f.mapped, &h.Outline)
		if err == nil {
			r, err = sparse.Snapshot(f.check, f.close)
		}
		return err
	})
	if err != nil {
		return nil, errors.Join(err, f.close())
	}
	return r, nil
}

// check is an segment.Load. It reads the file and not its mapping: for a fault in that, the kernel would fetch hundreds
// of KiB around each page from the disk.
func (f *pagedFile) check(from, end int) error {
	for i := from / f.PageBytes; i*f.PageBytes < end; i++ {
		if f.checked[i] {
			continue
		}
		page := f.buffer[:min(f.PageBytes, f.Bytes-i*f.PageBytes)]
		_, err := f.file.ReadAt(page, int64(i*f.PageBytes))
		if err == nil && crc32.ChecksumIEEE(page) != f.Sums[i] {
			err = fmt.Errorf("page %d does not match its CRC", i)
		}
		if err != nil {
			f.corrupt()
			return damaged(f.file.Name(), err)
		}
		f.checked[i] = true
	}
	return nil
}

func (f *pagedFile) close() error { return errors.Join(f.mapped.Unmap(), f.file.Close()) }
