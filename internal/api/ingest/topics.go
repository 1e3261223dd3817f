package ingest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/internal/service/alias"
	"github.com/chronik-stream/chronik/raftmeta"
)

// topic returns a topic that the caller may write to, and creates it if a Kafka producer's first use would.
func (h *handler) topic(ctx context.Context, q *request, name string) (*raftmeta.Topic, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	topic, err := h.find(ctx, q, name)
	switch {
	case !errors.Is(err, kerr.UnknownTopicOrPartition):
		return topic, err
	case !h.Settings.Broker().AutoCreateTopics:
		return nil, noIndex(name, " and [auto.create.topics.enable] is false")
	case q.producer.MayCreate(name) != nil:
		return nil, noIndex(name, " and creating it needs the CREATE permission")
	}
	templates, err := h.templatesFor(ctx, q, name)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(templates, func(t *template) bool { return t.autoCreate == "false" }) {
		return nil, noIndex(name, " and its template sets [allow_auto_create] to false")
	}
	topic, err = h.create(ctx, q, name, name, &template{})
	if errors.Is(err, kerr.TopicAlreadyExists) { // another request was faster
		return h.find(ctx, q, name)
	}
	return topic, err
}

// find returns the existing topic that gets what is written to a name.
func (h *handler) find(ctx context.Context, q *request, name string) (*raftmeta.Topic, error) {
	target, err := h.writeTopic(q, name)
	if err != nil {
		return nil, err
	}
	topic, err := q.producer.Topic(ctx, target) // it waits for the metadata if there is none
	if now, _ := h.writeTopic(q, name); err != nil && now != target {
		return h.find(ctx, q, name)
	}
	return topic, err
}

// exists reports whether a write would find a topic without creating it. For a caller that may not write there, it is true in any case.
func (h *handler) exists(ctx context.Context, q *request, name string) bool {
	_, err := h.find(ctx, q, name)
	return !errors.Is(err, kerr.UnknownTopicOrPartition)
}

// topicName returns the topic behind the name of an index that was created with a write alias, or else the name itself.
func (h *handler) topicName(q *request, name string) string {
	img := h.Meta.Image()
	if _, exists := img.Topic(q.who.Tenant, name); exists {
		return name
	}
	for t := range img.Topics(q.who.Tenant) {
		if t.Config[config.SearchIndexName] == name && q.may.Sees(acl.Topic, t.Name) {
			return t.Name
		}
	}
	return name
}

func checkName(name string) error {
	if err := admin.CheckTopicName(name); err != nil {
		return fail(http.StatusBadRequest, "invalid_index_name_exception", "%v", err)
	}
	if name[0] == '-' || name[0] == '_' { // a search would take it for an exclusion or a route
		return fail(http.StatusBadRequest, "invalid_index_name_exception", "index name [%s] must not start with _ or -", name)
	}
	return nil
}

func noIndex(name, more string) error {
	return fail(http.StatusNotFound, "index_not_found_exception", "no such index [%s]%s", name, more)
}

// templatesFor returns the templates that apply to a new index.
func (h *handler) templatesFor(ctx context.Context, q *request, indexName string) ([]*template, error) {
	if q.templates == nil {
		if err := h.Meta.CatchUp(ctx); err != nil { // another node may just have stored a template
			return nil, unavailable("the topic cannot be created now: %v", err)
		}
		q.templates = loadTemplates(h.Meta.Image(), q.who.Tenant)
	}
	return applicable(h.Meta.Image(), q.who.Tenant, q.templates, indexName), nil
}

