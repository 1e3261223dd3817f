package segment

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"sort"
	"strings"
)

const (
	// Version is the format version, in the footer of a segment, in Bleve, and in a chunk's manifest.
	Version = 5
	// MaxDocs is how many documents a segment may have.
	MaxDocs = 1<<31 - 1
	// BlockTerms is how many terms a block of a dictionary has.
	BlockTerms = 32
	// BlockDocs is how many documents a block of a list has.
	BlockDocs = 128
	// ZoneDocs is the precision with which a segment records where a value occurs first.
	ZoneDocs = 1 << 14

	footerSize = 4 + 8 + 4 + 4
	blockEntry = 4
)

// Flags specify which data a segment stores for a field.
type Flags uint8

const (
	HexTerms   Flags = 1 << iota // all terms are hex digits, and an even number of them
	HasLengths                   // it has each document's length in terms, because it is a text field
	HasValues                    // it has a column of values by document, instead of posting lists
	HasMany                      // some document has several values
	HasPlaces                    // it has term positions, or is a column with each document's values in order, and with repeats
	InValue                      // its terms are also words of ValueField
	Prefixed                     // in the directory only: it is another field with a prefix before each term
	HexLetters                   // in the directory only: no term has a letter after f, except in its first byte
)

// CountLaterLetters returns how many ASCII letters after f a text has, in either case.
func CountLaterLetters(text []byte) (n int) {
	for _, c := range text {
		if (c|0x20)-'g' <= 'z'-'g' {
			n++
		}
	}
	return n
}

// Unless a field has HexTerms, a long term can share its ending with the previous one, and pack hex digits into half a
// byte each. These bits of its code specify how it is stored.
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

	sourcesOf map[string][]*Field // see sources

	loading *loading // set only in one search's view of a Sparse
}

// Field is a segment's data for one field.
type Field struct {
	Name  string
	Flags Flags
	Terms uint64 // the number of terms

	docs       uint64 // of the segment
	listed     uint64 // the numbers in its lists are below this
	lists      []byte // includes the bytes after them, so that a read may pass their end
	dictionary []byte
	blocks     []byte
	starts     Packed
	numbers    numbers // by document: the lengths, or the ordinals of the values
	counts     Packed  // by term of a column: how many documents have it
	zones      Packed  // by term of a column: its first document, divided by ZoneDocs
	at         sections
	source     string // see Source
	prefix     []byte
	hexLetters bool   // see that flag
	templates  *Field // if it has the words of templates: the column whose ordinals its lists have

	sparse *sparseField // nil if all of the segment can be read
}

// sections are the positions in the segment where the parts of a field begin. Each ends where the next begins.
type sections struct{ lists, dictionary, blocks, starts, numbers, counts, zones, end int }

