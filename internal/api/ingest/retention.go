package ingest

// What Elasticsearch would keep, Chronik keeps, unless an operator has set a retention for the topic or the cluster.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/finding"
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
		retention = strconv.FormatInt(age.Milliseconds(), 10)
	case likeIndex && !hasDefaultRetention(h.Settings.Layers()):
		retention = forever
	}
	retention = policy.Retention(retention)
	if retention != "" {
		t.Config[retentionKey] = &retention
	}
	switch {
	case q.level < raftmeta.SafeDefaultsLevel:
		if name != "" {
			q.warning = fmt.Sprintf("topic [%s] will not follow changes of lifecycle policy [%s], because it is created before `chronik cluster upgrade`", t.Name, name)
		}
	case name != "":
		t.Config[config.LifecyclePolicy] = &name
	case likeIndex && retention == "": // so that it keeps its records if the cluster default is removed
		t.Config[config.LifecyclePolicy] = new(config.NoPolicy)
	}
	if name != "" && policy == nil {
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

// maxCommands bounds the commands in the finding of InspectRetention.
const maxCommands = 100

// InspectRetention adds the topics that delete records which their lifecycle policy would keep, with the commands that
// correct that. A topic that follows no policy, as none from release 0.5 does, is compared with the one that the templates
// would give it today.
func InspectRetention(report finding.Report, img *raftmeta.Image, defaults config.Layers) {
	unlimited := forever
	if hasDefaultRetention(defaults) {
		unlimited = ""
	}
	templates := map[string]map[string]*template{} // by tenant
	var commands []string
	for t := range img.AllTopics() {
		name := t.Config[config.LifecyclePolicy]
		if (name == "" || name == config.NoPolicy) && config.Searchable(t.Config) && !config.IsMirror(t.Config) {
			if templates[t.Tenant] == nil {
				templates[t.Tenant] = loadTemplates(img, t.Tenant)
			}
			name, _ = lifecycleOf(applicable(img, t.Tenant, templates[t.Tenant], cmp.Or(t.Config[config.SearchIndexName], t.Name)))
		}
		policy := admin.PolicyOf(img, t.Tenant, name)
		if policy == nil || !config.ResolveTopic(t.Config, defaults).Topic().CleanupDelete {
			continue
		}
		want := policy.Retention(cmp.Or(t.Config[retentionKey], unlimited))
		if !admin.KeepsLess(t.Config, map[string]string{retentionKey: want}, defaults) {
			continue
		}
		report.Add(finding.ShortRetention, t.Tenant, t.Name, "")
		if len(commands) < maxCommands {
			commands = append(commands, alterCommand(t, name, want, img.FeatureLevel()))
		}
	}
	if len(commands) > 0 {
		report.Explain(finding.ShortRetention, "to keep them, run "+strings.Join(commands, ", "))
	}
}

// shellSafe matches the names that a command line can show without quotes.
var shellSafe = regexp.MustCompile(`^[\w.@+-]+$`)

func alterCommand(t *raftmeta.Topic, policy, retention string, level uint16) string {
	command := fmt.Sprintf("chronik topic alter %s --set %s=%s", t.Name, retentionKey, retention)
	if level >= raftmeta.SafeDefaultsLevel && shellSafe.MatchString(policy) {
		command += fmt.Sprintf(" --set %s=%s", config.LifecyclePolicy, policy)
	}
	if t.Tenant != "" {
		command += " --tenant " + t.Tenant
	}
	return "`" + command + "`"
}