// create creates a searchable topic. What own leaves open comes from the templates that match indexName.
func (h *handler) create(
	ctx context.Context, q *request, name, indexName string, own *template,
) (*raftmeta.Topic, error) {
	if err := q.producer.MayCreate(name); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil { // a request can name more topics than it has time for
		return nil, err
	}
	templates, err := h.templatesFor(ctx, q, indexName)
	if err != nil {
		return nil, err
	}
	if alias.Of(h.Meta.Image(), q.who.Tenant).Members(name) != nil {
		return nil, fmt.Errorf("[%s] is an alias: %w", name, kerr.TopicAlreadyExists)
	}
	t := admin.NewTopic{
		Name: name, Partitions: admin.Default, ReplicationFactor: admin.Default,
		Config: map[string]*string{"search.enable": new("true")},
	}
	if indexName != name {
		t.Config[config.SearchIndexName] = &indexName
	}
	templates = append(templates, own)
	configs, err := q.mappingOf(templates)
	if err != nil {
		return nil, err
	}
	for name, value := range configs {
		t.Config[name] = &value
	}
	for _, from := range templates {
		if from.partitions > 0 {
			t.Partitions = from.partitions
		}
		if from.meta != "" {
			t.Config[config.SearchMappingMeta] = &from.meta
		}
	}
	h.setRetention(q, &t, templates)
	aliases := aliasesFor(name, templates)
	if err := h.checkNewAliases(q, aliases, own); err != nil {
		return nil, err
	}
	topic, err := q.producer.CreateTopic(ctx, t)
	if err != nil {
		return nil, err
	}
	if len(aliases) > 0 {
		if _, err := h.changeAliases(ctx, q, aliases, func(string, alias.Member) error { return nil }); err != nil {
			return nil, fmt.Errorf("index [%s] was created without its aliases: %w", name, err)
		}
	}
	return topic, q.producer.FollowPolicy(ctx, name) // which may have changed meanwhile
}

// rolloverName matches the name of an index that is meant to roll over, such as logs-000001.
var rolloverName = regexp.MustCompile(`-[0-9]{6}$`)

// createIndex creates a topic. Shippers that use index lifecycle management create their first index with a write
// alias, and then use only the alias, so the topic gets that name.
func (h *handler) createIndex(ctx context.Context, q *request) (reply, error) {
	if err := q.accept("wait_for_active_shards"); err != nil {
		return reply{}, err
	}
	own, err := q.readTemplate()
	if err != nil {
		return reply{}, err
	}
	index := withoutDateMath(q.index, h.Now())
	name := h.topicName(q, q.index)
	for writeAlias, write := range own.aliases {
		if len(own.aliases) == 1 && write == "true" && rolloverName.MatchString(index) {
			name, own.aliases = writeAlias, nil
		}
	}
	if err := checkName(name); err != nil {
		return reply{}, err
	}
	if _, err := h.create(ctx, q, name, index, own); err != nil {
		return reply{}, err
	}
	return q.respond(object{"acknowledged": true, "shards_acknowledged": true, "index": name})
}

// changer validates a request that changes the topic in its path, and sets q.index to the name of that topic.
func (h *handler) changer(q *request, parameters ...string) (topicChanger, error) {
	if err := q.accept(append(parameters, "ignore_unavailable", "allow_no_indices", "expand_wildcards")...); err != nil {
		return nil, err
	}
	if strings.ContainsAny(q.index, "*,") {
		return nil, invalid("wildcards and lists are not allowed here: name one index")
	}
	changer, ok := q.producer.(topicChanger)
	if !ok {
		return nil, invalid("this node cannot change topics")
	}
	switch members := alias.Of(h.Meta.Image(), q.who.Tenant).Members(q.index); {
	case len(members) == 1 && q.method != http.MethodDelete:
		q.index = members[0].Name
	case len(members) > 0:
		return nil, invalid("[%s] is an alias: name one of its indices", q.index)
	}
	q.index = h.topicName(q, q.index)
	return changer, checkName(q.index)
}

func (h *handler) deleteIndex(ctx context.Context, q *request) (reply, error) {
	asked := q.index
	changer, err := h.changer(q)
	if err != nil {
		return reply{}, err
	}
	if asked != q.index { // a job that deletes old indexes would take its name for that of one which has rolled over
		return reply{}, invalid("index [%s] is the write index of [%s], and has its newest records too; to delete all, use DELETE /%[2]s", asked, q.index)
	}
	if len(bytes.TrimSpace(q.body)) > 0 { // the client probably meant to delete by a query
		return reply{}, invalid("DELETE of an index takes no body: it deletes all records, and nothing was deleted")
	}
	h.fresh.Try(ctx) // another node may just have created the topic
	switch err := changer.DeleteTopic(ctx, q.index); {
	case !errors.Is(err, kerr.UnknownTopicOrPartition) && err != nil:
		return reply{}, err
	case err != nil && !q.flag("ignore_unavailable"):
		return reply{}, noIndex(q.index, "; to delete a topic that is not searchable, run chronik topic delete")
	}
	return q.respond(object{"acknowledged": true})
}

// withoutDateMath turns <logs-{now/d}-000001>, as shippers name their first index, into logs-2026.01.15-000001. Any
// other expression only loses its signs, so that the pattern logs-* still matches.
func withoutDateMath(name string, now time.Time) string {
	name = strings.NewReplacer("{now/d}", now.UTC().Format("2006.01.02"), "<", "", ">", "", "{", "", "}", "", "/", "").Replace(name)
	return name[:min(len(name), maxName)]
}

