package manager

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/lag"
	"github.com/chronik-stream/chronik/partition/log"
)

// Key identifies a partition by its topic ID, which unlike the name is never reused.
type Key struct {
	Topic  uuid.ID
	Number int32
}

// Partition is a partition with a replica on this broker.
type Partition struct {
	Key     Key
	Replica *partition.Replica

	config  atomic.Pointer[config.TopicConfig]
	applied applied   // owned by the reconciler; zero until the replica has a role
	lack    *log.Lack // owned by the reconciler; the records that are missing, until the replica has a role
	leads   bool      // owned by the reconciler; the replica is the leader

	repairFailed time.Time // owned by watchDamage

	gaps      atomic.Pointer[[]lag.Gap] // see NoteGap
	lacksRoom atomic.Bool               // see admitCopy

	notLeadingAt atomic.Pointer[time.Time] // when this node last resigned, or a producer last waited in vain for it to lead
}

// Config returns the partition's current config.
func (h *Partition) Config() *config.TopicConfig { return h.config.Load() }

// became records a change of leadership.
func (h *Partition) became(leader bool, now time.Time) {
	if h.leads && !leader {
		h.notLeadingAt.Store(&now)
	}
	h.leads = leader
}

// replicaSet holds the replicas on this broker. Only the reconciler changes it.
type replicaSet struct {
	mu     sync.RWMutex
	byKey  map[Key]*Partition
	failed map[Key]error // partitions that failed to open or lead, with the cause
	tiered map[Key]*Partition
	listed map[Key]bool // partitions whose topic sets follower.replication.throttled.replicas
}

func newReplicaSet() *replicaSet {
	return &replicaSet{
		byKey: map[Key]*Partition{}, failed: map[Key]error{}, listed: map[Key]bool{},
		tiered: map[Key]*Partition{},
	}
}

// fail records why a partition cannot be served, or with nil that it can. It reports whether that changed anything.
func (s *replicaSet) fail(key Key, err error) (news bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.failed[key]
	if err == nil {
		delete(s.failed, key)
		return old != nil
	}
	s.failed[key] = err
	return old == nil || old.Error() != err.Error()
}

// find returns the replica, or the error that kept it from opening. Both are nil if the node does not host it.
func (s *replicaSet) find(key Key) (*Partition, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if len(s.failed) > 0 && s.failed[key] != nil {
		return nil, s.failed[key]
	}
	return s.byKey[key], nil
}

func (s *replicaSet) get(topic uuid.ID, number int32) *Partition {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.byKey[Key{topic, number}]
}

func (s *replicaSet) put(h *Partition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.byKey[h.Key] = h
	if h.Config().FollowerThrottled != "" {
		s.listed[h.Key] = true
	} else {
		delete(s.listed, h.Key)
	}
}

// throttles reports whether follower.replication.throttled.rate applies to an out-of-sync replica on a broker.
func (s *replicaSet) throttles(key Key, broker int32) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	h := s.byKey[key]
	return h != nil && (len(s.listed) == 0 || h.Config().FollowerThrottled.Has(key.Number, broker))
}

// remove forgets a partition and any error recorded for it.
func (s *replicaSet) remove(key Key) *Partition {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.byKey[key]
	delete(s.byKey, key)
	delete(s.failed, key)
	delete(s.listed, key)
	delete(s.tiered, key)
	return h
}

// unserved lists the partitions that could not be opened or are corrupt.
func (s *replicaSet) unserved() []Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	list := make([]Key, 0, len(s.failed))
	for key := range s.failed {
		list = append(list, key)
	}
	return list
}

// damaged lists the partitions that are not served, or served without some of their batches.
func (s *replicaSet) damaged() []Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	list := slices.Collect(maps.Keys(s.failed))
	for key, h := range s.byKey {
		if s.failed[key] == nil && h.Replica.Log().HasCorruptRecords() {
			list = append(list, key)
		}
	}
	return list
}

// all returns the current replicas, in no particular order.
func (s *replicaSet) all() []*Partition {
	s.mu.RLock()
	defer s.mu.RUnlock()
	list := make([]*Partition, 0, len(s.byKey))
	for _, h := range s.byKey {
		list = append(list, h)
	}
	return list
}
