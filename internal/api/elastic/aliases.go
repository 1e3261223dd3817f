package elastic

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/service/alias"
)

// aliasLister is a Searcher that has aliases.
type aliasLister interface {
	Aliases(ctx context.Context, who index.Principal, pattern string) []index.AliasOf
}

// listedAlias is an alias of an index.
type listedAlias struct {
	alias, write string
	topic        *index.Topic
}

// indexName is the name under which a topic's aliases are listed. A topic that was created with a rollover alias has the name of
// that alias, and another one as an index.
func indexName(t *index.Topic) string { return cmp.Or(t.Index, t.Name) }

// aliasCost is the memory of a listedAlias in a response.
const aliasCost = 1024

// listAliases returns the aliases that a list of names, patterns and exclusions selects, of which an empty one selects all. They are
// the stored ones, and the rollover aliases of topics.
func (h *handler) listAliases(ctx context.Context, q *request, names []string, topics []*index.Topic) (list []listedAlias, _ error) {
	if most := q.settings.Request.MaxFields; len(names) > most {
		return nil, dsl.Errorf(dsl.IllegalArgument, "a path may name %d aliases [search.max.request.fields]", most)
	}
	for _, t := range topics {
		if t.Index != "" {
			list = append(list, listedAlias{t.Name, "true", t})
		}
	}
	if lister, ok := h.Searcher.(aliasLister); ok {
		for _, a := range lister.Aliases(ctx, q.who, "*") {
			list = append(list, listedAlias{a.Alias, a.Write, a.Topic})
		}
	}
	list = slices.DeleteFunc(list, func(a listedAlias) bool { return len(names) > 0 && !alias.Selects(names, a.alias) })
	return list, q.memory.Add(aliasCost * int64(len(list)))
}

// aliasNames returns the list of aliases in the path.
func (q *request) aliasNames() []string {
	return strings.FieldsFunc(q.id, func(c rune) bool { return c == ',' })
}

// missingAliases returns the names that a request asks for without a pattern, and that are not in its result. As in Elasticsearch, a
// name that begins with '-' is an exclusion only after a pattern.
func missingAliases(names []string, list []listedAlias) (missing []string) {
	found, afterPattern := map[string]bool{}, false
	for _, a := range list {
		found[a.alias] = true
	}
	for i, name := range names {
		afterPattern = afterPattern || alias.IsPattern(name)
		if !found[name] && !alias.IsPattern(name) && !(afterPattern && name[0] == '-') && alias.Selects(names[i:], name) {
			missing = append(missing, name)
		}
	}
	slices.Sort(missing)
	return slices.Compact(missing)
}

// aliasesByIndex returns the member "aliases" of each index that has some.
func aliasesByIndex(list []listedAlias) map[string]map[string]any {
	byIndex := map[string]map[string]any{}
	for _, a := range list {
		name := indexName(a.topic)
		if byIndex[name] == nil {
			byIndex[name] = map[string]any{}
		}
		byIndex[name][a.alias] = struct{}{}
		if a.write != "" {
			byIndex[name][a.alias] = map[string]bool{"is_write_index": a.write == "true"}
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

// aliases lists the aliases in the path by index. Only a path without aliases also lists the indices that have none.
func (h *handler) aliases(ctx context.Context, q *request) (reply, error) {
	statuses, err := h.topics(ctx, q)
	topics := topicsOf(statuses)
	if t, ok := h.described(ctx, q, q.id); ok && len(q.topics) == 0 { // a shipper may not read it
		topics, err = slices.DeleteFunc([]*index.Topic{t}, func(t *index.Topic) bool { return t == nil }), nil
	}
	if err != nil {
		return reply{}, err
	}
	names := q.aliasNames()
	list, err := h.listAliases(ctx, q, names, topics)
	if err != nil {
		return reply{}, err
	}
	if len(q.topics) > 0 {
		list = slices.DeleteFunc(list, func(a listedAlias) bool {
			return !slices.ContainsFunc(topics, func(t *index.Topic) bool { return t.Name == a.topic.Name })
		})
	}
	out, status := map[string]any{}, http.StatusOK
	if len(names) == 0 {
		for _, t := range topics {
			out[indexName(t)] = map[string]any{"aliases": struct{}{}}
		}
	}
	for name, aliases := range aliasesByIndex(list) {
		out[name] = map[string]any{"aliases": aliases}
	}
	if missing := missingAliases(names, list); len(missing) > 0 || len(list) == 0 && q.method == http.MethodHead {
		noun := "alias"
		if len(missing) > 1 {
			noun = "aliases"
		}
		status = http.StatusNotFound
		out["error"], out["status"] = noun+" ["+strings.Join(missing, ",")+"] missing", status
	}
	return reply{status: status, body: marshal(out)}, nil
}

func (h *handler) catAliases(ctx context.Context, q *request) (reply, error) {
	statuses, err := h.catTopics(ctx, q)
	if err != nil {
		return reply{}, err
	}
	list, err := h.listAliases(ctx, q, q.aliasNames(), topicsOf(statuses))
	table := newCatTable("alias index filter routing.index routing.search is_write_index")
	for _, a := range list {
		table.add(a.alias, indexName(a.topic), "-", "-", "-", cmp.Or(a.write, "-"))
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
	all, err := h.listAliases(ctx, q, nil, nil)
	type entry struct {
		Name       string   `json:"name"`
		Aliases    []string `json:"aliases,omitempty"`
		Indices    []string `json:"indices,omitempty"`
		Attributes []string `json:"attributes,omitempty"`
	}
	indices, aliases, ofIndex := []entry{}, []entry{}, map[string][]string{}
	for _, a := range all { // by alias
		ofIndex[a.topic.Name] = append(ofIndex[a.topic.Name], a.alias)
		if !alias.Selects(q.topics, a.alias) {
			continue
		}
		if len(aliases) == 0 || aliases[len(aliases)-1].Name != a.alias {
			aliases = append(aliases, entry{Name: a.alias})
		}
		last := &aliases[len(aliases)-1]
		last.Indices = append(last.Indices, a.topic.Name)
	}
	for _, t := range topicsOf(statuses) {
		if alias.Selects(q.topics, t.Name, t.Index) {
			indices = append(indices, entry{Name: t.Name, Aliases: ofIndex[t.Name], Attributes: []string{"open"}})
		}
	}
	return reply{status: http.StatusOK, body: marshal(map[string]any{"indices": indices, "aliases": aliases, "data_streams": []entry{}})}, err
}
