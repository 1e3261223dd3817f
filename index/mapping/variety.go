package mapping

import "hash/crc32"

const (
	maxTemplate = 16 << 10 // bytes

	// The whole templates of a field may take this many bytes, and so many more for each of its values.
	wholeBytes, wholeBytesPerValue = 64 << 10, 2
	// Those with placeholders may take this many, and one more for so many bytes of its texts.
	variableBytes, textBytesPerVariableByte = 256 << 10, 8
	// The same for whole parts, which save a document their variables.
	partBytes, textBytesPerPartByte = 64 << 10, 32
	// Texts are split once the templates of those with several parts would take this many bytes. Until then, their words are faster to find.
	unsplitBytes = 128 << 10

	// A field whose first values are nearly all different, as ids and times are, does not use up its whole templates.
	firstValues = 1024

	// A field keeps this many different messages whole, and one more for so many of its values. That makes it faster to sort and
	// aggregate by them, which suits user agents, for example.
	wholeMessages, valuesPerMessage = 2048, 8

	// A field that has had this many more new templates than recurring ones is prose. Then only one value in sampleEvery is
	// looked at, to notice a change.
	proseMisses, sampleEvery = 4096, 16
)

// variety is what a Builder has seen of the values of a field in its chunk. It decides which of them get templates.
type variety struct {
	seen *sightings
	salt int // sets its texts apart from those of other fields

	values, textBytes int
	wholes            int // its whole templates
	messages          int // that are different
	misses            int // see proseMisses

	wholeBytes, variableBytes, partBytes, unsplitBytes int // of its templates

	varied bool // it has too many values for whole templates
	unique bool // it has too many messages to keep them
	split  bool // see unsplitBytes
}

// noteWhole notes a value that may be new.
func (v *variety) noteWhole(term []byte) {
	message := !v.unique && isMessage(term)
	if v.varied && !message || v.seen.see(v.salt, term) {
		return
	}
	v.wholeBytes += len(term)
	v.wholes++
	v.varied = v.varied || v.wholeBytes > wholeBytes+wholeBytesPerValue*v.values || v.values >= firstValues && 8*v.wholes > 7*v.values
	if message {
		v.messages++
		v.unique = v.messages > wholeMessages+v.values/valuesPerMessage
	}
}

// isProse reports whether the current value is not worth making a template of.
func (v *variety) isProse() bool { return v.misses >= proseMisses && v.values%sampleEvery != 0 }

// noteTemplates notes whether all templates of a value have been seen before.
func (v *variety) noteTemplates(recur bool) {
	if recur {
		v.misses = max(v.misses-1, 0)
	} else {
		v.misses = min(v.misses+1, proseMisses+proseMisses/8)
	}
}

// admits reports whether a template with placeholders is used: it has been before, or there is room for it. It must also
// recur, unless a search would otherwise have to read the record.
func (v *variety) admits(t Template, inRecord bool) (used, recurs bool) {
	if v.seen.has(^v.salt, t) {
		return true, true
	}
	recurs = v.seen.see(v.salt, t)
	if !recurs && !v.split && t.has(exactTag) && partLength(t) < len(t) {
		v.unsplitBytes += len(t)
		if v.unsplitBytes > unsplitBytes {
			v.split, v.misses = true, 0
		}
	}
	if !recurs && !inRecord || v.misses >= proseMisses || v.variableBytes > variableBytes+v.textBytes/textBytesPerVariableByte {
		return false, recurs
	}
	v.variableBytes += len(t)
	v.seen.see(^v.salt, t)
	return true, recurs
}

// admitsPart is like admits, for a whole part. It must recur.
func (v *variety) admitsPart(t Template) bool {
	if v.seen.has(^v.salt, t) {
		return true
	}
	if v.misses >= proseMisses || v.partBytes > partBytes+v.textBytes/textBytesPerPartByte || !v.seen.see(v.salt, t) {
		return false
	}
	v.partBytes += len(t)
	v.seen.see(^v.salt, t)
	return true
}

// sightings remembers texts by a few bits of their hash. It forgets some, and may take a new one for a known one.
type sightings struct {
	prints []uint16 // its length is a power of two
	added  int
}

const minSightings, maxSightings = 1 << 10, 1 << 18

func (s *sightings) slot(salt int, text []byte) (slot *uint16, print uint16) {
	hash := (uint64(crc32.Checksum(text, castagnoli)) | uint64(salt)<<32) * 0x9e3779b97f4a7c15
	hash = (hash ^ hash>>32) * 0x9e3779b97f4a7c15
	if s.prints == nil {
		s.prints = make([]uint16, minSightings)
	}
	return &s.prints[int(hash>>24&0xffffff)&(len(s.prints)-1)], uint16(hash>>48) | 1
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (s *sightings) has(salt int, text []byte) bool {
	slot, print := s.slot(salt, text)
	return *slot == print
}

// see remembers a text, and reports whether it was known.
func (s *sightings) see(salt int, text []byte) (known bool) {
	slot, print := s.slot(salt, text)
	if *slot == print {
		return true
	}
	*slot = print
	s.added++
	if s.added > len(s.prints)/4 && len(s.prints) < maxSightings {
		s.prints = append(s.prints, s.prints...) // each print is in both slots that it may now belong in
	}
	return false
}
