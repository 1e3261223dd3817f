package kafkaapi

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/auth"
	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/internal/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

const (
	// maxTopicName is Kafka's: a directory name has to hold the topic, a partition number and a suffix.
	maxTopicName = 249
	// maxPartitions bounds what one topic may have, as Kafka bounds what one request may create.
	maxPartitions = 10_000
	// concurrentProposals is how many commands of one request are in flight, so that they share log entries.
	concurrentProposals = 64
)

// CreateTopics (19), v0-v7. KIP-4, 108, 464, 525, 599.
//
// A success is answered when the partitions have leaders, because clients produce right after it.
func (a *API) createTopics(r *wire.Request) {
	req := r.Body.(*kmsg.CreateTopicsRequest)
	resp := kmsg.NewCreateTopicsResponse()
	asked, repeated := distinct(req.Topics, func(t *kmsg.CreateTopicsRequestTopic) string { return t.Topic })
	resp.Topics = make([]kmsg.CreateTopicsResponseTopic, len(asked))
	ctx, cancel := a.bounded(r, req.TimeoutMillis)
	defer cancel()
	placer, who, counted := newPlacer(a.meta.Image()), a.caller(r), a.mutations(r, 6)
	var work errgroup.Group
	if work.SetLimit(concurrentProposals); req.ValidateOnly {
		work.SetLimit(1) // no limit of the metadata bounds plans that are never proposed
	}
	planned := 0 // partitions of a dry run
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
		var cmd *raftmeta.CreateTopic
		err := a.retryPlacement(ctx, &placer, func() (err error) {
			cmd, err = a.planTopic(r.Session.Tenant, rt, placer)
			return err
		})
		if err == nil && !req.ValidateOnly {
			err = counted.add(len(cmd.Assignments))
		} else if err == nil {
			if err = a.checkPartitions(who.tenant, planned+len(cmd.Assignments)); err == nil {
				planned += len(cmd.Assignments)
			}
		}
		if err != nil {
			t.ErrorCode, t.ErrorMessage = a.codeOf(err), messageOf(err)
			continue
		}
		work.Go(func() error {
			topic, err := a.createTopic(ctx, cmd, req.ValidateOnly)
			if err != nil {
				t.ErrorCode, t.ErrorMessage = a.codeOf(err), messageOf(err)
				return nil
			}
			if a.describeCreated(t, topic); !who.Has(auth.DescribeConfigs, auth.Topic, topic.Name) {
				t.NumPartitions, t.ReplicationFactor, t.Configs = -1, -1, nil
				t.ConfigErrorCode = kerr.TopicAuthorizationFailed.Code
			}
			return nil
		})
	}
	_ = work.Wait() // every topic answers for itself
	a.holdMutations(r, counted)
	r.Reply(&resp)
}

func (a *API) createTopic(ctx context.Context, cmd *raftmeta.CreateTopic, validateOnly bool) (*raftmeta.Topic, error) {
	if validateOnly {
		planned := &raftmeta.Topic{ID: cmd.ID, Name: cmd.Name, Config: cmd.Config}
		for _, replicas := range cmd.Assignments {
			planned.Partitions = append(planned.Partitions, raftmeta.Partition{Replicas: replicas})
		}
		return planned, nil
	}
	result, err := a.meta.Propose(ctx, cmd)
	if err != nil {
		a.logIfFull(cmd.Tenant, err)
		return nil, err
	}
	a.loggerOf(cmd.Tenant).Info("topic created", "topic", cmd.Name, "partitions", len(cmd.Assignments), "id", result.Topic.ID)
	a.host.CatchUp()
	return result.Topic, nil
}

// planTopic judges everything about a new topic and chooses what the request leaves open.
func (a *API) planTopic(tenant string, rt *kmsg.CreateTopicsRequestTopic, placer *placer) (*raftmeta.CreateTopic, error) {
	if err := checkTopicName(rt.Topic); err != nil {
		return nil, err
	}
	img := a.meta.Image()
	if _, exists := img.Topic(tenant, rt.Topic); exists {
		return nil, refuse(kerr.TopicAlreadyExists, fmt.Sprintf("Topic '%s' already exists.", rt.Topic))
	}
	if other, collides := img.CollidingTopic(tenant, rt.Topic); collides {
		return nil, refuse(kerr.InvalidTopicException, fmt.Sprintf("Topic '%s' collides with existing topic: %s", rt.Topic, other.Name))
	}
	overrides := map[string]string{}
	for _, c := range rt.Configs {
		if c.Value == nil {
			return nil, refuse(kerr.InvalidConfig, fmt.Sprintf("config %s is null", c.Name))
		}
		overrides[c.Name] = *c.Value
	}
	if err := config.Topic.ValidateAll(overrides); err != nil {
		return nil, refuse(kerr.InvalidConfig, err.Error())
	}
	if err := checkSearchConfig(overrides); err != nil {
		return nil, err
	}
	assignments, err := a.place(tenant, rt, placer)
	if err != nil {
		return nil, err
	}
	id, err := uuid.New(nil)
	if err != nil {
		return nil, err
	}
	return &raftmeta.CreateTopic{ID: id, Tenant: tenant, Name: rt.Topic, Config: overrides, Assignments: assignments}, nil
}

// checkTopicName applies Kafka's rules, and keeps the names of its internal topics unused: clients give
// them a meaning that nothing here has.
func checkTopicName(name string) error {
	bad := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '.' && r != '_' && r != '-'
	}
	switch {
	case name == "" || name == "." || name == "..":
		return refuse(kerr.InvalidTopicException, fmt.Sprintf("topic name %q is not allowed", name))
	case len(name) > maxTopicName:
		return refuse(kerr.InvalidTopicException, fmt.Sprintf("topic name has %d characters, %d are allowed", len(name), maxTopicName))
	case strings.ContainsFunc(name, bad):
		return refuse(kerr.InvalidTopicException, fmt.Sprintf("topic name %q has characters other than ASCII alphanumerics, '.', '_' and '-'", name))
	case isInternal(name):
		return refuse(kerr.InvalidTopicException, fmt.Sprintf("topic name %s is reserved", name))
	}
	return nil
}

