package raftmeta

import (
	"fmt"

	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// Command is one change of the metadata. It carries its preconditions, and everything nondeterministic, such as the
// time, random IDs and placement. Whether it takes effect is decided only when it is applied (replication.md 4.1). The
// implementations are pointers to the structs of this package.
type Command interface {
	kind() kind
	// fields walks the command's encoded form, in either direction.
	fields(c *coder)
	// apply checks everything before its first write, so that a rejected command changes nothing.
	apply(e *edit) (Result, error)
}

// Result is the result of an applied command. Each field is set only by the commands named beside it.
type Result struct {
	Index        uint64          // of the Raft entry that held the command
	BrokerEpoch  int64           // RegisterBroker
	Topic        *Topic          // CreateTopic, CreatePartitions, SetTopicConfig: as committed, shared, read-only
	Partition    *Partition      // AlterPartition, ElectLeader, RecoverLeader, ReportDamage, Reassign: as committed, shared, read-only
	ProducerIDs  ProducerIDBlock // AllocateProducerIDs
	OffsetErrors []error         // CommitOffsets, StageOffsets: nil if all were stored, else one per offset, nil or a Rejection
	Txn          *Transaction    // InitTxn, EnrolTxn, EndTxn: as committed, shared, read-only
	Aborted      int             // TendTxns
	Schema       *Schema         // RegisterSchema: as committed, shared, read-only
	Version      int32           // RegisterSchema
}

// ProducerIDBlock is the half-open range [First, First+Count) of producer ids.
type ProducerIDBlock struct {
	First int64
	Count int32
}

// kind numbers a command in the log. Numbers are never reused.
type kind uint8

const (
	kindInitCluster kind = iota + 1
	kindRegisterBroker
	kindActivateBroker
	kindFenceBroker
	kindCreateTopic
	kindDeleteTopic
	kindConfirmDeletion
	kindCreatePartitions
	kindSetTopicConfig
	kindSetConfig
	kindAllocateProducerIDs
	kindAlterPartition
	kindElectLeader
	kindPutGroup
	kindDeleteGroup
	kindCommitOffsets
	kindDeleteOffsets
	kindBeginShutdown
	kindMoveShard
	kindReassign
	kindRecoverLeader
	kindSetDraining
	kindRemoveBroker
	kindRaiseFeatureLevel
	kindReportDamage
	kindAlterUser
	kindAlterACLs
	kindPutToken
	kindRemoveTokens
	kindAlterQuotas
	kindPutTenant
	kindRemoveTenant
	kindSetEndpoints
	kindAlterConsumerGroup
	kindInitTxn
	kindEnrolTxn
	kindEndTxn
	kindTendTxns
	kindStageOffsets
	kindRegisterAfterCrash
	kindElectCompared
	kindBeginBackup
	kindRegisterSchema
	kindDeleteSchemas
	kindSetSubjectSettings
	kindAlterTier
	kindRestoreTopic
	kindResetShares
	kindPutShare
	kindPatchShare
)

// newestVersion returns the newest encoding of a kind that this release can read.
func (k kind) newestVersion() byte {
	switch k {
	case kindRegisterBroker, kindSetConfig, kindAlterConsumerGroup, kindReportDamage, kindRaiseFeatureLevel, kindAlterUser:
		return 2
	}
	return 1
}

// versionOf returns the oldest encoding that can represent a command, so that older nodes stop only at features that
// they lack.
func versionOf(cmd Command) byte {
	switch x := cmd.(type) {
	case *RegisterBroker:
		if !x.Levels.firstOnly() {
			return 2
		}
	case *SetConfig:
		if x.Tenant != "" {
			return 2
		}
	case *AlterConsumerGroup:
		if x.Share {
			return 2
		}
	case *ReportDamage:
		if x.Intact {
			return 2
		}
	case *AlterUser:
		if x.Intent != CreateOrChangeUser {
			return 2
		}
	case *RaiseFeatureLevel:
		if x.IgnoreFenced {
			return 2
		}
	}
	return 1
}

// newCommand returns an empty command to decode into, nil if the kind is unknown.
func newCommand(k kind) Command {
	switch k {
	case kindInitCluster:
		return &InitCluster{}
	case kindRegisterBroker:
		return &RegisterBroker{}
	case kindActivateBroker:
		return &ActivateBroker{}
	case kindFenceBroker:
		return &FenceBroker{}
	case kindCreateTopic:
		return &CreateTopic{}
	case kindDeleteTopic:
		return &DeleteTopic{}
	case kindConfirmDeletion:
		return &ConfirmDeletion{}
	case kindCreatePartitions:
		return &CreatePartitions{}
	case kindSetTopicConfig:
		return &SetTopicConfig{}
	case kindSetConfig:
		return &SetConfig{}
	case kindAllocateProducerIDs:
		return &AllocateProducerIDs{}
	case kindAlterPartition:
		return &AlterPartition{}
	case kindElectLeader:
		return &ElectLeader{}
	case kindPutGroup:
		return &PutGroup{}
	case kindDeleteGroup:
		return &DeleteGroup{}
	case kindCommitOffsets:
		return &CommitOffsets{}
	case kindDeleteOffsets:
		return &DeleteOffsets{}
	case kindBeginShutdown:
		return &BeginShutdown{}
	case kindMoveShard:
		return &MoveShard{}
	case kindReassign:
		return &Reassign{}
	case kindRecoverLeader:
		return &RecoverLeader{}
	case kindSetDraining:
		return &SetDraining{}
	case kindRemoveBroker:
		return &RemoveBroker{}
	case kindRaiseFeatureLevel:
		return &RaiseFeatureLevel{}
	case kindReportDamage:
		return &ReportDamage{}
	case kindAlterUser:
		return &AlterUser{}
	case kindAlterACLs:
		return &AlterACLs{}
	case kindPutToken:
		return &PutToken{}
	case kindRemoveTokens:
		return &RemoveTokens{}
	case kindAlterQuotas:
		return &AlterQuotas{}
	case kindPutTenant:
		return &PutTenant{}
	case kindRemoveTenant:
		return &RemoveTenant{}
	case kindSetEndpoints:
		return &SetEndpoints{}
	case kindAlterConsumerGroup:
		return &AlterConsumerGroup{}
	case kindInitTxn:
		return &InitTxn{}
	case kindEnrolTxn:
		return &EnrolTxn{}
	case kindEndTxn:
		return &EndTxn{}
	case kindTendTxns:
		return &TendTxns{}
	case kindStageOffsets:
		return &StageOffsets{}
	case kindRegisterAfterCrash:
		return &RegisterAfterCrash{}
	case kindElectCompared:
		return &ElectCompared{}
	case kindBeginBackup:
		return &BeginBackup{}
	case kindRegisterSchema:
		return &RegisterSchema{}
	case kindDeleteSchemas:
		return &DeleteSchemas{}
	case kindSetSubjectSettings:
		return &SetSubjectSettings{}
	case kindAlterTier:
		return &AlterTier{}
	case kindRestoreTopic:
		return &RestoreTopic{}
	case kindResetShares:
		return &ResetShares{}
	case kindPutShare:
		return &PutShare{}
	case kindPatchShare:
		return &PatchShare{}
	}
	return nil
}

// GroupKey names a group of a tenant.
type GroupKey struct{ Tenant, ID string }

// ConfigKey names a resource with dynamic configs.
type ConfigKey struct {
	Type   ResourceType
	Name   string
	Tenant string // empty, except for groups and templates of a tenant
}

// Tombstone is a deleted topic that still has files on some brokers. It stays until all of them have confirmed the
// deletion, so that a broker can distinguish a deleted topic from an unknown one (replication.md 13.3, 13.4).
type Tombstone struct {
	ID         uuid.ID
	Tenant     string
	Name       string
	Partitions int32   // how many it had
	Pending    []int32 // brokers that have not confirmed, ascending
}

// appendCommand appends the encoded form: kind, version, fields.
func appendCommand(dst []byte, cmd Command) ([]byte, error) {
	version := versionOf(cmd)
	c := coder{buf: append(dst, byte(cmd.kind()), version), version: version}
	cmd.fields(&c)
	if c.err != nil {
		return dst, fmt.Errorf("encode command: %w", c.err)
	}
	return c.buf, nil
}

// decodeCommand reads what appendCommand wrote. The command shares no memory with b.
func decodeCommand(b []byte) (Command, error) {
	if len(b) < 2 {
		return nil, fmt.Errorf("%w: command of %d bytes", ErrCorrupt, len(b))
	}
	cmd := newCommand(kind(b[0]))
	if cmd == nil || b[1] == 0 || b[1] > cmd.kind().newestVersion() {
		return nil, fmt.Errorf("%w: type %d version %d", ErrUnsupportedCommand, b[0], b[1])
	}
	c := coder{buf: b[2:], decoding: true, version: b[1]}
	cmd.fields(&c)
	if err := c.finish(); err != nil {
		return nil, fmt.Errorf("decode command of type %d: %w", b[0], err)
	}
	return cmd, nil
}
