package kafka

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/security/quota"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// Producer lets one request of another API write as a Kafka producer with acks=all would: with the same ACLs, quotas,
// tenant limits and validation. Each error wraps the *kerr.Error that such a producer would get.
type Producer struct {
	api      *API
	who      authz.Caller
	may      caller
	client   string
	limits   *quota.Limits // nil if there are none
	received time.Time
}

// NewProducer returns a Producer for an authenticated caller, whose quotas are those of a client id.
func (a *API) NewProducer(who authz.Caller, clientID string) *Producer {
	p := &Producer{api: a, who: who, may: caller{who.Tenant, a.rights.Of(who)}, client: clientID, received: time.Now()}
	if a.quotas.Any(who.Tenant) && who.Principal != authz.Local {
		user := strings.TrimPrefix(cmp.Or(who.Principal, authz.Anonymous), "User:")
		p.limits = a.quotas.Of(quota.Client{Tenant: who.Tenant, User: user, ID: clientID}, nil)
	}
	return p
}

// Throttle delays a caller that is slightly over its quotas. If it is far over, Throttle returns the time after which to
// retry, and the request must be rejected. Otherwise waiting requests would pile up, because there is no connection to
// pause.
func (p *Producer) Throttle(ctx context.Context) (retryAfter time.Duration) {
	return p.throttle(ctx, raftmeta.ProducerByteRate, raftmeta.RequestPercentage)
}

// ThrottleRequests is Throttle for a request that writes no records.
func (p *Producer) ThrottleRequests(ctx context.Context) (retryAfter time.Duration) {
	return p.throttle(ctx, raftmeta.RequestPercentage)
}

func (p *Producer) throttle(ctx context.Context, keys ...raftmeta.QuotaKey) (retryAfter time.Duration) {
	for waited := false; ; waited = true {
		now, debt := time.Now(), time.Duration(0)
		for _, key := range keys {
			if d := p.limits.Debt(key, now); d > 0 {
				p.limits.Held(key, d)
				debt = max(debt, d)
			}
		}
		if debt > backlogSlack { // also after the wait, if other requests have used it
			if p.limits.TenantDebt(raftmeta.ProducerByteRate, now) > backlogSlack {
				p.api.quotas.Rejected(p.who.Tenant, raftmeta.LimitProduceBytes)
			}
			return debt
		}
		if debt == 0 || waited {
			return 0
		}
		if deadline.Sleep(ctx, debt) != nil {
			return debt
		}
	}
}

// Charge counts bytes against producer_byte_rate, and work against request_percentage.
func (p *Producer) Charge(bytes int, work time.Duration) {
	now := time.Now()
	if bytes > 0 {
		p.limits.Take(raftmeta.ProducerByteRate, float64(bytes), now)
	}
	p.limits.Take(raftmeta.RequestPercentage, 100*work.Seconds(), now)
}

// Topic returns a topic that the caller may write to.
func (p *Producer) Topic(ctx context.Context, name string) (*raftmeta.Topic, error) {
	a, ref := p.api, topicRef{name: name}
	topic, err := a.resolve(a.meta.Image(), p.may, acl.Write, ref)
	if err != nil && !errors.Is(err, errTopicForbidden) {
		return a.awaitTopic(ctx, p.may, ref, p.received.Add(earlyWait))
	}
	return topic, err
}

// MayCreate returns an error unless the caller may create a topic.
func (p *Producer) MayCreate(name string) error { return p.may.mayCreate(name) }

// CreateTopic creates a topic as CreateTopics does.
func (p *Producer) CreateTopic(ctx context.Context, t admin.NewTopic) (topic *raftmeta.Topic, err error) {
	a := p.api
	defer func() {
		err = a.withCode(err)
		a.audit.Note(audit.Entry{
			Tenant: p.who.Tenant, Principal: p.who.Principal, Address: p.who.Address, Client: p.client,
			Act: "CreateTopics", Resource: "topic " + t.Name, Change: describeNewTopic(t), Outcome: outcome(a.codeOf(err)),
		})
	}()
	if err := p.MayCreate(t.Name); err != nil {
		return nil, err
	}
	create, err := a.admin.NewBatch(p.who.Tenant, false, mutations{p.limits, true}.add).PlanTopic(ctx, t)
	if err != nil {
		return nil, err
	}
	return create()
}

func describeNewTopic(t admin.NewTopic) string {
	var changes []string
	if t.Partitions != admin.Default {
		changes = append(changes, "partitions="+strconv.Itoa(t.Partitions))
	}
	for _, name := range slices.Sorted(maps.Keys(t.Config)) {
		changes = append(changes, name+"="+deref(t.Config[name]))
	}
	return strings.Join(changes, ", ")
}

// withCode makes err wrap its Kafka code.
func (a *API) withCode(err error) error {
	if err == nil {
		return nil
	}
	return refuse(kerr.TypedErrorForCode(a.codeOf(err)), err.Error())
}

// Rules returns a topic's validation rules. A batch must also fit into a segment, which MaxMessageBytes includes.
func (p *Producer) Rules(t *raftmeta.Topic) record.Rules {
	cfg := p.configOf(t)
	rules := produceRules(cfg, p.api.now())
	rules.MaxMessageBytes = int(min(int64(rules.MaxMessageBytes), int64(cfg.SegmentBytes)))
	return rules
}

func (p *Producer) configOf(t *raftmeta.Topic) *config.TopicConfig {
	for i := range t.Partitions[:min(len(t.Partitions), 8)] { // a replica has its config parsed already
		if h := p.api.host.Get(manager.Key{Topic: t.ID, Number: int32(i)}); h != nil {
			return h.Config()
		}
	}
	return p.api.settings.Topic(t)
}
