package brute

import (
	"cmp"
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
)

// visible are the records that a search may find.
func (m *Model) visible(s *dsl.Search) (records []*Record) {
	for _, r := range m.Indexed {
		hidden := r.Offset < m.Starts[r.Partition] || s.Partitions != nil && !slices.Contains(s.Partitions, r.Partition)
		for _, m := range s.MaxOffset {
			hidden = hidden || m.Partition == r.Partition && r.Offset >= m.Offset
		}
		if !hidden {
			records = append(records, r)
		}
	}
	return records
}

// Hit is a record that the model found.
type Hit struct {
	*Record
	Score float64
}

// Hits are the records that a search finds, and those that its aggregations see.
func (m *Model) Hits(s *dsl.Search) (found []Hit, forAggs []*Record) {
	for _, r := range m.visible(s) {
		ok, score := m.Match(s.Query, r)
		if !ok || s.MinScore != nil && score < *s.MinScore {
			continue
		}
		forAggs = append(forAggs, r)
		if s.PostFilter != nil {
			if ok, _ := m.Match(s.PostFilter, r); !ok {
				continue
			}
		}
		found = append(found, Hit{r, score})
	}
	return found, forAggs
}

// Collapse keeps the first of sorted hits for each value of a field. Those without one are one group.
func Collapse(hits []Hit, field string) []Hit {
	seen := map[string]bool{}
	return slices.DeleteFunc(hits, func(h Hit) bool {
		key := append(h.keys(field), group{})[0].key
		again := seen[key]
		seen[key] = true
		return again
	})
}

// Compare compares hits by sort keys, and then by position.
func Compare(sorts []dsl.Sort, a, b Hit) int {
	for _, s := range sorts {
		if c := compareByOne(s, a, b); c != 0 {
			return c
		}
	}
	return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
}

func compareByOne(s dsl.Sort, a, b Hit) int {
	sign := 1
	if s.Desc {
		sign = -1
	}
	switch s.Field {
	case "_score":
		return sign * cmp.Compare(a.Score, b.Score)
	case "_offset", "_doc":
		return sign * cmp.Compare(a.Offset, b.Offset)
	}
	if isNumber(a.Kinds.Of(s.Field)) {
		return compareValues(s, a.field(s.Field).numbers, b.field(s.Field).numbers)
	}
	return compareValues(s, a.field(s.Field).terms, b.field(s.Field).terms)
}

func compareValues[T cmp.Ordered](s dsl.Sort, a, b []T) int {
	if len(a) == 0 || len(b) == 0 {
		c := cmp.Compare(min(len(b), 1), min(len(a), 1)) // the one that has a value comes first
		if s.MissingFirst {
			return -c
		}
		return c
	}
	if s.Desc {
		return cmp.Compare(slices.Max(b), slices.Max(a))
	}
	return cmp.Compare(slices.Min(a), slices.Min(b))
}
