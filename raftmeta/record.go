package raftmeta

// Record types of a snapshot, which also keep the objects of the state sum apart. Numbers are never reused.
const (
	recordEnd byte = iota
	recordHeader
	recordBroker
	recordConfig
	recordTopic
	recordTombstone
	recordGroup
	recordOffsets
	recordSequence
	recordUser
	recordACL
	recordToken
	recordQuota
	recordTenant
	recordConsumer // only in the state sum: a snapshot has the members in the record of their group
	recordTransaction
	recordSchemaRegistry
	recordSubject
	recordSchema
	recordSubjectVersion
	recordTier
	recordTypes // their number
)
