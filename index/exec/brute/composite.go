package brute

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/chronik-stream/chronik/index/dsl"
)

// compositeKeys returns the bucket of r, if it has one. The sources are terms of fields with at most one value.
func (r *Record) compositeKeys(sources []dsl.CompositeSource) []group {
	var g group
	for _, source := range sources {
		part := append(r.keys(source.Agg.(dsl.TermsAgg).Field), group{})[0]
		if part.key == "" && !source.MissingBucket {
			return nil
		}
		g.key, g.parts = g.key+cmp.Or(part.key, "<nil>")+";", append(g.parts, part)
	}
	return []group{g}
}

// compositePage returns the first groups after a.After.
func compositePage(a dsl.CompositeAgg, groups []group) []group {
	compare := func(x, y group) int {
		for i, source := range a.Sources {
			p, q := x.parts[i], y.parts[i]
			if source.Desc {
				p, q = q, p
			}
			if c := cmp.Or(cmp.Compare(oneIf(p.key != ""), oneIf(q.key != "")), compareKeys(p, q)); c != 0 {
				return c
			}
		}
		return 0
	}
	var after group
	for _, v := range a.After {
		var part group
		switch v.Kind {
		case dsl.String:
			part.key = fmt.Sprintf("%q", v.Text)
		case dsl.Number:
			part.key = v.Text
			part.number, _ = strconv.ParseFloat(v.Text, 64) // the parser has checked it
		}
		after.parts = append(after.parts, part)
	}
	groups = slices.DeleteFunc(groups, func(g group) bool { return a.After != nil && compare(g, after) <= 0 })
	slices.SortFunc(groups, compare)
	return groups[:min(len(groups), a.Size)]
}
