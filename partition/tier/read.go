package tier

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"sort"
	"strings"
	"sync"

	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/logread"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// Partition is a snapshot of a partition's state in the store.
type Partition struct {
	node   *Node
	id     log.Ident
	head   *raftmeta.Tier // never nil
	folder folder
}

// Partition returns the newest state of a partition. It does no I/O.
func (n *Node) Partition(id log.Ident) Partition { return n.partitionIn(n.o.Meta.Image(), id) }

func (n *Node) partitionIn(img *raftmeta.Image, id log.Ident) Partition {
	head := img.Tier(id.TopicID, id.Partition)
	if head == nil {
		head = new(raftmeta.Tier)
	}
	return Partition{n, id, head, folderOf(n.o.Store, img.ClusterID(), id.TopicID, id.Partition)}
}

// InUse reports whether any partition has ever been tiered. n may be nil.
func (n *Node) InUse() bool { return n != nil && n.o.Meta.Image().HasTiers() }

// HasRecords reports whether the store has records of a partition. It allocates nothing.
func (n *Node) HasRecords(topic uuid.ID, partition int32) bool {
	return n.o.Meta.Image().Tier(topic, partition).HasRecords()
}

// Head is shared, and must not be modified.
func (p Partition) Head() *raftmeta.Tier { return p.head }

func (p Partition) propose(ctx context.Context, cmd *raftmeta.AlterTier) error {
	ctx, cancel := context.WithTimeout(ctx, proposalWait)
	defer cancel()
	cmd.TopicID, cmd.Partition = p.id.TopicID, p.id.Partition
	_, err := p.node.o.Meta.Propose(ctx, cmd)
	return err
}

// Query asks for whole batches, as log.Log.ReadRecords does.
type Query struct {
	From       int64
	Limit      int64 // only batches that begin below it are returned
	MaxBytes   int
	AtLeastOne bool
	log.Reader
	// Single means that the next records will not be read, so only one block is downloaded.
	Single bool
}

// Read returns a view that starts with the first batch that has records for the reader. There is no record in [q.From,
// next). It never waits for the store, and returns a *Pending instead. The other errors are log.ErrOffsetOutOfRange for
// deleted records, and partition.ErrStorage.
func (p Partition) Read(q Query) (_ log.View, next int64, _ error) {
	return reader{Partition: p}.read(q)
}

// ReadWait is Read that waits for downloads.
func (p Partition) ReadWait(ctx context.Context, q Query) (_ log.View, next int64, _ error) {
	view, next, err := p.waiting(ctx).read(q)
	if now := p.node.Partition(p.id); errors.Is(err, objstore.ErrNotFound) && now.head != p.head { // swept meanwhile
		return now.waiting(ctx).read(q)
	}
	return view, next, err
}

// reader reads through the caches.
type reader struct {
	Partition
	ctx context.Context // nil if it does not wait
}

func (p Partition) waiting(ctx context.Context) reader { return reader{p, ctx} }

func (r reader) get(c *cache, name string, cost int64, load func(context.Context) (loaded, error)) (*entry, error) {
	for {
		e, err := c.get(item{r.folder.prefix + name, r.id.Tenant, cost, load})
		pending, ok := err.(*Pending)
		if !ok && err != nil && (objstore.IsLost(err) || strings.HasPrefix(name, indexFolder)) {
			r.suspect(name)
		}
		if !ok || r.ctx == nil {
			return e, err
		}
		select {
		case <-pending.Done.Done():
		case <-r.ctx.Done():
			return nil, fmt.Errorf("waiting for %s: %w", r.folder.store, r.ctx.Err())
		}
	}
}

// decoded returns a small object from the in-memory cache.
func decoded[T any](r reader, name string, estimate int64, load func(context.Context) (*T, int64, error)) (*T, error) {
	e, err := r.get(r.node.lists, name, estimate, func(ctx context.Context) (loaded, error) {
		value, size, err := load(ctx)
		return loaded{value: value, cost: 2*size + 512}, err
	})
	if err != nil {
		return nil, err
	}
	r.node.lists.release(e) // the garbage collector keeps it for the caller
	return e.value.(*T), nil
}

const usualListBytes = 32 << 10

func (r reader) manifest(name string) (*manifest, error) {
	return decoded(r, name, usualListBytes, func(ctx context.Context) (*manifest, int64, error) {
		m := new(manifest)
		size, err := r.folder.getList(ctx, name, m)
		return m, size, err
	})
}

