package raftmeta

// Record types of a snapshot. They also tag the objects in the state sum. Never reuse a number.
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
	recordShare
	recordTypes // the number of types
)
