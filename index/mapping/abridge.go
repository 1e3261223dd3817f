package mapping

import (
	"slices"

	"github.com/chronik-stream/chronik/internal/base/jsonlex"
)

// A record that does not fit into the memory for indexing is indexed without its large values. A search is then incomplete
// only if it reads one of those fields, and its time range includes the record. So one long stack trace does not fail the
// alerts that count by level or service.

const (
	// abridgedValue is the size above which a value is left out, and abridgedRecord the size at which all further ones are.
	abridgedValue  = 4 << 10
	abridgedRecord = 64 << 10
	abridgedDepth  = 20
	// maxLeftOut bounds the paths in an Omission.
	maxLeftOut = 16
	// AnyPath stands for all fields of a record except its times.
	AnyPath = "*"
)

// Omission says what a chunk lacks of the records that it has indexed in part. The zero value says nothing, so any search
// may need them.
type Omission struct {
	Paths      []string `json:"paths"`
	Timestamps TimeSpan `json:"timestamps,omitzero"`
	EventTimes TimeSpan `json:"event_times,omitzero"`
}

// Union returns an Omission that covers both.
func (o Omission) Union(other Omission) Omission {
	if o.Paths == nil || other.Paths == nil {
		return Omission{}
	}
	paths := slices.Compact(slices.Sorted(slices.Values(slices.Concat(o.Paths, other.Paths))))
	if len(paths) > maxLeftOut {
		paths = []string{AnyPath}
	}
	return Omission{paths, o.Timestamps.union(other.Timestamps), o.EventTimes.union(other.EventTimes)}
}

func (s TimeSpan) union(other TimeSpan) TimeSpan {
	if !s.Known || !other.Known {
		return TimeSpan{}
	}
	return TimeSpan{true, min(s.Min, other.Min), max(s.Max, other.Max)}
}

// abridged is Mapping.Abridged for a topic that parses nothing.
func (r Record) abridged() Record {
	a := abridger{}
	if beginsObject(r.Value) && jsonlex.CheckObject(r.Value) == nil {
		a.object(r.Value, "", 0)
		r.Value = a.out
	} else if len(r.Value) > abridgedValue {
		r.Value = []byte{} // not a tombstone
		a.leaveOut(AnyPath)
	}
	if rest := (Record{Key: r.Key, Headers: r.Headers}); len(r.Headers) > maxLeftOut*16 || rest.cost() > recordByteCost*abridgedRecord {
		value, identified := r.IDHeader()
		r.Headers = nil
		if identified {
			r.Headers = []Header{{[]byte(IDHeader), value}}
		}
		if len(r.Key) > MaxKeyword {
			r.Key = []byte(KeyTerm(r.Key)) // which has the same term
		}
		a.leaveOut(AnyPath)
	}
	r.LeftOut = a.leftOut
	if len(r.LeftOut) == 0 || len(r.LeftOut) > maxLeftOut {
		r.LeftOut = []string{AnyPath}
	}
	return r
}

type abridger struct {
	out     []byte
	leftOut []string
}

func (a *abridger) leaveOut(path string) {
	if len(a.leftOut) <= maxLeftOut {
		a.leftOut = append(a.leftOut, path)
	}
}

// object copies the small members of a valid JSON object.
func (a *abridger) object(text []byte, prefix string, depth int) {
	a.out = append(a.out, '{')
	empty := len(a.out)
	s := jsonlex.New(text)
	for more := s.Open('{', '}'); more; more = s.Next('}') {
		key := s.Key()
		value := s.Value(0)
		if len(key) > maxPath {
			a.leaveOut(AnyPath)
			continue
		}
		path := prefix + string(jsonlex.Unescaped(key))
		small := len(value) <= abridgedValue
		room := len(a.out) < abridgedRecord || path == eventTimePath && len(a.out) < 2*abridgedRecord
		if !room || !small && (value[0] != '{' || depth == abridgedDepth) {
			a.leaveOut(path)
			continue
		}
		if len(a.out) > empty {
			a.out = append(a.out, ',')
		}
		a.out = append(append(append(a.out, '"'), key...), '"', ':')
		if small {
			a.out = append(a.out, value...)
		} else {
			a.object(value, path+".", depth+1)
		}
	}
	a.out = append(a.out, '}')
}