func (r reader) footer(o extent) (*footer, error) {
	return decoded(r, o.Name, o.FooterBytes, func(ctx context.Context) (*footer, int64, error) {
		content, err := r.node.download(ctx, r.folder, o.Name, o.footerPos(), o.FooterBytes)
		if err != nil {
			return nil, 0, err
		}
		defer content.Close()
		data, err := io.ReadAll(io.LimitReader(content, o.FooterBytes))
		if err != nil {
			return nil, 0, err
		}
		f, err := decodeFooter(data, o.isCompressed())
		if err == nil && f.blocks[len(f.blocks)-1] != (block{From: o.Next, Pos: o.Bytes}) {
			err = errors.New("it has the footer of another object")
		}
		if err != nil {
			return nil, 0, r.folder.corrupt(o.Name, err)
		}
		return f, o.FooterBytes, nil
	})
}

// objectFrom returns the first object with offsets at or above from. ok is false if there is none.
func (r reader) objectFrom(from int64) (o extent, ok bool, _ error) {
	for o.Name = r.head.Log.Name; o.isPage(); {
		m, err := r.manifest(o.Name)
		if err != nil {
			return o, false, err
		}
		rest := above(m.Extents, from)
		if len(rest) == 0 {
			return o, false, nil
		}
		o = rest[0]
	}
	return o, true, nil
}

func (r reader) read(q Query) (view log.View, next int64, err error) {
	if q.From < r.head.Start {
		return view, q.From, fmt.Errorf("%w: %d is below %d", log.ErrOffsetOutOfRange, q.From, r.head.Start)
	}
	if q.From >= r.head.End {
		return view, q.From, r.failure(fmt.Errorf("offset %d is not known to be in tiered storage yet", q.From))
	}
	q.Limit = min(q.Limit, r.head.End)
	for found, first := false, q.From; !found && q.From < q.Limit && (q.From == first || !q.Markers); {
		view, found, err = r.readSpan(&q)
		if err != nil {
			return view, first, r.failure(err)
		}
	}
	return view, min(q.From, q.Limit), nil
}

func (r reader) failure(err error) error {
	if _, pending := err.(*Pending); pending || err == nil {
		return err
	}
	return fmt.Errorf("%w: %w", storageError{}, err)
}

// storageError matches partition.ErrStorage, but has its own message.
type storageError struct{}

func (storageError) Error() string        { return "cannot read tiered storage" }
func (storageError) Is(target error) bool { return target == partition.ErrStorage }

// readSpan searches one span. If the span has no records for the reader, it moves q.From past it.
func (r reader) readSpan(q *Query) (_ log.View, found bool, _ error) {
	s, err := r.spanFrom(q.From, q.Single)
	if _, pending := err.(*Pending); pending && !q.Single {
		r.readAhead(q.From, q.Limit)
	}
	if err != nil {
		return log.View{}, false, err
	}
	if s == nil {
		q.From = q.Limit
		return log.View{}, false, nil
	}
	if !q.Single {
		r.readAhead(s.end().From, q.Limit)
	}
	batches, aborted, found, err := s.find(q)
	if s.unread && (err != nil || !found || s.isLast(batches, q.Limit)) {
		r.node.unread.finish(s.key)
	}
	if err != nil || batches.Len == 0 {
		s.close()
		return log.View{}, found, err
	}
	return log.NewView(batches, aborted, s.close), true, nil
}

// spansAhead is the number of concurrent downloads per consumer. With only one, the consumer would wait for each
// request's latency.
const spansAhead = 6

// readAhead starts downloading the spans from an offset on, as far as their footers are cached. Errors are reported when
// the spans are read.
func (r reader) readAhead(offset, limit int64) {
	r, files := reader{Partition: r.Partition}, r.node.files
	for range spansAhead {
		if offset >= limit || !files.quiet(r.node.spanBytes()) {
			return
		}
		o, ok, _ := r.objectFrom(offset)
		if !ok {
			return
		}
		f, err := r.footer(o)
		if err != nil {
			return
		}
		first, last := f.around(f.blockOf(offset), r.node.spanBytes())
		if o.Next < limit && o.Bytes-f.blocks[last].Pos <= spansAhead*r.node.spanBytes() {
			if next, ok, _ := r.objectFrom(o.Next); ok {
				_, _ = r.footer(next) // or the downloads would pause at the end of each object
			}
		}
		if key := r.folder.prefix + spanName(o, first, last); !files.has(key) {
			if r.node.unread.admit(key, r.key(), f.blocks[last].Pos-f.blocks[first].Pos, r.node.unreadBytes()/2, true) != nil {
				return
			}
			if e, err := r.blocks(o, f, first, last); err == nil {
				files.release(e)
			}
		}
		offset = f.blocks[last].From
	}
}

