package kafkaapi

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/auth"
	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/rights"
	"github.com/chronik-stream/chronik/wire"
)

// judgeSecurity judges a change of the configs that say who may do what, of one broker or with no name of all: only super users make it, it
// is for all brokers, and it leaves somebody who could take it back.
func (a *API) judgeSecurity(img *raftmeta.Image, who caller, broker string, change raftmeta.ConfigChange) error {
	before := img.Config(raftmeta.BrokerResource, broker)
	after := change.Applied(before)
	changed := ""
	for _, key := range []string{config.Security, config.SuperUsers, config.EveryoneIfNoACL} {
		if before[key] != after[key] {
			changed = key
		}
	}
	mode := strings.TrimSpace(after[config.Security])
	switch {
	case changed == "":
		return nil
	case !who.MayAsSuper():
		return refuse(kerr.ClusterAuthorizationFailed, fmt.Sprintf("only super users alter %s", changed))
	case broker != "":
		return refuse(kerr.InvalidRequest, fmt.Sprintf("config %s is one for the whole cluster: alter it for all brokers, not for one", changed))
	case mode == "" || mode == config.SecurityOpen:
		return nil
	case img.FeatureLevel() < raftmeta.SecurityLevel:
		return refuse(kerr.InvalidConfig, "brokers of an older release would not enforce ACLs: when all run this one, run `chronik cluster upgrade`")
	case mode == config.SecurityEnforcing && !a.someoneIsSuper(img, after):
		return refuse(kerr.InvalidConfig, "this could not be undone, because no super user can authenticate: create one with `chronik user create NAME --super`")
	}
	return nil
}

// someoneIsSuper tells whether a super user could log in, if the configs of all brokers were these: with a password, or with a certificate,
// whose name has parts.
func (a *API) someoneIsSuper(img *raftmeta.Image, configs map[string]string) bool {
	for principal := range rights.SuperUsers(config.Layers{Static: a.settings.Layers().Static, DynamicDefault: configs}) {
		name, isUser := strings.CutPrefix(principal, "User:")
		_, hasPassword := img.User("", name)
		if isUser && (hasPassword || principal == rights.Anonymous || strings.Contains(name, "=")) {
			return true
		}
	}
	return false
}

func (a *API) isSuperUser(tenant, name string) bool {
	if tenant != "" {
		principal := "User:" + name
		return len(superACLs(a.meta.Image(), tenant, principal)) > 0 ||
			a.rights.Of(rights.Caller{Tenant: tenant, Principal: principal}).Super()
	}
	return rights.SuperUsers(a.settings.Layers())["User:"+name]
}

// superACLs are the ACLs that make a principal a super user of a tenant, from any host.
func superACLs(img *raftmeta.Image, tenant, principal string) (acls []raftmeta.ACL) {
	for acl := range img.ACLs().About(tenant, principal) {
		if rule, ok := rights.RuleOf(acl); ok && !rule.Deny && rule.About(auth.All, auth.Cluster, auth.TheCluster) {
			acls = append(acls, *acl)
		}
	}
	return acls
}

// deletesUser reports whether a command removes all credentials of a user.
func deletesUser(img *raftmeta.Image, cmd *raftmeta.AlterUser) bool {
	user, exists := img.User(cmd.Tenant, cmd.Name)
	kept := func(c raftmeta.Credential) bool { return !slices.Contains(cmd.Remove, c.Mechanism) }
	return exists && len(cmd.Put) == 0 && len(cmd.Remove) == len(user.Credentials) &&
		!slices.ContainsFunc(user.Credentials, kept)
}

// demote ends the super user status of a principal in the caller's tenant, so that the next user of that name does not
// inherit it. It cannot change the super.users that a node was started with.
func (a *API) demote(ctx context.Context, r *wire.Request, principal string) error {
	cmd := demotion(a.meta.Image(), r.Session.Tenant, principal)
	if cmd == nil {
		return nil
	}
	if _, err := a.meta.Propose(ctx, cmd); err != nil {
		return err
	}
	a.note(r, "DemoteSuperUser", principal, "ok")
	a.host.CatchUp()
	return nil
}

// demotion returns nil if the metadata does not make principal a super user.
func demotion(img *raftmeta.Image, tenant, principal string) raftmeta.Command {
	if tenant != "" {
		if acls := superACLs(img, tenant, principal); len(acls) > 0 {
			return &raftmeta.AlterACLs{Remove: acls}
		}
		return nil
	}
	super := config.Principals(img.Config(raftmeta.BrokerResource, "")[config.SuperUsers])
	if !slices.Contains(super, principal) {
		return nil
	}
	rest := slices.DeleteFunc(super, func(p string) bool { return p == principal })
	op := raftmeta.ConfigOp{Kind: raftmeta.ConfigSet, Key: config.SuperUsers, Value: strings.Join(rest, ";")}
	return &raftmeta.SetConfig{Type: raftmeta.BrokerResource, Change: raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{op}}}
}
