package kafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// DeleteGroups (42), v0-v3. KIP-229.
func (a *API) deleteGroups(r *wire.Request) {
	req := r.Body.(*kmsg.DeleteGroupsRequest)
	resp, who := kmsg.NewDeleteGroupsResponse(), a.caller(r)
	ctx, cancel := a.bounded(r, 0)
	defer cancel()
	a.owners.AwaitOwner(r.Session.Tenant, req.Groups...)
	asked, _ := distinct(req.Groups, itself)
	for _, name := range asked {
		g := kmsg.NewDeleteGroupsResponseGroup()
		g.Group = name
		err := who.onGroup(acl.Delete, name)
		if err == nil {
			err = a.groups.Delete(ctx, who.tenant, name)
		}
		g.ErrorCode = a.codeOf(err)
		if errors.Is(err, raftmeta.ErrOwesDeadLetters) {
			g.ErrorMessage = messageOf(err)
		} else if g.ErrorCode != 0 {
			g.ErrorMessage = nullable(kerr.TypedErrorForCode(g.ErrorCode).Description)
		}
		resp.Groups = append(resp.Groups, g)
	}
	r.Reply(&resp)
}
