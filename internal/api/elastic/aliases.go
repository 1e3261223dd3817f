package elastic

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

// aliasLister is a Searcher that has aliases.
type aliasLister interface {
	Aliases(ctx context.Context, who index.Principal, pattern string) []index.AliasOf
}

// listedAlias is an alias of an index.
type listedAlias struct {
	alias, index, write string
}

// aliasCost is the memory of a listedAlias in a response.
const aliasCost = 1024

// listAliases returns the stored aliases that match a list of patterns, of which an empty one matches all. It adds those of topics: a topic
// that was created with a rollover alias has the name of that alias.
func (h *handler) listAliases(ctx context.Context, q *request, patterns string, topics []*index.Topic) (list []listedAlias, _ error) {
	if patterns == "" || patterns == "_all" {
		patterns = "*"
	}
	each := strings.Split(patterns, ",")
	matches := func(name string) bool {
		return slices.ContainsFunc(each, func(pattern string) bool { return mapping.Matches(pattern, name) })
	}
	for _, t := range topics {
		if t.Index != "" && matches(t.Name) {
			list = append(list, listedAlias{t.Name, t.Index, "true"})
		}
	}
	if lister, ok := h.Searcher.(aliasLister); ok {
		for _, a := range lister.Aliases(ctx, q.who, "*") {
			if matches(a.Alias) {
				list = append(list, listedAlias{a.Alias, a.Topic.Name, a.Write})
			}
		}
	}
	return list, q.memory.Add(aliasCost * int64(len(list)))
}

// aliasesByIndex returns the member "aliases" of each index that has some.
func aliasesByIndex(list []listedAlias) map[string]map[string]any {
	byIndex := map[string]map[string]any{}
	for _, a := range list {
		if byIndex[a.index] == nil {
			byIndex[a.index] = map[string]any{}
		}
		byIndex[a.index][a.alias] = struct{}{}
		if a.write != "" {
			byIndex[a.index][a.alias] = map[string]bool{"is_write_index": a.write == "true"}
		}
	}
	return byIndex
}

func topicsOf(statuses []index.TopicStatus) (topics []*index.Topic) {
	for _, s := range statuses {
		topics = append(topics, s.Topic)
	}
	return topics
}

// aliases lists the aliases in the path by index.
func (h *handler) aliases(ctx context.Context, q *request) (reply, error) {
	statuses, err := h.topics(ctx, q)
	topics := topicsOf(statuses)
	if t, ok := h.described(ctx, q, q.id); ok && len(q.topics) == 0 { // a shipper may not read it
		topics, err = slices.DeleteFunc([]*index.Topic{t}, func(t *index.Topic) bool { return t == nil }), nil
	}
	if err != nil {
		return reply{}, err
	}
	list, err := h.listAliases(ctx, q, q.id, topics)
	if len(q.topics) > 0 {
		list = slices.DeleteFunc(list, func(a listedAlias) bool {
			return !slices.ContainsFunc(topics, func(t *index.Topic) bool { return t.Name == a.index || t.Index == a.index })
		})
	}
	named := q.id != "" && q.id != "_all" && !strings.Contains(q.id, "*")
	if len(list) == 0 && (named || q.method == http.MethodHead) {
		missing := map[string]any{"error": "alias [" + q.id + "] missing", "status": http.StatusNotFound}
		return reply{status: http.StatusNotFound, body: marshal(missing)}, err
	}
	out := map[string]any{}
	for name, aliases := range aliasesByIndex(list) {
		out[name] = map[string]any{"aliases": aliases}
	}
	for _, t := range topics {
		if !named && out[t.Name] == nil && out[t.Index] == nil {
			out[t.Name] = map[string]any{"aliases": struct{}{}}
		}
	}
	return reply{status: http.StatusOK, body: marshal(out)}, err
}

func (h *handler) catAliases(ctx context.Context, q *request) (reply, error) {
	statuses, err := h.catTopics(ctx, q)
	if err != nil {
		return reply{}, err
	}
	list, err := h.listAliases(ctx, q, q.id, topicsOf(statuses))
	table := newCatTable("alias index filter routing.index routing.search is_write_index")
	for _, a := range list {
		table.add(a.alias, a.index, "-", "-", "-", cmp.Or(a.write, "-"))
	}
	return table.reply(q, err)
}

// resolveIndex lists the indices and the aliases that the path names.
func (h *handler) resolveIndex(ctx context.Context, q *request) (reply, error) {
	options, err := q.options()
	if err != nil {
		return reply{}, err
	}
	statuses, err := h.Searcher.Topics(ctx, q.who, q.topics, dsl.Options{IgnoreUnavailable: options.Options.IgnoreUnavailable})
	if err != nil {
		return reply{}, err
	}
	all, err := h.listAliases(ctx, q, "", nil)
	named := func(name string) bool {
		return slices.ContainsFunc(q.topics, func(pattern string) bool { return pattern == "_all" || mapping.Matches(pattern, name) })
	}
	type entry struct {
		Name       string   `json:"name"`
		Aliases    []string `json:"aliases,omitempty"`
		Indices    []string `json:"indices,omitempty"`
		Attributes []string `json:"attributes,omitempty"`
	}
	indices, aliases, ofIndex := []entry{}, []entry{}, map[string][]string{}
	for _, a := range all { // by alias
		ofIndex[a.index] = append(ofIndex[a.index], a.alias)
		if !named(a.alias) {
			continue
		}
		if len(aliases) == 0 || aliases[len(aliases)-1].Name != a.alias {
			aliases = append(aliases, entry{Name: a.alias})
		}
		last := &aliases[len(aliases)-1]
		last.Indices = append(last.Indices, a.index)
	}
	for _, t := range topicsOf(statuses) {
		if named(t.Name) || t.Index != "" && named(t.Index) {
			indices = append(indices, entry{Name: t.Name, Aliases: ofIndex[t.Name], Attributes: []string{"open"}})
		}
	}
	return reply{status: http.StatusOK, body: marshal(map[string]any{"indices": indices, "aliases": aliases, "data_streams": []entry{}})}, err
}
