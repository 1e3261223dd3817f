package integration

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Every client writes and reads the same records, so that one check serves all. The scripts in clients/ make them by the
// same rules: a key unless i ends in 9, a value unless i ends in 5, a header n, and times one second apart.
const recordCount = 100

var allCodecs = []string{"none", "gzip", "snappy", "lz4", "zstd"}

// rec is a record as any client sees it.
type rec struct {
	offset     int64
	key, value []byte // nil and empty differ
	header     string // the value of header n; "" without one
	ts         int64  // ms since the epoch
}

func recordKey(i int) []byte {
	if i%10 == 9 {
		return nil
	}
	return fmt.Appendf(nil, "key-%d", i)
}

func recordValue(i int) []byte {
	if i%10 == 5 {
		return nil
	}
	return fmt.Appendf(nil, "value-%d-%s", i, strings.Repeat("abc", i))
}

func record(i int, t0 int64) rec {
	return rec{offset: int64(i), key: recordKey(i), value: recordValue(i), header: strconv.Itoa(i), ts: t0 + int64(i)*1000}
}

// recordSet is what a client is asked to write.
func recordSet(t0 int64) []rec {
	set := make([]rec, recordCount)
	for i := range set {
		set[i] = record(i, t0)
	}
	return set
}

// fidelity describes which parts of a record a client supports.
type fidelity struct {
	noHeaders, constHeader bool // constHeader: the same header for all, "all"
	ownTime                bool // it cannot choose a record's time
	legacy                 bool // it writes magic 0 or 1, which the broker converts and may store under another codec
}

// checkRecords compares records with recordSet from index first on.
func checkRecords(got []rec, first int, t0 int64, f fidelity) error {
	for i, r := range got {
		want := record(first+i, t0)
		switch {
		case f.noHeaders:
			want.header = ""
		case f.constHeader:
			want.header = "all"
		}
		if f.ownTime {
			want.ts = r.ts
		}
		if r.offset != want.offset || !equalNil(r.key, want.key) || !equalNil(r.value, want.value) ||
			r.header != want.header || r.ts != want.ts {
			return fmt.Errorf("record %d is %+v, want %+v", first+i, r, want)
		}
	}
	return nil
}

func equalNil(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }

// stored returns the records of partition 0 as franz-go reads them, each with its batch's codec.
func stored(ctx context.Context, addr, topic string, n int) (recs []rec, codecs map[string]int, err error) {
	cl, err := kgo.NewClient(append(franzSeeds(addr), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{
		topic: {0: kgo.NewOffset().AtStart()},
	}))...)
	if err != nil {
		return nil, nil, err
	}
	defer cl.Close()
	codecs = map[string]int{}
	for len(recs) < n {
		fetches := cl.PollFetches(ctx)
		if err := errors.Join(ctx.Err(), fetches.Err()); err != nil {
			return recs, codecs, fmt.Errorf("reading back %s, %d records of %d: %w", topic, len(recs), n, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			recs = append(recs, fromKgo(r))
			codecs[allCodecs[r.Attrs.CompressionType()]]++
		})
	}
	return recs, codecs, nil
}

func fromKgo(r *kgo.Record) rec {
	out := rec{offset: r.Offset, key: r.Key, value: r.Value, ts: r.Timestamp.UnixMilli()}
	for _, h := range r.Headers {
		if h.Key == "n" {
			out.header = string(h.Value)
		}
	}
	return out
}

// verifyStored checks that every produced record is stored intact, with the requested codec. A client that dislikes the
// broker's versions may silently fall back to no compression.
func verifyStored(ctx context.Context, addr, topic, codec string, t0 int64, f fidelity) error {
	recs, codecs, err := stored(ctx, addr, topic, recordCount)
	if err != nil {
		return err
	}
	if len(recs) != recordCount {
		return fmt.Errorf("%s holds %d records, want %d", topic, len(recs), recordCount)
	}
	if err := checkRecords(recs, 0, t0, f); err != nil {
		return fmt.Errorf("in %s: %w", topic, err)
	}
	if !f.legacy && codecs[codec] != recordCount {
		return fmt.Errorf("%s was to be written as %s and holds %v", topic, codec, codecs)
	}
	return nil
}

// writeFixtures fills FIXTURE-CODEC with recordSet for every codec, so that clients also read records that they did not
// write.
func writeFixtures(t *testing.T, e env) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cl, err := newFranz(e.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer cl.close()
	for _, codec := range allCodecs {
		topic := e.fixture + "-" + codec
		if err := cl.create(ctx, topic, 1, e.replicas, nil); err != nil {
			t.Fatalf("creating fixture %s: %v", topic, err)
		}
		if err := cl.produce(ctx, topic, codec, recordSet(e.t0)); err != nil {
			t.Fatalf("filling fixture %s: %v", topic, err)
		}
	}
	if err := writeCompacted(ctx, cl, e); err != nil {
		t.Fatalf("filling the compacted fixture: %v", err)
	}
}

// cleansAtOnce is the broker config that compacts the fixtures quickly.
const cleansAtOnce = "log.cleaner.backoff.ms=200"

// compacted lists the records that remain in FIXTURE-compacted. Compaction has emptied batches before the first record,
// between others, and at the end of a closed segment. Those of idempotent producers stay as empty batches.
var compacted = []int64{2, 7, 11, 12}

// writeCompacted writes the batches of these keys with a producer for each. The last two are of later times and begin
// segments; the last segment is not compacted.
func writeCompacted(ctx context.Context, cl *franz, e env) error {
	topic := e.fixture + "-compacted"
	config := map[string]string{"cleanup.policy": "compact", "segment.ms": "60000", "min.cleanable.dirty.ratio": "0"}
	if err := cl.create(ctx, topic, 1, e.replicas, config); err != nil {
		return err
	}
	offset := int64(0)
	for i, keys := range []string{"xx", "a", "xxx", "xbx", "xx", "x", "z"} {
		var recs []rec
		for _, key := range keys {
			recs = append(recs, rec{offset: offset, key: []byte(string(key)), value: []byte("value"), ts: e.t0 + int64(max(i-4, 0))*120_000})
			offset++
		}
		if err := cl.produce(ctx, topic, "none", recs); err != nil {
			return err
		}
	}
	var last error
	if !eventually(ctx, 45*time.Second, func() bool {
		last = checkCompacted(cl.read(ctx, topic, 0, len(compacted)))
		return last == nil
	}) {
		return fmt.Errorf("it is not compacted: %w", errors.Join(ctx.Err(), last))
	}
	return nil
}

// checkCompacted compares what a client read of FIXTURE-compacted.
func checkCompacted(got []rec, err error) error {
	var offsets []int64
	for _, r := range got {
		offsets = append(offsets, r.offset)
	}
	if err == nil && !slices.Equal(offsets, compacted) {
		err = fmt.Errorf("read the offsets %v, want %v", offsets, compacted)
	}
	return err
}
