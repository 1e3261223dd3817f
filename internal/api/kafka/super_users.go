package kafka

import (
	"context"
	"slices"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

func (a *API) isSuperUser(tenant, name string) bool {
	if tenant != "" {
		principal := "User:" + name
		return len(superACLs(a.meta.Image(), tenant, principal)) > 0 ||
			a.rights.Of(authz.Caller{Tenant: tenant, Principal: principal}).Super()
	}
	return authz.SuperUsers(a.settings.Layers())["User:"+name]
}

// superACLs are the ACLs that make a principal a super user of a tenant, from any host.
func superACLs(img *raftmeta.Image, tenant, principal string) (acls []raftmeta.ACL) {
	for a := range img.ACLs().About(tenant, principal) {
		if rule, ok := authz.RuleOf(a); ok && !rule.Deny && rule.About(acl.All, acl.Cluster, acl.TheCluster) {
			acls = append(acls, *a)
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
func (a *API) demote(ctx context.Context, r *wire.Request, principal string) (err error) {
	demoted := false
	if tenant := r.Session.Tenant; tenant == "" {
		demoted, err = a.admin.RemoveSuperUser(ctx, principal)
	} else if acls := superACLs(a.meta.Image(), tenant, principal); len(acls) > 0 {
		_, err = a.meta.Propose(ctx, &raftmeta.AlterACLs{Remove: acls})
		demoted = err == nil
	}
	if demoted {
		a.note(r, "DemoteSuperUser", principal, "ok")
	}
	return err
}
