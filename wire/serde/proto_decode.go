package serde

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// The fields of a message come in any order and any number of times, but JSON has each once. So the walker first scans
// a message and chains the occurrences of each field, and then writes the fields in the order of the schema. The
// occurrences of a field that is one message are merged, so a message is itself read from a chain.
//
// entries and heads are stacks: each message pushes its own, and pops them when it is written.

// protoEntry is one occurrence of a field: the bytes [start, end) of walker.in, without tag and length.
type protoEntry struct {
	start, end, next int32
	packed           bool
}

// protoHead has the ends of the chain of one field. The head of a oneof has the field that is set in first.
type protoHead struct{ first, last int32 }

// mapMember is a member of a map in walker.out: the bytes [start, end), from its key to its comma.
type mapMember struct{ start, colon, end int32 }

const entryBytes = 16

var (
	errTag      = errors.New("a field is malformed")
	errRequired = errors.New("a required field is missing")
)

func (f *protoFile) decode(w *walker, frame *schemaid.Frame) error {
	s, err := f.message(frame)
	if err != nil {
		return err
	}
	m := s.message
	if s.rival != nil {
		w.doubt = fmt.Sprintf(Uncertain+": it is shown as %.200s but may be %.200s, because clients number nested "+
			"messages differently beside a map; have the producer use a top-level message",
			m.descriptor.FullName(), s.rival.descriptor.FullName())
	}
	w.in, w.heads, w.members, w.visited = s.payload, w.heads[:0], w.members[:0], 0
	w.entries = append(w.entries[:0], protoEntry{end: int32(len(s.payload)), next: noEntry})
	err = w.message(m, 0, noEntry, 0)
	if err != nil || !w.exact || m == f.messages[0] && m.shape == asObject {
		return err
	}
	v, err := parseJSON(string(w.out))
	if err != nil { // it nests too deeply to be encoded again
		return nil
	}
	named := append(appendString([]byte(`{"@type":`), string(m.descriptor.FullName())), ',')
	if packed, _ := f.unwrap(v); m.shape != asObject && (m != f.messages[0] || packed != nil) {
		w.out = slices.Concat(named, []byte(`"value":`), w.out, []byte("}"))
	} else if m.shape == asObject && (rivalOf(m, f.messages, v) != nil || f.messages[0].shape != asObject) {
		w.out = closeWith(append(named, w.out[1:len(w.out)-1]...), '}')
	}
	return nil
}

// scan pushes the heads of a message that consists of the chain from first up to stop, and returns where they begin.
func (w *walker) scan(m *protoMessage, first, stop int32, depth int) (base int, err error) {
	// A field that is not set writes nothing, so the limit of the output alone does not bound the time.
	w.visited += len(m.fields)
	if w.visited > 4*w.limit || len(w.out) > w.limit {
		return 0, errOutput
	} else if depth >= maxDepth {
		return 0, errDepth
	}
	base = len(w.heads)
	for range len(m.fields) + m.oneofs {
		w.heads = append(w.heads, protoHead{noEntry, noEntry})
	}
	for at := first; at != stop && err == nil; at = w.entries[at].next {
		err = w.scanPart(m, w.heads[base:], int(w.entries[at].start), int(w.entries[at].end))
	}
	return base, err
}

func (w *walker) scanPart(m *protoMessage, heads []protoHead, at, end int) error {
	for at < end {
		number, wireType, start, next := nextField(w.in[:end], at)
		if next < 0 {
			return errTag
		}
		at = next
		index, known := m.indexOf(number)
		if !known {
			w.lost = "fields that its schema lacks"
			continue
		}
		f := &m.fields[index]
		e := protoEntry{start: int32(start), end: int32(at), next: noEntry, packed: wireType != f.wireType}
		switch {
		case e.packed && (wireType != protowire.BytesType || !f.repeated || f.message != nil):
			return fmt.Errorf("field %d has the wrong wire type", number)
		case wireType == protowire.StartGroupType:
			group, _ := protowire.ConsumeGroup(number, w.in[start:at])
			e.end = e.start + int32(len(group))
		}
		if len(w.entries)*entryBytes > w.limit {
			return errOutput
		}
		w.chain(m, heads, index, e)
	}
	return nil
}

