package writer

import (
	"encoding/binary"
	"hash/crc32"
	"io"

	"github.com/chronik-stream/chronik/index/segment"
)

// file is a segment that is being written.
type file struct {
	out    []byte    // buffered bytes that are not yet written to to
	to     io.Writer // if nil, out keeps everything
	done   int       // bytes that were written to to
	sum    uint32    // their CRC
	fields []byte    // directory
	count  int       // of fields
	sizes  []byte    // of one field
	err    error     // of the first write that failed
	lists  sharedLists
}

// flushBytes is the buffer size of a file that has a writer.
const flushBytes = 256 << 10

func (f *file) reset() { *f = file{out: f.out[:0], fields: f.fields[:0], sizes: f.sizes[:0]} }

func (f *file) at() int { return f.done + len(f.out) }

// flush writes the buffer if it has at least atLeast bytes.
func (f *file) flush(atLeast int) error {
	if f.to == nil || len(f.out) < atLeast {
		return f.err
	}
	f.write(f.out)
	f.out = f.out[:0]
	return f.err
}

func (f *file) write(p []byte) {
	f.sum, f.done = crc32.Update(f.sum, crc32.IEEETable, p), f.done+len(p)
	if f.err == nil {
		_, f.err = f.to.Write(p)
	}
}

// add adds p, without a copy if it is large. The next flush returns the error.
func (f *file) add(p []byte) {
	if f.to == nil || len(p) < flushBytes {
		f.out = append(f.out, p...)
	} else if f.flush(0) == nil {
		f.write(p)
	}
}

// part records the length of a section from start to the current position.
func (f *file) part(start int) {
	f.sizes = binary.AppendUvarint(f.sizes, uint64(f.at()-start))
}

// addField writes the sections after a field's posting lists, which begin at start, and records their positions.
func (f *file) addField(name string, flags segment.Flags, start int, d *dictionary, c *values) {
	f.sizes = f.sizes[:0]
	f.part(start)
	at := f.at()
	f.add(d.out)
	f.part(at)
	f.out = append(f.out, d.blocks...)
	at = f.at()
	if flags&segment.HasLengths != 0 {
		f.out = segment.AppendPacked(f.out, c.lengths)
	}
	f.part(at)
	at = f.at()
	if flags&segment.HasMany != 0 {
		f.out = segment.AppendPacked(f.out, c.starts)
	}
	f.part(at)
	at = f.at()
	if flags&segment.HasValues != 0 {
		f.out = segment.AppendPacked(f.out, c.places)
	}
	f.part(at)

	f.count++
	f.fields = append(appendSized(f.fields, bytesOf(name)), byte(flags))
	f.fields = binary.AppendUvarint(f.fields, uint64(d.terms))
	f.fields = binary.AppendUvarint(f.fields, uint64(start))
	f.fields = append(f.fields, f.sizes...)
}

// finish writes the end of a segment. ids holds the ids of its documents, in ascending order.
func (f *file) finish(ids []uint64) error {
	first, docs := ids[0], len(ids)
	for doc := range ids {
		ids[doc] -= first + uint64(doc)
	}
	at := f.at()
	f.out = segment.AppendPacked(f.out, ids)
	size, directory := f.at()-at, f.at()
	f.out = binary.AppendUvarint(f.out, first)
	f.out = binary.AppendUvarint(f.out, uint64(size))
	f.out = binary.AppendUvarint(f.out, uint64(f.count))
	f.out = append(f.out, f.fields...)
	f.out = binary.LittleEndian.AppendUint32(f.out, uint32(docs))
	f.out = binary.LittleEndian.AppendUint64(f.out, uint64(directory))
	f.out = binary.LittleEndian.AppendUint32(f.out, segment.SharingVersion)
	f.out = binary.BigEndian.AppendUint32(f.out, crc32.Update(f.sum, crc32.IEEETable, f.out))
	return f.flush(0)
}

// values holds a field's data for each document.
type values struct {
	lengths []uint32
	starts  []uint32 // each document's start, and the last one's end; only if a document has several values
	places  []uint32 // term numbers, from 1
}
