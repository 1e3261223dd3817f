package ingest

import (
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	// defaultFields is the default of search.fields.
	defaultFields = "_value:text,*"
	// maxNamed is how many fields search.fields gets by name. Each takes memory in the index of every partition, whether
	// or not a record has it.
	maxNamed = 500
	// maxFieldsBytes keeps search.fields within the 32,767 bytes that Kafka clients can read of a config.
	maxFieldsBytes = 30_000
)

// merged returns the entries of several mappings. A later entry replaces an earlier one with its name.
func merged(lists ...string) (all []entry) {
	at := map[string]int{}
	for _, list := range lists {
		for _, e := range parseEntries(list) {
			key := e.name
			if e.kind == "" { // the * that indexes all fields is not the pattern *
				key = ""
			}
			if i, known := at[key]; known {
				all[i] = e
			} else {
				at[key], all = len(all), append(all, e)
			}
		}
	}
	return all
}

// searchConfigs returns the topic configs that apply some entries.
func searchConfigs(entries []entry) (map[string]string, error) {
	var named, patterns, other []entry
	for _, e := range entries {
		switch {
		case e.isPattern() && e.kind != "":
			patterns = append(patterns, e)
		case e.kind == "" || strings.Contains(e.kind, "(") && numericTypeOf(e.kind) == "" || e.name == mapping.ValueField:
			other = append(other, e)
		default:
			named = append(named, e)
		}
	}
	for len(patterns) > 0 && patterns[len(patterns)-1].kind == textKind { // that is the default
		patterns = patterns[:len(patterns)-1]
	}
	fields := formatEntries(slices.Concat(other, needed(named, patterns), patterns))
	isLarge := len(named) > maxNamed || len(fields) > maxFieldsBytes
	var declared []entry
	for _, e := range named {
		isDeclared := e.name != "@timestamp" && (isLarge || e.kind == bothKind)
		e.kind = strings.Replace(e.kind, bothKind, textKind, 1)
		if isDeclared {
			declared = append(declared, e)
		} else {
			other = append(other, e)
		}
	}
	configs := map[string]string{mapping.KeyFields: formatEntries(slices.Concat(other, patterns))}
	switch {
	case len(configs[mapping.KeyFields]) > maxFieldsBytes:
		return nil, errLargeMapping
	case len(declared) > maxEntries: // each PUT _mapping adds to the stored fields
		return nil, badMapping("a mapping may have %d fields: remove unused ones", maxEntries)
	case isLarge:
		configs[mapping.KeyMaxFields] = "1000"
	}
	if declared != nil {
		configs[config.SearchMapping] = config.PackMapping(formatEntries(declared))
	}
	return configs, nil
}

var errLargeMapping = badMapping("the mapping has too many aliases, analyzers or dynamic templates: remove unused fields")

// needed returns the fields that search.fields would have to name.
func needed(named, patterns []entry) (kept []entry) {
	for _, e := range named {
		isText := e.kind == textKind || e.kind == bothKind
		switch {
		case isText && isKeyword(patterns, e.name):
			kept = append(kept, entry{e.name, textKind})
		case e.kind != bothKind:
			kept = append(kept, e)
		}
	}
	return kept
}

func isKeyword(patterns []entry, name string) bool {
	i := slices.IndexFunc(patterns, func(p entry) bool { return mapping.RuleMatches(p.name, name) })
	return i >= 0 && strings.HasPrefix(patterns[i].kind, keywordKind)
}