// nextField reads the field at a position. Its value, without a length, is b[start:next]. next is negative if it is
// malformed.
func nextField(b []byte, at int) (number protowire.Number, wireType protowire.Type, start, next int) {
	if tag := b[at]; tag >= 8 && tag < 0x80 && at+1 < len(b) { // as most fields are
		number, wireType = protowire.Number(tag>>3), protowire.Type(tag&7)
		switch {
		case wireType == protowire.BytesType && b[at+1] < 0x80 && at+2+int(b[at+1]) <= len(b):
			return number, wireType, at + 2, at + 2 + int(b[at+1])
		case wireType == protowire.Fixed64Type && at+9 <= len(b):
			return number, wireType, at + 1, at + 9
		case wireType == protowire.VarintType:
			for next = at + 1; next < min(len(b), at+10); next++ { // a tenth byte could overflow
				if b[next] < 0x80 {
					return number, wireType, at + 1, next + 1
				}
			}
		}
	}
	number, wireType, tagBytes := protowire.ConsumeTag(b[at:])
	if tagBytes < 0 {
		return 0, 0, 0, -1
	}
	start = at + tagBytes
	size := protowire.ConsumeFieldValue(number, wireType, b[start:])
	if size < 0 {
		return 0, 0, 0, -1
	}
	next = start + size
	if wireType == protowire.BytesType {
		_, lengthBytes := protowire.ConsumeVarint(b[start:])
		start += lengthBytes
	}
	return number, wireType, start, next
}

func (m *protoMessage) indexOf(number protowire.Number) (index int32, ok bool) {
	if usual := int(number) - 1; usual < len(m.fields) && m.fields[usual].number == number {
		return int32(usual), true
	}
	index, ok = m.byNumber[number]
	return index, ok
}

// chain adds an occurrence of a field, which clears another field of the same oneof.
func (w *walker) chain(m *protoMessage, heads []protoHead, index int32, e protoEntry) {
	if oneof := m.fields[index].oneof; oneof >= 0 {
		set := &heads[len(m.fields)+oneof].first
		if *set != noEntry && *set != index {
			heads[*set] = protoHead{noEntry, noEntry}
		}
		*set = index
	}
	head, at := &heads[index], int32(len(w.entries))
	w.entries = append(w.entries, e)
	if head.first == noEntry {
		head.first = at
	} else {
		w.entries[head.last].next = at
	}
	head.last = at
}

// bytesOf returns the bytes of an entry, and none for noEntry.
func (w *walker) bytesOf(at int32) []byte {
	if at == noEntry {
		return nil
	}
	return w.in[w.entries[at].start:w.entries[at].end]
}

// varint returns the value of the field with a head, 0 if it is not set.
func (w *walker) varint(head int) int64 {
	n, _ := protowire.ConsumeVarint(w.bytesOf(w.heads[head].last))
	return int64(n)
}

func (w *walker) message(m *protoMessage, first, stop int32, depth int) error {
	entries := len(w.entries)
	base, err := w.scan(m, first, stop, depth)
	switch {
	case err != nil:
	case m.mapEntry:
		err = w.mapEntry(m, base, depth)
	case m.shape == asObject:
		err = w.object(m, base, depth)
	case m.shape == asOnlyField:
		err = w.onlyField(m, base, depth)
	case m.shape == asValue:
		err = w.value(m, base, depth)
	case m.shape == asAny:
		err = w.any(m, base, depth)
	case m.shape == asFieldMask:
		err = w.fieldMask(m, base, depth)
	case m.shape == asDecimal:
		err = w.decimal(w.bytesOf(w.heads[base].last), int64(int32(w.varint(base+2))))
	default:
		err = w.seconds(m, base, depth)
	}
	w.entries, w.heads = w.entries[:entries], w.heads[:base]
	return err
}

