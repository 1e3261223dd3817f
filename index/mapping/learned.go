package mapping

import (
	"slices"
	"strings"
)

// A learned field is a JSON path or a header that a chunk has indexed without the config naming it. The Kind of a
// learned path only summarizes its values, for _mapping and for error messages. It has no effect on the index, unless it
// is declared.

// learnedField returns the learned field of a path with values of one kind, as appendLeafTerm returns it.
func learnedField(path string, kind Kind) Field {
	f := Field{Path: path, Kind: kind, Analyzer: DefaultAnalyzer}
	if kind == 0 {
		f.Kind, f.Mixed = Keyword, true
	}
	return f
}

// IsLearnedString reports whether f is a learned path whose values are mostly strings.
func (f Field) IsLearnedString() bool { return f.learned() && f.Kind == Keyword }

// kindRanks decides which Kind represents values of several kinds, so that a "-" among numbers does not make them text.
var kindRanks = [len(kindNames)]int{Boolean: 1, Keyword: 2, Date: 3, Long: 4, Double: 5}

// join summarizes the values of two learned fields with one path.
func join(a, b Field) Field {
	if a.Kind.rank() < b.Kind.rank() {
		a, b = b, a
	}
	a.Mixed = a.Mixed || b.Mixed || a.Kind != b.Kind && b.Kind != Long
	return a
}

func (k Kind) rank() int {
	if int(k) >= len(kindRanks) { // from a peer
		return 0
	}
	return kindRanks[k]
}

// Union returns the learned fields of both lists, which are sorted by path. The result may be one of them.
func Union(a, b []Field) []Field {
	switch {
	case len(a) == 0:
		return b
	case len(b) == 0 || slices.Equal(a, b):
		return a
	}
	all := make([]Field, 0, max(len(a), len(b)))
	for len(a) > 0 && len(b) > 0 {
		switch c := byPath(a[0], b[0]); {
		case c < 0:
			all, a = append(all, a[0]), a[1:]
		case c > 0:
			all, b = append(all, b[0]), b[1:]
		default:
			all, a, b = append(all, join(a[0], b[0])), a[1:], b[1:]
		}
	}
	return append(append(all, a...), b...)
}

// Uncertain returns learned fields of a chunk with another mapping. Its config may have declared their Kind, so there
// may be values of any other.
func Uncertain(learned []Field) []Field {
	learned = slices.DeleteFunc(slices.Clone(learned), func(f Field) bool { return f.Path == eventTimePath })
	for i := range learned {
		if f := &learned[i]; !f.isKey() {
			f.Analyzer, f.Mixed = DefaultAnalyzer, true
		}
	}
	return learned
}

// isReserved reports whether a JSON path cannot be queried, because its name means something else.
func isReserved(path string) bool {
	return path == "" || path[0] == '_' &&
		(path == ValueField || slices.Contains(reservedPaths, path) || strings.HasPrefix(path, HeaderPrefix))
}

// Coverage specifies for which of a chunk's documents the index has a field's values. The other values are only in the
// records.
type Coverage uint8

const (
	Indexed    Coverage = iota
	Overflowed          // the index has none, and only documents with OverflowTerm can have any
	Unindexed           // the index has none
)

// Coverage returns what a chunk made by m has of f. m has that chunk's learned fields.
//
// A chunk never learns a field after it has left a value of it out, so a learned field is complete.
func (m *Mapping) Coverage(f Field) Coverage {
	known, listed := m.byPath[f.Path]
	switch _, words := f.ValuesField(); {
	case f.View == eventView:
		if known != f {
			return Unindexed
		}
	case f.Kind == Dynamic || words || f.View == declaredView:
		alike := known.learned() && known.Analyzer != mappedMark
		if f.View == declaredView {
			alike = known == f.asLearned()
		}
		if !m.config.Dynamic || listed && !alike && f.View != belowView {
			return Unindexed
		}
		if !listed || f.View == belowView {
			return Overflowed
		}
	case f.IsHeader() && !listed:
		return Overflowed
	}
	return Indexed
}
