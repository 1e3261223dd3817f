package console

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/service/leaderstats"
	"github.com/chronik-stream/chronik/wire/record"
)

func TestAppIsAtMost100KB(t *testing.T) {
	total := 0
	for name, f := range files() {
		if !strings.Contains(name, "runbooks") {
			total += len(f.gzipped)
		}
	}
	t.Logf("%d bytes gzipped", total)
	if total < 10_000 || total > 100_000 {
		t.Error("want from 10,000 to 100,000")
	}
}

func TestSeriesKeepsTheHighestLagOfEachStep(t *testing.T) {
	s := series{step: time.Second, values: make([]int64, 0, 4)}
	for _, c := range []struct {
		ms, lag int64
		want    []int64
	}{
		{10_000, 5, []int64{5}},
		{10_900, 3, []int64{5}},
		{12_000, 7, []int64{5, unknownLag, 7}},
		{14_000, 0, []int64{unknownLag, 7, unknownLag, 0}},
		{1000, 2, []int64{unknownLag, 7, unknownLag, 2}}, // the clock went back
		{99_000, 1, []int64{unknownLag, unknownLag, unknownLag, 1}},
	} {
		s.put(time.UnixMilli(c.ms), c.lag)
		if !slices.Equal(s.values, c.want) {
			t.Errorf("after %d ms: %v, want %v", c.ms, s.values, c.want)
		}
	}
}

func TestResetStaysWithinTheLog(t *testing.T) {
	log := leaderstats.Figures{Start: 10, Stable: 90, End: 100}
	for _, c := range []struct {
		to                                     string
		value, from, atTime, want, wantRecords int64
	}{
		{"earliest", 0, 50, 0, 10, -40},
		{"latest", 0, 3, 0, 100, 90}, // deleted records are not skipped
		{"offset", 500, 50, 0, 100, 50},
		{"shift", math.MaxInt64, 50, 0, 100, 50},
		{"shift", -5, math.MaxInt64, 0, 100, 0}, // as in Kafka, a shift counts from the committed offset
		{"time", 0, 50, 20, 20, -30},
		{"time", 0, 50, -1, 90, 40},
	} {
		m := (&resetQuestion{To: c.to, Value: c.value}).move(0, c.from, c.atTime, log)
		if m.To != c.want || *m.Records != c.wantRecords {
			t.Errorf("%+v: offset %d, %d records", c, m.To, *m.Records)
		}
	}
}

func TestAbortedTransactionsAreHidden(t *testing.T) {
	filter := newAbortFilter([]kmsg.FetchResponseTopicPartitionAbortedTransaction{{ProducerID: 7, FirstOffset: 2}})
	for offset, c := range []struct {
		producer       int64
		marker, hidden bool
	}{{7, false, false}, {7, true, true}, {7, false, true}, {8, false, false}, {7, true, true}, {7, false, false}} {
		b := record.NewBuilder(record.Spec{
			BaseOffset: int64(offset), Producer: &record.Producer{ID: c.producer}, Transactional: true, Control: c.marker,
		})
		if err := b.Add(&record.Record{Offset: int64(offset)}); err != nil {
			t.Fatal(err)
		}
		if batch, err := b.Build(nil); err != nil || filter.hides(batch) != c.hidden {
			t.Errorf("offset %d: want hidden=%t (%v)", offset, c.hidden, err)
		}
	}
}
