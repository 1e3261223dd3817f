package chunk

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"sync/atomic"

	mmap "github.com/blevesearch/mmap-go"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
)

const (
	maxHeadBytes = 64 << 20 // decompressed; some KB is usual
	// smallSegment is downloaded whole, which takes less time than a second request.
	smallSegment = 256 << 10
	// exactLoads is how many downloads of a search have only the pages that it needs. A search that needs more is
	// probably scanning, so each further one takes four times as much, and a chunk costs at most about 15.
	exactLoads = 8
)

var errCorruptObject = errors.New("the object is corrupt; rebuild the topic's index")

// head is the start of a chunk's object, as gzipped JSON. It has what a search needs to locate data in the segment.
type head struct {
	Manifest  json.RawMessage `json:"manifest"`
	Bytes     int             `json:"bytes"`      // of the segment; 0 without documents
	PageBytes int             `json:"page_bytes"` // the unit of downloads and checksums
	Sums      []uint32        `json:"sums"`       // IEEE CRC-32 of each page
	Outline   segment.Outline `json:"outline"`
}

// pageBytes cuts a segment into about 512 pages of 4 to 64 KiB.
func pageBytes(size int64) int {
	page := 4 << 10
	for page < 64<<10 && int64(page)*512 < size {
		page *= 2
	}
	return page
}

func pageSums(data []byte, pageBytes int) (sums []uint32) {
	for page := range slices.Chunk(data, pageBytes) {
		sums = append(sums, crc32.ChecksumIEEE(page))
	}
	return sums
}

func (h *head) marshal() ([]byte, error) {
	var out bytes.Buffer
	packed := gzip.NewWriter(&out)
	err := json.NewEncoder(packed).Encode(h)
	err = errors.Join(err, packed.Close())
	return out.Bytes(), err
}

func parseHead(data []byte) (*head, *Offer, error) {
	packed, err := gzip.NewReader(bytes.NewReader(data))
	if err == nil {
		data, err = io.ReadAll(io.LimitReader(packed, maxHeadBytes))
	}
	h := new(head)
	if err == nil {
		err = json.Unmarshal(data, h)
	}
	if err != nil {
		return nil, nil, err
	}
	if h.Bytes != 0 && (h.Bytes < len(h.Outline.Tail) || h.Bytes > maxCopyBytes || h.PageBytes <= 0 || h.PageBytes > 1<<20 ||
		len(h.Sums) != (h.Bytes+h.PageBytes-1)/h.PageBytes) {
		return nil, nil, errors.New("its sizes do not agree")
	}
	o, err := ParseOffer(h.Manifest)
	return h, o, err
}

// Download passes a range of a chunk's object to read.
type Download func(ctx context.Context, offset, length int64, read func(io.Reader) error) error

// Remote is a chunk in tiered storage. Its segment is a sparse file that gets the pages that searches need. Its methods
// may be called from any goroutine.
type Remote struct {
	info     Info
	download Download
	start    int64 // of the segment in the object
	page     int
	sums     []uint32
	tail     int // where segment.Outline.Tail begins in the segment
	tailSum  uint32

	path    string
	mapped  mmap.MMap
	sparse  *segment.Sparse // nil without documents
	present []atomic.Bool   // by page
	turn    chan struct{}   // is held by a download
}

