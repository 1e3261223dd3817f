package ingest

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/jsonlex"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/raftmeta"
)

// An index setting is applied, or rejected if it would change a result or reject a write. The others tune Elasticsearch, and are
// ignored with a warning.

const policySetting = "lifecycle.name"

// fixedSettings has the only value that some settings may have.
var fixedSettings = map[string]string{
	"blocks.read": "false", "blocks.write": "false", "blocks.read_only": "false", "blocks.read_only_allow_delete": "false",
	"blocks.metadata": "false", "hidden": "false", "mapping.coerce": "true", "mapping.ignore_malformed": "true",
	"lifecycle.parse_origination_date": "false", "lifecycle.origination_date": "-1", "similarity.default.type": "BM25",
}

// setting reads one setting, whose name lacks the prefix "index.".
func (r *reading) setting(name string, value []byte) (err error) {
	text := string(jsonlex.Scalar(value))
	switch {
	case strings.HasPrefix(name, "analysis.analyzer."):
		return r.customAnalyzer(name)
	case value[0] == '{':
		return errNested
	case fixedSettings[name] != "":
		return only(name, value, fixedSettings[name])
	case name == "mode" && text == "time_series", name == "mapping.source.mode" && strings.EqualFold(text, "disabled"):
		return invalid("[%s] cannot be %s: remove the setting", name, text)
	case name == "query.default_field" && !meansAllFields(string(value)):
		return invalid("[%s] is not supported, because a query without a field searches all fields: name the field in the query", name)
	case name == "number_of_shards":
		r.partitions, err = integer(name, value, 1, admin.MaxPartitions)
	case name == policySetting && string(value) == "null":
		r.policy = config.NoPolicy
	case name == policySetting:
		r.policy = cmp.Or(text, config.NoPolicy)
		if len(r.policy) >= maxName {
			return invalid("[%s] is too long", name)
		}
	case name == "lifecycle.prefer_ilm":
		r.preferPolicy = strconv.FormatBool(text != "false")
	case name == "default_pipeline" || name == "final_pipeline":
		if f := checkPipeline(jsonlex.Scalar(value)); f != nil {
			return f
		}
	default: // number_of_replicas too: shippers send 0, which would give up the cluster's durability
		return r.ignore(name)
	}
	return err
}

// meansAllFields reports whether a query.default_field stands for all fields. Beats list all of theirs, which are hundreds unless a
// user has replaced them, and then fields.*.
func meansAllFields(list string) bool {
	const many = 100
	return strings.Contains(list, `"*"`) || strings.Contains(list, `"fields.*"`) || strings.Count(list, ",") >= many
}

// customAnalyzer rejects the definition of an analyzer that fields could use without being rejected themselves.
func (r *reading) customAnalyzer(setting string) error {
	name, _, _ := strings.Cut(strings.TrimPrefix(setting, "analysis.analyzer."), ".")
	if slices.Contains([]string{"default", "default_search", "default_search_quoted"}, name) {
		return badMapping("[analysis.analyzer.%s] is not supported: name an analyzer for each text field", name)
	}
	if _, builtIn := analyzerOf(name); builtIn {
		return badMapping("custom analyzer [%s] is not supported: remove its definition to use the built-in analyzer with that name", name)
	}
	return r.ignore("analysis.analyzer." + name)
}

// putSettings accepts the settings that a topic may be created with, so that an application can send them at each start. Only the
// lifecycle policy can change.
func (h *handler) putSettings(ctx context.Context, q *request) (reply, error) {
	changer, err := h.changer(q, "flat_settings", "preserve_existing", "reopen")
	if err != nil {
		return reply{}, err
	}
	if err := changer.SetTopicConfigs(ctx, q.index, nil, nil); err != nil {
		return reply{}, err
	}
	asked, err := q.read(func(r *reading, path string, value []byte) error {
		return r.setting(strings.TrimPrefix(strings.TrimPrefix(path, "settings."), "index."), value)
	})
	if err != nil {
		return reply{}, err
	}
	if err := h.Meta.CatchUp(ctx); err != nil {
		return reply{}, unavailable("the settings cannot be changed now: %v", err)
	}
	t, ok := h.Meta.Image().Topic(q.who.Tenant, q.index)
	if !ok || !config.Searchable(t.Config) {
		return reply{}, noIndex(q.index, "")
	}
	if asked.partitions != 0 && asked.partitions != len(t.Partitions) {
		return reply{}, invalid("[number_of_shards] is %d, and cannot be changed here: add partitions with `chronik topic alter`", len(t.Partitions))
	}
	followed := cmp.Or(t.Config[config.LifecyclePolicy], config.NoPolicy)
	if asked.policy != "" && asked.policy != followed && (followed == config.NoPolicy || !q.flag("preserve_existing")) {
		if err := h.attachPolicy(ctx, changer, t, asked.policy); err != nil {
			return reply{}, err
		}
	}
	return q.respond(object{"acknowledged": true})
}

// attachPolicy makes a topic follow another policy, or none. It never overrides a retention that an operator has set.
func (h *handler) attachPolicy(ctx context.Context, changer topicChanger, t *raftmeta.Topic, name string) error {
	own, followed := t.Config[retentionKey], t.Config[config.LifecyclePolicy]
	next := admin.PolicyOf(h.Meta.Image(), t.Tenant, name).Retention(forever)
	if own != "" && own != forever && own != next && (followed == "" || followed == config.NoPolicy) {
		return invalid("topic [%s] has its own retention.ms; to replace it, run `chronik topic alter %[1]s --set retention.ms=%s --set lifecycle.policy=%s`",
			t.Name, next, name)
	}
	return changer.SetTopicConfigs(ctx, t.Name, map[string]string{retentionKey: next, config.LifecyclePolicy: name}, nil)
}
