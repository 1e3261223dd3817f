package mirror

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/wire/batches"
	"github.com/chronik-stream/chronik/wire/record"
)

// sourceLog responds to ListOffsets.
type sourceLog struct {
	start, end int64
	endError   int16
}

func (l sourceLog) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	p := kmsg.ListOffsetsResponseTopicPartition{Offset: l.start}
	if req.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp == -1 {
		p.Offset, p.ErrorCode = l.end, l.endError
	}
	return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: []kmsg.ListOffsetsResponseTopicPartition{p}}}}, nil
}

// Divergence is permanent, so OFFSET_OUT_OF_RANGE alone must not cause it.
func TestOffsetOutOfRange(t *testing.T) {
	for name, test := range map[string]struct {
		source sourceLog
		want   State
		skipTo int64
	}{
		"deleted":                  {sourceLog{start: 15, end: 20}, "", 15},
		"truncated":                {sourceLog{end: 9}, Diverged, 0},
		"a missing tiered segment": {sourceLog{end: 20}, Unreachable, 0},
		"at the end":               {sourceLog{end: 10}, Unreachable, 0},
		"an unknown end":           {sourceLog{end: -1, endError: kerr.OffsetNotAvailable.Code}, Unreachable, 0},
	} {
		c := &copier{stream: &stream{broker: test.source}, from: 10}
		err := c.outOfRange(t.Context())
		if (err == nil) != (test.want == "") || err != nil && stateOf(err) != test.want || c.skipTo != test.skipTo {
			t.Errorf("%s: %v, and it skips to %d", name, err, c.skipTo)
		}
	}
}

func TestATieredSourceGetsTimeToRead(t *testing.T) {
	for _, largestBatch := range []int64{1, 2 * maxFetchBytes} {
		usual, stalled := new(stream).pollTime(busyWait, largestBatch), (&stream{stalled: true}).pollTime(busyWait, largestBatch)
		if usual != busyWait || stalled <= fetchWait {
			t.Errorf("with batches of %d bytes, a fetch waits %v, and %v after the source has withheld records", largestBatch, usual, stalled)
		}
	}
}

func TestWithheldRecordsStopAPartition(t *testing.T) {
	empty, served, atEnd := fetched{end: 9}, fetched{next: 6, end: 9}, fetched{end: 5}
	c := &copier{from: 5}
	for _, step := range []struct {
		second         int64
		got            fetched
		hadRoom, stops bool
	}{
		{1, atEnd, true, false}, {100, empty, false, false}, {200, empty, true, false}, {220, served, true, false}, {240, empty, true, false},
		{260, empty, true, false}, {280, empty, false, false}, {281, empty, true, true}, {282, empty, true, true}, {283, served, false, false},
	} {
		c.hadRoom = step.hadRoom
		err := c.checkWithheld(step.got, time.Unix(step.second, 0))
		if (err != nil) != step.stops || err != nil && !stateOf(err).Stopped() {
			t.Errorf("after %d s: %v", step.second, err)
		}
	}
}

// A response that names a follower has no records, and would otherwise pass for copying.
func TestAReplicaSelectorStopsThePartition(t *testing.T) {
	p := kmsg.NewFetchResponseTopicPartition()
	if err := errorOf(&p); err != nil {
		t.Errorf("without a selector: %v", err)
	}
	p.PreferredReadReplica = 0
	if err := errorOf(&p); err == nil || !stateOf(err).Stopped() || !strings.Contains(err.Error(), "replica.selector.class") {
		t.Errorf("with a selector: %v", err)
	}
}

// Kafka's compaction keeps a producer's last batch, even if that is a marker whose record it removes.
func TestAnEmptiedMarkerEndsItsTransaction(t *testing.T) {
	producer := record.Producer{ID: 5, Epoch: 1, Sequence: -1}
	emptied := batchOf(record.Spec{BaseOffset: 7, Producer: &producer, Transactional: true, Control: true}, "-")
	got, err := parseFetched(&kmsg.FetchResponseTopicPartition{HighWatermark: 8, RecordBatches: emptied}, 7)
	if err != nil || len(got.batches) != 1 {
		t.Fatalf("%d batches, %v", len(got.batches), err)
	}
	b := got.batches[0]
	if _, _, err := b.Marker(); err != nil || b.BaseOffset() != 7 || b.ProducerID() != 5|batches.MirroredProducer {
		t.Errorf("the marker is at offset %d, of producer %d: %v", b.BaseOffset(), b.ProducerID(), err)
	}

	if got.isDense(7) {
		t.Error("the substitute hides that the source has compacted the transaction")
	}
	commit, err := record.AppendMarker(nil, producer, record.Marker{Commit: true}, 1000)
	if err != nil {
		t.Fatal(err)
	}
	record.Batch(commit).Stamp(7, 0)
	adopt(commit)
	if err := compare(commit, got.batches, nil); err != nil {
		t.Errorf("a marker that was copied before it was emptied: %v", err)
	}
}
