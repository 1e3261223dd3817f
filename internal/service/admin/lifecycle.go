package admin

// A topic with the config lifecycle.policy follows a lifecycle policy of the Elasticsearch API. The policy's age is copied
// into the topic's retention.ms, so that every reader of configs, Kafka's tools included, sees what applies. Any other change
// of retention.ms removes lifecycle.policy, so a policy never overrides what an operator has set.

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	// PolicyPrefix starts the name of a lifecycle policy among the templates in the metadata.
	PolicyPrefix = "policy/"
	retentionKey = "retention.ms"
	forever      = "-1"
)

// Policy is a lifecycle policy as the metadata holds it, or nil if there is none. Its retention.ms is 0 if it never deletes.
type Policy map[string]string

// The values of a Policy beside retention.ms.
const (
	// PolicyRollover is the part of retention.ms that passes before an index rolls over.
	PolicyRollover = "rollover.ms"
	// PolicyNeverShortens is "true" for a policy that release 0.6 took to keep records forever, until its age changes.
	// Users may have come to rely on those records, so only new topics get its limit.
	PolicyNeverShortens = "never_shortens"
)

// builtInPolicies has Elasticsearch's policies that delete, such as 30-days-default, by both of their names.
var builtInPolicies = func() map[string]Policy {
	const dayMs = 86_400_000
	all := map[string]Policy{}
	for _, days := range []int64{7, 30, 90, 180, 365} {
		rollover := min(days, 30)
		p := Policy{retentionKey: fmt.Sprint((days + rollover) * dayMs), PolicyRollover: fmt.Sprint(rollover * dayMs), PolicyNeverShortens: "true"}
		all[fmt.Sprint(days, "-days-default")] = p
		all[fmt.Sprint(days, "-days@lifecycle")] = p
	}
	return all
}()

// PolicyOf looks up a lifecycle policy. A stored one replaces the built-in one with its name.
func PolicyOf(img *raftmeta.Image, tenant, name string) Policy {
	if name == config.NoPolicy {
		return nil
	}
	if stored := img.ConfigOf(raftmeta.ConfigKey{Type: raftmeta.SearchResource, Tenant: tenant, Name: PolicyPrefix + name}); stored != nil {
		return stored
	}
	return builtInPolicies[name]
}

// NeverShortens reports whether existing topics keep a longer retention than the policy's; see PolicyNeverShortens.
func (p Policy) NeverShortens() bool { return p[PolicyNeverShortens] == "true" }

// Retention returns the override retention.ms that the policy gives a topic which now has own. Empty means none: a topic
// that has the operator's cluster default keeps it under a policy that never deletes.
func (p Policy) Retention(own string) string {
	switch {
	case p == nil:
		return own
	case p[retentionKey] != "0":
		return p[retentionKey]
	case own == "":
		return ""
	}
	return forever
}

// Shortens reports whether a topic would keep its records for less time under the policy than with its overrides.
func (p Policy) Shortens(overrides map[string]string, defaults config.Layers) bool {
	next := p.Retention(overrides[retentionKey])
	return next != "" && KeepsLess(map[string]string{retentionKey: next}, overrides, defaults)
}

// KeepsLess compares the effective retention.ms of two sets of overrides.
func KeepsLess(a, b map[string]string, defaults config.Layers) bool {
	limit := func(overrides map[string]string) uint64 {
		v, _ := config.ResolveTopic(overrides, defaults).Get(retentionKey)
		ms, _ := strconv.ParseInt(v.Value, 10, 64)
		return uint64(ms) // -1 becomes the largest
	}
	return limit(a) < limit(b)
}

// FollowPolicy gives a topic the retention of its lifecycle policy, and returns that if it was another. It looks again after
// each change, so that the last of several concurrent changes of a policy wins.
func (s *Service) FollowPolicy(ctx context.Context, tenant, name string) (changedTo string, _ error) {
	for {
		img := s.o.Meta.Image()
		t, exists := img.Topic(tenant, name)
		if !exists || t.Config[config.LifecyclePolicy] == "" {
			return changedTo, nil
		}
		followed := t.Config[config.LifecyclePolicy]
		policy := PolicyOf(img, tenant, followed)
		want := policy.Retention(t.Config[retentionKey])
		if want == t.Config[retentionKey] || policy.NeverShortens() && policy.Shortens(t.Config, s.o.Settings.Layers()) {
			return changedTo, nil
		}
		change := raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{
			{Kind: raftmeta.ConfigExpect, Key: config.LifecyclePolicy, Value: followed}, {Key: retentionKey, Value: want},
		}}
		if err := s.checkTier(img, t.Config, change.Applied(t.Config)); err != nil {
			return changedTo, err
		}
		if _, err := s.o.Meta.Propose(ctx, &raftmeta.SetTopicConfig{ID: t.ID, Change: change}); err != nil {
			return changedTo, err
		}
		changedTo = want
	}
}

// withPolicyRules completes a client's change of a topic's overrides. To attach a policy, the topic must get the policy's
// retention.ms, so that a change which deletes records always names that config.
func withPolicyRules(img *raftmeta.Image, t *raftmeta.Topic, change raftmeta.ConfigChange) (raftmeta.ConfigChange, error) {
	next := change.Applied(t.Config)
	sets := func(key string) bool {
		if change.Replace { // it repeats the configs that stay
			return next[key] != t.Config[key]
		}
		return slices.ContainsFunc(change.Ops, func(op raftmeta.ConfigOp) bool { return op.Key == key && op.Kind != raftmeta.ConfigExpect })
	}
	name := next[config.LifecyclePolicy]
	switch policy := PolicyOf(img, t.Tenant, name); {
	case name == "":
	case !sets(config.LifecyclePolicy) && sets(retentionKey):
		change.Ops = append(slices.Clip(change.Ops), raftmeta.ConfigOp{Kind: raftmeta.ConfigDelete, Key: config.LifecyclePolicy})
	case !sets(config.LifecyclePolicy), name == config.NoPolicy:
	case config.IsMirror(t.Config):
		return change, reject(ErrInvalidConfig, "a mirror topic cannot follow a lifecycle policy: promote it first")
	case policy == nil:
		return change, reject(ErrInvalidConfig, "lifecycle policy %.100q does not exist", name)
	case next[retentionKey] == "" || policy.Retention(next[retentionKey]) != next[retentionKey]:
		return change, reject(ErrInvalidConfig, "to follow lifecycle policy %s, also set retention.ms=%s", name, policy.Retention(forever))
	}
	return change, nil
}
