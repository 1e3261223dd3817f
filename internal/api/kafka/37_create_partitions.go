package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/wire"
)

// CreatePartitions (37), v0-v3. KIP-195, 599.
func (a *API) createPartitions(r *wire.Request) {
	req := r.Body.(*kmsg.CreatePartitionsRequest)
	resp := kmsg.NewCreatePartitionsResponse()
	asked, repeated := distinct(req.Topics, func(t *kmsg.CreatePartitionsRequestTopic) string { return t.Topic })
	ctx, cancel := a.bounded(r, req.TimeoutMillis)
	defer cancel()
	who, counted := a.caller(r), a.mutations(r, 3)
	batch := a.admin.NewBatch(who.tenant, req.ValidateOnly, counted.add)
	for _, rt := range asked {
		var err error
		if repeated[rt.Topic] {
			err = refuse(kerr.InvalidRequest, "the request names the topic more than once")
		} else {
			err = who.onTopic(acl.Alter, rt.Topic)
		}
		if t, ok := a.meta.Image().Topic(who.tenant, rt.Topic); err == nil && ok {
			err = checkWritable(t)
		}
		if err == nil {
			err = batch.AddPartitions(ctx, rt.Topic, int(rt.Count), newReplicas(rt.Assignment))
		}
		resp.Topics = append(resp.Topics, kmsg.CreatePartitionsResponseTopic{
			Topic: rt.Topic, ErrorCode: a.codeOf(err), ErrorMessage: messageOf(err),
		})
	}
	a.holdMutations(r, counted)
	r.Reply(&resp)
}

// newReplicas converts the assignments. It keeps null, which lets the broker place them, distinct from an empty list.
func newReplicas(given []kmsg.CreatePartitionsRequestTopicAssignment) [][]int32 {
	if given == nil {
		return nil
	}
	replicas := make([][]int32, len(given))
	for i := range given {
		replicas[i] = given[i].Replicas
	}
	return replicas
}
