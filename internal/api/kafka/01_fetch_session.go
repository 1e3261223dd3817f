package kafka

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/wire"
)

// Fetch sessions (KIP-227): a client names its partitions once, and from then on only what changed.
//
// A session is tied to the connection's tenant and principal, and is used by one request at a time. Its epoch counts
// the requests, so a second request with the same epoch is rejected before it changes anything. When all slots are
// taken, a new session replaces the least recently used one if that has been idle for minSessionIdle. Otherwise the
// fetch is served without a session, which is always legal. The same happens if the session does not fit in the memory
// for sessions. A session that outgrows that memory is dropped, and its client starts over with a full fetch.
type fetchSessions struct {
	now    func() time.Time
	slots  func() int   // max.incremental.fetch.session.cache.slots
	memory *budget.Pool // nil for no limit
	// refresh is how long an idle partition may go without being read; see 01_fetch_idle.go.
	refresh func() time.Duration

	mu      sync.Mutex // guards the fields below; taken before the lock of a session
	byID    map[int32]*fetchSession
	removed []*sessionPartition // those that unlock still has to unregister
}

const (
	minSessionIdle = 2 * time.Minute
	// sessionPartitionBytes is a session's memory per partition, excluding the topic name.
	sessionPartitionBytes = 352
	// fetchedBytes is a request's memory for each partition that it reads.
	fetchedBytes = 768
)

type fetchSession struct {
	id      int32
	owner   fetchOwner
	usesIDs bool // whether topics are named by id; it cannot change (KIP-516)

	// These are guarded by fetchSessions.mu.
	lastUsed  time.Time
	partition map[sessionKey]*sessionPartition
	bytes     int64              // current size of its partitions
	memory    budget.Reservation // covers the peak size, because a map does not shrink

	mu        sync.Mutex          // guards the fields below and the partitions; never held while a replica is locked
	epoch     int32               // of the next request; changed only with both locks
	order     []*sessionPartition // all of them, the one that is refreshed next first
	refreshed time.Time           // how far the refreshing has come
	active    []*sessionPartition // those that are not idle
	waiting   *fetchOp            // the newest request, once it has parked
}

// fetchOwner identifies the client that may continue a session.
type fetchOwner struct{ tenant, principal string }

func fetcherOf(peer *wire.Session) fetchOwner { return fetchOwner{peer.Tenant, peer.Principal} }

type sessionKey struct {
	topic  topicRef
	number int32
}

// fetchPlan lists the partitions that one request reads, in order, and how its response may be shortened.
type fetchPlan struct {
	wanted      []*wantedPartition
	sessionID   int32
	incremental bool
	session     *fetchSession
	epoch       int32 // of the session while this is its newest request
	hasIdle     bool  // the session has more partitions, which are idle
}

func newFetchSessions(now func() time.Time, slots func() int, refresh func() time.Duration) *fetchSessions {
	return &fetchSessions{now: now, slots: slots, refresh: refresh, byID: map[int32]*fetchSession{}}
}

// unlock releases mu, and then unregisters the removed partitions from their replicas, whose locks are held during appends.
func (s *fetchSessions) unlock() {
	removed := s.removed
	s.removed = nil
	s.mu.Unlock()
	for _, p := range removed {
		p.unwatch()
	}
}

// open determines what req asks to read. A nonzero code is the whole response.
func (s *fetchSessions) open(peer *wire.Session, req *kmsg.FetchRequest) (fetchPlan, int16) {
	named := fullFetch(req)
	s.mu.Lock()
	defer s.unlock()
	if req.Version < 7 || req.SessionEpoch <= 0 {
		if req.SessionID != 0 {
			s.dropLocked(peer, req.SessionID)
		}
		if req.Version < 7 || req.SessionEpoch < 0 || len(named) == 0 {
			return fetchPlan{wanted: named}, 0
		}
		return s.createLocked(peer, req, named), 0
	}
	session := s.byID[req.SessionID]
	switch {
	case session == nil || session.owner != fetcherOf(peer):
		return fetchPlan{}, kerr.FetchSessionIDNotFound.Code
	case session.epoch != req.SessionEpoch:
		return fetchPlan{}, kerr.InvalidFetchSessionEpoch.Code
	case session.usesIDs != (req.Version >= firstFetchWithIDs):
		return fetchPlan{}, kerr.FetchSessionTopicIDError.Code
	}
	plan := s.updateLocked(session, req, named)
	if session.memory.Grow(session.bytes-session.memory.Size()) != nil {
		s.removeLocked(session)
		return fetchPlan{}, kerr.FetchSessionIDNotFound.Code
	}
	return plan, 0
}

