package kafka

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/principal"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// AlterClientQuotas (49), v0-v1. KIP-546, 612. The valid changes of a request are applied atomically.
func (a *API) alterClientQuotas(r *wire.Request) {
	req := r.Body.(*kmsg.AlterClientQuotasRequest)
	resp := kmsg.NewAlterClientQuotasResponse()
	errs := make([]error, len(req.Entries))
	var command raftmeta.AlterQuotas
	for i := range req.Entries {
		change, err := quotaChange(a.meta.Image(), r.Session.Tenant, &req.Entries[i])
		errs[i] = err
		if err == nil {
			command.Changes = append(command.Changes, change)
		}
	}
	var err error
	if len(command.Changes) > 0 && !req.ValidateOnly {
		err = a.alterQuotas(r, &command)
	}
	for i := range req.Entries {
		if errs[i] == nil {
			errs[i] = err
		}
		entry := kmsg.AlterClientQuotasResponseEntry{ErrorCode: a.codeOf(errs[i]), ErrorMessage: messageOf(errs[i])}
		for _, e := range req.Entries[i].Entity {
			entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: e.Type, Name: e.Name})
		}
		resp.Entries = append(resp.Entries, entry)
	}
	r.Reply(&resp)
}

func (a *API) alterQuotas(r *wire.Request, command *raftmeta.AlterQuotas) error {
	ctx, cancel := a.bounded(r, 0)
	defer cancel()
	_, err := a.meta.Propose(ctx, command)
	if err == nil {
		a.loggerOf(r.Session.Tenant).Info("quotas have changed", "entities", len(command.Changes), "by", r.Session.Principal, "remote", r.Session.RemoteAddr)
	}
	return err
}

// quotaChange decodes the requested change of one entity. A limit of 0 in the result removes that limit.
func quotaChange(img *raftmeta.Image, tenant string, entry *kmsg.AlterClientQuotasRequestEntry) (change raftmeta.Quota, err error) {
	change.Entity, err = quotaEntity(tenant, entry.Entity)
	if err != nil {
		return change, err
	}
	for _, op := range entry.Ops {
		key, ok := quotaKey(op.Key)
		limit := raftmeta.QuotaLimit{Key: key}
		if !op.Remove {
			limit.Value = op.Value
			if !ok || (key == raftmeta.ConnectionCreationRate) != change.Entity.IP.Given {
				return change, refuse(kerr.InvalidRequest, fmt.Sprintf("%q is no quota for %s", op.Key, entityText(entry.Entity)))
			}
			if err := checkQuotaNames(img, change.Entity); err != nil {
				return change, refuse(kerr.InvalidRequest, err.Error())
			}
			if err := checkLimit(limit); err != nil {
				return change, err
			}
		}
		if slices.ContainsFunc(change.Limits, func(l raftmeta.QuotaLimit) bool { return l.Key == key }) {
			return change, refuse(kerr.InvalidRequest, op.Key+" is given twice")
		}
		if ok { // a quota of an unknown kind cannot exist, so there is nothing to remove
			change.Limits = append(change.Limits, limit)
		}
	}
	slices.SortFunc(change.Limits, func(a, b raftmeta.QuotaLimit) int { return int(a.Key) - int(b.Key) })
	return change, nil
}

// checkQuotaNames rejects a new quota that would not apply to the clients that it seems to name.
func checkQuotaNames(img *raftmeta.Image, e raftmeta.QuotaEntity) error {
	if e.User.Name == "*" {
		return errors.New(`"*" would match only a user with exactly that name: set the default quota of users instead`)
	}
	return cmp.Or(admin.CheckPrincipal(img, e.Tenant, "User:"+e.User.Name), principal.CheckOneClient(e.Client.Name))
}

// quotaEntity decodes the entity that a quota applies to.
func quotaEntity(tenant string, parts []kmsg.AlterClientQuotasRequestEntryEntity) (raftmeta.QuotaEntity, error) {
	e := raftmeta.QuotaEntity{Tenant: tenant}
	for _, given := range parts {
		part, known := partOf(&e, given.Type)
		switch {
		case !known:
			return e, refuse(kerr.InvalidRequest, fmt.Sprintf("unknown entity type %q; valid types: user, client-id, ip", given.Type))
		case part.Given:
			return e, refuse(kerr.InvalidRequest, given.Type+" is given twice")
		case given.Name != nil && *given.Name == "":
			return e, refuse(kerr.InvalidRequest, "a "+given.Type+" has a name, or null for the default")
		}
		*part = raftmeta.QuotaName{Given: true, Name: said(given.Name)}
	}
	client := e.User.Given || e.Client.Given
	address, isAddress := addressName(e.IP.Name)
	switch {
	case client == e.IP.Given:
		return e, refuse(kerr.InvalidRequest, "a quota is for a user, a client id, or both; or for an address")
	case e.IP.Name != "" && !isAddress:
		return e, refuse(kerr.InvalidRequest, fmt.Sprintf("%q is not an IP address; host names are not resolved", e.IP.Name))
	case e.IP.Given && tenant != "": // IP quotas apply before the tenant is known
		return e, refuse(kerr.ClusterAuthorizationFailed, "quotas of addresses are for the whole cluster")
	}
	e.IP.Name = address
	return e, nil
}

// addressName returns the canonical form of an IP address.
func addressName(text string) (name string, ok bool) {
	address, err := netip.ParseAddr(text)
	if err != nil {
		return text, false
	}
	return address.Unmap().String(), true
}

func quotaKey(name string) (raftmeta.QuotaKey, bool) {
	for key := range raftmeta.QuotaKeys {
		if key.String() == name {
			return key, true
		}
	}
	return raftmeta.QuotaKeys, false
}

// checkLimit applies Kafka's rules: a limit is positive, and a limit on bytes or connections is an integer.
func checkLimit(l raftmeta.QuotaLimit) error {
	most := math.MaxFloat64
	switch l.Key {
	case raftmeta.ProducerByteRate, raftmeta.ConsumerByteRate:
		most = math.MaxInt64
	case raftmeta.ConnectionCreationRate:
		most = math.MaxInt32
	}
	whole := most == math.MaxFloat64 || l.Value == math.Trunc(l.Value)
	if !(l.Value > 0) || l.Value > most || !whole {
		return refuse(kerr.InvalidRequest, fmt.Sprintf("%s=%v: want a number above 0, and a whole one of bytes or connections", l.Key, l.Value))
	}
	return nil
}

// entityText formats an entity, for example "user alice, client-id default".
func entityText[E kmsg.AlterClientQuotasRequestEntryEntity | kmsg.AlterClientQuotasResponseEntryEntity](parts []E) string {
	var words []string
	for _, part := range parts {
		p := kmsg.AlterClientQuotasRequestEntryEntity(part)
		if p.Name == nil {
			words = append(words, p.Type+" default")
		} else {
			words = append(words, p.Type+" "+*p.Name)
		}
	}
	return strings.Join(words, ", ")
}
