package kafka

import (
	"encoding/binary"
	"strings"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
	"github.com/chronik-stream/chronik/wire/record"
)

// The first versions of Produce with features that affect both decoding and encoding.
const (
	produceFlexible  = 9
	produceEndpoints = 10 // can carry broker addresses
	produceTopicIDs  = 13
)

// read decodes the request. Its lengths have already been checked, so it cannot fail.
func (op *produceOp) read(raw []byte) {
	d := wire.Dec{B: raw, Flexible: op.r.Version >= produceFlexible}
	if op.r.Version >= 3 {
		op.txn.id = d.StringBytes()
	}
	op.acks = d.Int16()
	op.timeout = time.Duration(d.Int32()) * time.Millisecond
	for range d.Array(len(raw)) {
		var t producedTopic
		if op.r.Version >= produceTopicIDs {
			t.id, t.byID = uuid.ID(d.Span(len(t.id))), true
		} else if name := d.StringBytes(); len(name) > 0 {
			t.name = unsafe.String(&name[0], len(name))
		}
		t.parts = max(d.Array(len(raw)), 0)
		for range t.parts {
			op.parts = append(op.parts, producedPart{op: op, number: d.Int32(), records: d.Bytes(),
				code: codeTimedOut, base: -1, start: -1, appendTime: record.NoTimestamp})
			d.Tags()
		}
		d.Tags()
		op.topics = append(op.topics, t)
	}
}

// keep detaches the topic's name from the request's buffer.
func (t *producedTopic) keep(found *raftmeta.Topic) {
	switch {
	case t.name == "":
	case found != nil:
		t.name = found.Name
	default:
		t.name = strings.Clone(t.name)
	}
}

// AppendTo implements wire.Body.
func (op *produceOp) AppendTo(b []byte) []byte {
	version, next := op.r.Version, 0
	flexible := version >= produceFlexible
	b = appendArrayLen(b, len(op.topics), flexible)
	for i := range op.topics {
		t := &op.topics[i]
		switch {
		case version >= produceTopicIDs:
			b = append(b, t.id[:]...)
		case flexible:
			b = kbin.AppendCompactString(b, t.name)
		default:
			b = kbin.AppendString(b, t.name)
		}
		b = appendArrayLen(b, t.parts, flexible)
		for range t.parts {
			b = op.parts[next].appendTo(b, version)
			next++
		}
		if flexible {
			b = append(b, 0) // no tags
		}
	}
	if version >= 1 {
		b = kbin.AppendInt32(b, op.r.ThrottleMillis())
	}
	if flexible {
		b = appendEndpoints(b, op.brokers)
	}
	return b
}

func (p *producedPart) appendTo(b []byte, version int16) []byte {
	b = kbin.AppendInt32(b, p.number)
	b = kbin.AppendInt16(b, p.code)
	b = kbin.AppendInt64(b, p.base)
	if version >= 2 {
		b = kbin.AppendInt64(b, p.appendTime)
	}
	if version >= 5 {
		b = kbin.AppendInt64(b, p.start)
	}
	if version >= 8 {
		b = p.refused.appendTo(b, version >= produceFlexible)
	}
	if version < produceFlexible {
		return b
	}
	if p.leader == nil {
		return append(b, 0) // no tags
	}
	b = append(b, 1, 0) // one tag, number 0: the current leader
	return appendLeader(b, p.leader)
}

// appendTo writes the errors of single records and the message.
func (r *producedError) appendTo(b []byte, flexible bool) []byte {
	text := func(s string) {
		if flexible {
			b = kbin.AppendCompactString(b, s)
		} else {
			b = kbin.AppendString(b, s)
		}
	}
	if r == nil {
		b = appendArrayLen(b, 0, flexible)
		if flexible {
			return append(b, 0) // null
		}
		return kbin.AppendInt16(b, -1)
	}
	b = appendArrayLen(b, len(r.records), flexible)
	for _, e := range r.records {
		b = kbin.AppendInt32(b, e.Index)
		text(e.Message)
		if flexible {
			b = append(b, 0) // no tags
		}
	}
	text(r.message)
	return b
}

func appendArrayLen(b []byte, n int, flexible bool) []byte {
	if flexible {
		return kbin.AppendCompactArrayLen(b, n)
	}
	return kbin.AppendArrayLen(b, n)
}

// appendLeader writes the length and value of the tagged field for a partition's current leader.
func appendLeader(b []byte, p *raftmeta.Partition) []byte {
	b = append(b, 4+4+1)
	b = kbin.AppendInt32(b, p.Leader)
	b = kbin.AppendInt32(b, p.LeaderEpoch)
	return append(b, 0) // no tags
}

// appendEndpoints writes the response's tagged fields: the addresses of the leaders that its partitions name (tag 0).
func appendEndpoints(b []byte, leaders []*raftmeta.Broker) []byte {
	if len(leaders) == 0 {
		return append(b, 0)
	}
	field := kbin.AppendCompactArrayLen(nil, len(leaders))
	for _, leader := range leaders {
		field = kbin.AppendInt32(field, leader.ID)
		field = kbin.AppendCompactString(field, leader.KafkaHost)
		field = kbin.AppendInt32(field, leader.KafkaPort)
		field = kbin.AppendCompactNullableString(field, rackOf(leader))
		field = append(field, 0) // no tags
	}
	b = append(b, 1, 0)
	b = binary.AppendUvarint(b, uint64(len(field)))
	return append(b, field...)
}