// putMapping adds fields to the search.fields of a topic. As in Elasticsearch, the type of a field cannot change.
func (h *handler) putMapping(ctx context.Context, q *request) (reply, error) {
	changer, err := h.changer(q, "write_index_only", "include_type_name")
	if err != nil {
		return reply{}, err
	}
	if err := changer.SetTopicConfigs(ctx, q.index, nil, nil); err != nil {
		return reply{}, err
	}
	r := &reading{}
	if err := r.readMapping(q, q.body); err != nil {
		return reply{}, err
	}
	q.warnOfIgnored(r)
	// A round changes nothing if a concurrent request was committed first. The next round builds on that one.
	for written := ""; ; {
		if err := h.Meta.CatchUp(ctx); err != nil {
			return reply{}, unavailable("the mapping cannot be changed now: %v", err)
		}
		t, ok := h.Meta.Image().Topic(q.who.Tenant, q.index)
		if !ok {
			return reply{}, noIndex(q.index, "")
		}
		configs, err := q.changedConfigs(t, r.fields)
		if err != nil {
			return reply{}, err
		}
		current := map[string]string{mapping.KeyFields: t.Config[mapping.KeyFields]}
		if configs[config.SearchMapping] != "" {
			current[config.SearchMapping] = t.Config[config.SearchMapping]
		}
		if configs == nil || written == mappingIn(current) {
			return q.putMeta(ctx, changer, t, r.meta)
		}
		if err := changer.SetTopicConfigs(ctx, q.index, configs, current); err != nil {
			return reply{}, err
		}
		written = mappingIn(configs)
	}
}

// putMeta replaces the _meta of a topic's mapping, unless meta is empty, and acknowledges the request.
func (q *request) putMeta(ctx context.Context, changer topicChanger, t *raftmeta.Topic, meta string) (reply, error) {
	if meta != "" && meta != t.Config[config.SearchMappingMeta] {
		if err := changer.SetTopicConfigs(ctx, t.Name, map[string]string{config.SearchMappingMeta: meta}, nil); err != nil {
			return reply{}, err
		}
	}
	return q.respond(object{"acknowledged": true})
}

// declaredIn returns the entries in search.mapping, with the type that keeps a text there.
func declaredIn(configs map[string]string) (string, error) {
	declared, err := config.UnpackMapping(configs[config.SearchMapping])
	return strings.ReplaceAll(declared, ":"+textKind, ":"+bothKind), err
}

// mappingIn returns a text that is equal for configs with the same mapping. It is never empty.
func mappingIn(configs map[string]string) string {
	return configs[mapping.KeyFields] + " " + configs[config.SearchMapping]
}

func (q *request) changedConfigs(t *raftmeta.Topic, fields string) (map[string]string, error) {
	current, set := t.Config[mapping.KeyFields]
	if !set {
		current = defaultFields
	}
	stored := mappingIn(map[string]string{mapping.KeyFields: current, config.SearchMapping: t.Config[config.SearchMapping]})
	declared, err := declaredIn(t.Config)
	if err != nil {
		return nil, err
	}
	current = formatEntries(merged(current, declared, current))
	has := map[string]string{}
	for _, e := range parseEntries(current) {
		has[e.name] = e.kind
	}
	for _, e := range parseEntries(fields) {
		if err := checkAddition(has, e); err != nil {
			return nil, err
		}
	}
	configs, err := searchConfigs(merged(current, fields, current))
	if mappingIn(configs) == stored {
		return nil, nil
	}
	return configs, err
}

// checkAddition rejects an entry that would have no effect, because the entries that a topic has say something else.
func checkAddition(has map[string]string, e entry) error {
	for parent, _, below := strings.CutLast(e.name, "."); below && !e.isPattern(); parent, _, below = strings.CutLast(parent, ".") {
		if has[parent] == mapping.DisabledKind && has[e.name] == "" {
			return invalid("[%s] cannot be mapped, because [%s] is not searched; change search.fields of the topic instead", e.name, parent)
		}
	}
	was, next := describeKind(has[e.name]), describeKind(e.kind)
	was.Fields, next.Fields = nil, nil
	// A topic that was created below feature level 7 has plainer types for these.
	plain, _, _ := strings.Cut(e.kind, "(")
	stored := numericTypeOf(e.kind) != "" && has[e.name] == plain || has[e.name] == keywordKind && (next.Type == "version" || next.Value != nil)
	if was.Type == "" || e.isPattern() || stored || reflect.DeepEqual(was, next) {
		return nil
	}
	from, to := was.Type, next.Type
	if from == to { // an option differs
		from, to = has[e.name], e.kind
	}
	return invalid("mapper [%s] cannot be changed from type [%s] to [%s]; change search.fields of the topic instead", e.name, from, to)
}
