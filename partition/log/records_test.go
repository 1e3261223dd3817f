package log

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/wire/record"
)

// recordOffsets lists the offsets of all records in a view, which it releases.
func recordOffsets(t *testing.T, v View) (offsets []int64) {
	defer v.Release()
	batches, err := v.Bytes(nil)
	must(t, err)
	for len(batches) > 0 {
		b, rest, err := record.Next(batches)
		must(t, err)
		must(t, b.Each(record.Limits{}, func(r *record.Record) error {
			offsets = append(offsets, r.Offset)
			return nil
		}))
		batches = rest
	}
	return offsets
}

// TestReadRecordsOfCompactedLogs reads random logs from each offset. Either the first batch has the next record, or
// there is no record before the returned next offset.
func TestReadRecordsOfCompactedLogs(t *testing.T) {
	seed := testutil.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	passed := 0
	for range 20 {
		c := openCompacted(t, testMem(t))
		for range 3 {
			c.write(t, c.log, rng, 1+rng.IntN(20))
			_, err := c.log.Compact(background)
			must(t, err)
		}
		var kept []int64
		for at := c.log.StartOffset(); at < c.log.EndOffset(); {
			v, err := c.log.Read(at, c.log.EndOffset(), 1, true)
			must(t, err)
			batch, err := v.Bytes(nil)
			must(t, err)
			at = record.Batch(batch).NextOffset()
			kept = append(kept, recordOffsets(t, v)...)
		}
		for from := c.log.StartOffset(); from < c.log.EndOffset(); from++ {
			want := c.log.EndOffset()
			if i, _ := slices.BinarySearch(kept, from); i < len(kept) {
				want = kept[i]
			}
			v, got, err := c.log.ReadRecords(from, c.log.EndOffset(), 1, true, Reader{Markers: true})
			must(t, err)
			if first := recordOffsets(t, v); len(first) > 0 {
				i, _ := slices.BinarySearch(first, from)
				if i == len(first) {
					t.Fatalf("a reader at %d gets a batch with the records %v", from, first)
				}
				got = first[i]
			}
			if got != want {
				t.Fatalf("a reader at %d of %d comes to %d, the next record is %d", from, c.log.EndOffset(), got, want)
			}
			if want != from {
				passed++
			}
		}
		must(t, c.dir.Close())
	}
	if passed == 0 {
		t.Error("nothing was ever compacted away")
	}
}

// TestReadRecordsPassesOver uses a log with only a transaction marker at offset 2 and a record at offset 4.
func TestReadRecordsPassesOver(t *testing.T) {
	c := openCompacted(t, testMem(t))
	builder := record.NewBuilder(record.Spec{})
	must(t, builder.Add(&record.Record{Key: []byte("k"), Value: []byte("v")}))
	full, err := builder.Build(nil)
	must(t, err)
	marker, err := record.AppendMarker(nil, record.Producer{ID: 1}, record.Marker{Commit: true}, testNow.UnixMilli())
	must(t, err)
	empty := appendEmptied(nil, full)
	for at, batch := range [][]byte{empty, empty, marker, empty, full, empty, empty} {
		batch = slices.Clone(batch)
		record.Batch(batch).Stamp(int64(at), 1)
		_, err := c.log.Append(batch, AppendOptions{Replicated: true})
		must(t, err)
		if at%2 == 0 {
			must(t, c.log.Roll())
		}
	}
	for _, test := range []struct {
		from, limit int64
		control     bool
		want        []int64 // nothing: the view is empty
		next        int64
	}{
		{from: 0, limit: 7, control: true, want: []int64{2}},
		{from: 0, limit: 7, want: []int64{4}},
		{from: 3, limit: 7, control: true, want: []int64{4}},
		{from: 0, limit: 4, next: 4},
		{from: 5, limit: 7, control: true, next: 7},
		{from: 6, limit: 6, next: 6},
	} {
		v, next, err := c.log.ReadRecords(test.from, test.limit, 1, true, Reader{Markers: test.control})
		must(t, err)
		if got := recordOffsets(t, v); !slices.Equal(got, test.want) || len(got) == 0 && next != test.next {
			t.Errorf("%+v: got %v and next %d", test, got, next)
		}
	}
	q := search{limit: 7, maxBytes: 1, atLeastOne: true, records: true, mayPass: 3}
	if v, err := c.log.read(&q); err != nil || v.Size() > 0 || q.from != 3 {
		t.Errorf("a read that passes over 3 batches comes to %d with %d bytes, %v", q.from, v.Size(), err)
	}
	must(t, c.dir.Close())
}
