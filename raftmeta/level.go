package raftmeta

import (
	"fmt"
	"slices"
	"sync"
)

// The feature level is Kafka's metadata.version: it says which commands the log may hold and what they mean, so
// that nodes of two releases can work side by side (replication.md 3). A node that finds a command it does not
// know stops, so none may be proposed before all know it:
//
//   - A broker registers with the levels that it supports, and is rejected if they exclude the cluster's.
//   - A starting node raises the level to MinLevel. An operator raises it further, once every registered broker knows
//     the new one. It never falls, because newer commands could not be undone.
//   - A command that is newer than MinLevel implements leveled, and is not proposed below its level.
//   - An old command whose meaning changes checks Image.FeatureLevel when it is applied. Those checks stay when MinLevel
//     passes them, because stored entries must replay with the result that they had.
const (
	// FirstLevel is the initial level, and the only one of releases that predate feature levels.
	FirstLevel = 1
	// SecurityLevel brought users that log in with passwords, ACLs, delegation tokens and API keys, quotas, tenants, and several listeners:
	// AlterUser, AlterACLs, PutToken, RemoveTokens, AlterQuotas, PutTenant, RemoveTenant, SetEndpoints, and SetConfig for groups of tenants.
	SecurityLevel = 2
	// TransactionLevel brought transactions, and groups of the consumer protocol (KIP-848).
	TransactionLevel = 3
	// ComparisonLevel brought the comparison of logs after a crash (RegisterAfterCrash, ElectCompared), and followers
	// that rebuild a replica which has missed a tombstone. From here on, admission alone limits ACLs, quotas
	// and tokens. API keys can have a scope, and SetConfig a ConfigExpect or a SearchResource. It also brought
	// backups, the schema registry, tiered storage and ingest over HTTP.
	ComparisonLevel = 4
	// IntegrityLevel makes the deletion of offsets, a group or a topic also drop the offsets that open transactions have
	// staged for it. It also brought RestoreTopic, share groups and Schema.Imported.
	IntegrityLevel = 5
	// AvailabilityLevel keeps a reassignment from raising a partition's effective min.insync.replicas before it completes,
	// and from completing with fewer replicas in sync than before. A broker with a full disk also hands over its partitions.
	// It brought PatchShare and ShareLoss too.
	AvailabilityLevel = 6
	// SafeDefaultsLevel is the level of release 0.6. From here on, peers must prove the gossip key.
	// It brought ReportDamage.Intact, aliases, alerts with thresholds, the stored state of notifications,
	// topics that follow their lifecycle policy, more mapping types, and the topic configs for parsing and for ids.
	SafeDefaultsLevel = 7
	// ResilienceLevel is the level of the release after 0.6. Everything in that release which 0.6 cannot follow needs it.
	// It brought AlterUser.Intent, the topic config search.mapping.meta, requests for the search status of one topic, and
	// compressed objects in tiered storage and backups. From here on, the index of tiered records has the present layout.
	ResilienceLevel = 8

	// MinLevel is the lowest level for which this release has a behavior.
	MinLevel = SafeDefaultsLevel
	// newestLevel is the last that this release knows.
	newestLevel = ResilienceLevel
)

// SupportedLevels are the feature levels at which this release can register. A broker must register before it can raise the level.
var SupportedLevels = Levels{FirstLevel, newestLevel}

// Levels is a range of feature levels, both ends included. The zero value is the first level alone.
type Levels struct{ Min, Max uint16 }

// Include reports whether a level is in the range.
func (l Levels) Include(level uint16) bool { return l.Min <= level && level <= max(l.Max, FirstLevel) }

func (l Levels) firstOnly() bool { return l.Max <= FirstLevel }

// leveled is a command that came after MinLevel.
type leveled interface {
	level() uint16 // the lowest level at which it may be proposed
}

// prepare encodes a command for the log, after checking the feature level. Every proposal passes through it. The level
// only rises, so a stale image can wrongly reject a command, but never wrongly accept one.
func (im *Image) prepare(cmd Command) ([]byte, error) {
	if x, ok := cmd.(leveled); ok && x.level() > im.featureLevel {
		return nil, fmt.Errorf("%w: it is %d, and %T needs %d", ErrLevelTooLow, im.featureLevel, cmd, x.level())
	}
	buffer := commandBuffers.Get().(*[]byte)
	command, err := appendCommand((*buffer)[:0], cmd)
	if err != nil {
		return nil, err
	}
	if len(command) > MaxCommandBytes {
		return nil, fmt.Errorf("%w: %d bytes", ErrTooLarge, len(command))
	}
	*buffer = command
	defer commandBuffers.Put(buffer)
	return slices.Clone(command), nil
}

// commandBuffers are for encoding. A new buffer that grows to a command's size leaves four times that as garbage.
var commandBuffers = sync.Pool{New: func() any { return new([]byte) }}

// RaiseFeatureLevel raises the cluster's feature level. It fails with ErrUnsupportedLevel if any registered broker, even
// one that is down, does not support the new level.
type RaiseFeatureLevel struct {
	Level uint16
	// IgnoreFenced exempts the fenced brokers, which then cannot register again until they are upgraded. It has no level,
	// because it is for clusters below MinLevel, and every node that may share a cluster with this release knows it.
	IgnoreFenced bool
}

func (*RaiseFeatureLevel) kind() kind { return kindRaiseFeatureLevel }

func (x *RaiseFeatureLevel) fields(c *coder) {
	c.level(&x.Level)
	if c.version >= 2 {
		x.IgnoreFenced = true
	}
}

func (x *RaiseFeatureLevel) apply(e *edit) (Result, error) {
	switch {
	case e.base.clusterID.IsZero():
		return Result{}, ErrInvalidRequest
	case x.Level < e.base.featureLevel:
		return Result{}, ErrLevelFalls
	}
	for b := range values(e.brokers.root(), nil) {
		exempt := x.IgnoreFenced && b.State == Fenced
		if !exempt && !b.Levels.Include(x.Level) {
			return Result{}, ErrUnsupportedLevel
		}
	}
	if x.Level > e.base.featureLevel {
		lowersMin := e.base.featureLevel < AvailabilityLevel && x.Level >= AvailabilityLevel
		e.base.featureLevel = x.Level
		if lowersMin { // of reassignments in progress; see factorAt
			e.eachTopic(e.reconfigure)
		}
		e.dirty.brokers = true // as with InitCluster
	}
	return Result{}, nil
}