func isInternal(name string) bool {
	return name == "__consumer_offsets" || name == "__transaction_state" || name == "__share_group_state" || name == MetadataLog
}

// place chooses the replicas of a new topic's partitions, or checks those that the request gives.
func (a *API) place(tenant string, rt *kmsg.CreateTopicsRequestTopic, placer *placer) ([][]int32, error) {
	brokers := placer.brokers()
	if len(rt.ReplicaAssignment) > 0 {
		if rt.NumPartitions != -1 || rt.ReplicationFactor != -1 {
			return nil, refuse(kerr.InvalidRequest, "a request with replica assignments must leave partitions and replication factor at -1")
		}
		assignments, err := checkAssignment(rt.ReplicaAssignment, brokers)
		if err != nil {
			return nil, err
		}
		return assignments, a.meta.CheckReplicas(tenant, len(assignments)*len(assignments[0]))
	}
	defaults := a.settings.Broker()
	partitions, factor := int(rt.NumPartitions), int(rt.ReplicationFactor)
	if partitions == -1 {
		partitions = int(defaults.NumPartitions)
	}
	if factor == -1 {
		factor = int(defaults.DefaultReplicationFactor)
	}
	switch {
	case partitions <= 0:
		return nil, refuse(kerr.InvalidPartitions, fmt.Sprintf("%d partitions: a topic has at least 1", partitions))
	case partitions > maxPartitions:
		return nil, refuse(kerr.PolicyViolation, fmt.Sprintf("%d partitions: a topic has at most %d", partitions, maxPartitions))
	case factor <= 0 || factor > len(brokers):
		return nil, refuse(kerr.InvalidReplicationFactor, fmt.Sprintf("replication factor %d: there are %d brokers", factor, len(brokers)))
	}
	if err := a.meta.CheckReplicas(tenant, partitions*factor); err != nil { // before placing them takes time and memory
		return nil, err
	}
	return placer.place(partitions, factor), nil
}

func checkAssignment(given []kmsg.CreateTopicsRequestTopicReplicaAssignment, brokers []int32) ([][]int32, error) {
	assignments := make([][]int32, len(given))
	for _, a := range given {
		if a.Partition < 0 || int(a.Partition) >= len(given) || assignments[a.Partition] != nil {
			return nil, refuse(kerr.InvalidReplicaAssignment, "partitions of an assignment must be numbered 0 to n-1, each once")
		}
		assignments[a.Partition] = a.Replicas
	}
	return assignments, checkReplicas(assignments, brokers)
}

func checkReplicas(assignments [][]int32, brokers []int32) error {
	known := map[int32]bool{}
	for _, id := range brokers {
		known[id] = true
	}
	for i, replicas := range assignments {
		seen := map[int32]bool{}
		for _, id := range replicas {
			if !known[id] || seen[id] {
				return refuse(kerr.InvalidReplicaAssignment, fmt.Sprintf("partition %d: broker %d is unknown, shutting down or named twice", i, id))
			}
			seen[id] = true
		}
		if len(replicas) == 0 || len(replicas) != len(assignments[0]) {
			return refuse(kerr.InvalidReplicaAssignment, "every partition needs the same number of replicas, at least one")
		}
	}
	return nil
}

// describeCreated fills in what v5 and later tell of a created topic.
func (a *API) describeCreated(t *kmsg.CreateTopicsResponseTopic, topic *raftmeta.Topic) {
	t.TopicID = topic.ID
	t.NumPartitions = int32(len(topic.Partitions))
	t.ReplicationFactor = int16(topic.ReplicationFactor())
	for _, v := range config.ResolveTopic(topic.Config, a.settings.Layers()).Values() {
		t.Configs = append(t.Configs, kmsg.CreateTopicsResponseTopicConfig{
			Name: v.Name, Value: v.Shown(), Source: int8(v.Source), ReadOnly: v.ReadOnly, IsSensitive: v.Sensitive,
		})
	}
}

// autoCreateWait bounds the creation of topics that one Metadata request names. Clients wait longer for its answer, and may
// have asked for other topics.
const autoCreateWait = 5 * time.Second

// autoCreate makes a topic that a Metadata request named in vain, with the broker's defaults. What keeps the cluster from
// it for a moment is no fault of the topic: the client hears what it hears while a leader is chosen, and asks again. Any
// other code many clients take for final, and fail what they were given to send.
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
	tenant := r.Session.Tenant
	rt := kmsg.NewCreateTopicsRequestTopic()
	rt.Topic, rt.NumPartitions, rt.ReplicationFactor = name, -1, -1
	cmd, err := a.planTopic(tenant, &rt, newPlacer(a.meta.Image()))
	var topic *raftmeta.Topic
	if err == nil {
		counted := a.mutations(r, notUnderstood)
		_ = counted.add(len(cmd.Assignments)) // it refuses nothing
		a.holdMutations(r, counted)
		topic, err = a.createTopic(ctx, cmd, false)
	}
	if errors.Is(err, kerr.TopicAlreadyExists) || errors.Is(err, raftmeta.ErrTopicExists) {
		return a.find(a.meta.Image(), tenant, topicRef{name: name}) // another request was faster
	}
	if err == nil {
		a.note(r, "CreateTopics", "topic "+name, "ok")
	}
	return topic, err
}
