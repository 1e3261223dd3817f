package ingest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index/schema"
)

// approximate returns the configs for a large mapping below feature level 6, which has no search.mapping. An unmapped
// field finds numbers, dates, addresses and words by their values, so it covers only the keywords, with the longest
// prefixes of their names that fit.
func (q *request) approximate(other, named, patterns []entry) (map[string]string, error) {
	// Short paths first, such as source.ip, because only some of the addresses can be named.
	slices.SortStableFunc(named, func(a, b entry) int { return strings.Count(a.name, ".") - strings.Count(b.name, ".") })
	keywords := slices.DeleteFunc(slices.Clone(named), func(e entry) bool { return e.kind != keywordKind || isKeyword(patterns, e.name) })
	for _, length := range []int{maxName, 48, 32, 24, 20, 16, 12, 10, 8, 7, 6, 5, 4, 3, 2, 1, 0} {
		prefixes := prefixPatterns(keywords, length)
		if len(formatEntries(prefixes)) > maxFieldsBytes {
			continue
		}
		all := slices.Concat(prefixes, patterns)
		kept := needed(named, all, true)
		fields := formatEntries(slices.Concat(other, kept, all))
		if len(kept) > maxNamed || len(fields) > maxFieldsBytes {
			continue
		}
		q.warning = "the mapping is large, and is exact only from feature level 6: unmapped fields may be taken for keywords, " +
			"and numbers and dates are recognized by their values"
		return map[string]string{schema.KeyFields: fields, schema.KeyMaxFields: "1000"}, nil
	}
	return nil, errLargeMapping
}

// prefixPatterns returns patterns that cover the fields with up to length characters of their names.
func prefixPatterns(fields []entry, length int) (patterns []entry) {
	var prefixes []string
	for _, e := range fields {
		prefixes = append(prefixes, fmt.Sprintf("%.*s", length, e.name))
	}
	slices.Sort(prefixes)
	for _, prefix := range slices.Compact(prefixes) {
		patterns = append(patterns, entry{prefix + "*", keywordKind})
	}
	return patterns
}
