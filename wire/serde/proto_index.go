package serde

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// A record names its message by its position among the messages of each level. Clients disagree on whether the entry
// messages of maps count. Confluent's Python, Go and .NET serializers count all messages of their compiled descriptor.
// Java's counts those that the text of the schema declares, and no entries if it normalizes. A schema's own numbering
// counts what its stored form declares, but the record does not say which client wrote it.

// maxReadings bounds the messages that one payload is compared with.
const maxReadings = 8

// pick returns the message with an index in the schema's own numbering, or nil. An entry is never the type of a record.
func pick(among []*protoMessage, index int64) *protoMessage {
	for _, m := range among {
		if m.implicit {
			continue
		} else if index == 0 && !m.mapEntry {
			return m
		}
		index--
	}
	return nil
}

// appendReadings adds the messages that any client may mean by an index. The client may have been compiled from a text
// that declares the maps and groups elsewhere than the schema does, so it may have counted any number of them.
func appendReadings(dst, among []*protoMessage, index int64) []*protoMessage {
	var certain, optional int64
	for _, m := range among {
		if m.mapEntry || m.group {
			optional++
		}
	}
	for _, m := range among {
		highest := certain + optional
		if m.group {
			highest-- // it does not count itself
		}
		if !m.mapEntry && certain <= index && index <= highest && len(dst) < maxReadings {
			dst = append(dst, m)
		}
		if !m.mapEntry && !m.group {
			certain++
		}
	}
	return dst
}

var errMessageIndex = errors.New("the schema has no such message")

// selection is the message of a record.
type selection struct {
	message *protoMessage
	rival   *protoMessage // another message that the record could be just as well, or nil
	payload []byte
}

// message returns what the indexes of a frame select. Another numbering than the schema's own applies only if that
// selects nothing, or if the payload fits only the other message.
func (f *protoFile) message(frame *schemaid.Frame) (selection, error) {
	if !frame.InHeader && len(frame.Payload) > 0 && frame.Payload[0] == 0 && len(f.messages) > 0 && !f.messages[0].mapEntry {
		return selection{message: f.messages[0], payload: frame.Payload[1:]}, nil // the usual case, on which all clients agree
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
		return selection{}, cmp.Or(err, errMessageIndex)
	}
	index := int64(0) // a count of 0 stands for the first message
	if count > 0 {
		index, err = w.long()
	}
	if err != nil || index < 0 || index >= int64(len(f.messages)) || f.messages[index].mapEntry {
		return selection{}, cmp.Or(err, errMessageIndex)
	}
	own, readings := f.messages[index], f.messages[index:index+1]
	for range count - 1 {
		index, err = w.long()
		if err != nil {
			return selection{}, err
		}
		if own != nil {
			own = pick(own.nested, index)
		}
		parents := readings
		readings = nil
		for _, parent := range parents {
			readings = appendReadings(readings, parent.nested, index)
		}
	}
	if frame.InHeader {
		return choose(own, readings, frame.Payload)
	}
	return choose(own, readings, w.in)
}

// choose returns the reading that a payload fits best. It prefers own, which may be nil.
func choose(own *protoMessage, readings []*protoMessage, payload []byte) (selection, error) {
	if own == nil && len(readings) == 0 {
		return selection{}, errMessageIndex
	} else if own == nil {
		own = readings[0]
	}
	s := selection{message: own, payload: payload}
	if len(readings) == 1 && readings[0] == own {
		return s, nil
	}
	fits := own.fits(payload, 0)
	for _, other := range readings {
		if other == own {
			continue
		}
		otherFits := other.fits(payload, 0)
		if otherFits && !fits {
			s.message, s.rival, fits = other, nil, true
		} else if s.rival == nil && (otherFits == fits || len(readings) == maxReadings) {
			s.rival = other
		}
	}
	return s, nil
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
	s, err := f.message(frame)
	if err != nil {
		return ""
	}
	return string(s.message.descriptor.FullName())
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
		if !m.implicit {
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