// span is consecutive blocks of an object, in a file of the cache.
type span struct {
	*footer
	first, last int // blocks, without last
	file        vfs.File
	close       func()
	key         string // in the cache
	unread      bool   // it counts in Node.unread

	verified int   // the blocks from the first one that the reader needs up to this one match their checksums
	corrupt  error // why the file cannot be used

	window    []byte // of the file, from windowPos on
	windowPos int64
}

func (s *span) begin() block { return s.blocks[s.first] }
func (s *span) end() block   { return s.blocks[s.last] }

// isLast reports whether batches are the last of the span that begin below limit.
func (s *span) isLast(batches log.Range, limit int64) bool {
	pos := s.begin().Pos + batches.Off + batches.Len
	if batches.Len == 0 || pos == s.end().Pos || limit >= s.end().From {
		return batches.Len > 0 && pos == s.end().Pos
	}
	next, err := s.header(pos)
	return err != nil || next.BaseOffset() >= limit
}

func (p Partition) key() partitionKey { return partitionKey{p.id.TopicID, p.id.Partition} }

// spanFrom returns the span with the first batch at or after offset, or nil if there is none.
func (r reader) spanFrom(offset int64, single bool) (*span, error) {
	if !single && r.ctx == nil {
		if err := r.node.unread.mayBegin(r.key(), r.node.unreadBytes()); err != nil {
			return nil, err
		}
	}
	o, ok, err := r.objectFrom(offset)
	if !ok {
		return nil, err
	}
	f, err := r.footer(o)
	if err != nil {
		return nil, err
	}
	return r.span(o, f, f.blockOf(offset), single)
}

func (r reader) span(o extent, f *footer, at int, single bool) (*span, error) {
	s, files := &span{footer: f, verified: at}, r.node.files
	s.first, s.last = f.around(at, r.node.spanBytes())
	if single && !files.has(r.folder.prefix+spanName(o, s.first, s.last)) {
		s.first, s.last = at, at+1
	}
	s.key, s.unread = r.folder.prefix+spanName(o, s.first, s.last), !single
	if s.unread && r.ctx == nil { // a reader that waits has one download at a time
		err := r.node.unread.admit(s.key, r.key(), s.end().Pos-s.begin().Pos, r.node.unreadBytes(), false)
		if err != nil && !files.has(s.key) {
			return nil, err
		}
	}
	e, err := r.blocks(o, f, s.first, s.last)
	if _, pending := err.(*Pending); err != nil && !pending {
		r.node.unread.finish(s.key)
	}
	if err != nil {
		return nil, err
	}
	s.file, err = (vfs.OS{}).OpenFile(e.value.(string), os.O_RDONLY)
	if err != nil {
		files.forget(e)
		return nil, err
	}
	file := s.file
	s.close = func() {
		_ = file.Close() // it was only read
		if s.corrupt == nil {
			files.release(e)
			return
		}
		r.node.readFailed(s.corrupt)
		files.forget(e)
	}
	return s, nil
}

// verify checks the blocks that begin before a position of the object. A file can stay in the cache for hours after its
// download was checked, and most clients do not check the CRC of a batch, so each read checks what it uses.
func (s *span) verify(end int64) error {
	for ; s.corrupt == nil && s.verified < s.last && s.blocks[s.verified].Pos < end; s.verified++ {
		b, next := s.blocks[s.verified], s.blocks[s.verified+1]
		sum, buffer := crc32.New(castagnoli), verifyBuffers.Get().(*[64 << 10]byte)
		_, err := io.CopyBuffer(sum, io.NewSectionReader(s.file, b.Pos-s.begin().Pos, next.Pos-b.Pos), buffer[:])
		verifyBuffers.Put(buffer)
		if err == nil && sum.Sum32() != b.CRC {
			err = errors.New("they do not match their checksum")
		}
		if err != nil {
			s.corrupt = fmt.Errorf("offsets %d to %d in the cached copy of %s: %w; the next read downloads them again",
				b.From, next.From-1, s.key, err)
		}
	}
	return s.corrupt
}

var verifyBuffers = sync.Pool{New: func() any { return new([64 << 10]byte) }}

func spanName(o extent, first, last int) string { return fmt.Sprintf("%s:%d-%d", o.Name, first, last) }

// blocks returns the entry of the cache with the blocks [first, last) of an object.
func (r reader) blocks(o extent, f *footer, first, last int) (*entry, error) {
	return r.get(r.node.files, spanName(o, first, last), f.blocks[last].Pos-f.blocks[first].Pos, func(ctx context.Context) (loaded, error) {
		return r.node.loadFile(func(path string) (any, error) { return path, r.downloadBlocks(ctx, o, f, first, last, path) })
	})
}

