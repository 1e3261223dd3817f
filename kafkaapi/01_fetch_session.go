package kafkaapi

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/limits/budget"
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

	mu   sync.Mutex // guards the fields below and every session
	byID map[int32]*fetchSession
}

const (
	minSessionIdle = 2 * time.Minute
	// sessionPartitionBytes is a session's memory per partition, excluding the topic name.
	sessionPartitionBytes = 256
	// fetchedBytes is a request's memory for each partition that it reads.
	fetchedBytes = 768
)

type fetchSession struct {
	id        int32
	owner     fetchOwner
	epoch     int32 // of the next request
	usesIDs   bool  // whether topics are named by id; it cannot change (KIP-516)
	lastUsed  time.Time
	order     []*wantedPartition
	partition map[sessionKey]*wantedPartition
	bytes     int64              // current size of its partitions
	memory    budget.Reservation // covers the peak size, because a map does not shrink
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
	sessions    *fetchSessions
	session     *fetchSession
}

func newFetchSessions(now func() time.Time, slots func() int) *fetchSessions {
	return &fetchSessions{now: now, slots: slots, byID: map[int32]*fetchSession{}}
}

// open determines what req asks to read. A nonzero code is the whole response.
func (s *fetchSessions) open(peer *wire.Session, req *kmsg.FetchRequest) (fetchPlan, int16) {
	if req.Version < 7 || req.SessionEpoch <= 0 {
		full := fullFetch(req)
		s.mu.Lock()
		defer s.mu.Unlock()
		if req.SessionID != 0 {
			s.dropLocked(peer, req.SessionID)
		}
		if req.Version < 7 || req.SessionEpoch < 0 || len(full) == 0 {
			return fetchPlan{wanted: full}, 0
		}
		return s.createLocked(peer, req, full), 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	session := s.byID[req.SessionID]
	switch {
	case session == nil || session.owner != fetcherOf(peer):
		return fetchPlan{}, kerr.FetchSessionIDNotFound.Code
	case session.epoch != req.SessionEpoch:
		return fetchPlan{}, kerr.InvalidFetchSessionEpoch.Code
	case session.usesIDs != (req.Version >= firstFetchWithIDs):
		return fetchPlan{}, kerr.FetchSessionTopicIDError.Code
	}
	session.epoch = nextEpoch(session.epoch)
	session.lastUsed = s.now()
	session.update(req)
	if session.memory.Grow(session.bytes-session.memory.Size()) != nil {
		s.removeLocked(session)
		return fetchPlan{}, kerr.FetchSessionIDNotFound.Code
	}
	return s.planLocked(session, true), 0
}

// partitionsOf returns how many partitions a request reads in addition to the ones that it names.
func (s *fetchSessions) partitionsOf(peer *wire.Session, req *kmsg.FetchRequest) int {
	if req.SessionEpoch <= 0 {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if session := s.byID[req.SessionID]; session != nil && session.owner == fetcherOf(peer) {
		return len(session.order)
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
}

// createLocked opens a session if there is room, and plans a full fetch either way.
func (s *fetchSessions) createLocked(peer *wire.Session, req *kmsg.FetchRequest, full []*wantedPartition) fetchPlan {
	if !s.makeRoomLocked() {
		return fetchPlan{wanted: full}
	}
	session := &fetchSession{
		owner: fetcherOf(peer), epoch: 1, usesIDs: req.Version >= firstFetchWithIDs, lastUsed: s.now(),
	}
	var bytes int64
	for _, w := range full {
		bytes += sessionKey{w.topic, w.number}.bytes()
	}
	if !s.reserveLocked(session, bytes) { // checked first, because a client without a session asks for one with every fetch
		return fetchPlan{wanted: full}
	}
	session.partition = map[sessionKey]*wantedPartition{}
	for session.id == 0 || s.byID[session.id] != nil {
		session.id = rand.Int32N(1<<31 - 1)
	}
	for _, w := range full {
		session.put(w)
	}
	session.memory.Shrink(bytes - session.bytes) // for partitions that were named twice
	s.byID[session.id] = session
	return s.planLocked(session, false)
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

// planLocked copies the session's partitions, because the logs are read without the lock. Each request starts one
// partition further on, so that the first partitions cannot fill every response.
func (s *fetchSessions) planLocked(session *fetchSession, incremental bool) fetchPlan {
	wanted := make([]wantedPartition, len(session.order))
	for i := range wanted {
		wanted[i] = *session.order[(i+int(session.epoch-1))%len(wanted)]
	}
	return fetchPlan{wanted: pointersTo(wanted), sessionID: session.id, incremental: incremental, sessions: s, session: session}
}

// put adds a partition or updates its fetch parameters.
func (f *fetchSession) put(w *wantedPartition) {
	key := sessionKey{w.topic, w.number}
	if known := f.partition[key]; known != nil {
		if w.CurrentEpoch == known.CurrentEpoch { // a follower drops a response that arrives after the epoch has changed
			w.toldHW, w.toldStart = known.toldHW, known.toldStart
		}
		w.topic = known.topic // reuse the string that the key already holds
		*known = *w
		return
	}
	own := *w // copied, because w would keep its whole request in memory
	f.partition[key] = &own
	f.order = append(f.order, &own)
	f.bytes += key.bytes()
}

func (k sessionKey) bytes() int64 { return sessionPartitionBytes + int64(len(k.topic.name)) }

func (f *fetchSession) update(req *kmsg.FetchRequest) {
	for i := range req.ForgottenTopics {
		t := &req.ForgottenTopics[i]
		for _, number := range t.Partitions {
			key := sessionKey{refOf(t.Topic, t.TopicID, req.Version >= firstFetchWithIDs), number}
			if f.partition[key] != nil {
				delete(f.partition, key)
				f.bytes -= key.bytes()
			}
		}
	}
	if len(f.partition) < len(f.order) {
		kept := f.order[:0]
		for _, w := range f.order {
			if f.partition[sessionKey{w.topic, w.number}] == w {
				kept = append(kept, w)
			}
		}
		clear(f.order[len(kept):])
		f.order = kept
	}
	for _, w := range fullFetch(req) {
		f.put(w)
	}
}

// skip reports whether out can be omitted from the response because the client already has its contents. Otherwise it
// records that out was sent.
func (p *fetchPlan) skip(w *wantedPartition, out fetchOutcome) bool {
	if p.session == nil {
		return false
	}
	p.sessions.mu.Lock()
	defer p.sessions.mu.Unlock()
	known := p.session.partition[sessionKey{w.topic, w.number}]
	if known == nil {
		return false
	}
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
