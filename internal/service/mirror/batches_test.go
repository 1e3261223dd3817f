package mirror

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/wire/batches"
	"github.com/chronik-stream/chronik/wire/record"
)

// batchOf builds a batch with a record for each value that is not "-", which stands for one that compaction removed.
func batchOf(spec record.Spec, values ...string) record.Batch {
	spec.LastOffsetDelta = int32(len(values) - 1)
	builder := record.NewBuilder(spec)
	for i, v := range values {
		if v == "-" {
			continue
		}
		if err := builder.Add(&record.Record{Offset: spec.BaseOffset + int64(i), Timestamp: 7, Value: []byte(v)}); err != nil {
			panic(err)
		}
	}
	b, err := builder.Build(nil)
	if err != nil {
		panic(err)
	}
	return b
}

func recordsOf(list []record.Batch) (records []string) {
	for _, b := range list {
		err := b.Each(record.Limits{}, func(r *record.Record) error {
			records = append(records, fmt.Sprint(r.Offset, ":", string(r.Value), ":", b.IsTransactional()))
			return nil
		})
		if err != nil {
			panic(err)
		}
	}
	return records
}

func TestCopyHasTheSourcesRecordsAndNoGap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var source []record.Batch
		sourceEnd := int64(0)
		for range rapid.IntRange(1, 12).Draw(t, "batches") {
			spec := record.Spec{
				BaseOffset: sourceEnd + rapid.SampledFrom([]int64{0, 0, 0, 1, 100, maxSpan, 1 << 33}).Draw(t, "gap"),
				Codec:      rapid.SampledFrom([]record.Codec{record.None, record.Snappy}).Draw(t, "codec"),
			}
			if kind := rapid.IntRange(0, 2).Draw(t, "kind"); kind > 0 {
				spec.Producer, spec.Transactional = &record.Producer{ID: 5, Epoch: 1, Sequence: 9}, kind == 2
			}
			b := batchOf(spec, rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "-"}), 1, 4).Draw(t, "values")...)
			source, sourceEnd = append(source, b), b.NextOffset()
		}
		var copied []record.Batch
		end := int64(0)
		put := func(data []byte) error {
			base := end
			for sequence, rest := batches.From(end), bytes.Clone(data); len(rest) > 0; {
				b, after, err := sequence.Next(rest)
				if err != nil || b.BaseOffset() != end || b.NextOffset()-base > math.MaxInt32 {
					t.Fatalf("an append at %d has a batch that does not continue at %d: %v", base, end, err)
				}
				if id := b.ProducerID(); b.IsTransactional() && id != 5|batches.MirroredProducer || !b.IsTransactional() && id != record.NoProducer {
					t.Fatalf("the batch at %d has producer %d", end, id)
				}
				copied, rest, end = append(copied, b), after, b.NextOffset()
			}
			return nil
		}
		for end < sourceEnd {
			rest := source[slices.IndexFunc(source, func(b record.Batch) bool { return b.NextOffset() > end }):]
			data := slices.Concat(rest...)
			data = data[:rapid.IntRange(len(rest[0]), len(data)).Draw(t, "bytes")]
			got, err := parseFetched(&kmsg.FetchResponseTopicPartition{HighWatermark: sourceEnd, RecordBatches: data}, end)
			if err == nil {
				got, err = got.after(end)
			}
			if err != nil {
				t.Fatal(err)
			}
			w := writer{base: end, end: end, put: put}
			w.write(got)
		}
		if got, want := recordsOf(copied), recordsOf(source); !slices.Equal(got, want) {
			t.Fatalf("copied %v, want %v", got, want)
		}
	})
}

func TestResponsesThatStopAPartition(t *testing.T) {
	good, second := batchOf(record.Spec{}, "a", "b"), batchOf(record.Spec{BaseOffset: 2}, "c")
	changed := func(at int, to byte) []byte {
		b := bytes.Clone(second)
		b[at] = to
		return b
	}
	for name, c := range map[string]struct {
		data       []byte
		from, next int64
		want       State
	}{
		"old format":              {data: changed(magicAt, 1)[:30], from: 2, want: OldFormat},
		"flipped bit":             {data: changed(len(second)-2, 'x'), from: 2, want: Corrupt},
		"flipped base offset":     {data: changed(1, 1), from: 2, want: Corrupt},
		"across the end":          {data: good, from: 1, want: Diverged},
		"good before corrupt":     {data: slices.Concat([]byte(good), changed(len(second)-2, 'x')), next: 2},
		"good before old format":  {data: slices.Concat([]byte(good), changed(magicAt, 0)), next: 2},
		"repeated":                {data: slices.Concat(good, good), next: 2},
		"past the high watermark": {data: slices.Concat(good, second, batchOf(record.Spec{BaseOffset: 3}, "d")), next: 3},
	} {
		got, err := parseFetched(&kmsg.FetchResponseTopicPartition{HighWatermark: 3, RecordBatches: c.data}, c.from)
		if err == nil {
			got, err = got.after(c.from)
		}
		if c.want == "" && (err != nil || got.next != c.next) || c.want != "" && stateOf(err) != c.want {
			t.Errorf("%s: up to %d, %v", name, got.next, err)
		}
	}
}

func TestCompare(t *testing.T) {
	at := func(base int64, values ...string) record.Batch {
		return batchOf(record.Spec{BaseOffset: base}, values...)
	}
	ours := at(10, "a", "b", "-")
	for name, c := range map[string]struct {
		theirs   record.Batch
		diverged bool
	}{
		"equal":               {at(10, "a", "b", "-"), false},
		"compacted there":     {at(10, "-", "b", "-"), false},
		"compacted only here": {at(10, "a", "b", "c"), false},
		"compressed again":    {batchOf(record.Spec{BaseOffset: 10, Codec: record.Gzip}, "a", "b", "c"), false},
		"removed there":       {at(13, "x"), false},
		"another value":       {at(10, "a", "x", "-"), true},
		"begins later":        {at(11, "b", "c"), true},
		"ends later":          {at(10, "a", "b", "c", "d"), true},
	} {
		if err := compare(ours, []record.Batch{c.theirs}, nil); (err != nil) != c.diverged || err != nil && stateOf(err) != Diverged {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Kafka accepts an uncompressed batch with wrong offset deltas, and its consumers then see those.
func TestOnlyABatchWithCorrectOffsetsIsCut(t *testing.T) {
	const recordSize, deltaAt = 8, 3
	for deltas, count := range map[[4]byte]int32{{0, 1, 2, 3}: 2, {0, 3, 2, 1}: 4, {0, 0, 0, 0}: 4, {1, 2, 3, 4}: 4} {
		b := batchOf(record.Spec{}, "a", "b", "c", "d")
		for i, delta := range deltas {
			b.Payload()[i*recordSize+deltaAt] = 2 * delta // zigzag
		}
		got, err := fetched{batches: []record.Batch{b}}.without(2, nil)
		if err != nil || got.batches[0].Count() != count {
			t.Errorf("deltas %v: %v, %v", deltas, recordsOf(got.batches), err)
		}
	}
}
