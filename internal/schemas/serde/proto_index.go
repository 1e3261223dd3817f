package serde

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/chronik-stream/chronik/internal/schemas/schemaid"
)

// A record names its message by its position among the messages of each level. Clients disagree on whether the entry
// messages of maps count: they count what they see, in a descriptor or in a text. So a schema numbers the messages that
// its stored form declares. A client that uses an id which another client has registered may count the other way.

type numbering uint8

const (
	asDeclared numbering = iota
	withEntries
	withoutEntries
)

func (n numbering) counts(m *protoMessage) bool {
	return !m.mapEntry || n == withEntries || n == asDeclared && !m.implicit
}

// pick returns the message with an index, or nil. An entry is never the type of a record.
func (n numbering) pick(among []*protoMessage, index int64) *protoMessage {
	for _, m := range among {
		if !n.counts(m) {
			continue
		}
		if index == 0 && !m.mapEntry {
			return m
		} else if index--; index < 0 {
			break
		}
	}
	return nil
}

var errMessageIndex = errors.New("the schema has no such message")

// message returns the message that the indexes of a frame select, and the payload after them. Another numbering than
// the schema's own applies only if that selects nothing, or if the payload fits only the other message.
func (f *protoFile) message(frame *schemaid.Frame) (m *protoMessage, payload []byte, err error) {
	if !frame.InHeader && len(frame.Payload) > 0 && frame.Payload[0] == 0 && len(f.messages) > 0 && !f.messages[0].mapEntry {
		return f.messages[0], frame.Payload[1:], nil // the usual case, on which all numberings agree
	}
	w := walker{in: frame.Payload}
	if frame.InHeader {
		w.in = frame.Indexes
	}
	count, err := w.long()
	if frame.InHeader && len(frame.Indexes) == 0 {
		err = nil
	}
	if err != nil || count < 0 || count > maxDepth {
		return nil, nil, cmp.Or(err, errMessageIndex)
	}
	var candidates [withoutEntries + 1]*protoMessage
	for level := range max(count, 1) {
		index := int64(0) // a count of 0 stands for the first message
		if count > 0 {
			index, err = w.long()
			if err != nil {
				return nil, nil, err
			}
		}
		for n, parent := range candidates {
			if level == 0 && index >= 0 && index < int64(len(f.messages)) && !f.messages[index].mapEntry {
				candidates[n] = f.messages[index]
			} else if parent != nil {
				candidates[n] = numbering(n).pick(parent.nested, index)
			}
		}
	}
	payload = w.in
	if frame.InHeader {
		payload = frame.Payload
	}
	m = cmp.Or(candidates[:]...)
	if m == nil {
		return nil, nil, errMessageIndex
	}
	for _, other := range candidates {
		if other != nil && other != m && !m.fits(payload, 0) && other.fits(payload, 0) {
			return other, payload, nil
		}
	}
	return m, payload, nil
}

// fits reports whether a payload has only fields of m, with their wire types, and as many required ones as m has.
func (m *protoMessage) fits(b []byte, depth int) bool {
	required := 0
	for len(b) > 0 {
		number, wireType, tagBytes := protowire.ConsumeTag(b)
		if tagBytes < 0 || depth >= maxDepth {
			return false
		}
		size := protowire.ConsumeFieldValue(number, wireType, b[tagBytes:])
		index, known := m.indexOf(number)
		if size < 0 || !known {
			return false
		}
		f := &m.fields[index]
		if wireType != f.wireType && (wireType != protowire.BytesType || !f.repeated || f.message != nil) {
			return false
		}
		if wireType == protowire.BytesType {
			content, _ := protowire.ConsumeBytes(b[tagBytes:])
			if f.kind == protoreflect.StringKind && !utf8.Valid(content) ||
				f.message != nil && !f.message.fits(content, depth+1) {
				return false
			}
		}
		b = b[tagBytes+size:]
		if f.required {
			required++
		}
	}
	return required >= m.required
}

func (f *protoFile) recordName(frame *schemaid.Frame) string {
	m, _, err := f.message(frame)
	if err != nil {
		return ""
	}
	return string(m.descriptor.FullName())
}

// findMessage returns a message by its full name, and its indexes from the innermost to the outermost.
func findMessage(among []*protoMessage, name string) (*protoMessage, []int64) {
	index := int64(0)
	for _, m := range among {
		if string(m.descriptor.FullName()) == name && !m.mapEntry {
			return m, []int64{index}
		} else if found, indexes := findMessage(m.nested, name); found != nil {
			return found, append(indexes, index)
		}
		if asDeclared.counts(m) {
			index++
		}
	}
	return nil, nil
}

func appendIndexes(dst []byte, indexes []int64) []byte {
	if slices.Equal(indexes, []int64{0}) {
		indexes = nil
	}
	dst = binary.AppendVarint(dst, int64(len(indexes)))
	for _, index := range slices.Backward(indexes) {
		dst = binary.AppendVarint(dst, index)
	}
	return dst
}
