package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// DeleteTopics (20), v0-v6. KIP-4, 322, 516. Committed offsets go with the topic.
func (a *API) deleteTopics(r *wire.Request) {
	req := r.Body.(*kmsg.DeleteTopicsRequest)
	asked := req.Topics
	for i := range req.TopicNames {
		asked = append(asked, kmsg.DeleteTopicsRequestTopic{Topic: &req.TopicNames[i]})
	}
	img, who := a.meta.Image(), a.caller(r)
	name := func(t *kmsg.DeleteTopicsRequestTopic) topicRef {
		return a.sameTopic(img, who.tenant, topicRef{name: deref(t.Topic), id: uuid.ID(t.TopicID)})
	}
	asked, repeated := distinct(asked, name)
	resp := kmsg.NewDeleteTopicsResponse()
	resp.Topics = make([]kmsg.DeleteTopicsResponseTopic, len(asked))
	ctx, cancel := a.bounded(r, req.TimeoutMillis)
	defer cancel()
	counted := a.mutations(r, 5)
	var work errgroup.Group
	work.SetLimit(concurrentProposals)
	for i := range asked {
		rt, t := asked[i], &resp.Topics[i]
		*t = kmsg.NewDeleteTopicsResponseTopic()
		t.Topic, t.TopicID = rt.Topic, rt.TopicID
		if repeated[name(&rt)] {
			t.ErrorCode, t.ErrorMessage = kerr.InvalidRequest.Code, nullable("the request names the topic more than once")
			continue
		}
		work.Go(func() error {
			count := counted.once()
			admit := func(topic *raftmeta.Topic) error { return count(len(topic.Partitions)) }
			topic, err := a.deleteTopic(ctx, who, admit, rt, req.Version)
			if topic != nil {
				t.Topic, t.TopicID = &topic.Name, topic.ID
			}
			t.ErrorCode, t.ErrorMessage = a.codeOf(err), messageOf(err)
			return nil
		})
	}
	_ = work.Wait() // each topic reports its own error
	a.holdMutations(r, counted)
	r.Reply(&resp)
}

// sameTopic returns a canonical key for a topic, which a request may name both by name and by ID.
func (a *API) sameTopic(img *raftmeta.Image, tenant string, ref topicRef) topicRef {
	if topic, err := a.find(img, tenant, ref); err == nil && (ref.name == "" || ref.id.IsZero()) {
		return topicRef{id: topic.ID}
	}
	return ref
}

// deleteTopic deletes a topic if the caller is authorized and admit accepts the topic. It returns the topic if it was
// found, even if the deletion fails.
func (a *API) deleteTopic(ctx context.Context, who caller, admit func(*raftmeta.Topic) error, rt kmsg.DeleteTopicsRequestTopic, version int16) (*raftmeta.Topic, error) {
	byID := rt.TopicID != [16]byte{}
	if byID == (rt.Topic != nil) {
		return nil, refuse(kerr.InvalidRequest, "a topic is named either by name or by id")
	}
	if !a.settings.Broker().DeleteTopics {
		if version < 3 {
			return nil, refuse(kerr.InvalidRequest, "delete.topic.enable is false")
		}
		return nil, refuse(kerr.TopicDeletionDisabled, "delete.topic.enable is false")
	}
	var topic *raftmeta.Topic
	ref := topicRef{name: deref(rt.Topic), id: uuid.ID(rt.TopicID)}
	err := a.retryPlan(ctx, func() (err error) {
		img := a.meta.Image()
		if who.Has(acl.Delete, acl.Cluster, acl.TheCluster) { // it covers all topics, as in Kafka
			topic, err = a.find(img, who.tenant, ref)
		} else {
			topic, err = a.resolve(img, who, acl.Delete, ref)
		}
		if err != nil {
			if _, missing := a.find(img, who.tenant, ref); missing != nil && who.Has(acl.Describe, acl.Topic, ref.name) {
				return missing // a caller that may describe a topic may learn that it does not exist
			}
			return err
		}
		if err := admit(topic); err != nil {
			return err
		}
		_, err = a.meta.Propose(ctx, &raftmeta.DeleteTopic{ID: topic.ID})
		return err
	})
	if err != nil {
		return topic, err
	}
	a.loggerOf(who.tenant).Info("topic deleted", "topic", topic.Name, "id", topic.ID)
	a.host.CatchUp()
	return topic, nil
}