// object writes the defaults of fields without presence, so that a search for count:0 finds them.
func (w *walker) object(m *protoMessage, base, depth int) error {
	w.out = append(w.out, '{')
	for i := range m.fields {
		f, head := &m.fields[i], w.heads[base+i]
		if head.first == noEntry && f.required {
			return errRequired
		} else if head.first == noEntry && f.optional {
			continue
		}
		w.out = append(w.out, f.key...)
		var err error
		if f.kind == protoreflect.StringKind && !f.repeated { // the most common field saves two calls
			err = w.string(w.bytesOf(head.last))
		} else {
			err = w.field(f, head, depth)
		}
		if err != nil {
			return err
		}
		w.out = append(w.out, ',')
	}
	w.out = closeWith(w.out, '}')
	return nil
}

func (w *walker) onlyField(m *protoMessage, base, depth int) error {
	for i := range m.fields {
		if f, head := &m.fields[i], w.heads[base+i]; head.first != noEntry || !f.optional {
			return w.field(f, head, depth)
		}
	}
	w.out = append(w.out, "null"...)
	return nil
}

// typedValue begins a Value that is written as its fields.
const typedValue = `{"@type":"` + valueType + `"`

// value writes a Value. An exact decoder writes the fields of one that would be read back as another kind: NaN, an
// infinity, one with nothing set, an unknown NullValue, and a Struct that itself begins like this form.
func (w *walker) value(m *protoMessage, base, depth int) error {
	start := len(w.out)
	err := w.onlyField(m, base, depth)
	if err != nil || !w.exact {
		return err
	}
	set, text := w.heads[base+len(m.fields)].first, w.out[start:]
	if set == noEntry {
		w.out = append(w.out[:start], typedValue+"}"...)
	} else if f := &m.fields[set]; f.kind == protoreflect.DoubleKind && text[0] == '"' ||
		f.kind == protoreflect.EnumKind && text[0] != 'n' || bytes.HasPrefix(text, []byte(typedValue)) {
		w.out = append(slices.Insert(w.out, start, []byte(typedValue+","+f.key)...), '}')
	}
	return nil
}

// packedType returns the message that the type URL of an Any names, or nil.
func (m *protoMessage) packedType(url []byte) *protoMessage {
	if packed := m.known[string(url[bytes.LastIndexByte(url, '/')+1:])]; packed != nil && !packed.mapEntry {
		return packed
	}
	return nil
}

// any expands an Any as Protobuf's JSON mapping does. If its type is unknown, or its value is not of that type, it is
// shown as its two fields.
func (w *walker) any(m *protoMessage, base, depth int) error {
	url, start := w.bytesOf(w.heads[base].last), len(w.out)
	packed := m.packedType(url)
	if packed == nil {
		return w.object(m, base, depth)
	}
	w.out = append(w.out, `{"@type":`...)
	if err := w.string(url); err != nil {
		return err
	}
	if packed.shape != asObject {
		w.out = append(w.out, `,"value":`...)
	}
	opening := len(w.out)
	switch err := w.message(packed, w.heads[base+1].last, noEntry, depth+1); {
	case err == errOutput:
		return err
	case err != nil:
		w.out = w.out[:start]
		return w.object(m, base, depth)
	case packed.shape != asObject:
		w.out = append(w.out, '}')
	default: // the fields join "@type"
		w.out[opening] = ','
		w.out = closeWith(w.out[:len(w.out)-1], '}')
	}
	return nil
}

// fieldMask writes the paths in camel case, with commas between them. If that would lose anything, the mask is shown as
// its field.
func (w *walker) fieldMask(m *protoMessage, base, depth int) error {
	lower := func(c byte) bool { return c >= 'a' && c <= 'z' }
	start := len(w.out)
	w.out = append(w.out, '"')
	for at := w.heads[base].first; at != noEntry; at = w.entries[at].next {
		path := w.bytesOf(at)
		if err := w.room(len(path)); err != nil {
			return err
		}
		ok := protoreflect.FullName(path).IsValid()
		for i := 0; ok && i < len(path); i++ {
			c := path[i]
			if c == '_' && i+1 < len(path) && lower(path[i+1]) {
				i++
				c = path[i] - 'a' + 'A'
			} else {
				ok = lower(c) || c == '.' || c >= '0' && c <= '9'
			}
			w.out = append(w.out, c)
		}
		w.out = append(w.out, ',')
		if !ok {
			w.out = w.out[:start]
			return w.object(m, base, depth)
		}
	}
	w.out = closeWith(w.out, '"')
	return nil
}

