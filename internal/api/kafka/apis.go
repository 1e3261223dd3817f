package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// List returns the APIs that this broker serves to clients. The ApiVersions response and the table in docs/reference/apis.md are
// generated from it alone, so an API that is not listed is not advertised. Each API declares the highest version whose
// semantics its handler implements. That the library can decode a newer version is not a reason to advertise it.
//
// Every API is served from version 0, although Kafka 4 dropped the old versions. Very old clients send them, and so do
// libraries that ignore the advertised minimum (kafka-go, kafkajs, kafka-python 2.0). The exception is
// version 0 of the share group APIs that Kafka has withdrawn after its early access.
func (a *API) List() []wire.API {
	var list []wire.API
	for _, g := range a.all() {
		list = append(list, a.meter(a.watch(a.guard(a.reserve(g)))))
	}
	return list
}

// all pairs each API with the permissions that it requires, so a new API cannot be added without them.
func (a *API) all() []guarded {
	produce := answers(kmsg.Produce, 13, a.produce)
	produce.Raw = true
	return []guarded{
		{produce, onEach(acl.Write, acl.Topic)},
		{answers(kmsg.Fetch, 18, a.fetch), onEach(acl.Read, acl.Topic)},
		{answers(kmsg.ListOffsets, 11, interrupting(a.listOffsets)), onEach(acl.Describe, acl.Topic)},
		{waits(kmsg.Metadata, 13, interrupting(a.metadata)), onEach(acl.Describe, acl.Topic)}, // it may create topics
		{waits(kmsg.OffsetCommit, 10, a.coordinated(a.offsetCommit)), onGroup(acl.Read).andEach(acl.Read, acl.Topic)},
		{answers(kmsg.OffsetFetch, 10, a.offsetFetch), onEach(acl.Describe, acl.Group).andEach(acl.Describe, acl.Topic)},
		{waits(kmsg.FindCoordinator, 6, interrupting(a.findCoordinator)), onEach(acl.Describe, acl.Group)},
		{answers(kmsg.JoinGroup, 9, a.coordinated(a.joinGroup)), onGroup(acl.Read)},
		{answers(kmsg.Heartbeat, 4, a.coordinated(a.heartbeat)), onGroup(acl.Read)},
		{waits(kmsg.LeaveGroup, 5, a.coordinated(a.leaveGroup)), onGroup(acl.Read)},
		{answers(kmsg.SyncGroup, 5, a.coordinated(a.syncGroup)), onGroup(acl.Read)},
		{answers(kmsg.DescribeGroups, 6, a.describeGroups), onEach(acl.Describe, acl.Group)},
		{answers(kmsg.ListGroups, 5, a.listGroups), onEach(acl.Describe, acl.Group)},
		{answers(kmsg.SASLHandshake, 1, a.saslHandshake), noPermission},
		{answers(kmsg.ApiVersions, 5, a.apiVersions), noPermission},
		{waits(kmsg.CreateTopics, 7, a.createTopics), onEach(acl.Create, acl.Topic)},
		{waits(kmsg.DeleteTopics, 6, a.deleteTopics), onEach(acl.Delete, acl.Topic)},
		{waits(kmsg.DeleteRecords, 2, a.deleteRecords), onEach(acl.Delete, acl.Topic)},
		{waits(kmsg.InitProducerID, 5, a.initProducerID), onEach(acl.Write, acl.Topic)},
		{answers(kmsg.OffsetForLeaderEpoch, 4, interrupting(a.offsetForLeaderEpoch)), onEach(acl.Describe, acl.Topic)},
		{waits(kmsg.AddPartitionsToTxn, 5, a.coordinated(a.addPartitionsToTxn)), onEach(acl.Write, acl.TransactionalID).andEach(acl.Write, acl.Topic)}, // from v4 on: ClusterAction
		{waits(kmsg.AddOffsetsToTxn, 4, a.coordinated(a.addOffsetsToTxn)), onEach(acl.Write, acl.TransactionalID).andEach(acl.Read, acl.Group)},
		{waits(kmsg.EndTxn, 5, a.coordinated(a.endTxn)), onEach(acl.Write, acl.TransactionalID)},
		{waits(kmsg.WriteTxnMarkers, 2, a.writeTxnMarkers), onEach(acl.Alter, acl.Cluster)},
		{waits(kmsg.TxnOffsetCommit, 6, a.coordinated(a.txnOffsetCommit)), onEach(acl.Write, acl.TransactionalID).andEach(acl.Read, acl.Group).andEach(acl.Read, acl.Topic)},
		{answers(kmsg.DescribeACLs, 3, a.describeACLs), onCluster(acl.Describe)},
		{waits(kmsg.CreateACLs, 3, a.createACLs), onCluster(acl.Alter)},
		{waits(kmsg.DeleteACLs, 3, a.deleteACLs), onCluster(acl.Alter)},
		{answers(kmsg.DescribeConfigs, 4, a.describeConfigs), onEach(acl.DescribeConfigs, acl.Topic).andEach(acl.DescribeConfigs, acl.Cluster)},
		{waits(kmsg.AlterConfigs, 2, a.alterConfigs), onEach(acl.AlterConfigs, acl.Topic)},
		{answers(kmsg.AlterReplicaLogDirs, 2, a.alterReplicaLogDirs), onCluster(acl.Alter).ofAllTenants()},
		{answers(kmsg.DescribeLogDirs, 5, a.describeLogDirs), onCluster(acl.Describe)},
		{waits(kmsg.SASLAuthenticate, 2, a.saslAuthenticate), noPermission}, // hashing a password is slow
		{waits(kmsg.CreatePartitions, 3, a.createPartitions), onEach(acl.Alter, acl.Topic)},
		{waits(kmsg.CreateDelegationToken, 3, a.createDelegationToken), noPermission}, // the handlers authorize access to tokens
		{waits(kmsg.RenewDelegationToken, 2, a.renewDelegationToken), noPermission},
		{waits(kmsg.ExpireDelegationToken, 2, a.expireDelegationToken), noPermission},
		{answers(kmsg.DescribeDelegationToken, 3, a.describeDelegationToken), noPermission},
		{waits(kmsg.DeleteGroups, 3, a.deleteGroups), onEach(acl.Delete, acl.Group)},
		{waits(kmsg.ElectLeaders, 2, a.electLeaders), onCluster(acl.Alter).ofAllTenants()},
		{waits(kmsg.IncrementalAlterConfigs, 1, a.incrementalAlterConfigs), onEach(acl.AlterConfigs, acl.Topic)},
		{waits(kmsg.AlterPartitionAssignments, 1, a.alterPartitionAssignments), onCluster(acl.Alter).ofAllTenants()},
		{answers(kmsg.ListPartitionReassignments, 0, a.listPartitionReassignments), onCluster(acl.Describe)},
		{waits(kmsg.OffsetDelete, 0, a.offsetDelete), onGroup(acl.Delete).andEach(acl.Read, acl.Topic)},
		{answers(kmsg.DescribeClientQuotas, 1, a.describeClientQuotas), onCluster(acl.DescribeConfigs)},
		{waits(kmsg.AlterClientQuotas, 1, a.alterClientQuotas), onCluster(acl.AlterConfigs)},
		{answers(kmsg.DescribeUserSCRAMCredentials, 0, a.describeUserScramCredentials), onCluster(acl.Describe)},
		{waits(kmsg.AlterUserSCRAMCredentials, 0, a.alterUserScramCredentials), onCluster(acl.Alter)},
		{waits(kmsg.DescribeQuorum, 2, a.describeQuorum), onCluster(acl.Describe).ofAllTenants()}, // it asks other nodes
		{waits(kmsg.UpdateFeatures, 2, a.updateFeatures), onCluster(acl.Alter).ofAllTenants()},
		{answers(kmsg.DescribeCluster, 2, a.describeCluster), noPermission},
		{answers(kmsg.DescribeProducers, 0, a.describeProducers), onEach(acl.Read, acl.Topic)},
		{waits(kmsg.UnregisterBroker, 0, a.unregisterBroker), onCluster(acl.Alter).ofAllTenants()},
		{answers(kmsg.DescribeTransactions, 0, a.describeTransactions), onEach(acl.Describe, acl.TransactionalID)},
		{answers(kmsg.ListTransactions, 2, a.listTransactions), onEach(acl.Describe, acl.TransactionalID)},
		{answers(kmsg.ConsumerGroupHeartbeat, 1, a.coordinated(a.consumerGroupHeartbeat)), onGroup(acl.Read).andEach(acl.Describe, acl.Topic)},
		{answers(kmsg.ConsumerGroupDescribe, 1, a.consumerGroupDescribe), onEach(acl.Describe, acl.Group).andEach(acl.Describe, acl.Topic)},
		{answers(kmsg.ListConfigResources, 1, a.listConfigResources), onCluster(acl.DescribeConfigs)},
		{answers(kmsg.DescribeTopicPartitions, 0, a.describeTopicPartitions), onEach(acl.Describe, acl.Topic)},
		{from(1, answers(kmsg.ShareGroupHeartbeat, 1, a.coordinated(a.shareGroupHeartbeat))), onGroup(acl.Read).andEach(acl.Describe, acl.Topic)},
		{from(1, answers(kmsg.ShareGroupDescribe, 1, a.shareGroupDescribe)), onEach(acl.Describe, acl.Group).andEach(acl.Describe, acl.Topic)},
		{from(1, answers(kmsg.ShareFetch, 2, a.shareFetch)), onGroup(acl.Read).andEach(acl.Read, acl.Topic)},
		{from(1, answers(kmsg.ShareAcknowledge, 2, interrupting(a.shareAcknowledge))), onGroup(acl.Read).andEach(acl.Read, acl.Topic)},
		{waits(kmsg.DescribeShareGroupOffsets, 1, a.coordinated(a.describeShareGroupOffsets)), onEach(acl.Describe, acl.Group).andEach(acl.Describe, acl.Topic)},
		{waits(kmsg.AlterShareGroupOffsets, 0, a.coordinated(a.alterShareGroupOffsets)), onGroup(acl.Read).andEach(acl.Read, acl.Topic)},
		{waits(kmsg.DeleteShareGroupOffsets, 0, a.coordinated(a.deleteShareGroupOffsets)), onGroup(acl.Delete).andEach(acl.Read, acl.Topic)},
	}
}

