package chunk

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// Checkpoint records a chunk's progress, and which log history it was built from.
type Checkpoint struct {
	Next       int64 `json:"next"`        // the offset to index next: everything below it is in the index
	Epoch      int32 `json:"epoch"`       // leader epoch of the record before Next
	LastStable int64 `json:"last_stable"` // the log's last stable offset when this was indexed
}

// EpochStart records that the records from From up to the next EpochStart belong to the leader epoch Epoch.
type EpochStart struct {
	Epoch int32 `json:"epoch"`
	From  int64 `json:"from"`
}

// extent is what a chunk knows about the records below its checkpoint, apart from their documents. Releases read it from
// each other's chunks, whatever their Layout, so its JSON may only gain fields.
type extent struct {
	Checkpoint
	Low          int64            `json:"low"`           // documents below it were deleted by retention
	MinTimestamp int64            `json:"min_timestamp"` // ms since 1970; above MaxTimestamp if no document has one
	MaxTimestamp int64            `json:"max_timestamp"`
	Untimed      bool             `json:"untimed,omitempty"`    // a document has no timestamp
	EventTimes   mapping.TimeSpan `json:"event_times,omitzero"` // of @timestamp
	TimeForm     string           `json:"time_form,omitempty"`  // the mapping.Config.TimeForm of EventTimes
	Epochs       []EpochStart     `json:"epochs,omitempty"`     // below Next, ascending
	Omitted      Range            `json:"omitted,omitzero"`     // covers the records that have no document, or an abridged one
	Omission     mapping.Omission `json:"omission,omitzero"`    // of the records in Omitted
	Schemas      schemaid.Uses    `json:"schemas,omitzero"`     // the schemas that its records were decoded with
}

// state is a chunk's metadata about its documents. It is written in the same batch as the documents, so the two are
// consistent after any crash.
type state struct {
	extent
	Docs         int64           `json:"docs"`                    // exactly what the index counts
	Deleted      int64           `json:"deleted"`                 // documents deleted by compaction, as a measure of wasted space
	DeletedSince int64           `json:"deleted_since,omitempty"` // when the first document was deleted, in ms
	InputBytes   int64           `json:"input_bytes"`             // of keys, values and headers
	Learned      []mapping.Field `json:"learned,omitempty"`

	// Fields counts all documents that were ever added, so that deletes do not change scores.
	Fields map[string]mapping.FieldCount `json:"fields,omitempty"`
}

// checkpointKey is the internal value of the index that holds the state.
var checkpointKey = []byte("ck")

func newState(base int64) state {
	return state{extent: extent{Checkpoint: Checkpoint{Next: base, Epoch: -1, LastStable: base}, Low: base, MaxTimestamp: -1}}
}

func (s state) clone() state {
	s.Fields, s.Epochs = maps.Clone(s.Fields), slices.Clip(s.Epochs)
	return s
}

// advance records that a batch was indexed.
func (s *state) advance(b *Batch) {
	if n := len(s.Epochs); b.To > b.From && b.Epoch >= 0 && (n == 0 || s.Epochs[n-1].Epoch != b.Epoch) {
		s.Epochs = append(s.Epochs, EpochStart{b.Epoch, b.From})
	}
	s.omit(Range{max(b.Omitted.From, b.From), min(b.Omitted.End, b.To)}, mapping.Omission{})
	s.Schemas = s.Schemas.Union(b.Schemas)
	s.Checkpoint = Checkpoint{Next: b.To, Epoch: b.Epoch, LastStable: b.LastStable}
}

// omit records that the index lacks something of the records in r, which may be empty.
func (s *state) omit(r Range, lacks mapping.Omission) {
	if r.From >= r.End {
		return
	}
	if s.Omitted.From < s.Omitted.End {
		lacks = lacks.Union(s.Omission)
	}
	s.Omitted = s.Omitted.Cover(r)
	s.Omission = lacks
}

// cut records that everything from end on is deleted.
func (s *state) cut(end int64) {
	s.Next, s.Epoch = end, -1
	s.Omitted = Range{}.Cover(Range{s.Omitted.From, min(s.Omitted.End, end)})
	s.Epochs = slices.DeleteFunc(slices.Clone(s.Epochs), func(e EpochStart) bool { return e.From >= end })
	if n := len(s.Epochs); n > 0 {
		s.Epoch = s.Epochs[n-1].Epoch
	}
}

func (s *state) addTimestamp(ms int64) {
	switch {
	case ms == mapping.NoTimestamp:
		s.Untimed = true
	case s.MinTimestamp > s.MaxTimestamp:
		s.MinTimestamp, s.MaxTimestamp = ms, ms
	default:
		s.MinTimestamp, s.MaxTimestamp = min(s.MinTimestamp, ms), max(s.MaxTimestamp, ms)
	}
}

// encode adds a CRC to the state, because Bleve stores it in a file without checksums.
func (s state) encode() []byte {
	raw, err := json.Marshal(s)
	if err != nil {
		panic(err) // a struct of numbers, strings and maps of them
	}
	return append(binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(raw)), raw...)
}

// isState reports whether raw is the result of encode.
func isState(raw []byte) bool {
	return len(raw) > 4 && binary.BigEndian.Uint32(raw) == crc32.ChecksumIEEE(raw[4:])
}

func decodeState(raw []byte) (s state, err error) {
	if !isState(raw) {
		return s, errors.New("the checkpoint does not match its CRC")
	}
	return s, json.Unmarshal(raw[4:], &s)
}
