package share

import (
	"bytes"
	"math"
	"os"
	"slices"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

func batchOf(t *testing.T, base, end int64, offsets ...int64) record.Batch {
	builder := record.NewBuilder(record.Spec{BaseOffset: base, LastOffsetDelta: int32(end - base - 1)})
	for _, offset := range offsets {
		testutil.Must(t, builder.Add(&record.Record{Offset: offset}))
	}
	b, err := builder.Build(nil)
	testutil.Must(t, err)
	return b
}

func fresh(from, records int64) selection {
	return selection{offered: []run{{first: from, end: math.MaxInt64}}, fresh: from, room: 1000, left: records}
}

// Whichever bit of a header flips, no offset is picked without its batch.
func TestCorruptHeaderFinishesNoOtherRecords(t *testing.T) {
	intact := slices.Concat(batchOf(t, 0, 2, 0, 1), batchOf(t, 2, 4, 2, 3), batchOf(t, 4, 6, 4, 5))
	size := len(intact) / 3
	for bit := range 8 * len(intact) {
		data := bytes.Clone(intact)
		data[bit/8] ^= 1 << (bit % 8)
		f, err := memfs.New().OpenFile("/log", os.O_RDWR|os.O_CREATE)
		testutil.Must(t, err)
		_, err = f.WriteAt(data, 0)
		testutil.Must(t, err)
		sel := fresh(0, 1000)
		taken, _ := takeDense(&sel, log.NewView(log.Range{File: f, Len: int64(len(data))}, nil, nil))
		sent := 2 * ((taken.Len + int64(size) - 1) / int64(size))
		if bit/8%size >= record.HeaderSize && sent != 6 {
			t.Fatalf("bit %d is not in a header, but only %d records were taken", bit, sent)
		}
		if slices.ContainsFunc(sel.picked, func(r run) bool { return r.skip || r.end > sent }) {
			t.Fatalf("bit %d: %+v was picked, but the response ends at offset %d", bit, sel.picked, sent)
		}
	}
}

func TestCompactedOffsetsAreNotDelivered(t *testing.T) {
	b := batchOf(t, 10, 9000, 12, 13, 5000)
	for records, want := range map[int64][]run{
		2: {{first: 5, end: 12, skip: true}, {first: 12, end: 14}, {first: 14, end: 5000, skip: true}},
		3: {{first: 5, end: 12, skip: true}, {first: 12, end: 14}, {first: 14, end: 5000, skip: true}, {first: 5000, end: 5001}, {first: 5001, end: 9000, skip: true}},
	} {
		sel := fresh(5, records)
		testutil.Must(t, takeRecords(&sel, b, record.Limits{}))
		if !slices.Equal(sel.picked, want) {
			t.Errorf("for %d records: %+v", records, sel.picked)
		}
	}
}