func (h *handler) createDataStream(ctx context.Context, q *request) (reply, error) {
	if err := errors.Join(q.accept(), checkName(q.name)); err != nil {
		return reply{}, err
	}
	if _, err := h.create(ctx, q, q.name, q.name, &template{}); err != nil {
		return reply{}, err
	}
	return q.respond(object{"acknowledged": true})
}

// describedCost is the memory of one topic, template or policy in a response, without its patterns.
const describedCost = 8 << 10

// dataStreams describes topics as data streams with one backing index.
func (h *handler) dataStreams(ctx context.Context, q *request) (reply, error) {
	if err := q.accept("expand_wildcards"); err != nil {
		return reply{}, err
	}
	patterns, err := q.names()
	if err != nil {
		return reply{}, err
	}
	h.fresh.Try(ctx) // another node may just have created a topic
	img := h.Meta.Image()
	for _, name := range patterns {
		if strings.Contains(name, "*") {
			continue
		}
		if !q.may.May(acl.Describe, acl.Topic, name) {
			return reply{}, forbidden("not authorized: this needs the DESCRIBE permission on topic [%s]", name)
		}
		if _, ok := img.Topic(q.who.Tenant, name); !ok {
			return reply{}, noIndex(name, "")
		}
	}
	streams := []object{}
	for t := range img.Topics(q.who.Tenant) {
		if !matchesAny(patterns, t.Name) || !q.may.Sees(acl.Topic, t.Name) {
			continue
		}
		if err := q.memory.Add(describedCost); err != nil {
			return reply{}, err
		}
		streams = append(streams, object{
			"name": t.Name, "timestamp_field": object{"name": "@timestamp"}, "generation": 1, "status": healthOf(t),
			"indices": []object{{"index_name": t.Name, "index_uuid": t.ID.String()}}, "hidden": false, "system": false,
			"template": "", "next_generation_managed_by": "Unmanaged", "prefer_ilm": false, "rollover_on_write": false,
			"settings": object{},
		})
	}
	return q.respond(object{"data_streams": streams})
}

func healthOf(t *raftmeta.Topic) string {
	health := "GREEN"
	for i := range t.Partitions {
		if p := &t.Partitions[i]; p.Leader == raftmeta.NoLeader {
			return "RED"
		} else if len(p.ISR) < len(p.Replicas) {
			health = "YELLOW"
		}
	}
	return health
}

// names returns the names and patterns in the path.
func (q *request) names() ([]string, error) {
	if q.name == "" || q.name == "_all" {
		return []string{"*"}, nil
	}
	if strings.Count(q.name, ",") >= maxPatterns || len(q.name) > maxPatterns*maxName {
		return nil, invalid("a path may have %d names", maxPatterns)
	}
	return strings.Split(q.name, ","), nil
}

// license exists because Logstash and Filebeat do not connect without an active one.
func (h *handler) license(_ context.Context, q *request) (reply, error) {
	if err := q.accept("local", "accept_enterprise"); err != nil {
		return reply{}, err
	}
	return q.respond(object{"license": object{
		"status": "active", "type": "basic", "uid": "chronik", "issue_date": unknownDate, "issue_date_in_millis": 0,
		"start_date_in_millis": -1, "issued_to": "chronik", "issuer": "chronik", "max_nodes": nil,
	}})
}

// unknownDate stands in where clients require a date that Chronik does not keep.
const unknownDate = "1970-01-01T00:00:00.000Z"

// features tells older shippers that they may store a lifecycle policy.
func (h *handler) features(_ context.Context, q *request) (reply, error) {
	if err := q.accept("categories", "accept_enterprise"); err != nil {
		return reply{}, err
	}
	features := object{"ilm": object{"available": true, "enabled": true}}
	for name := range strings.FieldsSeq(`aggregate_metric analytics archive ccr data_streams data_tiers enrich
enterprise_search eql esql frozen_indices graph logsdb logstash ml monitoring rollup searchable_snapshots security slm
spatial sql transform universal_profiling voting_only watcher`) {
		features[name] = object{"available": false, "enabled": false}
	}
	return q.respond(object{
		"build": object{"date": unknownDate, "hash": "chronik"}, "features": features, "tagline": "Chronik",
		"license": object{"status": "active", "type": "basic", "mode": "basic", "uid": "chronik", "expiry_date_in_millis": 1 << 46},
	})
}
