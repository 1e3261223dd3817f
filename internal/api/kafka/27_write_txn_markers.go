package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
	"github.com/chronik-stream/chronik/wire/record"
)

// WriteTxnMarkers (27), v0-v2. KIP-98, 664.
//
// Chronik's coordinators use a private message, so this API only lets an operator end a transaction; see
// txn.Coordinator.Force.
func (a *API) writeTxnMarkers(r *wire.Request) {
	req := r.Body.(*kmsg.WriteTxnMarkersRequest)
	resp, who := kmsg.NewWriteTxnMarkersResponse(), a.caller(r)
	var forbidden error
	if !who.Has(acl.ClusterAction, acl.Cluster, acl.TheCluster) {
		forbidden = who.onCluster(acl.Alter)
	}
	ctx, cancel := a.bounded(r, 0)
	defer cancel()
	for i := range req.Markers {
		m := &req.Markers[i]
		marker := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, t := range m.Topics {
			topic := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic}
			for _, number := range t.Partitions {
				err := forbidden
				if err == nil {
					err = a.forceMarker(ctx, who.tenant, t.Topic, number, m)
				}
				topic.Partitions = append(topic.Partitions, kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: number, ErrorCode: a.codeOf(err)})
			}
			marker.Topics = append(marker.Topics, topic)
		}
		resp.Markers = append(resp.Markers, marker)
	}
	r.Reply(&resp)
}

func (a *API) forceMarker(ctx context.Context, tenant, name string, number int32, m *kmsg.WriteTxnMarkersRequestMarker) error {
	img := a.meta.Image()
	topic, err := a.find(img, tenant, topicRef{name: name})
	switch {
	case err != nil:
		return err
	case ctx.Err() != nil:
		return ctx.Err()
	case m.ProducerID < 0 || m.ProducerEpoch < 0:
		return refuse(kerr.InvalidRequest, "a marker names a producer id and an epoch")
	}
	h, err := a.lookup(topic, number)
	if err != nil {
		return err
	}
	return a.txns.Force(ctx, h, raftmeta.Producer{ID: m.ProducerID, Epoch: m.ProducerEpoch}, record.Marker{Commit: m.Committed, CoordinatorEpoch: m.CoordinatorEpoch})
}
