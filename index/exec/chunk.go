package exec

import (
	"context"
	"time"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// Info describes a chunk without opening it.
type Info struct {
	Topic     string
	Partition int32
	Base, End int64 // it has the records of [Base, End) that were committed
	LogStart  int64 // records below are deleted, even if the chunk still has them
	HasIDs    bool  // some of its records may have been written with an _id
	Limit     int64 // unless it is 0, records from here on were added too late for this search

	// The minimum and maximum timestamps of its records. Min > Max means that no record has one. Untimed means that at
	// least one record has none.
	MinTimestamp, MaxTimestamp int64
	Untimed                    bool

	EventTimes mapping.TimeSpan // the same range for @timestamp
}

// Chunk is an open chunk. All its fields come from the same snapshot of the index.
type Chunk struct {
	Info
	Snapshot *segment.Snapshot
	Fields   map[string]mapping.FieldCount // counts all records that it ever had
	Learned  []mapping.Field               // fields that the topic's mapping does not name (mapping.Builder.Learned)

	// Counted is shared by the chunks of one search, so that they stop counting once they have enough hits together. It
	// never exceeds their total. It may be nil.
	Counted counter
	// LosesTies means that records whose sort key only equals that of the last hit so far are not wanted from this
	// chunk.
	LosesTies bool

	// Mapping is the mapping that built its documents, including Learned. Nil means the plan's mapping.
	Mapping *mapping.Mapping

	Memory *budget.Meter // counts what a run allocates, its result included; nil means no limit

	// Record reads a record of the chunk, which is valid until the next call. It returns nil if the record is gone. It
	// is called, mostly in offset order, when the index alone cannot decide a match. If Record is nil, all possible
	// matches are returned.
	Record func(ctx context.Context, offset int64) (*mapping.Record, error)
}

// share classifies how many items of a set match.
type share int

const (
	someOfThem share = iota
	allOfThem
	noneOfThem
)

// span returns the times that the records have in f. ok is false unless f is one of the two whose span a chunk knows.
func (c *Info) span(f mapping.Field) (first, last int64, ok bool) {
	if f.IsEventTime() {
		return c.EventTimes.Min, c.EventTimes.Max, c.EventTimes.Known
	}
	return c.MinTimestamp, c.MaxTimestamp, f.Kind == mapping.Timestamp
}

// timeTerm returns the term of a time in f, a Date or a Timestamp.
func timeTerm(f mapping.Field, ms int64) []byte {
	if f.Kind == mapping.Timestamp {
		return []byte(mapping.TimestampTerm(ms))
	}
	return []byte(mapping.DateTerm(ms))
}

// lastTimeTerm returns the greatest term of a millisecond in f.
func lastTimeTerm(f mapping.Field, ms int64) []byte {
	if f.Nanos {
		return []byte(f.TimeTerm(time.UnixMilli(ms).Add(time.Millisecond - 1)))
	}
	return timeTerm(f, ms)
}

// times classifies how many records match n, based only on the chunk's time span.
func (c *Info) times(n rangeNode) share {
	earliest, latest, ok := c.span(n.field)
	if !ok {
		return someOfThem
	}
	first, last, i := timeTerm(n.field, earliest), lastTimeTerm(n.field, latest), n.interval
	switch {
	case earliest > latest || string(last) < i.Lo || i.End != "" && string(first) >= i.End:
		return noneOfThem
	case !c.Untimed && i.Contains(first) && i.Contains(last):
		return allOfThem
	}
	return someOfThem
}

// counter is a sum that concurrent runs add to. Add returns the new value.
type counter interface{ Add(delta int64) int64 }
