package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/principal"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/raftmeta"
)

// securityKeys are the broker configs that decide about authorization.
var securityKeys = []string{config.Security, config.SuperUsers, config.EveryoneIfNoACL}

// resolveSuperUsers turns appending to super.users, and subtracting from it, into setting the result. The metadata log
// edits only lists with commas, which the names of certificates contain.
func resolveSuperUsers(old map[string]string, change raftmeta.ConfigChange) raftmeta.ConfigChange {
	change.Ops = slices.Clone(change.Ops)
	for i, op := range change.Ops {
		if op.Key != config.SuperUsers || !editsList(op) {
			continue
		}
		list := config.Principals(old[op.Key])
		for _, principal := range config.Principals(op.Value) {
			if op.Kind == raftmeta.ConfigSubtract {
				list = slices.DeleteFunc(list, func(p string) bool { return p == principal })
			} else if !slices.Contains(list, principal) {
				list = append(list, principal)
			}
		}
		change.Ops[i] = raftmeta.ConfigOp{Kind: raftmeta.ConfigSet, Key: op.Key, Value: strings.Join(list, ";")}
	}
	return change
}

// setBrokerConfig returns the command for a change that was planned against img. If the change can touch the
// securityKeys, the command fails unless they still have the values that it was computed from and validated against.
func setBrokerConfig(img *raftmeta.Image, broker string, change raftmeta.ConfigChange) raftmeta.Command {
	touches := change.Replace ||
		slices.ContainsFunc(change.Ops, func(op raftmeta.ConfigOp) bool { return slices.Contains(securityKeys, op.Key) })
	if touches {
		old := img.Config(raftmeta.BrokerResource, broker)
		change.Ops = slices.Clip(change.Ops)
		for _, key := range securityKeys {
			change.Ops = append(change.Ops, raftmeta.ConfigOp{Kind: raftmeta.ConfigExpect, Key: key, Value: old[key]})
		}
	}
	return &raftmeta.SetConfig{Type: raftmeta.BrokerResource, Name: broker, Change: change}
}

// RemoveSuperUser takes a principal out of the cluster's super.users because its user is being deleted, and reports
// whether it was there. Unlike AlterBrokerConfig, it also removes the last one.
func (s *Service) RemoveSuperUser(ctx context.Context, principal string) (removed bool, err error) {
	subtract := raftmeta.ConfigOp{Kind: raftmeta.ConfigSubtract, Key: config.SuperUsers, Value: principal}
	err = s.Retry(ctx, dependsOnImage, func() error {
		img := s.o.Meta.Image()
		old := img.Config(raftmeta.BrokerResource, "")
		removed = slices.Contains(config.Principals(old[config.SuperUsers]), principal)
		if !removed {
			return nil
		}
		change := resolveSuperUsers(old, raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{subtract}})
		_, err := s.o.Meta.Propose(ctx, setBrokerConfig(img, "", change))
		return err
	})
	if err != nil || !removed {
		return false, err
	}
	s.o.Reconcile()
	return true, nil
}

// CheckPrincipal rejects a principal for a new ACL, quota or super user of a tenant, if it cannot mean what it looks like. The name
// of a stored user can, however odd it is.
func CheckPrincipal(img *raftmeta.Image, tenant, text string) error {
	name, isUser := strings.CutPrefix(text, "User:")
	if _, stored := img.User(tenant, name); isUser && stored && principal.CheckVisible(name) == nil {
		return nil
	}
	prefix, _, hasPrefix := strings.Cut(name, "/")
	if _, exists := img.Tenant(prefix); hasPrefix && prefix != "" && exists && (tenant == "" || tenant == prefix) {
		return fmt.Errorf("%q would not match that user of tenant %s: work in the tenant, as with --tenant, and leave it out of the name", text, prefix)
	}
	return principal.CheckNew(text)
}

// checkSecurity validates a change of the securityKeys. Only a super user may make the change. It must apply to all
// brokers, and must leave a super user who could undo it.
func (s *Service) checkSecurity(
	img *raftmeta.Image, broker string, change raftmeta.ConfigChange, isSuper func() bool,
) error {
	before := img.Config(raftmeta.BrokerResource, broker)
	after := change.Applied(before)
	changed := slices.IndexFunc(securityKeys, func(key string) bool { return before[key] != after[key] })
	mode := strings.TrimSpace(after[config.Security])
	for _, name := range config.Principals(after[config.SuperUsers]) {
		if err := CheckPrincipal(img, "", name); err != nil && !slices.Contains(config.Principals(before[config.SuperUsers]), name) {
			return reject(ErrInvalidConfig, "%s: %v", config.SuperUsers, err)
		}
	}
	switch {
	case changed < 0:
		return nil
	case !isSuper():
		return reject(ErrSuperUsersOnly, "only super users alter %s", securityKeys[changed])
	case broker != "":
		return reject(ErrInvalidRequest,
			"config %s is one for the whole cluster: alter it for all brokers, not for one", securityKeys[changed])
	case mode == config.SecurityEnforcing && !s.hasSuperUser(img, after):
		return reject(ErrInvalidConfig, "this could not be undone, because no super user can authenticate: "+
			"create one with `chronik user create NAME --super`")
	}
	return nil
}

// hasSuperUser reports whether a super user could authenticate under these defaults: with a password, or with a
// certificate, whose subject contains "=".
func (s *Service) hasSuperUser(img *raftmeta.Image, defaults map[string]string) bool {
	layers := config.Layers{Static: s.o.Settings.Layers().Static, DynamicDefault: defaults}
	for principal := range authz.SuperUsers(layers) {
		name, isUser := strings.CutPrefix(principal, "User:")
		_, hasPassword := img.User("", name)
		if isUser && (hasPassword || principal == authz.Anonymous || strings.Contains(name, "=")) {
			return true
		}
	}
	return false
}
