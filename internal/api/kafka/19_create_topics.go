package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// concurrentProposals is how many commands of one request are in flight, so that they share log entries.
const concurrentProposals = 64

// CreateTopics (19), v0-v7. KIP-4, 108, 464, 525, 599.
//
// Success is reported only once the partitions have leaders, because clients produce right afterward.
func (a *API) createTopics(r *wire.Request) {
	req := r.Body.(*kmsg.CreateTopicsRequest)
	resp := kmsg.NewCreateTopicsResponse()
	asked, repeated := distinct(req.Topics, func(t *kmsg.CreateTopicsRequestTopic) string { return t.Topic })
	resp.Topics = make([]kmsg.CreateTopicsResponseTopic, len(asked))
	ctx, cancel := a.bounded(r, req.TimeoutMillis)
	defer cancel()
	who, counted := a.caller(r), a.mutations(r, 6)
	batch := a.admin.NewBatch(who.tenant, req.ValidateOnly, counted.add)
	var work errgroup.Group
	work.SetLimit(concurrentProposals)
	if req.ValidateOnly {
		work.SetLimit(1) // the metadata limits do not apply to a dry run, so plan one topic at a time
	}
	for i := range asked {
		rt, t := &asked[i], &resp.Topics[i]
		*t = kmsg.NewCreateTopicsResponseTopic()
		t.Topic, t.NumPartitions, t.ReplicationFactor, t.Configs = rt.Topic, -1, -1, []kmsg.CreateTopicsResponseTopicConfig{}
		if repeated[rt.Topic] {
			t.ErrorCode, t.ErrorMessage = kerr.InvalidRequest.Code, nullable("the request names the topic more than once")
			continue
		}
		if err := who.mayCreate(rt.Topic); err != nil {
			t.ErrorCode, t.ErrorMessage = a.codeOf(err), messageOf(err)
			continue
		}
		create, err := batch.PlanTopic(ctx, newTopic(rt))
		if err != nil {
			t.ErrorCode, t.ErrorMessage = a.codeOf(err), messageOf(err)
			continue
		}
		work.Go(func() error {
			topic, err := create()
			if err != nil {
				t.ErrorCode, t.ErrorMessage = a.codeOf(err), messageOf(err)
				return nil
			}
			a.describeCreated(t, topic)
			if !who.Has(acl.DescribeConfigs, acl.Topic, topic.Name) {
				t.NumPartitions, t.ReplicationFactor, t.Configs = -1, -1, nil
				t.ConfigErrorCode = kerr.TopicAuthorizationFailed.Code
			}
			return nil
		})
	}
	_ = work.Wait() // each topic reports its own error
	a.holdMutations(r, counted)
	r.Reply(&resp)
}

func newTopic(rt *kmsg.CreateTopicsRequestTopic) admin.NewTopic {
	t := admin.NewTopic{
		Name: rt.Topic, Partitions: int(rt.NumPartitions), ReplicationFactor: int(rt.ReplicationFactor),
		Config: map[string]*string{},
	}
	for _, c := range rt.Configs {
		t.Config[c.Name] = c.Value
		if c.Value == nil {
			break // it is rejected, even if a value follows
		}
	}
	for _, given := range rt.ReplicaAssignment {
		t.Assignments = append(t.Assignments, admin.Assignment{Partition: given.Partition, Replicas: given.Replicas})
	}
	return t
}

// describeCreated fills in the details that v5 and later return for a created topic.
func (a *API) describeCreated(t *kmsg.CreateTopicsResponseTopic, topic *raftmeta.Topic) {
	t.TopicID = topic.ID
	t.NumPartitions = int32(len(topic.Partitions))
	t.ReplicationFactor = int16(topic.ReplicationFactor())
	for _, v := range config.ResolveTopic(topic.Config, a.settings.Layers()).Values() {
		t.Configs = append(t.Configs, kmsg.CreateTopicsResponseTopicConfig{
			Name: v.Name, Value: v.Shown(), Source: int8(v.Source), ReadOnly: v.ReadOnly, IsSensitive: v.Hidden(),
		})
	}
}

// autoCreateWait bounds the creation of the topics that one Metadata request names. It is shorter than clients'
// timeouts, since they may also have asked for other topics.
const autoCreateWait = 5 * time.Second

// autoCreate creates an unknown topic that a Metadata request named, with the broker's defaults. A temporary problem of
// the cluster is reported like a leader election in progress, so that the client retries. Many clients treat any other
// code as final, and fail their pending records.
func (a *API) autoCreate(r *wire.Request, name string) (*raftmeta.Topic, error) {
	ctx, cancel := context.WithDeadline(r.Context(), r.Received.Add(autoCreateWait))
	defer cancel()
	topic, err := a.createByName(ctx, r, name)
	for _, passing := range []error{raftmeta.ErrNotLeader, raftmeta.ErrOutcomeUnknown, raftmeta.ErrClosed, raftmeta.ErrTopicIDUsed, raftmeta.ErrSuperseded, context.DeadlineExceeded, context.Canceled} {
		if errors.Is(err, passing) {
			a.loggerOf(r.Session.Tenant).Info("a topic could not be created on first use yet", "topic", name, "err", err)
			return nil, refuse(kerr.LeaderNotAvailable, "the topic is being created")
		}
	}
	return topic, err
}

func (a *API) createByName(ctx context.Context, r *wire.Request, name string) (*raftmeta.Topic, error) {
	counted := a.mutations(r, notUnderstood)
	topic, created, err := a.admin.EnsureTopic(ctx, r.Session.Tenant, name, nil, func(partitions int) error {
		defer a.holdMutations(r, counted)
		return counted.add(partitions)
	})
	if created {
		a.note(r, "CreateTopics", "topic "+name, "ok")
	}
	return topic, err
}
