package elastic

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/base/config"
)

// describe returns the aliases, mappings and settings of topics.
func (h *handler) describe(ctx context.Context, q *request) (reply, error) {
	out, topics, err := h.settingsOf(ctx, q)
	var refused *dsl.Error
	if errors.As(err, &refused) && refused.Type == index.IndexNotFound && strings.HasPrefix(q.topics[0], "_") {
		return reply{}, noEndpoint(q.method, "/"+q.topics[0]) // more likely an API than a topic
	} else if err != nil {
		return reply{}, err
	}
	delete(q.values, "flat_settings")
	delete(q.values, "include_defaults")
	mappings, err := h.mapping(ctx, q)
	if err != nil {
		return reply{}, err
	}
	var byTopic map[string]members
	if err := json.Unmarshal(mappings.body, &byTopic); err != nil {
		return reply{}, err
	}
	list, err := h.listAliases(ctx, q, nil, topics)
	aliases := aliasesByIndex(list)
	for _, t := range topics {
		name := q.nameOf(t)
		topic := out[name]
		topic["aliases"], topic["mappings"] = struct{}{}, byTopic[name]["mappings"]
		if own := aliases[indexName(t)]; own != nil {
			topic["aliases"] = own
		}
	}
	return reply{status: http.StatusOK, body: marshal(out)}, err
}

func (h *handler) indexSettings(ctx context.Context, q *request) (reply, error) {
	out, _, err := h.settingsOf(ctx, q)
	return reply{status: http.StatusOK, body: marshal(out)}, err
}

// nameOf returns the key of a topic in a response. A client looks for the name that it has asked for.
func (q *request) nameOf(t *index.Topic) string {
	if t.Index != "" && slices.Contains(q.topics, t.Index) {
		return t.Index
	}
	return t.Name
}

// settingsOf returns an object with the member "settings" for each topic, and the topics.
func (h *handler) settingsOf(ctx context.Context, q *request) (map[string]map[string]any, []*index.Topic, error) {
	for _, err := range []error{q.only("flat_settings", "", "true", "false"), q.only("include_defaults", "false")} {
		if err != nil {
			return nil, nil, err
		}
	}
	topics, err := h.topics(ctx, q, "flat_settings", "include_defaults")
	if err != nil {
		return nil, nil, err
	}
	prefix := ""
	if q.flag("flat_settings") {
		prefix = "index."
	}
	out := map[string]map[string]any{}
	for _, t := range topics {
		settings := map[string]any{
			prefix + "number_of_shards":   strconv.Itoa(len(t.Topic.Partitions)),
			prefix + "number_of_replicas": strconv.Itoa(max(t.Topic.ReplicationFactor-1, 0)),
			prefix + "provided_name":      t.Topic.Name,
			prefix + "uuid":               t.Topic.ID.String(),
		}
		switch policy := t.Topic.Overrides[config.LifecyclePolicy]; {
		case policy == "" || policy == config.NoPolicy:
		case prefix == "":
			settings["lifecycle"] = map[string]string{"name": policy}
		default:
			settings[prefix+"lifecycle.name"] = policy
		}
		if prefix == "" {
			settings = map[string]any{"index": settings}
		}
		out[q.nameOf(t.Topic)] = map[string]any{"settings": settings}
	}
	return out, topicsOf(topics), nil
}

// refresh returns once searches find every record that was acknowledged before it.
func (h *handler) refresh(ctx context.Context, q *request) (reply, error) {
	if _, err := q.options("wait_timeout"); err != nil {
		return reply{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, q.indexWait()+q.settings.Request.Timeout)
	defer cancel()
	found, err := h.highWatermarks(ctx, q, completeByDefault(q.values))
	if err == nil && h.Await != nil {
		err = h.Await(ctx, q.who.Tenant, found.Snapshot)
	}
	if err != nil {
		return reply{}, err
	}
	w := &writer{memory: q.memory}
	w.open('{')
	w.shards(found.Shards)
	w.close('}')
	return reply{status: http.StatusOK, body: w.buf}, q.memory.Err()
}

// validate parses and plans a query without running it.
func (h *handler) validate(ctx context.Context, q *request) (reply, error) {
	_, err := q.options("q", "df", "default_operator", "analyzer", "analyze_wildcard", "lenient", "explain", "rewrite",
		"all_shards")
	for _, err := range []error{
		err, q.only("explain", "", "true", "false"), q.only("rewrite", "false"), q.only("all_shards", "false"),
	} {
		if err != nil {
			return reply{}, err
		}
	}
	values := maps.Clone(q.values)
	for _, name := range slices.Concat(noMatter, []string{"explain", "rewrite", "all_shards"}) {
		delete(values, name)
	}
	values.Set("partition", strconv.Itoa(math.MaxInt32)) // no topic has it, so the search ends after planning
	raw := dsl.Raw{Form: dsl.CountForm, Values: values, Body: q.body}
	_, err = h.Searcher.Search(ctx, index.Request{Who: q.who, Topics: q.topics, Raw: raw, Memory: q.memory})
	out := map[string]any{"valid": err == nil, "_shards": map[string]int{"total": 1, "successful": 1, "failed": 0}}
	if err != nil {
		refused, _ := refusalOf(err)
		if refused.Status != http.StatusBadRequest {
			return reply{}, err
		}
		if q.flag("explain") {
			out["error"] = refused.Error()
		}
	}
	return reply{status: http.StatusOK, body: marshal(out)}, nil
}

// brokers returns the ids of the nodes that are up.
func (h *handler) brokers(q *request) []int32 {
	if h.Brokers == nil {
		return []int32{h.Identity(q.who.Tenant).Node}
	}
	return h.Brokers()
}

// sniff is like nodes, for a client that replaces its list of addresses with the response.
func (h *handler) sniff(ctx context.Context, q *request) (reply, error) {
	if len(h.brokers(q)) > 1 {
		return reply{}, dsl.Errorf(dsl.IllegalArgument, "sniffing is not supported: give the client the address of each node")
	}
	return h.nodes(ctx, q)
}

// nodes lists the cluster. The metadata has no HTTP addresses, so only a single node has one in the response.
func (h *handler) nodes(_ context.Context, q *request) (reply, error) {
	if _, err := q.options("timeout", "flat_settings"); err != nil {
		return reply{}, err
	}
	brokers, nodes := h.brokers(q), map[string]any{}
	for _, id := range brokers {
		node := map[string]any{
			"name": nodeName(id), "version": emulatedVersion, "roles": []string{"data", "master"},
			// Typed clients require these.
			"attributes": struct{}{}, "component_versions": struct{}{}, "build_flavor": "default", "build_type": "chronik",
			"build_hash": h.Identity(q.who.Tenant).Version, "host": "", "ip": "", "transport_address": "", "index_version": 0,
			"transport_version": 0,
		}
		if len(brokers) == 1 {
			node["http"] = map[string]any{
				"publish_address": q.host, "bound_address": []string{q.host}, "max_content_length_in_bytes": q.settings.RequestBytes,
			}
		}
		nodes[nodeName(id)] = node
	}
	return reply{status: http.StatusOK, body: marshal(map[string]any{
		"_nodes":       map[string]int{"total": len(nodes), "successful": len(nodes), "failed": 0},
		"cluster_name": clusterName, "nodes": nodes,
	})}, nil
}
