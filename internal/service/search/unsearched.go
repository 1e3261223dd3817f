package search

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/config"
)

// explainGaps adds what the metadata shows a search to have left out.
func (n *Node) explainGaps(ctx context.Context, r index.Request, a *index.Answer) {
	n.explainUnsearched(r, a)
	n.explainTransactions(ctx, r.Who.Tenant, a)
}

// explainUnsearched warns of the topics that a search names or matches, but that have no index. A Kafka producer creates such
// topics. The pattern * means all searchable topics, so it gets only a hint, and only if it has found nothing.
func (n *Node) explainUnsearched(r index.Request, a *index.Answer) {
	patterns := r.Topics
	if len(a.Search.Options.Indices) > 0 {
		patterns = a.Search.Options.Indices
	}
	if a.Search.Options.IgnoreUnavailable || slices.ContainsFunc(patterns, isPattern) { // otherwise a name would have failed
		if names := n.unsearchable(r.Who, func(topic string) bool { return selects(patterns, topic) }); len(names) > 0 {
			a.Warnings = append(a.Warnings, fmt.Sprintf("the search leaves out topics that are not searchable: %.200s. Set their search.enable=true, "+
				"or exclude them, as in %.200s,-%s", strings.Join(names, ", "), strings.Join(patterns, ","), names[0]))
		}
	}
	all := len(patterns) == 0 || (len(patterns) == 1 && (patterns[0] == "*" || patterns[0] == "_all"))
	if all && a.Counted && a.Total == 0 {
		if names := n.unsearchable(r.Who, func(string) bool { return true }); len(names) > 0 {
			a.Hints = append(a.Hints, fmt.Sprintf("these topics are not searchable, and were left out: %.200s", strings.Join(names, ", ")))
		}
	}
}

// unsearchable returns the sorted names of the selected topics that have no index, as far as who may read them.
func (n *Node) unsearchable(who index.Principal, selected func(topic string) bool) (names []string) {
	for t := range n.o.Meta.Image().Topics(who.Tenant) {
		if selected(t.Name) && !config.Searchable(t.Config) && (others{n}).MayInclude(who, t.Name) {
			names = append(names, t.Name)
		}
	}
	slices.Sort(names)
	return names
}

func isPattern(name string) bool {
	return strings.Contains(name, "*") && name != "*" && !strings.HasPrefix(name, "-")
}

// selects reports whether a pattern matches a topic, and no later exclusion does.
func selects(patterns []string, topic string) (selected bool) {
	for _, pattern := range patterns {
		if excluded, is := strings.CutPrefix(pattern, "-"); is {
			selected = selected && !mapping.Matches(excluded, topic)
		} else {
			selected = selected || pattern != "*" && mapping.Matches(pattern, topic)
		}
	}
	return selected
}
