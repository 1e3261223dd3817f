package exec

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/stats"
)

var errKey = errors.New("a hit's sort key is damaged")

// SortValues returns a hit's sort array: a string, int64, uint64, float64 or bool for each sort key, or nil if the
// record has no value. Passed as search_after, they select the hits after it.
func SortValues(s *dsl.Search, h *Hit) ([]any, error) {
	sorts := s.Sort
	if len(sorts) == 0 {
		sorts = []dsl.Sort{{Field: scoreKey, Desc: true}}
	}
	values := make([]any, len(sorts))
	rest := h.Key
	for i, given := range sorts {
		if len(rest) == 0 {
			return nil, errKey
		}
		class := rest[0]
		rest = rest[1:]
		if class != present {
			continue
		}
		v, n, err := sortValue(rest, given)
		if err != nil {
			return nil, err
		}
		values[i], rest = v, rest[n:]
	}
	return values, nil
}

// sortValue decodes a key part after its first byte, and returns its length.
func sortValue(part []byte, s dsl.Sort) (v any, n int, err error) {
	if s.Desc {
		part = slices.Clone(part)
		for i := range part {
			part[i] = ^part[i]
		}
	}
	const number = 1 + 8 + 2 + 1
	switch {
	case len(part) >= number && part[0] == 'n':
		value := stats.FromSortableBits(binary.BigEndian.Uint64(part[1:]))
		rest := int64(binary.BigEndian.Uint16(part[9:])) - 1<<15
		return numberValue(value, rest, part[number-1], s), number, nil
	case len(part) > 0 && (part[0] == 's' || part[0] == 'm'):
		return textValue(part)
	}
	return nil, 0, errKey
}

func numberValue(v float64, rest int64, kind byte, s dsl.Sort) any {
	switch k := mapping.Kind(kind); {
	case kind == scoreKind || k == mapping.Double:
		return v
	case kind == nanosKind:
		ms := math.Floor(v)
		t := time.UnixMilli(int64(ms)).Add(time.Duration((v-ms)*1e6) + time.Duration(rest)).UTC()
		switch nanos := t.UnixNano(); {
		case s.Format != "":
			return dsl.FormatTime(t, s.Format)
		case nanos >= leastNanos && t.Year() < 2262:
			return nanos
		}
		return dsl.FormatTime(t, "") // a number would not be read as that time
	case v > 1<<63 || v == 1<<63 && rest >= 0:
		return uint64(v) + uint64(rest)
	case v == 1<<63:
		return math.MaxInt64 + rest + 1
	case isDate(k) && s.Format != "":
		return dsl.FormatDate(int64(v)+rest, s.Format, time.UTC)
	}
	return int64(v) + rest
}

func textValue(part []byte) (any, int, error) {
	var text []byte
	for i := 1; i+1 < len(part); i++ {
		switch {
		case part[i] != 0:
			text = append(text, part[i])
			continue
		case part[i+1] == 0xff:
			text = append(text, 0)
			i++
			continue
		case i+2 < len(part):
			return mapping.Field{Kind: mapping.Kind(part[i+2])}.Value(text), i + 3, nil
		}
		break
	}
	return nil, 0, errKey
}

// retagged returns the key of a hit with tag at the start of each string that sorts in descending order.
func retagged(key []byte, sorts []dsl.Sort, tag byte) []byte {
	for at, i := 0, 0; i < len(sorts) && at < len(key); i++ {
		at++
		if key[at-1] != present {
			continue
		}
		_, n, err := sortValue(key[at:], sorts[i])
		if err != nil {
			break // SortValues reports it
		}
		if sorts[i].Desc && ^key[at] != 'n' {
			key = slices.Clone(key)
			key[at] = ^tag
		}
		at += n
	}
	return key
}
