package tier

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"maps"
	"slices"
	"sort"

	"github.com/chronik-stream/chronik/internal/base/epochs"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/logread"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

const (
	// pieceBytes is how much of an object is in memory at a time, unless one batch is larger.
	pieceBytes = 1 << 20
	// maxPieces ends an object of tiny segments early, because each piece keeps its file open.
	maxPieces = 160
	// maxAborted ends an object early, so that its footer stays small.
	maxAborted = 16 << 10
	// memoryHolder owns the uploads' share of the memory budget, so that no tenant can starve them.
	memoryHolder = "(tier)"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// block is a run of whole batches, the unit of downloads and checksums. It ends where the next one begins.
type block struct {
	From    int64 // no batch before it has this offset or a later one
	Pos     int64
	MaxTime int64
	CRC     uint32 // of all its bytes: the CRC of a batch does not cover its offset
}

// footer follows the batches of a log object.
type footer struct {
	// blocks ends with an empty block that marks the end of the object.
	blocks []block
	// aborted has every aborted transaction with records in the object, even if its marker comes later, by first offset.
	aborted []log.Aborted
	// frames has the position of each block in a compressed object, and is empty otherwise. All other positions count the original bytes.
	frames []int64
}

func (f *footer) encode() []byte {
	var out []byte
	for _, part := range []any{[2]uint32{uint32(len(f.blocks)), uint32(len(f.aborted))}, f.blocks, f.aborted, f.frames} {
		out, _ = binary.Append(out, binary.BigEndian, part) // all have a fixed size
	}
	return binary.BigEndian.AppendUint32(out, crc32.Checksum(out, castagnoli))
}

func decodeFooter(data []byte, compressed bool) (*footer, error) {
	const counts, sum = 8, 4
	if len(data) < counts+sum {
		return nil, errors.New("its footer is truncated")
	}
	body := data[:len(data)-sum]
	blocks, aborted := int(binary.BigEndian.Uint32(body)), int(binary.BigEndian.Uint32(body[4:]))
	frames := 0
	if compressed {
		frames = blocks
	}
	if crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(data[len(body):]) || blocks < 2 ||
		len(body) != counts+blocks*binary.Size(block{})+aborted*binary.Size(log.Aborted{})+frames*8 {
		return nil, errors.New("its footer does not match its checksum")
	}
	f, rest := &footer{make([]block, blocks), make([]log.Aborted, aborted), make([]int64, frames)}, body[counts:]
	for _, part := range []any{f.blocks, f.aborted, f.frames} {
		n, _ := binary.Decode(rest, binary.BigEndian, part) // the sizes were checked
		rest = rest[n:]
	}
	return f, nil
}

// stored returns where a block begins in the store.
func (f *footer) stored(block int) int64 {
	if len(f.frames) > 0 {
		return f.frames[block]
	}
	return f.blocks[block].Pos
}

// blockOf returns the block in which to look for offset.
func (f *footer) blockOf(offset int64) int {
	return max(sort.Search(len(f.blocks)-1, func(i int) bool { return f.blocks[i].From > offset })-1, 0)
}

// around returns the blocks [first, end) that begin in the same multiple of size as block at.
func (f *footer) around(at int, size int64) (first, end int) {
	from := func(pos int64) int {
		return sort.Search(len(f.blocks)-1, func(i int) bool { return f.blocks[i].Pos >= pos })
	}
	base := f.blocks[at].Pos / size * size
	return from(base), from(base + size)
}

// abortedIn returns the transactions that may have aborted records in [from, end).
func (f *footer) abortedIn(from, end int64) (found []log.Aborted) {
	for _, t := range f.aborted {
		if t.First < end && t.Marker >= from {
			found = append(found, t)
		}
	}
	return found
}

// draft is a log object that is being assembled from a log.
type draft struct {
	extent
	upload     *logread.Upload
	blockBytes int64
	blocks     []block
	frames     []int64
	aborted    map[int64]log.Aborted // by marker
	epochs     epochs.History
}

// add records the next batch of the object.
func (d *draft) add(b record.Batch) {
	if n := len(d.blocks); n == 0 || d.Bytes-d.blocks[n-1].Pos >= d.blockBytes {
		d.beginBlock(record.NoTimestamp)
	}
	last := &d.blocks[len(d.blocks)-1]
	last.MaxTime, last.CRC = max(last.MaxTime, b.MaxTimestamp()), crc32.Update(last.CRC, castagnoli, b)
	d.epochs = d.epochs.With(b.LeaderEpoch(), max(b.BaseOffset(), d.Next))
	d.Next, d.Bytes, d.MaxTime = b.NextOffset(), d.Bytes+int64(len(b)), max(d.MaxTime, b.MaxTimestamp())
}

func (d *draft) beginBlock(maxTime int64) {
	d.blocks = append(d.blocks, block{From: d.Next, Pos: d.Bytes, MaxTime: maxTime})
	if d.upload.Compress {
		d.CompressedBytes = d.upload.Position()
		d.frames = append(d.frames, d.CompressedBytes)
	}
}

// finish returns the body: the batches, then the footer.
func (d *draft) finish() objstore.Body {
	d.beginBlock(0)
	byFirst := func(a, b log.Aborted) int { return cmp.Compare(a.First, b.First) }
	f := footer{d.blocks, slices.SortedFunc(maps.Values(d.aborted), byFirst), d.frames}
	body := d.upload.Body(f.encode())
	d.FooterBytes, d.MD5 = body.Size-d.footerPos(), body.MD5[:]
	return body
}

// putObject uploads the batches from an offset up to limit, and returns the object and the updated epoch history.
func (l *leader) putObject(ctx context.Context, from, limit int64) (extent, epochs.History, error) {
	n := l.node
	upload := &logread.Upload{
		Memory: n.o.Memory, Holder: memoryHolder, Compress: l.img.FeatureLevel() >= raftmeta.ResilienceLevel,
		Read: func(from int64) (log.View, error) { return l.read(from, limit, int(min(pieceBytes, n.sizes.object))) },
	}
	defer upload.Release()
	d := &draft{
		extent: extent{Name: newName(logFolder, l.seq(), "log"), From: from, Next: from, MaxTime: record.NoTimestamp},
		upload: upload, blockBytes: n.sizes.block, aborted: map[int64]log.Aborted{}, epochs: l.head.Epochs,
	}
	pieces := 0
	full := func(view log.View) bool {
		pieces++
		for _, t := range view.Aborted() {
			d.aborted[t.Marker] = t
		}
		return d.Bytes >= n.sizes.object || pieces >= maxPieces || len(d.aborted) >= maxAborted
	}
	if err := upload.Fill(ctx, from, limit, d.add, full); err != nil {
		return extent{}, nil, err
	}
	d.Newest = d.MaxTime
	if d.MaxTime == record.NoTimestamp {
		d.Newest = n.o.Now().UnixMilli()
	}
	err := n.put(ctx, l.folder, d.Name, d.finish())
	return d.extent, d.epochs, err
}
