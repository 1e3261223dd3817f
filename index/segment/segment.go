package segment

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sort"
	"strings"
)

const (
	// Version is the format version in Bleve and in a chunk's manifest.
	Version = 1
	// SharingVersion is the version in the footer of new segments, in which terms can share the data of a posting list.
	// Segments with the versions 1 and 2 there are read too.
	SharingVersion = 3
	// MaxDocs is how many documents a segment may have.
	MaxDocs = 1<<31 - 1
	// BlockTerms is how many terms a block of a dictionary has.
	BlockTerms = 32
	// BlockDocs is how many documents a block of a list has.
	BlockDocs = 128

	footerSize = 4 + 8 + 4 + 4
	blockEntry = 4
)

// Flags specify which data a segment stores for a field.
type Flags uint8

const (
	HexTerms   Flags = 1 << iota // all terms are hex digits, and an even number of them
	HasLengths                   // it has each document's length in terms, because it is a text field
	HasValues                    // it has values by document
	HasMany                      // some document has several values
	HasPlaces                    // it has term positions
	Spliced                      // a long term can share its ending with the previous one, and pack hex digits into half a byte each
	Bounded                      // each block of a long list has the minimum length of its documents
	Prefixed                     // in the directory only: it is another field with a prefix before each term
)

// In a Spliced dictionary, these bits of a long term's code specify how it is stored.
const (
	SplicedTail = 1 << iota
	SplicedHex
)

// Segment is one file of an index, on disk or still in memory.
type Segment struct {
	data   []byte
	docs   uint32
	first  int64 // id of the first document
	ids    Packed
	tail   int      // where the ids begin, which the directory and the footer follow
	fields []*Field // by name
	plain  Field    // an empty field

	sharing bool // it has SharingVersion

	loading *loading // set only in one search's view of a Sparse
}

// Field is a segment's data for one field.
type Field struct {
	Name  string
	Flags Flags
	Terms uint64 // the number of terms

	docs       uint64 // of the segment
	lists      []byte // includes the bytes after them, so that a read may pass their end
	dictionary []byte
	blocks     []byte
	lengths    Packed
	starts     Packed
	values     Packed
	at         sections
	source     string // see Source
	prefix     []byte
	segment    []byte // all of it, because a shared list's data can be in any field
	sharedBit  uint64 // 1 if the lowest bit of a list's size says whether it is shared, and else 0

	sparse *sparseField // nil if all of the segment can be read
}

// sections are the positions in the segment where the parts of a field begin. Each ends where the next begins.
type sections struct{ lists, dictionary, blocks, lengths, starts, values, end int }

