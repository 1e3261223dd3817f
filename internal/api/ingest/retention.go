package ingest

// What Elasticsearch would keep, Chronik keeps, unless an operator has set a retention for the topic or the cluster.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	retentionKey = "retention.ms"
	forever      = "-1"
	// concurrentTopics is how many topics take a changed policy at a time, so that they share commits of the metadata log.
	concurrentTopics = 64
)

// lifecycleOf returns the policy or else the data_retention that templates give a topic. Either may be missing.
func lifecycleOf(templates []*template) (policy string, retention time.Duration) {
	preferPolicy := ""
	for _, t := range templates {
		policy = cmp.Or(t.policy, policy)
		retention = cmp.Or(t.retention, retention)
		preferPolicy = cmp.Or(t.preferPolicy, preferPolicy)
	}
	if policy == config.NoPolicy || retention > 0 && preferPolicy == "false" {
		return "", retention
	}
	return policy, retention
}

// hasDefaultRetention reports whether an operator has set the default of retention.ms.
func hasDefaultRetention(defaults config.Layers) bool {
	v, _ := config.ResolveTopic(nil, defaults).Get(retentionKey)
	return v.Source != config.SourceDefault
}

// setRetention decides how long a new topic keeps its records.
func (h *handler) setRetention(q *request, t *admin.NewTopic, templates []*template) {
	name, age := lifecycleOf(templates)
	policy := admin.PolicyOf(h.Meta.Image(), q.who.Tenant, name)
	likeIndex := name != "" || q.endpoint != otlp // OTLP is no API of Elasticsearch
	retention := ""
	switch {
	case age > 0 && policy == nil:
		retention = milliseconds(age)
	case likeIndex && !hasDefaultRetention(h.Settings.Layers()):
		retention = forever
	}
	retention = policy.Retention(retention)
	if retention != "" {
		t.Config[retentionKey] = &retention
	}
	switch {
	case name != "":
		t.Config[config.LifecyclePolicy] = &name
	case likeIndex && retention == "": // so that it keeps its records if the cluster default is removed
		t.Config[config.LifecyclePolicy] = new(config.NoPolicy)
	}
	if name != "" && policy == nil && !isStreamPolicy(name) {
		q.warning = fmt.Sprintf("lifecycle policy [%s] does not exist, so it sets no retention for topic [%s]", name, t.Name)
		h.Logger.Warn("a template names a lifecycle policy that does not exist", "topic", t.Name, "policy", name)
	}
}

func followersOf(img *raftmeta.Image, tenant, policy string) (topics []*raftmeta.Topic) {
	for t := range img.Topics(tenant) {
		if t.Config[config.LifecyclePolicy] == policy {
			topics = append(topics, t)
		}
	}
	return topics
}

// checkPolicy returns an error unless the caller may give a policy new values, and its topics can take them.
func (h *handler) checkPolicy(q *request, next admin.Policy) error {
	defaults := h.Settings.Layers()
	for _, t := range followersOf(h.Meta.Image(), q.who.Tenant, q.name) {
		if !next.Shortens(t.Config, defaults) {
			continue
		}
		if next.NeverShortens() {
			q.warning = "existing topics keep their longer retention; `chronik status` has the commands that shorten it"
			continue
		}
		which := "each topic that follows it"
		if q.may.Sees(acl.Topic, t.Name) {
			which = "topic [" + t.Name + "]"
		}
		if !q.may.May(acl.AlterConfigs, acl.Topic, t.Name) {
			return forbidden("not authorized: shortening this policy deletes records, and needs the ALTER_CONFIGS permission on %s", which)
		}
		change := raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{{Key: retentionKey, Value: next.Retention(t.Config[retentionKey])}}}
		if err := config.CheckTier(t.Config, change.Applied(t.Config), defaults); err != nil {
			return invalid("the policy does not suit %s: %v", which, err)
		}
	}
	return nil
}

// applyPolicy gives the retention of a stored policy to the topics that follow it.
func (h *handler) applyPolicy(ctx context.Context, q *request) error {
	var changing errgroup.Group
	changing.SetLimit(concurrentTopics)
	for _, t := range followersOf(h.Meta.Image(), q.who.Tenant, q.name) {
		changing.Go(func() error { return q.producer.FollowPolicy(ctx, t.Name) })
	}
	switch err := changing.Wait(); {
	case errors.Is(err, kerr.InvalidConfig):
		return invalid("the policy is stored, but a topic cannot follow it: %v", err)
	case err != nil:
		return unavailable("the policy is stored, but not all of its topics have its retention yet; repeat the request: %v", err)
	}
	return nil
}
