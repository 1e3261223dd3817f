package exec

import (
	"math"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

// Limits bounds what one search may cost a chunk. An error names the limit by its setting's name.
type Limits struct {
	MaxExpansions int // search.max.expansions: terms that one prefix, wildcard, regexp, fuzzy or range expands to
	MaxLeaves     int // search.max.leaf.terms: terms read for all of a search, per chunk
	MaxDictionary int // search.max.leading.wildcard.terms: terms that a pattern without a fixed prefix may scan
	MaxBuckets    int // search.max.buckets: per response

	// A part drops buckets of terms beyond TermBytes, or beyond 3 MiB if that is 0; see Partial.Trim. With AllTerms it drops none.
	// Candidates then restricts it to those of a Doubt.
	TermBytes  int64
	AllTerms   bool
	Candidates map[string][]string

	// Memory accounts for what a plan, a decoded Partial, a highlight or a result allocates; nil means no limit. A run
	// uses Chunk.Memory instead. Its error is returned unchanged.
	Memory *budget.Meter
}

// DefaultLimits returns the documented defaults.
func DefaultLimits() Limits {
	return Limits{MaxExpansions: 1024, MaxLeaves: 8192, MaxDictionary: math.MaxInt32, MaxBuckets: 65_535}
}
