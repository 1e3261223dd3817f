package index

import (
	"context"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index/dsl"
)

// AliasOf is an alias of one topic.
type AliasOf struct {
	Alias string
	Topic *Topic
	Write string // is_write_index: "true", "false" or empty
}

// aliasingCluster is a Cluster that has aliases.
type aliasingCluster interface {
	// Aliases returns the searchable topics of the aliases that match a pattern, sorted by alias and topic.
	Aliases(tenant, pattern string) []AliasOf
}

// resolveAliases returns the topics that who may read of the aliases that match a pattern. For who, an alias without any does not exist.
func (s *Searcher) resolveAliases(who Principal, pattern string) []AliasOf {
	cluster, ok := s.o.Cluster.(aliasingCluster)
	if !ok || strings.HasPrefix(pattern, `"`) {
		return nil
	}
	return slices.DeleteFunc(cluster.Aliases(who.Tenant, pattern), func(a AliasOf) bool { return !s.mayInclude(who, a.Topic.Name) })
}

// topicsIn returns the topics of list as they are in all, which may be older or newer.
func topicsIn(all []*Topic, list []AliasOf) (topics []*Topic) {
	for _, a := range list {
		if t := withName(all, a.Topic.Name); t != nil {
			topics = append(topics, t)
		}
	}
	return topics
}

// OneTopic returns the topic that an alias or the name of an index stands for, or else the name itself. An alias of several topics is an error.
func (s *Searcher) OneTopic(ctx context.Context, who Principal, name string) (string, error) {
	if strings.Contains(name, "*") {
		return name, nil
	}
	s.expect(ctx, who, name)
	switch list := s.resolveAliases(who, name); len(list) {
	case 0:
		all := s.o.Cluster.Topics(who.Tenant)
		if s.o.Cluster.Exists(who.Tenant, name) {
			return name, nil
		}
		if at := slices.IndexFunc(all, func(t *Topic) bool { return t.Index == name && s.mayInclude(who, t.Name) }); name != "" && at >= 0 {
			return all[at].Name, nil
		}
		return name, nil
	case 1:
		return list[0].Topic.Name, nil
	}
	return "", dsl.Errorf(dsl.IllegalArgument, "alias [%s] has more than one index, so it cannot name a single document: name the index", name)
}