// OpenRemote downloads the head of an object of Export.Open, and creates a file at path.
func (p *Pool) OpenRemote(ctx context.Context, path string, s *Summary, download Download) (*Remote, error) {
	var data []byte
	err := download(ctx, 0, s.HeadBytes, func(content io.Reader) (err error) {
		data, err = io.ReadAll(io.LimitReader(content, min(s.HeadBytes, maxHeadBytes)))
		return err
	})
	if err != nil {
		return nil, err
	}
	h, o, err := parseHead(data)
	if err != nil {
		return nil, fmt.Errorf("%v: %w", err, errCorruptObject)
	}
	m := o.manifest
	if m.otherLayout {
		return nil, fmt.Errorf("its layout is not the one in the catalog: %w", errCorruptObject)
	}
	part := Part{chunk: &chunk{set: new(Set), base: m.Base}}
	part.describe(m.Sealed.State, mapping.NewMapping(m.Config).With(m.Sealed.State.Learned), m.End, true)
	if part.Base != s.Base || part.End != s.End || part.Docs != s.Docs {
		return nil, fmt.Errorf("it has offsets %d to %d: %w", part.Base, part.End-1, errCorruptObject)
	}
	r := &Remote{
		info: part.Info, download: download, start: s.HeadBytes, page: h.PageBytes, sums: h.Sums,
		path: path, present: make([]atomic.Bool, len(h.Sums)), turn: make(chan struct{}, 1),
	}
	if h.Bytes == 0 {
		return r, nil
	}
	if err := r.create(h); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

func (r *Remote) create(h *head) (err error) {
	f, err := os.OpenFile(r.path, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }() // the mapping needs no descriptor
	r.tail, r.tailSum = h.Bytes-len(h.Outline.Tail), crc32.ChecksumIEEE(h.Outline.Tail)
	if _, err := f.WriteAt(h.Outline.Tail, int64(r.tail)); err != nil {
		return err
	}
	r.mapped, err = mmap.MapRegion(f, h.Bytes, mmap.RDONLY, 0, 0)
	if err != nil {
		return err
	}
	return guarded(func() (err error) {
		r.sparse, err = segment.OpenSparse(r.mapped, &h.Outline)
		return err
	})
}

// Close may be called once no search is reading the chunk.
func (r *Remote) Close() error {
	if r.mapped == nil {
		return nil
	}
	return r.mapped.Unmap()
}

// Part returns the chunk as a part that belongs to no View. Its readers call aside to run each wait for a download.
func (r *Remote) Part(aside func(wait func())) *Part {
	return &Part{Info: r.info, remote: func(ctx context.Context) (*segment.Snapshot, error) {
		loads, verified := 0, make([]bool, len(r.present))
		need := func(from, end int) (err error) {
			first, last := from/r.page, (end+r.page-1)/r.page
			r.verify(first, last, verified)
			first, last = r.missing(first, last)
			if first == last {
				return nil
			}
			pages := 1 << min(2*max(loads-exactLoads+1, 0), 24)
			loads++
			if len(r.mapped) <= smallSegment {
				pages = len(r.present)
			}
			first, last = first/pages*pages, min((last+pages-1)/pages*pages, len(r.present))
			aside(func() { err = r.load(ctx, first, last) })
			return err
		}
		if r.sparse != nil && !hasSum(r.mapped[r.tail:], r.tailSum) { // a search reads the tail without asking for it
			if err := need(r.tail, len(r.mapped)); err != nil {
				return nil, err
			}
		}
		return r.sparse.Snapshot(need, nil)
	}}
}

// verify marks the corrupt pages among [first, last) as missing. The file can stay in the cache for hours after its
// downloads were checked, so each search checks a page when it first needs it, and notes that in verified.
func (r *Remote) verify(first, last int, verified []bool) {
	for i := first; i < last; i++ {
		if !verified[i] && r.present[i].Load() && !hasSum(r.mapped[i*r.page:min((i+1)*r.page, len(r.mapped))], r.sums[i]) {
			r.present[i].Store(false)
		}
		verified[i] = true
	}
}

// hasSum reports whether mapped bytes are readable and have a checksum.
func hasSum(data []byte, sum uint32) bool {
	return guarded(func() error {
		if crc32.ChecksumIEEE(data) != sum {
			return errCorruptObject
		}
		return nil
	}) == nil
}

// missing trims the pages that are present from both ends of [first, last).
func (r *Remote) missing(first, last int) (int, int) {
	for first < last && r.present[first].Load() {
		first++
	}
	for first < last && r.present[last-1].Load() {
		last--
	}
	return first, last
}

// load downloads pages. Those that have arrived stay if it fails, so a search that is repeated gets further.
func (r *Remote) load(ctx context.Context, first, last int) (err error) {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	first, last = r.missing(first, last)
	if first == last {
		return nil
	}
	from, end := first*r.page, min(last*r.page, len(r.mapped))
	return r.download(ctx, r.start+int64(from), int64(end-from), func(content io.Reader) (err error) {
		f, err := os.OpenFile(r.path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, f.Close()) }()
		buf := make([]byte, r.page)
		for i := first; i < last; i++ {
			page := buf[:min(r.page, end-i*r.page)]
			if _, err := io.ReadFull(content, page); err != nil {
				return err
			}
			if crc32.ChecksumIEEE(page) != r.sums[i] {
				return fmt.Errorf("page %d does not match its CRC: %w", i, errCorruptObject)
			}
			if _, err := f.WriteAt(page, int64(i*r.page)); err != nil {
				return err
			}
			r.present[i].Store(true)
		}
		return nil
	})
}