// Open parses a segment. data must not change while the segment is in use.
func Open(data []byte) (*Segment, error) {
	s, err := openDirectory(data)
	if err != nil {
		return nil, err
	}
	for _, f := range s.fields {
		if err := cmp.Or(f.readLengths(data), f.readValues(data)); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// openDirectory reads only the bytes from Segment.tail on.
func openDirectory(data []byte) (*Segment, error) {
	if len(data) < footerSize {
		return nil, ErrFormat
	}
	footer := data[len(data)-footerSize:]
	s := &Segment{data: data, docs: binary.LittleEndian.Uint32(footer)}
	directory := binary.LittleEndian.Uint64(footer[4:])
	version := binary.LittleEndian.Uint32(footer[12:])
	if version < Version || version > SharingVersion || directory > uint64(len(data)-footerSize) ||
		s.docs == 0 || s.docs > MaxDocs {
		return nil, ErrFormat
	}
	s.sharing = version == SharingVersion
	in := source{data: data[directory : len(data)-footerSize]}
	s.first = int64(in.number())
	size := in.number()
	if size > directory || s.first < 0 {
		return nil, ErrFormat
	}
	s.plain.docs, s.tail = uint64(s.docs), int(directory-size)
	var err error
	s.ids, err = readPacked(data[directory-size:directory], uint64(s.docs))
	if err != nil {
		return nil, err
	}
	for range min(in.number(), uint64(len(in.data))) {
		f, err := s.readField(&in)
		if err != nil {
			return nil, err
		}
		s.fields = append(s.fields, f)
	}
	if !slices.IsSortedFunc(s.fields, func(a, b *Field) int { return strings.Compare(a.Name, b.Name) }) {
		return nil, ErrFormat
	}
	return s, cmp.Or(in.err(), s.resolvePrefixed())
}

// resolvePrefixed gives each Prefixed field the bytes and the flags of its source.
func (s *Segment) resolvePrefixed() error {
	for _, f := range s.fields {
		if f.Flags != Prefixed {
			continue
		}
		source := s.Field(f.source)
		if source == nil || source.Flags != HexTerms|HasValues || len(source.prefix) > 0 || len(f.prefix) == 0 {
			return ErrFormat
		}
		own := *f
		*f = *source
		f.Name, f.source, f.prefix = own.Name, own.source, own.prefix
	}
	return nil
}

// Source returns the name of the field whose bytes f shares, and what f has before each term of it, as a dictionary
// would store that. The prefix is empty if f has bytes of its own.
func (f *Field) Source() (name string, prefix []byte) { return f.source, f.prefix }

func (s *Segment) readField(in *source) (*Field, error) {
	f := &Field{Name: string(in.take(in.number())), Flags: Flags(in.byte()), docs: uint64(s.docs)}
	if f.Flags == Prefixed {
		f.source, f.prefix = string(in.take(in.number())), slices.Clone(in.take(in.number()))
		return f, in.err()
	}
	f.Terms = in.number()
	at := in.number()
	if in.bad || f.Flags&Prefixed != 0 || at > uint64(len(s.data)) || f.Terms > uint64(len(s.data)) {
		return nil, ErrFormat
	}
	rest := source{data: s.data[at:]}
	f.lists, f.segment = rest.data, s.data
	if s.sharing {
		f.sharedBit = 1
	}
	section := func(begin *int, size uint64) []byte {
		*begin = len(s.data) - len(rest.data)
		return rest.take(size)
	}
	section(&f.at.lists, in.number())
	f.dictionary = section(&f.at.dictionary, in.number())
	f.blocks = section(&f.at.blocks, blockEntry*f.blockCount())
	section(&f.at.lengths, in.number())
	section(&f.at.starts, in.number())
	section(&f.at.values, in.number())
	section(&f.at.end, 0)
	return f, cmp.Or(in.err(), rest.err())
}

func (f *Field) blockCount() uint64 { return (f.Terms + BlockTerms - 1) / BlockTerms }

func (f *Field) readLengths(data []byte) (err error) {
	if f.Flags&HasLengths != 0 {
		f.lengths, err = readPacked(data[f.at.lengths:f.at.starts], f.docs)
	}
	return err
}

func (f *Field) readValues(data []byte) (err error) {
	count := f.docs
	if f.Flags&HasMany != 0 {
		f.starts, err = readPacked(data[f.at.starts:f.at.values], f.docs+1)
		if err != nil {
			return err
		}
		count = f.starts.At(f.docs)
	}
	if f.Flags&HasValues != 0 {
		f.values, err = readPacked(data[f.at.values:f.at.end], count)
	}
	return err
}

// Docs is how many documents the segment has, deleted ones included.
func (s *Segment) Docs() uint32 { return s.docs }

// Fields returns the segment's fields, sorted by name.
func (s *Segment) Fields() []*Field { return s.fields }

// Field finds a field. It is nil if the segment has none of that name.
func (s *Segment) Field(name string) *Field {
	at := sort.Search(len(s.fields), func(i int) bool { return s.fields[i].Name >= name })
	if at == len(s.fields) || s.fields[at].Name != name {
		return nil
	}
	if s.loading != nil {
		return s.loading.field(s.fields[at])
	}
	return s.fields[at]
}

// ID returns a document's id.
func (s *Segment) ID(doc uint32) int64 { return s.first + int64(doc) + int64(s.ids.At(uint64(doc))) }

// Find returns the document with an id, or else the first one with a greater id, or else Docs.
func (s *Segment) Find(id int64) (doc uint32, ok bool) {
	if id < s.first || id > s.ID(s.docs-1) {
		if id < s.first {
			return 0, false
		}
		return s.docs, false
	}
	last := min(uint64(id-s.first), uint64(s.docs-1)) // ids grow at least as fast as document numbers
	doc = uint32(sort.Search(int(last), func(i int) bool { return s.ID(uint32(i)) >= id }))
	return doc, s.ID(doc) == id
}

// DictionaryBytes returns the size of the dictionary.
func (f *Field) DictionaryBytes() int { return len(f.dictionary) }

// Length returns a document's length in terms for a text field, and 0 for other fields.
func (f *Field) Length(doc uint32) uint32 {
	if f.Flags&HasLengths == 0 {
		return 0
	}
	f.needLengths()
	return uint32(f.lengths.At(uint64(doc)))
}

// Values appends the term numbers of a document's values, which count from 1.
func (f *Field) Values(doc uint32, to []uint32) []uint32 {
	f.needValues()
	switch {
	case f.Flags&HasValues == 0:
		return to
	case f.Flags&HasMany == 0:
		if v := f.values.At(uint64(doc)); v > 0 {
			to = append(to, uint32(v))
		}
		return to
	}
	end := min(f.starts.At(uint64(doc)+1), f.starts.At(f.docs))
	for at := f.starts.At(uint64(doc)); at < end; at++ {
		to = append(to, uint32(f.values.At(at)))
	}
	return to
}