// answers declares an API whose handler returns quickly. The handler blocks the connection's later requests.
func answers(key kmsg.Key, newest int16, handle func(*wire.Request)) wire.API {
	return wire.API{Key: int16(key), Max: newest, Handle: handle}
}

// waits declares an API whose handler blocks until a change is on disk. The connection sends its pending replies first.
func waits(key kmsg.Key, newest int16, handle func(*wire.Request)) wire.API {
	api := answers(key, newest, handle)
	api.Waits = true
	return api
}

// advertised returns the versions of List that ApiVersions reports, on the peer port too.
func advertised() []wire.Range {
	registry, err := wire.NewRegistry((*API)(nil).List())
	if err != nil {
		panic(err) // only a bug in the list above can cause this
	}
	return registry.Ranges()
}

// Peer returns the APIs served to other brokers. They may connect before this node has its metadata; until then api
// returns nil, and only ApiVersions is served. The peer APIs and the client APIs are separate: neither port serves the
// other's.
func Peer(levels raftmeta.Levels, api func() *API) []wire.API {
	once := func(serve func(*API, *wire.Request)) func(*wire.Request) {
		return func(r *wire.Request) {
			if a := api(); a != nil {
				serve(a, r)
				return
			}
			r.Reply(wire.ErrorResponse(r.Body, notOpen))
		}
	}
	served := advertised()
	return []wire.API{
		answers(kmsg.ApiVersions, 5, func(r *wire.Request) { answerVersions(r, served, levels, api()) }),
		from(firstPeerFetch, answers(kmsg.Fetch, 18, once((*API).peerFetch))),
		from(3, answers(kmsg.OffsetForLeaderEpoch, 4, once((*API).peerOffsetForLeaderEpoch))),
	}
}

// from leaves out the versions of an API before oldest.
func from(oldest int16, api wire.API) wire.API {
	api.Min = oldest
	return api
}
