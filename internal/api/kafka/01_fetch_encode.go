package kafka

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// fetchOutcome is one partition of a Fetch response.
type fetchOutcome struct {
	partition int32
	code      int16
	offsets   partition.Offsets
	diverging *core.EpochEnd
	purge     core.Purge          // for followers
	producers []byte              // for followers
	logBytes  int64               // for followers that are behind
	leader    *raftmeta.Partition // the current leader, if the client must be redirected (KIP-951)
	endpoint  *raftmeta.Broker    // that leader's address
	preferred int32               // the broker to read from, -1 for this one
	view      log.View            // the records as stored, unless converted is set
	converted []byte              // the records, converted for an old client
}

func (o *fetchOutcome) recordBytes() int { return o.view.Size() + len(o.converted) }

// fetchEncoder writes the body of a Fetch response by hand, because the records in it are ranges of
// files that must not pass through memory. Partitions of one topic must be added one after another.
type fetchEncoder struct {
	version     int16
	sessionID   int32
	recordBytes int
	endpoints   []*raftmeta.Broker // of leaders that partitions name

	topics    int
	topic     topicRef
	inTopic   int // partitions of the current topic
	topicMark int // the part that will hold the current topic's partition count

	// buf holds everything except records, in the order in which it was written. A part may come earlier in the
	// response.
	buf    []byte
	from   int // start of the current piece in buf
	parts  []wire.Part
	pieces []piece
}

// piece is the range of fetchEncoder.buf that a part gets once the buffer can no longer move.
type piece struct{ part, from, to int }

// usualPartition is the approximate size of a partition in a response, without its records.
const usualPartition = 64

func newFetchEncoder(version int16, sessionID int32, partitions int) *fetchEncoder {
	e := &fetchEncoder{
		version: version, sessionID: sessionID,
		buf: make([]byte, 0, (1+partitions)*usualPartition), parts: make([]wire.Part, 0, 6+2*partitions), pieces: make([]piece, 0, 6+partitions),
	}
	e.parts = append(e.parts, wire.Part{}) // placeholder for the head, which is written last
	return e
}

func (e *fetchEncoder) flexible() bool { return e.version >= 12 }

// add appends one partition.
func (e *fetchEncoder) add(topic topicRef, o fetchOutcome) {
	if e.topics == 0 || topic != e.topic {
		e.closeTopic()
		e.openTopic(topic)
	}
	e.inTopic++
	if o.endpoint != nil && e.version >= firstFetchWithEndpoints && !slices.ContainsFunc(e.endpoints, func(b *raftmeta.Broker) bool { return b.ID == o.endpoint.ID }) {
		e.endpoints = append(e.endpoints, o.endpoint)
	}
	e.partition(&o)
	e.recordBytes += o.recordBytes()
}

func (e *fetchEncoder) openTopic(topic topicRef) {
	e.topics++
	e.topic, e.inTopic = topic, 0
	switch {
	case e.version >= 13:
		e.buf = append(e.buf, topic.id[:]...)
	case e.flexible():
		e.buf = kbin.AppendCompactString(e.buf, topic.name)
	default:
		e.buf = kbin.AppendString(e.buf, topic.name)
	}
	e.cut() // the count goes between this piece and the next
	e.topicMark = len(e.parts)
	e.parts = append(e.parts, wire.Part{})
}

func (e *fetchEncoder) closeTopic() {
	if e.topics == 0 {
		return
	}
	if e.flexible() {
		e.buf = append(e.buf, 0) // no tags
	}
	e.cut()
	e.buf = e.arrayLen(e.buf, e.inTopic)
	e.fill(e.topicMark)
}

// cut ends the current piece of bytes.
func (e *fetchEncoder) cut() {
	if len(e.buf) > e.from {
		e.parts = append(e.parts, wire.Part{})
		e.fill(len(e.parts) - 1)
	}
}

