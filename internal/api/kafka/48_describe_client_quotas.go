package kafka

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// DescribeClientQuotas (48), v0-v1. KIP-546, 612.
func (a *API) describeClientQuotas(r *wire.Request) {
	req := r.Body.(*kmsg.DescribeClientQuotasRequest)
	resp := kmsg.NewDescribeClientQuotasResponse()
	filter, err := quotaFilterOf(req)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = a.codeOf(err), messageOf(err)
		r.Reply(&resp)
		return
	}
	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{} // null is for an error
	for q := range a.meta.Image().Quotas().In(r.Session.Tenant) {
		if !filter.matches(&q.Entity) {
			continue
		}
		var entry kmsg.DescribeClientQuotasResponseEntry
		for _, p := range partsOf(&q.Entity) {
			if p.Given {
				entry.Entity = append(entry.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: p.kind, Name: nullIfEmpty(p.Name)})
			}
		}
		for _, l := range q.Limits {
			entry.Values = append(entry.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: l.Key.String(), Value: l.Value})
		}
		resp.Entries = append(resp.Entries, entry)
	}
	r.Reply(&resp)
}

// The parts of an entity with a quota, by Kafka's names.
const (
	quotaUser   = "user"
	quotaClient = "client-id"
	quotaIP     = "ip"
)

// quotaPart points to one part of an entity.
type quotaPart struct {
	kind string
	*raftmeta.QuotaName
}

func partsOf(e *raftmeta.QuotaEntity) [3]quotaPart {
	return [3]quotaPart{{quotaUser, &e.User}, {quotaClient, &e.Client}, {quotaIP, &e.IP}}
}

// partOf finds a part by its name.
func partOf(e *raftmeta.QuotaEntity, kind string) (*raftmeta.QuotaName, bool) {
	for _, p := range partsOf(e) {
		if p.kind == kind {
			return p.QuotaName, true
		}
	}
	return nil, false
}

// quotaFilter finds entities by their parts.
type quotaFilter struct {
	wanted map[string]*kmsg.DescribeClientQuotasRequestComponent // by kind of part
	strict bool                                                  // the entity must have no other parts
}

func quotaFilterOf(req *kmsg.DescribeClientQuotasRequest) (*quotaFilter, error) {
	f := &quotaFilter{map[string]*kmsg.DescribeClientQuotasRequestComponent{}, req.Strict}
	for i := range req.Components {
		c := &req.Components[i]
		_, known := partOf(&raftmeta.QuotaEntity{}, c.EntityType)
		switch {
		case c.EntityType == "":
			return nil, refuse(kerr.InvalidRequest, "a component of the filter has no entity type")
		case !known:
			return nil, refuse(kerr.UnsupportedVersion, fmt.Sprintf("unknown entity type %q; valid types: user, client-id, ip", c.EntityType))
		case f.wanted[c.EntityType] != nil:
			return nil, refuse(kerr.InvalidRequest, "the filter names "+c.EntityType+" more than once")
		case c.MatchType < 0 || c.MatchType > kmsg.QuotasMatchTypeAny:
			return nil, refuse(kerr.InvalidRequest, fmt.Sprintf("there is no match type %d", c.MatchType))
		case (c.MatchType == kmsg.QuotasMatchTypeExact) != (c.Match != nil):
			return nil, refuse(kerr.InvalidRequest, "a name belongs to an exact match, and to no other")
		}
		if c.EntityType == quotaIP && c.Match != nil {
			*c.Match, _ = addressName(*c.Match)
		}
		f.wanted[c.EntityType] = c
	}
	if f.wanted[quotaIP] != nil && len(f.wanted) > 1 {
		return nil, refuse(kerr.InvalidRequest, "no quota is for an address and a client together")
	}
	return f, nil
}

func (f *quotaFilter) matches(e *raftmeta.QuotaEntity) bool {
	for _, has := range partsOf(e) {
		want := f.wanted[has.kind]
		switch {
		case want == nil && (!f.strict || !has.Given): // the filter does not constrain this part
		case want == nil || !has.Given:
			return false
		case want.MatchType == kmsg.QuotasMatchTypeExact && (has.Name == "" || has.Name != *want.Match):
			return false
		case want.MatchType == kmsg.QuotasMatchTypeDefault && has.Name != "":
			return false
		}
	}
	return true
}

func nullIfEmpty(name string) *string {
	if name == "" {
		return nil
	}
	return &name
}