// Open parses a segment. data must not change while the segment is in use.
func Open(data []byte) (*Segment, error) {
	s, err := openDirectory(data)
	if err != nil {
		return nil, err
	}
	for _, f := range s.fields {
		if err := cmp.Or(f.readNumbers(data), f.readCounts(data)); err != nil {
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
	if version != Version || directory > uint64(len(data)-footerSize) || s.docs == 0 || s.docs > MaxDocs {
		return nil, ErrFormat
	}
	in := source{data: data[directory : len(data)-footerSize]}
	s.first = int64(in.number())
	size := in.number()
	if size > directory || s.first < 0 {
		return nil, ErrFormat
	}
	s.plain.listed, s.tail = uint64(s.docs), int(directory-size)
	var err error
	s.ids, err = ReadPacked(data[directory-size:directory], uint64(s.docs))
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
	if in.bad {
		return nil, ErrFormat
	}
	s.sourcesOf = make(map[string][]*Field, len(s.fields))
	for _, f := range s.fields {
		s.addSource(f)
		if !s.link(f) {
			return nil, ErrFormat
		}
	}
	return s, s.resolvePrefixed()
}

// link finds the other fields that f refers to, and reports whether they are valid.
func (s *Segment) link(f *Field) (ok bool) {
	if text, is := TextOfWords(f.Name); is {
		f.templates = s.Field(TemplatesOf(text))
		if !f.templates.isSingle() && !f.templates.isOrdered() || f.Flags&HasValues != 0 {
			return false
		}
		f.listed = f.templates.Terms + 1
	}
	if f.numbers.keyName == "" {
		return true
	}
	f.numbers.key = s.Field(f.numbers.keyName)
	return f.numbers.key.isSingle() && f.numbers.key.numbers.keyName == "" && f.Flags&HasMany == 0
}

// isSingle reports whether f exists, and is a column with at most one value for each document.
func (f *Field) isSingle() bool { return f != nil && f.Flags&^(HexTerms|InValue) == HasValues }

// Ordered are the flags of a column that keeps each document's values in order, and with repeats.
const Ordered = HasValues | HasMany | HasPlaces

func (f *Field) isOrdered() bool { return f != nil && f.Flags&Ordered == Ordered }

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
	f := &Field{Name: string(in.take(in.number())), Flags: Flags(in.byte()), docs: uint64(s.docs), listed: uint64(s.docs)}
	if f.Flags == Prefixed {
		f.source, f.prefix = string(in.take(in.number())), slices.Clone(in.take(in.number()))
		return f, in.err()
	}
	f.hexLetters = f.Flags&HexLetters != 0
	f.Flags &^= HexLetters
	f.Terms = in.number()
	at := in.number()
	conflicts := f.Flags&(HasValues|HasMany) == HasMany || f.Flags&(HasValues|HasLengths) == HasValues|HasLengths
	if in.bad || f.Flags >= Prefixed || conflicts || at > uint64(len(s.data)) || f.Terms > uint64(len(s.data)) {
		return nil, ErrFormat
	}
	rest := source{data: s.data[at:]}
	f.lists = rest.data
	section := func(begin *int, size uint64) []byte {
		*begin = len(s.data) - len(rest.data)
		return rest.take(size)
	}
	section(&f.at.lists, in.number())
	f.dictionary = section(&f.at.dictionary, in.number())
	f.blocks = section(&f.at.blocks, blockEntry*f.blockCount())
	section(&f.at.starts, in.number())
	section(&f.at.numbers, in.number())
	section(&f.at.counts, in.number())
	section(&f.at.zones, in.number())
	section(&f.at.end, 0)
	f.numbers.keyName = string(in.take(in.number()))
	return f, cmp.Or(in.err(), rest.err())
}

func (f *Field) blockCount() uint64 { return (f.Terms + BlockTerms - 1) / BlockTerms }

func (f *Field) readNumbers(data []byte) (err error) {
	count := f.docs
	if f.Flags&HasMany != 0 {
		f.starts, err = ReadPacked(data[f.at.starts:f.at.numbers], f.docs+1)
		if err != nil {
			return err
		}
		count = f.starts.At(f.docs)
	}
	if f.Flags&(HasValues|HasLengths) != 0 {
		err = f.numbers.read(data[f.at.numbers:f.at.counts], count)
	}
	return err
}

func (f *Field) readCounts(data []byte) error {
	if f.Flags&HasValues == 0 {
		return nil
	}
	var countsErr, zonesErr error
	f.counts, countsErr = ReadPacked(data[f.at.counts:f.at.zones], f.Terms)
	f.zones, zonesErr = ReadPacked(data[f.at.zones:f.at.end], f.Terms)
	return cmp.Or(countsErr, zonesErr)
}

// Intact reports whether the bytes of a segment, all of which must be there, match its CRC.
func (s *Segment) Intact() bool {
	body := s.data[:len(s.data)-crc32.Size]
	return crc32.ChecksumIEEE(body) == binary.BigEndian.Uint32(s.data[len(body):])
}

// Identity distinguishes the segments of one partition. It is the same in memory, on disk and in tiered storage.
type Identity struct {
	First, Last int64 // ids
	Docs, CRC   uint32
}

// Identity returns the identity of s.
func (s *Segment) Identity() Identity {
	return Identity{s.first, s.ID(s.docs - 1), s.docs, binary.BigEndian.Uint32(s.data[len(s.data)-crc32.Size:])}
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
	return s.loading.field(s.fields[at])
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

// Length returns a document's length in terms for a text field, and 0 for other fields. f may be nil.
func (f *Field) Length(doc uint32) uint32 {
	if f == nil || f.Flags&HasLengths == 0 {
		return 0
	}
	f.needNumbers()
	return uint32(f.numbers.at(uint64(doc)))
}

// Values appends the ordinals of a document's values, which count from 1.
func (f *Field) Values(doc uint32, to []uint32) []uint32 {
	f.needNumbers()
	switch {
	case f.Flags&HasValues == 0:
		return to
	case f.Flags&HasMany == 0:
		if v := f.numbers.at(uint64(doc)); v > 0 {
			to = append(to, uint32(v))
		}
		return to
	}
	end := min(f.starts.At(uint64(doc)+1), f.starts.At(f.docs))
	for at := f.starts.At(uint64(doc)); at < end; at++ {
		to = append(to, uint32(f.numbers.at(at)))
	}
	return to
}

// ReadNumbers fills to with the lengths or the ordinals of consecutive documents, from first on. f has lengths, or at most one
// value for each document.
func (f *Field) ReadNumbers(first uint32, to []uint32) {
	f.needNumbers()
	f.numbers.stored().Read(uint64(first), to)
	f.numbers.translate(to)
}

// Single returns the ordinal of a document's value in a column that has at most one for each, or 0. f may be nil.
func (f *Field) Single(doc uint32) uint32 {
	if f == nil {
		return 0
	}
	f.needNumbers()
	return uint32(f.numbers.at(uint64(doc)))
}

// Ordinal returns the ordinal of a term in a column, or 0 if it lacks the term. f may be nil.
func (f *Field) Ordinal(term []byte) (uint32, error) {
	if f == nil {
		return 0, nil
	}
	t, err := f.find(term)
	if t == nil {
		return 0, err
	}
	return uint32(t.Place + 1), nil
}
