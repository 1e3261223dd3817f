package admin

import (
	"context"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// State is the response to GET /v1/cluster.
type State struct {
	ClusterID        string `json:"cluster_id"`
	Node, Controller int32
	Votes            struct{ Safe bool }
	Brokers          []struct {
		ID                int32
		State             string
		PeerAddress       string `json:"peer_address"`
		Rack              string
		Epoch             int64
		Draining          bool
		Leaders, Replicas int
		Needed            string
		Listeners         map[string]string
	}
	Counts          struct{ Offline, Incomplete int }
	UnderReplicated []PartitionState `json:"under_replicated"`
	Reassignments   []PartitionState
}

// PartitionState is a partition that needs attention.
type PartitionState struct {
	Tenant, Topic         string
	Partition             int32
	Replicas, ISR, Adding []int32
}

// State asks for the state of the cluster. The HTTP port does not accept client certificates.
func (c *Conn) State(ctx context.Context, login Login) (state State, err error) {
	_, err = get(ctx, c.ip, c.tls, "/v1/cluster", &login, &state)
	return state, err
}

// Controller returns the host of the controller, or "" if the node knows none.
func (c *Conn) Controller(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout+time.Second)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	resp, err := request[*kmsg.MetadataResponse](ctx, c, req)
	if err != nil {
		return "", err
	}
	for _, b := range resp.Brokers {
		if b.NodeID == resp.ControllerID {
			return b.Host, nil
		}
	}
	return "", nil
}

const levelFeature = "chronik.metadata.version"

// Levels returns the cluster's feature level, and the highest that this node supports.
func (c *Conn) Levels(ctx context.Context) (level, supported int16, err error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "chronik-operator", "1"
	resp, err := request[*kmsg.ApiVersionsResponse](ctx, c, req)
	if err != nil {
		return 0, 0, err
	}
	for _, f := range resp.FinalizedFeatures {
		if f.Name == levelFeature {
			level = f.MaxVersionLevel
		}
	}
	for _, f := range resp.SupportedFeatures {
		if f.Name == levelFeature {
			supported = f.MaxVersion
		}
	}
	return level, supported, failure(resp.ErrorCode, nil)
}

// RaiseLevel raises the feature level. It fails unless all registered brokers support it.
func (c *Conn) RaiseLevel(ctx context.Context, level int16) error {
	req, update := kmsg.NewPtrUpdateFeaturesRequest(), kmsg.NewUpdateFeaturesRequestFeatureUpdate()
	update.Feature, update.MaxVersionLevel, update.UpgradeType = levelFeature, level, 1
	req.FeatureUpdates = append(req.FeatureUpdates, update)
	resp, err := request[*kmsg.UpdateFeaturesResponse](ctx, c, req)
	if err != nil {
		return err
	}
	return failure(resp.ErrorCode, resp.ErrorMessage)
}

// SetDraining starts or stops draining a broker, which may be down.
func (c *Conn) SetDraining(ctx context.Context, broker int32, draining bool) error {
	name := strconv.Itoa(int(broker))
	change := ConfigChange{"chronik.draining": new(strconv.FormatBool(draining))}
	return c.alterConfigs(ctx, kmsg.ConfigResourceTypeBroker, name, change)
}

// RemoveBroker fails unless the broker is fenced and has no replicas.
func (c *Conn) RemoveBroker(ctx context.Context, broker int32) error {
	req := kmsg.NewPtrUnregisterBrokerRequest()
	req.BrokerID = broker
	resp, err := request[*kmsg.UnregisterBrokerResponse](ctx, c, req)
	if err != nil {
		return err
	}
	return failure(resp.ErrorCode, resp.ErrorMessage)
}