// downloadBlocks writes the original bytes of the blocks [first, last) to a new file, and verifies them.
func (r reader) downloadBlocks(ctx context.Context, o extent, f *footer, first, last int, path string) (err error) {
	download, err := r.node.download(ctx, r.folder, o.Name, f.stored(first), f.stored(last)-f.stored(first))
	if err != nil {
		return err
	}
	defer download.Close()
	var content io.Reader = download
	if o.isCompressed() {
		original := logread.Decompress(download)
		defer original.Release()
		content = original
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	out := spanWriters.Get().(*bufio.Writer)
	defer spanWriters.Put(out)
	out.Reset(struct{ io.Writer }{file}) // without the file's ReadFrom, which would bypass the buffer
	for i := first; i < last; i++ {
		b, next, sum := f.blocks[i], f.blocks[i+1], crc32.New(castagnoli)
		if _, err := out.ReadFrom(io.TeeReader(io.LimitReader(content, next.Pos-b.Pos), sum)); err != nil {
			return fmt.Errorf("download %s%s: %w", r.folder.prefix, o.Name, err)
		}
		if sum.Sum32() != b.CRC {
			return r.folder.corrupt(o.Name, fmt.Sprintf("offsets %d to %d do not match their checksum", b.From, next.From-1))
		}
	}
	return out.Flush()
}

// spanWriters make the writes to the cache large and aligned. The kernel then takes far fewer steps to allocate their
// pages than for the pieces that a download arrives in.
var spanWriters = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, 256<<10) }}

// header returns that of the batch at a position of the object. It is valid until the next call.
func (s *span) header(pos int64) (record.Batch, error) {
	const windowBytes = 4 << 10
	if err := s.verify(pos + 1); err != nil {
		return nil, err
	}
	if pos < s.windowPos || pos+record.HeaderSize > s.windowPos+int64(len(s.window)) {
		if s.window == nil {
			s.window = make([]byte, windowBytes)
		}
		n, err := s.file.ReadAt(s.window[:windowBytes], pos-s.begin().Pos)
		s.window, s.windowPos = s.window[:n], pos
		if n < record.HeaderSize {
			return nil, fmt.Errorf("read a file of the cache: %w", err)
		}
	}
	header := record.Batch(s.window[pos-s.windowPos:][:record.HeaderSize])
	if size := int64(header.Size()); size < record.HeaderSize || pos+size > s.end().Pos {
		return nil, errors.New("a file of the cache is corrupt")
	}
	return header, nil
}

// find returns the batches that q asks for, and moves q.From past those without records for its reader.
func (s *span) find(q *Query) (batches log.Range, aborted []log.Aborted, found bool, _ error) {
	var hidden log.AbortedSet
	if q.Committed && !q.Markers {
		hidden = log.SetOf(s.abortedIn(q.From, s.end().From))
	}
	for pos := s.blocks[s.blockOf(q.From)].Pos; pos < s.end().Pos; {
		h, err := s.header(pos)
		if err != nil {
			return batches, nil, false, err
		}
		size := int64(h.Size())
		switch {
		case h.BaseOffset() >= q.Limit:
			q.From = q.Limit
			return batches, nil, false, nil
		case h.NextOffset() <= q.From, h.Count() == 0, h.IsControl() && !q.Markers, hidden.Has(h):
			q.From, pos = max(q.From, h.NextOffset()), pos+size
			continue
		case size > int64(q.MaxBytes) && !q.AtLeastOne:
			return batches, nil, true, nil
		}
		end, next, err := s.extend(pos+size, h.NextOffset(), pos+int64(q.MaxBytes), q.Limit)
		if err == nil {
			err = s.verify(end)
		}
		if q.Committed {
			aborted = s.abortedIn(q.From, next)
		}
		return log.Range{File: s.file, Off: pos - s.begin().Pos, Len: end - pos}, aborted, true, err
	}
	q.From = s.end().From
	return batches, nil, false, nil
}

// extend returns the position and offset of the last batch boundary in [pos, most] before which all batches begin below
// limit. next is the offset at pos.
func (s *span) extend(pos, next, most, limit int64) (_, _ int64, _ error) {
	blocks := s.blocks[s.first : s.last+1]
	if fit := sort.Search(len(blocks), func(i int) bool { return blocks[i].Pos > most || blocks[i].From > limit }); fit > 0 {
		if b := blocks[fit-1]; b.Pos > pos {
			pos, next = b.Pos, b.From
		}
	}
	for pos < min(most, s.end().Pos) {
		h, err := s.header(pos)
		if err != nil || pos+int64(h.Size()) > most || h.BaseOffset() >= limit {
			return pos, next, err
		}
		pos, next = pos+int64(h.Size()), h.NextOffset()
	}
	return pos, next, nil
}
