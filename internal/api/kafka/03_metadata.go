package kafka

import (
	"errors"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// notAsked is the value of authorized operations that the request did not ask for.
const notAsked int32 = math.MinInt32

// The operations that are valid for each resource type, with one bit per ACL operation (KIP-430). While ACLs are not
// enforced, every client may perform all of them.
const (
	topicOperations   int32 = 1<<3 | 1<<4 | 1<<5 | 1<<6 | 1<<7 | 1<<8 | 1<<10 | 1<<11
	clusterOperations int32 = 1<<5 | 1<<7 | 1<<8 | 1<<9 | 1<<10 | 1<<11 | 1<<12
	groupOperations   int32 = 1<<3 | 1<<6 | 1<<8 | 1<<10 | 1<<11
)

// Metadata (3), v0-v13. KIP-4, 430, 516, 700, 1102.
//
// While a leader may be dead the response waits; see livenessProbes.
//
// An unknown topic is created if the request and auto.create.topics.enable allow it, and appears in the same response
// with its leader.
func (a *API) metadata(r *wire.Request) {
	req := r.Body.(*kmsg.MetadataRequest)
	if !a.awaitLeaders(r) {
		return
	}
	resp := kmsg.NewMetadataResponse()
	who := a.caller(r)
	topics := a.metadataTopics(r, who, req)
	img := a.meta.Image() // after any creation
	for broker := range img.Brokers() {
		broker, reached := seenFrom(r.Session, broker)
		if !reached || broker.State != raftmeta.Active && !leadsAny(broker.ID, topics) {
			continue
		}
		mb := kmsg.NewMetadataResponseBroker()
		mb.NodeID, mb.Host, mb.Port, mb.Rack = broker.ID, broker.KafkaHost, broker.KafkaPort, rackOf(broker)
		resp.Brokers = append(resp.Brokers, mb)
	}
	cluster := img.ClusterIDOf(who.tenant).String()
	resp.ClusterID = &cluster
	resp.ControllerID = controllerFor(r.Session.Listener, img, a.cluster.Controller(), a.nodeID)
	resp.AuthorizedOperations = notAsked
	if req.IncludeClusterAuthorizedOperations {
		resp.AuthorizedOperations = who.operationsOnCluster()
	}
	for i := range topics {
		if req.IncludeTopicAuthorizedOperations && topics[i].ErrorCode == 0 {
			topics[i].AuthorizedOperations = who.Operations(acl.Topic, *topics[i].Topic, topicOperations)
		}
	}
	resp.Topics = topics
	r.Reply(&resp)
}

// controllerFor returns the broker to advertise as the controller. That is the leader of the metadata log if it is
// among the active brokers in the response. Otherwise it is this broker or any other, since every broker forwards
// requests to the controller (KIP-590). During an election -1 would be accurate, but some clients give up on it
// (kafkajs 2.2.4).
func controllerFor(listener string, img *raftmeta.Image, leader, self int32) int32 {
	id := int32(-1)
	for broker := range img.Brokers() {
		switch _, reached := atListener(listener, broker); {
		case !reached || broker.State != raftmeta.Active:
		case broker.ID == leader:
			return leader
		case broker.ID == self || id < 0:
			id = broker.ID
		}
	}
	return id
}

func rackOf(broker *raftmeta.Broker) *string {
	if broker.Rack == "" {
		return nil
	}
	return &broker.Rack
}

func (a *API) metadataTopics(r *wire.Request, who caller, req *kmsg.MetadataRequest) []kmsg.MetadataResponseTopic {
	topics := []kmsg.MetadataResponseTopic{}
	if req.Topics == nil || (req.Version == 0 && len(req.Topics) == 0) {
		for t := range a.meta.Image().Topics(who.tenant) {
			if who.Sees(acl.Topic, t.Name) {
				topics = append(topics, a.describeTopic(r, t))
			}
		}
		return topics
	}
	create := req.Version < 4 || req.AllowAutoTopicCreation
	img := a.meta.Image()
	named, _ := distinct(req.Topics, func(t *kmsg.MetadataRequestTopic) topicRef {
		return a.sameTopic(img, who.tenant, topicRef{name: deref(t.Topic), id: uuid.ID(t.TopicID)})
	})
	for _, asked := range named {
		topic, err := a.metadataTopic(r, who, req.Version, asked, create)
		if err != nil {
			mt := kmsg.NewMetadataResponseTopic()
			mt.Topic, mt.TopicID = asked.Topic, asked.TopicID
			mt.Partitions = []kmsg.MetadataResponseTopicPartition{}
			mt.AuthorizedOperations = notAsked
			mt.ErrorCode = a.codeOf(err)
			topics = append(topics, mt)
			continue
		}
		topics = append(topics, a.describeTopic(r, topic))
	}
	return topics
}

func (a *API) metadataTopic(r *wire.Request, who caller, version int16, asked kmsg.MetadataRequestTopic, create bool) (*raftmeta.Topic, error) {
	byID := asked.TopicID != [16]byte{}
	if version < 12 && (byID || asked.Topic == nil) {
		return nil, refuse(kerr.InvalidRequest, "topics can be named by id from version 12 on")
	}
	if byID {
		return a.resolve(a.meta.Image(), who, acl.Describe, topicRef{id: uuid.ID(asked.TopicID)})
	}
	if asked.Topic == nil {
		return nil, refuse(kerr.InvalidRequest, "a topic has neither name nor id")
	}
	if err := admin.CheckTopicName(*asked.Topic); err != nil {
		return nil, err
	}
	topic, err := a.resolve(a.meta.Image(), who, acl.Describe, topicRef{name: *asked.Topic})
	if !errors.Is(err, errUnknownTopic) || !create || !a.settings.Broker().AutoCreateTopics {
		return topic, err
	}
	if err := who.mayCreate(*asked.Topic); err != nil {
		return nil, err
	}
	return a.autoCreate(r, *asked.Topic)
}

func (a *API) describeTopic(r *wire.Request, t *raftmeta.Topic) kmsg.MetadataResponseTopic {
	img := a.meta.Image()
	mt := kmsg.NewMetadataResponseTopic()
	name := t.Name
	mt.Topic, mt.TopicID, mt.IsInternal = &name, t.ID, admin.IsInternal(name)
	mt.AuthorizedOperations = notAsked
	mt.Partitions = make([]kmsg.MetadataResponseTopicPartition, len(t.Partitions))
	for i := range t.Partitions {
		p, mp := &t.Partitions[i], &mt.Partitions[i]
		*mp = kmsg.NewMetadataResponseTopicPartition()
		mp.Partition, mp.LeaderEpoch = int32(i), p.LeaderEpoch
		mp.Leader, mp.ErrorCode = leaderFor(r.Session.Listener, img, p)
		if mp.ErrorCode != 0 && r.Version < 6 {
			mp.ErrorCode = kerr.LeaderNotAvailable.Code // older clients do not know the newer error code
		}
		mp.Replicas, mp.ISR, mp.OfflineReplicas = p.Replicas, p.ISR, a.offlineReplicas(p)
	}
	return mt
}

// offlineReplicas returns the replicas on brokers that are not active.
func (a *API) offlineReplicas(p *raftmeta.Partition) []int32 {
	offline := []int32{}
	img := a.meta.Image()
	for _, id := range p.Replicas {
		if broker, ok := img.Broker(id); !ok || broker.State != raftmeta.Active {
			offline = append(offline, id)
		}
	}
	return offline
}

// leadsAny reports whether a broker leads a partition of a response. One that is sick or shutting down keeps the partitions that
// no other can lead, and clients need its address for those.
func leadsAny(broker int32, topics []kmsg.MetadataResponseTopic) bool {
	return slices.ContainsFunc(topics, func(t kmsg.MetadataResponseTopic) bool {
		return slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == broker })
	})
}
