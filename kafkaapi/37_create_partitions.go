package kafkaapi

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/auth"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// CreatePartitions (37), v0-v3. KIP-195, 599.
func (a *API) createPartitions(r *wire.Request) {
	req := r.Body.(*kmsg.CreatePartitionsRequest)
	resp := kmsg.NewCreatePartitionsResponse()
	asked, repeated := distinct(req.Topics, func(t *kmsg.CreatePartitionsRequestTopic) string { return t.Topic })
	ctx, cancel := a.bounded(r, req.TimeoutMillis)
	defer cancel()
	placer, who, counted := newPlacer(a.meta.Image()), a.caller(r), a.mutations(r, 3)
	planned := 0
	plan := func(partitions int) (err error) { // counts for a dry run
		if err = a.checkPartitions(who.tenant, planned+partitions); err == nil {
			planned += partitions
		}
		return err
	}
	for _, rt := range asked {
		var err error
		if repeated[rt.Topic] {
			err = refuse(kerr.InvalidRequest, "the request names the topic more than once")
		} else {
			count := counted.once()
			if req.ValidateOnly {
				count = plan
			}
			err = a.retryPlacement(ctx, &placer, func() error { return a.addPartitions(ctx, who, count, &rt, placer, req.ValidateOnly) })
		}
		resp.Topics = append(resp.Topics, kmsg.CreatePartitionsResponseTopic{
			Topic: rt.Topic, ErrorCode: a.codeOf(err), ErrorMessage: messageOf(err),
		})
	}
	a.holdMutations(r, counted)
	r.Reply(&resp)
}

func (a *API) addPartitions(ctx context.Context, who caller, count func(partitions int) error, rt *kmsg.CreatePartitionsRequestTopic, placer *placer, validateOnly bool) error {
	topic, err := a.resolve(a.meta.Image(), who, auth.Alter, topicRef{name: rt.Topic})
	if err != nil {
		return err
	}
	have, want := len(topic.Partitions), int(rt.Count)
	switch {
	case want <= have:
		return refuse(kerr.InvalidPartitions, fmt.Sprintf("the topic has %d partitions, %d were asked for: the number can only rise", have, want))
	case want > maxPartitions:
		return refuse(kerr.PolicyViolation, fmt.Sprintf("%d partitions were asked for: a topic has at most %d", want, maxPartitions))
	}
	brokers := placer.brokers()
	factor := topic.ReplicationFactor()
	if err := a.meta.CheckReplicas(who.tenant, (want-have)*factor); err != nil {
		return err
	}
	var added [][]int32
	if rt.Assignment != nil {
		for _, a := range rt.Assignment {
			added = append(added, a.Replicas)
		}
		if len(added) != want-have {
			return refuse(kerr.InvalidReplicaAssignment, fmt.Sprintf("%d assignments are given for %d new partitions", len(added), want-have))
		}
		if err := checkReplicas(added, brokers); err != nil {
			return err
		}
		if len(added[0]) != factor {
			return refuse(kerr.InvalidReplicaAssignment, fmt.Sprintf("the topic has %d replicas of each partition, %d are given", factor, len(added[0])))
		}
	} else {
		if factor > len(brokers) {
			return refuse(kerr.InvalidReplicationFactor, fmt.Sprintf("the topic has %d replicas each, there are %d brokers", factor, len(brokers)))
		}
		added = placer.place(want-have, factor)
	}
	if err := count(want - have); err != nil || validateOnly {
		return err
	}
	_, err = a.meta.Propose(ctx, &raftmeta.CreatePartitions{ID: topic.ID, ExpectedCount: int32(have), Assignments: added})
	if err != nil {
		a.logIfFull(who.tenant, err)
		return err
	}
	a.host.CatchUp()
	return nil
}
