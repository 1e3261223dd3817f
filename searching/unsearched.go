package searching

import (
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/schema"
	"github.com/chronik-stream/chronik/internal/config"
)

// unsearched warns of the topics that a search names or matches, but that have no index. A Kafka producer creates such
// topics. The pattern * means all searchable topics, so it gets no warning.
func (n *Node) unsearched(r index.Request, a *index.Answer) (warnings []string) {
	patterns := r.Topics
	if len(a.Search.Options.Indices) > 0 {
		patterns = a.Search.Options.Indices
	}
	if !a.Search.Options.IgnoreUnavailable && !slices.ContainsFunc(patterns, isPattern) { // a name would have failed
		return nil
	}
	var names []string
	for t := range n.o.Meta.Image().Topics(r.Who.Tenant) {
		if selects(patterns, t.Name) && !config.Searchable(t.Config) && (others{n}).MayInclude(r.Who, t.Name) {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return []string{fmt.Sprintf("the search leaves out topics that are not searchable: %.200s. Set their search.enable=true, "+
		"or exclude them, as in %.200s,-%s", strings.Join(names, ", "), strings.Join(patterns, ","), names[0])}
}

func isPattern(name string) bool {
	return strings.Contains(name, "*") && name != "*" && !strings.HasPrefix(name, "-")
}

// selects reports whether a pattern matches a topic, and no later exclusion does.
func selects(patterns []string, topic string) (selected bool) {
	for _, pattern := range patterns {
		if excluded, is := strings.CutPrefix(pattern, "-"); is {
			selected = selected && !schema.Matches(excluded, topic)
		} else {
			selected = selected || pattern != "*" && schema.Matches(pattern, topic)
		}
	}
	return selected
}
