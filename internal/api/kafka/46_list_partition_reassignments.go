package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// ListPartitionReassignments (46), v0. KIP-455. It lists only reassignments in progress, and omits partitions that are
// not being reassigned or do not exist. Without a topic list, it covers all topics. For a super user of the cluster, that
// includes those of tenants, under the names that AlterPartitionReassignments accepts: acme/orders.
func (a *API) listPartitionReassignments(r *wire.Request) {
	req := r.Body.(*kmsg.ListPartitionReassignmentsRequest)
	resp := kmsg.NewListPartitionReassignmentsResponse()
	resp.Topics = []kmsg.ListPartitionReassignmentsResponseTopic{}
	img := a.meta.Image()
	list := func(t *raftmeta.Topic, wanted func(number int32) bool) {
		if moving := reassignments(t, wanted); len(moving) > 0 {
			resp.Topics = append(resp.Topics, kmsg.ListPartitionReassignmentsResponseTopic{Topic: t.Name, Partitions: moving})
		}
	}
	if req.Topics == nil {
		for t := range img.Topics(r.Session.Tenant) {
			list(t, func(int32) bool { return true })
		}
	}
	if req.Topics == nil && r.Session.Tenant == "" {
		var ofTenants []kmsg.ListPartitionReassignmentsResponseTopic
		for t := range img.AllTopics() {
			if moving := reassignments(t, func(int32) bool { return t.Tenant != "" }); len(moving) > 0 {
				ofTenants = append(ofTenants, kmsg.ListPartitionReassignmentsResponseTopic{Topic: t.Tenant + "/" + t.Name, Partitions: moving})
			}
		}
		if len(ofTenants) > 0 && a.caller(r).MayAsSuper() {
			resp.Topics = append(resp.Topics, ofTenants...)
		}
	}
	for _, rt := range req.Topics {
		if t, err := a.find(img, r.Session.Tenant, topicRef{name: rt.Topic}); err == nil {
			list(t, func(number int32) bool { return slices.Contains(rt.Partitions, number) })
		}
	}
	r.Reply(&resp)
}

func reassignments(t *raftmeta.Topic, wanted func(number int32) bool) (list []kmsg.ListPartitionReassignmentsResponseTopicPartition) {
	for i := range t.Partitions {
		p := &t.Partitions[i]
		if p.Reassigning() && wanted(int32(i)) {
			list = append(list, kmsg.ListPartitionReassignmentsResponseTopicPartition{
				Partition: int32(i), Replicas: p.Replicas, AddingReplicas: p.Adding, RemovingReplicas: p.Removing,
			})
		}
	}
	return list
}