// seconds writes a Timestamp or a Duration. One that is out of range is shown as its fields.
func (w *walker) seconds(m *protoMessage, base, depth int) error {
	const mostSeconds = math.MaxInt64/int64(time.Second) - 1
	seconds, nanos := w.varint(base), int64(int32(w.varint(base+1)))
	switch {
	case nanos <= -1e9 || nanos >= 1e9:
	case m.shape == asTimestamp && seconds >= firstSecond && seconds <= lastSecond && nanos >= 0:
		w.out = appendInstant(w.out, time.Unix(seconds, nanos).UTC())
		return nil
	case m.shape == asDuration && seconds >= -mostSeconds && seconds <= mostSeconds:
		total := seconds*1e9 + nanos
		w.out = append(w.out, '"')
		if total < 0 {
			w.out, total = append(w.out, '-'), -total
		}
		w.out = strconv.AppendInt(w.out, total/1e9, 10)
		if total%1e9 != 0 {
			w.out = fmt.Appendf(w.out, ".%09d", total%1e9)
			w.out = bytes.TrimSuffix(bytes.TrimSuffix(w.out, []byte("000")), []byte("000"))
		}
		w.out = append(w.out, 's', '"')
		return nil
	}
	return w.object(m, base, depth)
}

// mapField writes a map. Of entries with the same key the last one counts.
func (w *walker) mapField(entry *protoMessage, head protoHead, depth int) (err error) {
	base := len(w.members)
	w.out = append(w.out, '{')
	for at := head.first; at != noEntry && err == nil; at = w.entries[at].next {
		w.members = append(w.members, mapMember{start: int32(len(w.out))})
		if key, value, ok := entry.stringPair(w.bytesOf(at)); ok && depth+1 < maxDepth {
			err = w.stringMember(key, value)
		} else {
			err = w.message(entry, at, w.entries[at].next, depth+1)
		}
		w.out = append(w.out, ',')
		w.members[len(w.members)-1].end = int32(len(w.out))
	}
	if err == nil {
		w.dropOverwritten(w.members[base:])
	}
	w.out, w.members = closeWith(w.out, '}'), w.members[:base]
	return err
}

// stringPair reads an entry of a map of strings without a scan, if it is a short key and then a short value, as most are.
func (m *protoMessage) stringPair(b []byte) (key, value []byte, ok bool) {
	const keyTag, valueTag = 1<<3 | byte(protowire.BytesType), 2<<3 | byte(protowire.BytesType)
	if m.fields[0].kind != protoreflect.StringKind || m.fields[1].kind != protoreflect.StringKind ||
		len(b) < 4 || len(b) >= 0x80 || b[0] != keyTag || int(b[1]) > len(b)-4 {
		return nil, nil, false
	}
	key, rest := b[2:2+b[1]], b[2+b[1]:]
	return key, rest[2:], rest[0] == valueTag && int(rest[1]) == len(rest)-2
}

// stringMember is mapEntry for two strings.
func (w *walker) stringMember(key, value []byte) error {
	if err := w.string(key); err != nil {
		return err
	}
	w.out = append(w.out, ':')
	w.members[len(w.members)-1].colon = int32(len(w.out))
	return w.string(value)
}

// dropOverwritten removes the members whose key comes again from the end of the output.
func (w *walker) dropOverwritten(members []mapMember) {
	byKey := func(a, b mapMember) int { return bytes.Compare(w.out[a.start:a.colon], w.out[b.start:b.colon]) }
	ascending := true
	for i := 1; ascending && i < len(members); i++ {
		ascending = byKey(members[i-1], members[i]) < 0
	}
	if ascending {
		return
	}
	start := members[0].start
	slices.SortFunc(members, func(a, b mapMember) int { return cmp.Or(byKey(a, b), cmp.Compare(b.start, a.start)) })
	kept := slices.CompactFunc(members, func(a, b mapMember) bool { return byKey(a, b) == 0 })
	if len(kept) == len(members) {
		return
	}
	slices.SortFunc(kept, func(a, b mapMember) int { return cmp.Compare(a.start, b.start) })
	out := w.out[:start]
	for _, m := range kept {
		out = append(out, w.out[m.start:m.end]...)
	}
	w.out = out
}

