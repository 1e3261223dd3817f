package kafka

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/aclpattern"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/wire"
)

// changed is one resource that a request tried to change, and the outcome.
type changed struct {
	resource string
	code     int16
}

// watch wraps an API so that its changes are written to the audit log.
func (a *API) watch(api wire.API) wire.API {
	if a == nil || !a.audit.On() || changesOf(kmsg.RequestForKey(api.Key), kmsg.ResponseForKey(api.Key)) == nil {
		return api
	}
	handle := api.Handle
	api.Handle = func(r *wire.Request) {
		r.OnReply(func(resp kmsg.Response) {
			requested, dryRun := requestedBy(r.Body)
			for _, c := range changesOf(r.Body, resp) {
				e := entryOf(r, kmsg.NameForKey(r.Key), c.resource, outcome(c.code))
				e.Change, e.DryRun = strings.Join(requested[c.resource], ", "), dryRun
				a.audit.Note(e)
			}
		})
		handle(r)
	}
	return api
}

func (a *API) note(r *wire.Request, act, resource, outcome string) {
	a.audit.Note(entryOf(r, act, resource, outcome))
}

func entryOf(r *wire.Request, act, resource, outcome string) audit.Entry {
	s := r.Session
	return audit.Entry{
		Tenant: s.Tenant, Principal: cmp.Or(s.Principal, authz.Anonymous), Address: addressOf(s.RemoteAddr), Client: r.ClientID,
		Act: act, Resource: resource, Outcome: outcome,
	}
}

func outcome(code int16) string {
	if err := kerr.TypedErrorForCode(code); err != nil {
		return err.Message
	}
	return "ok"
}

// changesOf lists the resources that a request tried to change. It returns nil for request types that change nothing
// worth auditing.
func changesOf(req kmsg.Request, resp kmsg.Response) []changed {
	list := []changed{}
	add := func(code int16, format string, args ...any) {
		list = append(list, changed{strings.TrimSuffix(fmt.Sprintf(format, args...), " "), code})
	}
	switch resp := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		for _, t := range resp.Topics {
			add(t.ErrorCode, "topic %s", t.Topic)
		}
	case *kmsg.DeleteTopicsResponse:
		for _, t := range resp.Topics {
			add(t.ErrorCode, "topic %s", said(t.Topic))
		}
	case *kmsg.CreatePartitionsResponse:
		for _, t := range resp.Topics {
			add(t.ErrorCode, "topic %s", t.Topic)
		}
	case *kmsg.DeleteRecordsResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				add(p.ErrorCode, "partition %s-%d", t.Topic, p.Partition)
			}
		}
	case *kmsg.DeleteGroupsResponse:
		for _, g := range resp.Groups {
			add(g.ErrorCode, "group %s", g.Group)
		}
	case *kmsg.OffsetDeleteResponse:
		add(resp.ErrorCode, "offsets of group %s", req.(*kmsg.OffsetDeleteRequest).Group)
	case *kmsg.AlterShareGroupOffsetsResponse:
		code := resp.ErrorCode
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				code = cmp.Or(code, p.ErrorCode)
			}
		}
		add(code, "offsets of group %s", groupOf(req))
	case *kmsg.DeleteShareGroupOffsetsResponse:
		code := resp.ErrorCode
		for _, t := range resp.Topics {
			code = cmp.Or(code, t.ErrorCode)
		}
		add(code, "offsets of group %s", groupOf(req))
	case *kmsg.AlterConfigsResponse:
		for _, r := range resp.Resources {
			add(r.ErrorCode, "configs of %s %s", strings.ToLower(r.ResourceType.String()), r.ResourceName)
		}
	case *kmsg.IncrementalAlterConfigsResponse:
		for _, r := range resp.Resources {
			add(r.ErrorCode, "configs of %s %s", strings.ToLower(r.ResourceType.String()), r.ResourceName)
		}
	case *kmsg.AlterUserSCRAMCredentialsResponse:
		for _, r := range resp.Results {
			add(r.ErrorCode, "user %s", r.User)
		}
	case *kmsg.CreateDelegationTokenResponse:
		add(resp.ErrorCode, "%s of %s:%s", strings.TrimSpace("token "+resp.TokenID), resp.PrincipalType, resp.PrincipalName)
	case *kmsg.RenewDelegationTokenResponse:
		add(resp.ErrorCode, "token %s", tokenOf(req.(*kmsg.RenewDelegationTokenRequest).HMAC))
	case *kmsg.ExpireDelegationTokenResponse:
		add(resp.ErrorCode, "token %s", tokenOf(req.(*kmsg.ExpireDelegationTokenRequest).HMAC))
	case *kmsg.AlterClientQuotasResponse:
		for _, e := range resp.Entries {
			add(e.ErrorCode, "quota of %s", entityText(e.Entity))
		}
	case *kmsg.CreateACLsResponse:
		creations := req.(*kmsg.CreateACLsRequest).Creations
		for i, r := range resp.Results[:min(len(resp.Results), len(creations))] {
			c := &creations[i]
			add(r.ErrorCode, "%s", ruleText(c.PermissionType, c.Principal, c.Operation, c.Host, c.ResourceType, c.ResourcePatternType, c.ResourceName))
		}
	case *kmsg.DeleteACLsResponse:
		for _, r := range resp.Results {
			for _, m := range r.MatchingACLs {
				add(m.ErrorCode, "%s", ruleText(m.PermissionType, m.Principal, m.Operation, m.Host, m.ResourceType, m.ResourcePatternType, m.ResourceName))
			}
		}
	case *kmsg.AlterPartitionAssignmentsResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				add(p.ErrorCode, "replicas of %s-%d", t.Topic, p.Partition)
			}
		}
	case *kmsg.WriteTxnMarkersResponse:
		for _, m := range resp.Markers {
			for _, t := range m.Topics {
				for _, p := range t.Partitions {
					add(p.ErrorCode, "transaction of producer %d in %s-%d", m.ProducerID, t.Topic, p.Partition)
				}
			}
		}
	case *kmsg.ElectLeadersResponse:
		add(resp.ErrorCode, "leaders")
	case *kmsg.UpdateFeaturesResponse:
		add(resp.ErrorCode, "features")
	case *kmsg.UnregisterBrokerResponse:
		add(resp.ErrorCode, "broker %d", req.(*kmsg.UnregisterBrokerRequest).BrokerID)
	default:
		return nil
	}
	return list
}

// ruleText formats an ACL, for example "ALLOW User:alice READ from * on topic orders*".
func ruleText(permission kmsg.ACLPermissionType, who string, what kmsg.ACLOperation, host string, kind kmsg.ACLResourceType, pattern kmsg.ACLResourcePatternType, name string) string {
	name = aclpattern.Pattern{Name: name, Prefixed: pattern == kmsg.ACLResourcePatternTypePrefixed}.String()
	return fmt.Sprintf("%s %s %s from %s on %s %s", permission, who, what, host, strings.ToLower(kind.String()), name)
}

func said(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}
