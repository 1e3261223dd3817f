package ingest

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/internal/api/eshttp"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/service/alias"
	"github.com/chronik-stream/chronik/raftmeta"
)

// guards are the conditions under which an item may be written. A request sets them for its items, and each may override them.
type guards struct{ alias, dataStream bool }

func (q *request) guards() guards {
	return guards{alias: q.flag("require_alias"), dataStream: q.flag("require_data_stream")}
}

// checkGuards returns the failure of an item whose destination is not what it requires, or nil.
func (h *handler) checkGuards(ctx context.Context, q *request, it *item) *eshttp.Error {
	if it.guards == (guards{}) || it.action == actionDelete {
		return nil
	}
	to := it.destination
	f, checked := to.guarded[it.guards]
	if checked {
		return f
	}
	if err := h.meets(ctx, q, to.name, it.guards); err != nil {
		f = h.failureOf(err)
	}
	if to.guarded == nil {
		to.guarded = map[guards]*eshttp.Error{}
	}
	to.guarded[it.guards] = f
	return f
}

// meets returns an error unless a name is what g requires. Every topic counts as a data stream.
func (h *handler) meets(ctx context.Context, q *request, name string, g guards) error {
	if err := checkName(name); err != nil {
		return err
	}
	topic, err := h.find(ctx, q, name)
	if err != nil && h.exists(ctx, q, name) {
		return err
	}
	isRollover := topic != nil && topic.Name == name && topic.Config[config.SearchIndexName] != ""
	if g.alias && !isRollover && alias.Of(h.Meta.Image(), q.who.Tenant).Members(name) == nil {
		return noIndex(name, " and [require_alias] is true, and ["+name+"] is not an alias")
	}
	if topic != nil {
		return nil
	}
	templates, err := h.templatesFor(ctx, q, name)
	if err == nil && !slices.ContainsFunc(templates, func(t *template) bool { return t.dataStream == "true" }) {
		return noIndex(name, " and [require_data_stream] is true, and no template makes it a data stream: create it with PUT /_data_stream/"+name)
	}
	return err
}

// allReplicas is wait_for_active_shards=all.
const allReplicas = -1

// activeShards reads how many replicas of a partition must be in sync for a write. That is 0 if it is not given.
func activeShards(values url.Values) (int, error) {
	const name = "wait_for_active_shards"
	text := values.Get(name)
	n, err := strconv.Atoi(text)
	switch {
	case text == "" || text == "index-setting":
		return 0, nil
	case text == "all":
		return allReplicas, nil
	case err != nil || n < 0:
		return 0, invalid("[%s] must be a number or all, found [%.100s]", name, text)
	}
	return n, nil
}

// checkActive returns the failure of a write to a partition with too few replicas in sync, or nil.
func checkActive(wanted int, t *raftmeta.Topic, partition int32) *eshttp.Error {
	inSync := len(t.Partitions[partition].ISR)
	if wanted == allReplicas {
		wanted = t.ReplicationFactor()
	}
	switch {
	case wanted > t.ReplicationFactor():
		return invalid("[wait_for_active_shards] is %d, and topic [%s] has only %d replicas", wanted, t.Name, t.ReplicationFactor())
	case wanted > inSync:
		return unavailable("[wait_for_active_shards] needs %d replicas, and only %d are in sync", wanted, inSync)
	}
	return nil
}

// setOpType applies the parameter op_type, which can turn index into create.
func (a *actionLine) setOpType(text string) *eshttp.Error {
	switch {
	case strings.EqualFold(text, actionNames[actionCreate]) && a.action == actionIndex:
		a.action = actionCreate
	case text != "" && !strings.EqualFold(text, actionNames[a.action]):
		return invalid("[op_type] cannot be [%.100s] for the action [%s]", text, actionNames[a.action])
	}
	return nil
}
