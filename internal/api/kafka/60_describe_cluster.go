package kafka

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/endpoint"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// The endpoints that DescribeCluster may be asked for.
const (
	brokerEndpoints     = 1
	controllerEndpoints = 2
)

// DescribeCluster (60), v0-v2. KIP-700, 919, 1073.
func (a *API) describeCluster(r *wire.Request) {
	req := r.Body.(*kmsg.DescribeClusterRequest)
	resp := kmsg.NewDescribeClusterResponse()
	img := a.meta.Image()
	resp.ClusterAuthorizedOperations, resp.ControllerID, resp.EndpointType = notAsked, -1, brokerEndpoints
	if req.Version >= 1 && req.EndpointType != brokerEndpoints {
		err := refuse(kerr.UnsupportedEndpointType, fmt.Sprintf("endpoint type %d is not known", req.EndpointType))
		if req.EndpointType == controllerEndpoints {
			err = refuse(kerr.MismatchedEndpointType, "this is a broker endpoint: it does not describe controllers")
		}
		resp.ErrorCode, resp.ErrorMessage = a.codeOf(err), messageOf(err)
		r.Reply(&resp)
		return
	}
	resp.ControllerID = controllerFor(r.Session.Listener, img, a.cluster.Controller(), a.nodeID)
	resp.ClusterID = img.ClusterIDOf(r.Session.Tenant).String()
	resp.UnknownTags.Set(endpoint.Tag, []byte(endpoint.Link{Cluster: endpoint.Fingerprint(img.ClusterID().String()), Address: a.http}.String()))
	for broker := range img.Brokers() {
		broker, reached := seenFrom(r.Session, broker)
		if !reached {
			continue
		}
		fenced := broker.State != raftmeta.Active
		if fenced && !req.IncludeFencedBrokers {
			continue
		}
		rb := kmsg.NewDescribeClusterResponseBroker()
		rb.NodeID, rb.Host, rb.Port, rb.Rack, rb.IsFenced = broker.ID, broker.KafkaHost, broker.KafkaPort, rackOf(broker), fenced
		resp.Brokers = append(resp.Brokers, rb)
	}
	if req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = a.caller(r).operationsOnCluster()
	}
	r.Reply(&resp)
}