// updateLocked applies an incremental request to its session.
func (s *fetchSessions) updateLocked(session *fetchSession, req *kmsg.FetchRequest, named []*wantedPartition) fetchPlan {
	session.mu.Lock()
	defer session.mu.Unlock()
	session.epoch, session.lastUsed, session.waiting = nextEpoch(session.epoch), s.now(), nil
	s.removed = append(s.removed, session.forget(req)...)
	for _, w := range named {
		session.put(w)
	}
	session.refresh(session.lastUsed, s.refresh())
	return session.plan(true)
}

// partitionsOf returns how many partitions a request may read in addition to the ones that it names.
func (s *fetchSessions) partitionsOf(peer *wire.Session, req *kmsg.FetchRequest) int {
	if req.SessionEpoch <= 0 {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if session := s.byID[req.SessionID]; session != nil && session.owner == fetcherOf(peer) {
		return len(session.partition)
	}
	return 0
}

func nextEpoch(epoch int32) int32 {
	if epoch == 1<<31-1 {
		return 1
	}
	return epoch + 1
}

func fullFetch(req *kmsg.FetchRequest) []*wantedPartition {
	n := 0
	for i := range req.Topics {
		n += len(req.Topics[i].Partitions)
	}
	list := make([]wantedPartition, 0, n)
	for i := range req.Topics {
		t := &req.Topics[i]
		for j := range t.Partitions {
			list = append(list, wanted(refOf(t.Topic, t.TopicID, req.Version >= firstFetchWithIDs), &t.Partitions[j], req.Version))
		}
	}
	return pointersTo(list)
}

func pointersTo(list []wantedPartition) []*wantedPartition {
	pointers := make([]*wantedPartition, len(list))
	for i := range list {
		pointers[i] = &list[i]
	}
	return pointers
}

func (s *fetchSessions) dropLocked(peer *wire.Session, id int32) {
	if session := s.byID[id]; session != nil && session.owner == fetcherOf(peer) {
		s.removeLocked(session)
	}
}

func (s *fetchSessions) removeLocked(session *fetchSession) {
	delete(s.byID, session.id)
	session.memory.Release()
	session.mu.Lock()
	defer session.mu.Unlock()
	for _, p := range session.order {
		p.removed = true
	}
	s.removed = append(s.removed, session.order...)
}

// createLocked opens a session if there is room, and plans a full fetch either way.
func (s *fetchSessions) createLocked(peer *wire.Session, req *kmsg.FetchRequest, full []*wantedPartition) fetchPlan {
	if !s.makeRoomLocked() {
		return fetchPlan{wanted: full}
	}
	session := &fetchSession{
		owner: fetcherOf(peer), epoch: 1, usesIDs: req.Version >= firstFetchWithIDs, lastUsed: s.now(), refreshed: s.now(),
	}
	var bytes int64
	for _, w := range full {
		bytes += sessionKey{w.topic, w.number}.bytes()
	}
	if !s.reserveLocked(session, bytes) { // checked first, because a client without a session asks for one with every fetch
		return fetchPlan{wanted: full}
	}
	session.partition = map[sessionKey]*sessionPartition{}
	for session.id == 0 || s.byID[session.id] != nil {
		session.id = rand.Int32N(1<<31 - 1)
	}
	for _, w := range full {
		session.put(w)
	}
	session.memory.Shrink(bytes - session.bytes) // for partitions that were named twice
	s.byID[session.id] = session
	return session.plan(false) // no other goroutine knows the session yet
}

// reserveLocked reserves memory for a new session, evicting idle ones if necessary.
func (s *fetchSessions) reserveLocked(session *fetchSession, bytes int64) (ok bool) {
	session.memory, ok = s.memory.Try(session.owner.tenant, bytes)
	if ok {
		return true
	}
	for _, other := range s.byID {
		if session.lastUsed.Sub(other.lastUsed) >= minSessionIdle {
			s.removeLocked(other)
		}
	}
	return session.memory.Grow(bytes) == nil
}

func (s *fetchSessions) makeRoomLocked() bool {
	if len(s.byID) < s.slots() {
		return true
	}
	var oldest *fetchSession
	for _, session := range s.byID {
		if oldest == nil || session.lastUsed.Before(oldest.lastUsed) {
			oldest = session
		}
	}
	if oldest == nil || s.now().Sub(oldest.lastUsed) < minSessionIdle {
		return false
	}
	s.removeLocked(oldest)
	return true
}

// plan copies the active partitions, because the logs are read without the lock. Each request starts one partition
// further on, so that the first partitions cannot fill every response. The caller holds the session's lock.
func (f *fetchSession) plan(incremental bool) fetchPlan {
	wanted := make([]wantedPartition, len(f.active))
	for i := range wanted {
		wanted[i] = f.active[(i+int(f.epoch-1))%len(wanted)].wantedPartition
	}
	return fetchPlan{
		wanted: pointersTo(wanted), sessionID: f.id, incremental: incremental, session: f, epoch: f.epoch,
		hasIdle: len(f.active) < len(f.order),
	}
}

// put adds a partition or updates its fetch parameters. The caller holds both locks.
func (f *fetchSession) put(w *wantedPartition) {
	key := sessionKey{w.topic, w.number}
	known := f.partition[key]
	if known == nil {
		known = &sessionPartition{session: f}
		f.partition[key] = known
		f.order = append(f.order, known)
		f.bytes += key.bytes()
	} else {
		w.topic = known.topic                     // reuse the string that the key already holds
		if w.CurrentEpoch == known.CurrentEpoch { // a follower drops a response that arrives after the epoch has changed
			w.toldHW, w.toldStart = known.toldHW, known.toldStart
		}
	}
	w.inSession = known
	known.wantedPartition = *w // copied, because w would keep its whole request in memory
	known.activate()
}

func (k sessionKey) bytes() int64 { return sessionPartitionBytes + int64(len(k.topic.name)) }

// forget removes and returns the partitions that req lists as forgotten. The caller holds both locks.
func (f *fetchSession) forget(req *kmsg.FetchRequest) (removed []*sessionPartition) {
	for i := range req.ForgottenTopics {
		t := &req.ForgottenTopics[i]
		for _, number := range t.Partitions {
			key := sessionKey{refOf(t.Topic, t.TopicID, req.Version >= firstFetchWithIDs), number}
			if p := f.partition[key]; p != nil {
				delete(f.partition, key)
				f.bytes -= key.bytes()
				p.removed = true
				removed = append(removed, p)
			}
		}
	}
	if len(removed) > 0 {
		isRemoved := func(p *sessionPartition) bool { return p.removed }
		f.order, f.active = slices.DeleteFunc(f.order, isRemoved), slices.DeleteFunc(f.active, isRemoved)
	}
	return removed
}

// skip reports whether out can be omitted from the response because the client already has its contents. Otherwise it
// records that out was sent.
func (p *fetchPlan) skip(w *wantedPartition, out fetchOutcome) bool {
	known := w.inSession
	if known == nil {
		return false
	}
	p.session.mu.Lock()
	defer p.session.mu.Unlock()
	news := out.recordBytes() > 0 || out.code != 0 || out.diverging != nil ||
		out.offsets.HighWatermark != known.toldHW || out.offsets.Start != known.toldStart
	if p.incremental && !news {
		return true
	}
	known.toldHW, known.toldStart = out.offsets.HighWatermark, out.offsets.Start
	if out.code != 0 || out.diverging != nil {
		known.toldHW = -1 // the client takes no offsets from such a response (replication.md 8.4)
	}
	return false
}

// len is the number of open sessions.
func (s *fetchSessions) len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.byID)
}
