package writer

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"io"
	"math"
	"slices"

	"github.com/chronik-stream/chronik/index/segment"
)

// file is a segment that is being written.
type file struct {
	out  []byte    // buffered bytes that are not yet written to to
	to   io.Writer // if nil, out keeps everything
	done int       // bytes that were written to to
	sum  uint32    // their CRC
	err  error     // of the first write that failed

	directory    []directoryEntry
	keys         keys
	valueLengths []uint8 // by document, at most 255: the lengths in segment.ValueField
	counts       []uint32
	zones        []uint32
}

// directoryEntry describes a field. data follows its name.
type directoryEntry struct {
	name string
	data []byte
}

// fieldSize is what decides when a field is written.
type fieldSize struct {
	name  string
	flags segment.Flags
	terms int
}

// inWritingOrder sorts fields so that each comes after those that it may refer to: first the columns, from the most terms to
// the fewest, and then the fields with lists.
func inWritingOrder(fields []fieldSize) []fieldSize {
	slices.SortFunc(fields, func(a, b fieldSize) int {
		return cmp.Or(cmp.Compare(b.flags&segment.HasValues, a.flags&segment.HasValues), cmp.Compare(b.terms, a.terms),
			cmp.Compare(a.name, b.name))
	})
	return fields
}

// flushBytes is the buffer size of a file that has a writer.
const flushBytes = 256 << 10

func (f *file) reset() {
	*f = file{out: f.out[:0], keys: keys{table: f.keys.table}, valueLengths: f.valueLengths, counts: f.counts, zones: f.zones}
}

func (f *file) setValueLengths(lengths []uint32) {
	f.valueLengths = resized(f.valueLengths, len(lengths))
	for doc, length := range lengths {
		f.valueLengths[doc] = uint8(min(length, math.MaxUint8))
	}
}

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

// addField writes the sections after a field's posting lists, and records their positions.
func (f *file) addField(name string, d *dictionary, v *values) {
	flags := d.flags
	if !d.laterLetters {
		flags |= segment.HexLetters
	}
	entry := binary.AppendUvarint(append(make([]byte, 0, 32), byte(flags)), uint64(d.terms))
	entry = binary.AppendUvarint(entry, uint64(d.start))
	start := d.start
	endSection := func() { entry, start = binary.AppendUvarint(entry, uint64(f.at()-start)), f.at() }
	endSection()
	f.add(d.out)
	endSection()
	f.out = append(f.out, d.blocks...)
	start = f.at()
	if d.flags&segment.HasMany != 0 {
		f.out = segment.AppendPacked(f.out, v.starts)
	}
	endSection()
	key := f.addNumbers(name, d, v.numbers)
	endSection()
	f.counts, f.zones = f.counts[:0], f.zones[:0]
	if d.flags&segment.HasValues != 0 {
		f.survey(d, v)
	}
	for _, numbers := range [...][]uint32{f.counts, f.zones} {
		if len(numbers) > 0 {
			f.out = segment.AppendPacked(f.out, numbers[1:])
		}
		endSection()
	}
	f.directory = append(f.directory, directoryEntry{name, appendSized(entry, bytesOf(key))})
}

// addNumbers writes the lengths or the ordinals of a field, and returns the name of their key, if they have one.
func (f *file) addNumbers(name string, d *dictionary, numbers []uint32) (key string) {
	if d.flags&(segment.HasValues|segment.HasLengths) == 0 {
		return ""
	}
	if d.flags&segment.HasMany == 0 {
		f.out, key = f.keys.appendTable(f.out, numbers)
	}
	if key != "" {
		return key
	}
	start := len(f.out)
	f.out = segment.AppendPacked(f.out, numbers)
	if d.flags&(segment.HasValues|segment.HasMany) == segment.HasValues {
		f.keys.offer(name, d.terms, f.out[start:], len(numbers))
	}
	return ""
}

// survey finds for each ordinal of a column how many documents have it, and the zone of the first.
func (f *file) survey(d *dictionary, v *values) {
	counts, zones := zeros(f.counts, d.terms+1), zeros(f.zones, d.terms+1)
	f.counts, f.zones = counts, zones
	if d.flags&segment.HasMany == 0 {
		for doc, ordinal := range slices.Backward(v.numbers) {
			counts[ordinal]++
			zones[ordinal] = uint32(doc / segment.ZoneDocs)
		}
		return
	}
	for doc := uint32(len(v.starts) - 1); doc > 0; doc-- {
		for _, ordinal := range v.numbers[v.starts[doc-1]:v.starts[doc]] {
			if zones[ordinal] != doc { // for now, one more than the document that was counted last
				counts[ordinal]++
				zones[ordinal] = doc
			}
		}
	}
	for ordinal, doc := range zones {
		zones[ordinal] = (max(doc, 1) - 1) / segment.ZoneDocs
	}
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
	f.out = binary.AppendUvarint(f.out, uint64(len(f.directory)))
	slices.SortFunc(f.directory, func(a, b directoryEntry) int { return cmp.Compare(a.name, b.name) })
	for _, e := range f.directory {
		f.out = append(appendSized(f.out, bytesOf(e.name)), e.data...)
	}
	f.out = binary.LittleEndian.AppendUint32(f.out, uint32(docs))
	f.out = binary.LittleEndian.AppendUint64(f.out, uint64(directory))
	f.out = binary.LittleEndian.AppendUint32(f.out, segment.Version)
	f.out = binary.BigEndian.AppendUint32(f.out, crc32.Update(f.sum, crc32.IEEETable, f.out))
	return f.flush(0)
}

// values holds a field's data for each document.
type values struct {
	starts  []uint32 // each document's start, and the last one's end; only if a document has several values
	numbers []uint32 // lengths, or ordinals from 1
}
