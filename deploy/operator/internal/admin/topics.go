package admin

import (
	"cmp"
	"context"
	"encoding/base64"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/deploy/operator/internal/plan"
)

// TopicID identifies a topic; a new one of the same name has another.
type TopicID [16]byte

// String is the form that Kafka's tools show.
func (id TopicID) String() string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// Topic is a topic of the default tenant.
type Topic struct {
	ID         TopicID
	Partitions []plan.Partition
}

// Topics returns all topics, and the brokers that are up.
func (c *Conn) Topics(ctx context.Context) (map[string]Topic, []plan.Broker, error) {
	resp, err := request[*kmsg.MetadataResponse](ctx, c, kmsg.NewPtrMetadataRequest())
	if err != nil {
		return nil, nil, err
	}
	topics := make(map[string]Topic, len(resp.Topics))
	for _, t := range resp.Topics {
		topic := Topic{ID: t.TopicID}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, plan.Partition{
				Topic: text(t.Topic), Number: p.Partition, Replicas: p.Replicas,
			})
		}
		topics[text(t.Topic)] = topic
	}
	var brokers []plan.Broker
	for _, b := range resp.Brokers {
		brokers = append(brokers, plan.Broker{ID: b.NodeID, Rack: text(b.Rack)})
	}
	return topics, brokers, nil
}

// NewTopic describes a topic to create. Zero means the cluster's default.
type NewTopic struct {
	Name                 string
	Partitions, Replicas int
	Config               map[string]string
}

// CreateTopic creates a topic, or only checks that it could.
func (c *Conn) CreateTopic(
	ctx context.Context, t NewTopic, dryRun bool,
) (id TopicID, partitions, replicas int, err error) {
	topic := kmsg.CreateTopicsRequestTopic{
		Topic: t.Name, NumPartitions: int32(cmp.Or(t.Partitions, -1)), ReplicationFactor: int16(cmp.Or(t.Replicas, -1)),
	}
	for _, key := range slices.Sorted(maps.Keys(t.Config)) {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: new(t.Config[key])})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics, req.ValidateOnly = append(req.Topics, topic), dryRun
	resp, err := request[*kmsg.CreateTopicsResponse](ctx, c, req)
	if err != nil {
		return id, 0, 0, err
	}
	for _, r := range resp.Topics {
		id, partitions, replicas = r.TopicID, int(r.NumPartitions), int(r.ReplicationFactor)
		err = failure(r.ErrorCode, r.ErrorMessage)
	}
	return id, partitions, replicas, err
}

// DeleteTopic deletes a topic and its records.
func (c *Conn) DeleteTopic(ctx context.Context, id TopicID) error {
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{TopicID: id})
	resp, err := request[*kmsg.DeleteTopicsResponse](ctx, c, req)
	if err != nil {
		return err
	}
	for _, r := range resp.Topics {
		err = failure(r.ErrorCode, r.ErrorMessage)
	}
	return err
}

// AddPartitions raises a topic's number of partitions to count.
func (c *Conn) AddPartitions(ctx context.Context, topic string, count int) error {
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.Topics = append(req.Topics, kmsg.CreatePartitionsRequestTopic{Topic: topic, Count: int32(count)})
	resp, err := request[*kmsg.CreatePartitionsResponse](ctx, c, req)
	if err != nil {
		return err
	}
	for _, r := range resp.Topics {
		err = failure(r.ErrorCode, r.ErrorMessage)
	}
	return err
}

// Reassign starts reassignments, and cancels those of partitions without replicas.
func (c *Conn) Reassign(ctx context.Context, moves []plan.Partition) error {
	byTopic := map[string][]kmsg.AlterPartitionAssignmentsRequestTopicPartition{}
	for _, m := range moves {
		byTopic[m.Topic] = append(byTopic[m.Topic],
			kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: m.Number, Replicas: m.Replicas})
	}
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		req.Topics = append(req.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{
			Topic: topic, Partitions: byTopic[topic],
		})
	}
	resp, err := request[*kmsg.AlterPartitionAssignmentsResponse](ctx, c, req)
	if err != nil {
		return err
	}
	err = failure(resp.ErrorCode, resp.ErrorMessage)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, failure(p.ErrorCode, p.ErrorMessage))
		}
	}
	return err
}

// Reassigning returns the topics that have reassignments in progress. The value is true if one changes the number of
// replicas.
func (c *Conn) Reassigning(ctx context.Context) (map[string]bool, error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	resp, err := request[*kmsg.ListPartitionReassignmentsResponse](ctx, c, req)
	if err != nil {
		return nil, err
	}
	topics := map[string]bool{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			topics[t.Topic] = topics[t.Topic] || len(p.AddingReplicas) != len(p.RemovingReplicas)
		}
	}
	return topics, failure(resp.ErrorCode, resp.ErrorMessage)
}
