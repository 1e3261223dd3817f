package raftmeta

import (
	"maps"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// ConfigOpKind is what an op does to its key, numbered as in IncrementalAlterConfigs.
type ConfigOpKind byte

// The kinds of config ops.
const (
	ConfigSet      ConfigOpKind = 0
	ConfigDelete   ConfigOpKind = 1
	ConfigAppend   ConfigOpKind = 2 // add the elements of Value that the list lacks
	ConfigSubtract ConfigOpKind = 3 // remove the elements of Value from the list
	// ConfigExpect changes nothing. SetConfig fails with ErrConfigChanged unless the key had Value before the change; an
	// empty Value also matches a missing key. It is not an operation of Kafka.
	ConfigExpect ConfigOpKind = 4
)

// ConfigOp changes one key. Lists are comma-separated. Appending and subtracting happen when the op is applied, so that
// concurrent changes all take effect.
type ConfigOp struct {
	Kind  ConfigOpKind
	Key   string
	Value string
	Base  string // ConfigAppend, ConfigSubtract: the list to start from if the key has no override
}

func opFields(c *coder, op *ConfigOp) {
	b := byte(op.Kind)
	c.byte(&b)
	if c.decoding && c.err == nil && b > byte(ConfigExpect) {
		c.corrupt("config op %d", b)
	}
	op.Kind = ConfigOpKind(b)
	c.name(&op.Key)
	c.string(&op.Value, maxBlob)
	c.string(&op.Base, maxBlob)
}

// ConfigChange is the change that SetTopicConfig and SetConfig make. Its ops apply in order, to the current config or,
// with Replace, to an empty one (AlterConfigs). The proposer has validated the keys and values.
type ConfigChange struct {
	Replace bool
	Ops     []ConfigOp
}

func (x *ConfigChange) fields(c *coder) {
	c.bool(&x.Replace)
	list(c, &x.Ops, 4, opFields)
}

// Applied returns the config after the change as a new map, or nil if it is empty. The proposer validates this result.
func (x *ConfigChange) Applied(old map[string]string) map[string]string {
	next := map[string]string{}
	if !x.Replace {
		maps.Copy(next, old)
	}
	for _, op := range x.Ops {
		switch op.Kind {
		case ConfigSet:
			next[op.Key] = op.Value
		case ConfigDelete:
			delete(next, op.Key)
		case ConfigExpect:
		default:
			current, ok := next[op.Key]
			if !ok {
				current = op.Base
			}
			edit := config.AppendList
			if op.Kind == ConfigSubtract {
				edit = config.SubtractList
			}
			next[op.Key] = edit(current, op.Value)
		}
	}
	return cloneStrings(next)
}

// expects reports whether every ConfigExpect of the change holds for a config.
func (x *ConfigChange) expects(config map[string]string) bool {
	return !slices.ContainsFunc(x.Ops, func(op ConfigOp) bool { return op.Kind == ConfigExpect && config[op.Key] != op.Value })
}

// encodable reports whether a config fits the limits of the encoding. Each command fits, but repeated appends can exceed
// them. Older releases stop at such a command, so rejecting it cannot make nodes diverge.
func encodable(config map[string]string) bool {
	for _, value := range config {
		if len(value) > maxBlob {
			return false
		}
	}
	return len(config) <= maxItems
}

// SetTopicConfig changes a topic's overrides. In the same entry, a change of min.insync.replicas reevaluates the
// eligible leaders (replication.md 9.5), and a change of unclean.leader.election.enable reevaluates the leaderless
// partitions. If a ConfigExpect does not hold, the command succeeds and changes nothing.
type SetTopicConfig struct {
	ID     uuid.ID
	Change ConfigChange
}

func (*SetTopicConfig) kind() kind { return kindSetTopicConfig }

func (x *SetTopicConfig) fields(c *coder) {
	c.id(&x.ID)
	x.Change.fields(c)
}

func (x *SetTopicConfig) apply(e *edit) (Result, error) {
	t, ok := e.topic(x.ID)
	if !ok {
		return Result{}, ErrUnknownTopic
	}
	if e.base.featureLevel >= IntegrityLevel && !x.Change.expects(t.Config) { // release 0.3 ignores an expectation here
		return Result{Topic: t}, nil
	}
	next := *t
	next.Config = x.Change.Applied(t.Config)
	if !encodable(next.Config) {
		return Result{}, ErrInvalidRequest
	}
	if maps.Equal(next.Config, t.Config) {
		return Result{Topic: t}, nil
	}
	if partitions := e.reconfigure(&next); partitions != nil {
		next.Partitions = partitions
	}
	e.putTopic(&next)
	return Result{Topic: &next}, nil
}

// SetConfig changes the dynamic config of a resource other than a topic.
type SetConfig struct {
	Type   ResourceType
	Name   string
	Change ConfigChange
	Tenant string // of a group or a template
}

func (*SetConfig) kind() kind { return kindSetConfig }

func (x *SetConfig) fields(c *coder) {
	resourceFields(c, &x.Type)
	c.name(&x.Name)
	x.Change.fields(c)
	if c.version >= 2 {
		tenantFollows(c, &x.Tenant)
	}
}

func (x *SetConfig) apply(e *edit) (Result, error) {
	ofCluster := (x.Type == BrokerResource || x.Type == BackupResource) && x.Tenant == ""
	if x.Type != GroupResource && x.Type != SearchResource && !ofCluster {
		return Result{}, ErrInvalidRequest
	}
	if err := e.checkTenant(x.Tenant); err != nil {
		return Result{}, err
	}
	key := ConfigKey{x.Type, x.Name, x.Tenant}
	old := e.config(key)
	if !x.Change.expects(old) {
		return Result{}, ErrConfigChanged
	}
	next := x.Change.Applied(old)
	if !encodable(next) {
		return Result{}, ErrInvalidRequest
	}
	if maps.Equal(old, next) {
		return Result{}, nil
	}
	e.putConfig(key, next)
	if key == (ConfigKey{Type: BrokerResource}) && (old[minInSyncKey] != next[minInSyncKey] || old[uncleanKey] != next[uncleanKey]) {
		e.eachTopic(e.reconfigure)
	}
	return Result{}, nil
}
