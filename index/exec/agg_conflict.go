package exec

import (
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

// CheckTypes rejects a search over several topics that groups or counts distinct values of a field which is an address or a
// date in only some of them. One value would have a key of each type, each with a part of its count. Numbers, booleans
// and strings that spell them are joined, so they need no check.
func CheckTypes(plans []*Plan) error {
	type use struct {
		topic string
		*aggPlan
	}
	seen := map[string][]use{} // by path, one of each kind
	for _, p := range plans {
		for _, a := range groupings(p.program.aggs) {
			same := false
			for _, other := range seen[a.field.Path] {
				if keysConflict(a, other.aggPlan) {
					return dsl.Errorf(dsl.IllegalArgument, "aggregation [%s]: field [%s] is of type [%s] in topic [%s] and of type [%s] in topic "+
						"[%s]; map it in the same way in both, or search only one of them",
						a.named.Name, a.field.Path, a.shown, p.topic, other.shown, other.topic)
				}
				same = same || a.shown == other.shown && a.field == other.field
			}
			if !same {
				seen[a.field.Path] = append(seen[a.field.Path], use{p.topic, a})
			}
		}
	}
	return nil
}

// groupings lists the aggregations whose keys are the values of a field that the topic has.
func groupings(aggs []aggPlan) (all []*aggPlan) {
	for i := range aggs {
		a := &aggs[i]
		switch a.agg.(type) {
		case dsl.TermsAgg, dsl.CardinalityAgg:
			if a.shown != 0 {
				all = append(all, a)
			}
		}
		for _, source := range a.sources {
			all = append(all, groupings([]aggPlan{source.aggPlan})...)
		}
		all = append(all, groupings(a.subs)...)
	}
	return all
}

func keysConflict(a, b *aggPlan) bool {
	if a.field.Kind == mapping.Dynamic && b.field.Kind == mapping.Dynamic { // each value has its own type
		return false
	}
	return (a.shown == mapping.IP) != (b.shown == mapping.IP) || isDate(a.shown) != isDate(b.shown)
}
