package hosting

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/internal/uuid"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
)

// Key names a partition by what never comes back: the id of its topic.
type Key struct {
	Topic  uuid.ID
	Number int32
}

// Partition is one with a replica on this broker.
type Partition struct {
	Key     Key
	Replica *partition.Replica

	config  atomic.Pointer[config.TopicConfig]
	applied applied   // the reconciler's; zero until the replica has its role
	lack    *log.Lack // the reconciler's: what it lacks, until it has a role
	leads   bool      // the reconciler's: it has made the replica the leader

	notLeadingAt atomic.Pointer[time.Time] // when this node last resigned, or a producer last waited in vain for it to lead
}

// Config is what the partition acts on now.
func (h *Partition) Config() *config.TopicConfig { return h.config.Load() }

// became notes whether the replica leads now.
func (h *Partition) became(leader bool, now time.Time) {
	if h.leads && !leader {
		h.notLeadingAt.Store(&now)
	}
	h.leads = leader
}

// replicaSet is the replicas on this broker. Others look up, the reconciler alone changes it.
type replicaSet struct {
	mu     sync.RWMutex
	byKey  map[Key]*Partition
	failed map[Key]error // those that could not be opened or led, and why
	tiered map[Key]*Partition
	listed map[Key]bool // those of topics that list replicas in follower.replication.throttled.replicas
}

func newReplicaSet() *replicaSet {
	return &replicaSet{
		byKey: map[Key]*Partition{}, failed: map[Key]error{}, listed: map[Key]bool{},
		tiered: map[Key]*Partition{},
	}
}

// fail notes that a partition cannot be served, or with nil that it can. It reports whether that is news.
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

// find returns the replica, or why there is none; both are nil if it was never tried.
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

// throttles tells whether a replica that follows on a broker and is not in sync obeys follower.replication.throttled.rate.
func (s *replicaSet) throttles(key Key, broker int32) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	h := s.byKey[key]
	return h != nil && (len(s.listed) == 0 || h.Config().FollowerThrottled.Has(key.Number, broker))
}

// remove forgets a partition, also that it could not be served.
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

// unserved lists the partitions that could not be opened or are damaged.
func (s *replicaSet) unserved() []Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	list := make([]Key, 0, len(s.failed))
	for key := range s.failed {
		list = append(list, key)
	}
	return list
}

// damaged counts the partitions that are not served, or served without some of their batches.
func (s *replicaSet) damaged() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	n := len(s.failed)
	for key, h := range s.byKey {
		if s.failed[key] == nil && h.Replica.Log().Damaged() != nil {
			n++
		}
	}
	return n
}

// all returns the replicas of this moment, in no order.
func (s *replicaSet) all() []*Partition {
	s.mu.RLock()
	defer s.mu.RUnlock()
	list := make([]*Partition, 0, len(s.byKey))
	for _, h := range s.byKey {
		list = append(list, h)
	}
	return list
}