// fill gives the current piece to a part.
func (e *fetchEncoder) fill(part int) {
	e.pieces = append(e.pieces, piece{part, e.from, len(e.buf)})
	e.from = len(e.buf)
}

func (e *fetchEncoder) arrayLen(dst []byte, n int) []byte {
	return appendArrayLen(dst, n, e.flexible())
}

func (e *fetchEncoder) partition(o *fetchOutcome) {
	b := kbin.AppendInt32(e.buf, o.partition)
	b = kbin.AppendInt16(b, o.code)
	b = kbin.AppendInt64(b, o.offsets.HighWatermark)
	if e.version >= 4 {
		b = kbin.AppendInt64(b, o.offsets.LastStable)
	}
	if e.version >= 5 {
		b = kbin.AppendInt64(b, o.offsets.Start)
	}
	if e.version >= 4 {
		b = e.arrayLen(b, len(o.view.Aborted()))
		for _, t := range o.view.Aborted() {
			b = kbin.AppendInt64(kbin.AppendInt64(b, t.ProducerID), t.First)
			if e.flexible() {
				b = append(b, 0) // no tags
			}
		}
	}
	if e.version >= 11 {
		b = kbin.AppendInt32(b, o.preferred)
	}
	if e.flexible() {
		b = binary.AppendUvarint(b, uint64(o.recordBytes())+1)
	} else {
		b = kbin.AppendInt32(b, int32(o.recordBytes()))
	}
	b = append(b, o.converted...)
	e.buf = b
	if o.view.Size() > 0 {
		e.cut()
		for _, r := range o.view.Ranges() {
			e.parts = append(e.parts, wire.Part{File: r.File, Off: r.Off, Len: r.Len})
		}
	}
	if e.flexible() {
		e.buf = o.appendTags(e.buf)
	}
}

// appendTags writes a partition's tagged fields: the diverging epoch (tag 0), the current leader (tag 1), and for
// followers the purged offset, the producer state and the size of the log.
func (o *fetchOutcome) appendTags(b []byte) []byte {
	tags := 0
	if o.diverging != nil {
		tags++
	}
	if o.leader != nil {
		tags++
	}
	if o.purge.Below > 0 {
		tags++
	}
	if o.producers != nil {
		tags++
	}
	if o.logBytes > 0 {
		tags++
	}
	b = binary.AppendUvarint(b, uint64(tags))
	if o.diverging != nil {
		b = append(b, 0, 4+8+1)
		b = kbin.AppendInt32(b, int32(o.diverging.Epoch))
		b = kbin.AppendInt64(b, o.diverging.End)
		b = append(b, 0)
	}
	if o.leader != nil {
		b = appendLeader(append(b, 1), o.leader)
	}
	if o.purge.Below > 0 {
		b = manager.AppendPurgeTag(b, o.purge)
	}
	if o.producers != nil {
		b = manager.AppendProducersTag(b, o.producers)
	}
	if o.logBytes > 0 {
		b = manager.AppendSizeTag(b, o.logBytes)
	}
	return b
}

// finish returns the whole body.
func (e *fetchEncoder) finish(throttleMillis int32) []wire.Part {
	e.closeTopic()
	if e.flexible() {
		e.buf = appendEndpoints(e.buf, e.endpoints)
	}
	e.cut()
	e.head(throttleMillis)
	e.fill(0)
	for _, p := range e.pieces {
		e.parts[p.part].Bytes = e.buf[p.from:p.to]
	}
	return e.parts
}

// firstFetchWithEndpoints is the first version that can carry broker addresses.
const firstFetchWithEndpoints = 16

func (e *fetchEncoder) head(throttleMillis int32) {
	if e.version >= 1 {
		e.buf = kbin.AppendInt32(e.buf, throttleMillis)
	}
	if e.version >= 7 {
		e.buf = kbin.AppendInt16(e.buf, 0)
		e.buf = kbin.AppendInt32(e.buf, e.sessionID)
	}
	e.buf = e.arrayLen(e.buf, e.topics)
}