// mapEntry writes the member of a map that mapField has pushed last.
func (w *walker) mapEntry(m *protoMessage, base, depth int) error {
	quote := ""
	if m.fields[0].kind != protoreflect.StringKind {
		quote = `"`
	}
	w.out = append(w.out, quote...)
	if err := w.field(&m.fields[0], w.heads[base], depth); err != nil {
		return err
	}
	w.out = append(append(w.out, quote...), ':')
	w.members[len(w.members)-1].colon = int32(len(w.out))
	return w.field(&m.fields[1], w.heads[base+1], depth)
}

func (w *walker) field(f *protoField, head protoHead, depth int) (err error) {
	switch {
	case !f.repeated && f.message != nil:
		return w.message(f.message, head.first, noEntry, depth+1)
	case !f.repeated:
		_, err = w.scalar(f, w.bytesOf(head.last))
		return err
	case f.message != nil && f.message.mapEntry:
		return w.mapField(f.message, head, depth)
	}
	w.out = append(w.out, '[')
	for at := head.first; at != noEntry && err == nil; at = w.entries[at].next {
		if f.message == nil {
			err = w.scalars(f, at)
			continue
		}
		err = w.message(f.message, at, w.entries[at].next, depth+1)
		w.out = append(w.out, ',')
	}
	w.out = closeWith(w.out, ']')
	return err
}

// scalars writes the elements of one entry, each followed by a comma.
func (w *walker) scalars(f *protoField, at int32) (err error) {
	b := w.bytesOf(at)
	for more := len(b) > 0 || !w.entries[at].packed; more && err == nil; more = len(b) > 0 {
		b, err = w.scalar(f, b)
		w.out = append(w.out, ',')
	}
	return err
}

// scalar writes the value that b begins with, or the default if b is empty, and returns the rest.
func (w *walker) scalar(f *protoField, b []byte) (rest []byte, err error) {
	n, size := uint64(0), 0
	switch {
	case len(w.out) > w.limit:
		return nil, errOutput
	case f.kind == protoreflect.StringKind:
		return nil, w.string(b)
	case f.kind == protoreflect.BytesKind:
		return nil, w.base64(b)
	case len(b) == 0:
	case f.wireType == protowire.VarintType:
		n, size = protowire.ConsumeVarint(b)
	case f.wireType == protowire.Fixed64Type:
		n, size = protowire.ConsumeFixed64(b)
	default:
		var narrow uint32
		narrow, size = protowire.ConsumeFixed32(b)
		n = uint64(narrow)
	}
	if size < 0 {
		return nil, errTag
	}
	w.out = f.appendNumber(w.out, n)
	return b[size:], nil
}

func (f *protoField) appendNumber(dst []byte, n uint64) []byte {
	switch f.kind {
	case protoreflect.BoolKind:
		return strconv.AppendBool(dst, n != 0)
	case protoreflect.FloatKind:
		return appendFloat(dst, float64(math.Float32frombits(uint32(n))), 32)
	case protoreflect.DoubleKind:
		return appendFloat(dst, math.Float64frombits(n), 64)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return strconv.AppendUint(dst, n, 10)
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return strconv.AppendUint(dst, uint64(uint32(n)), 10)
	case protoreflect.Int64Kind, protoreflect.Sfixed64Kind:
		return strconv.AppendInt(dst, int64(n), 10)
	case protoreflect.Sint64Kind:
		return strconv.AppendInt(dst, protowire.DecodeZigZag(n), 10)
	case protoreflect.Sint32Kind:
		return strconv.AppendInt(dst, protowire.DecodeZigZag(n&math.MaxUint32), 10)
	}
	if name, ok := f.enum[int32(n)]; ok {
		return append(dst, name...)
	}
	return strconv.AppendInt(dst, int64(int32(n)), 10)
}
