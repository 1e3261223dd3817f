package manager

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
)

// fetchGrace is the extra time beyond the long poll that a leader has to send a full response.
const fetchGrace = 5 * time.Second

// fetchVersion is a version of Fetch that all releases support on the peer port. Using a newer one would require asking
// the leader first.
const fetchVersion = 18

// leaderSource fetches partitions from their leader over its peer port. It uses an incremental fetch session (KIP-227),
// so a fetch of a thousand partitions lists only the busy ones. Only its Fetcher's goroutine uses it.
type leaderSource struct {
	*fetchers
	leader int32
	behind bool          // its replicas are out of sync, and may be throttled
	to     *cluster.Link // nil before the first fetch, and after the leader's address changed

	session      int32 // 0 for none
	sessionEpoch int32 // epoch of the session's next fetch
	told         map[Key]partition.FetchPosition
	index        map[Key]int      // position of each partition in wants
	wants        []partition.Want // of the previous fetch; nil if the next one has to compare all partitions
	answered     []int            // the positions in wants of the previous response's partitions
}

func newLeaderSource(f *fetchers, key streamKey) *leaderSource {
	return &leaderSource{fetchers: f, leader: key.leader, behind: key.catchUp, told: map[Key]partition.FetchPosition{}, index: map[Key]int{}}
}

// Fetch implements partition.Source.
func (s *leaderSource) Fetch(life context.Context, wants []partition.Want, wait time.Duration) ([]partition.Got, error) {
	if err := s.connect(); err != nil {
		return nil, err
	}
	c := s.settings.Broker()
	wait = min(wait, c.ReplicaFetchWait) // also while all replicas are throttled, because the rate may be raised
	pause := s.pause(time.Now())
	if pause > 0 {
		wait = min(wait, pause) // return in time to include the throttled replicas again
	}
	req := s.request(wants, wait, pause > 0)
	if len(s.index) == 0 {
		sleep(life, wait)
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(life, c.ReplicaFetchWait+fetchGrace)
	defer cancel()
	resp, err := s.to.Do(ctx, req)
	if err != nil {
		s.forget()
		return nil, err
	}
	answer := resp.(*kmsg.FetchResponse)
	if answer.ErrorCode != 0 {
		s.forget()
		if code := answer.ErrorCode; code != kerr.FetchSessionIDNotFound.Code && code != kerr.InvalidFetchSessionEpoch.Code {
			return nil, fmt.Errorf("fetch from broker %d: %w", s.leader, kerr.ErrorForCode(code))
		}
		return nil, nil // the leader has dropped the session; the next fetch begins one
	}
	s.session = answer.SessionID
	s.sessionEpoch++
	if s.session == 0 {
		s.forget() // the leader has no room for a session, so every fetch is a full one
	}
	list := s.unpack(answer, wants)
	s.pay(wants, list)
	return list, nil
}

// pause is how long throttled replicas have to wait before they may copy more (follower.replication.throttled.rate).
func (s *leaderSource) pause(now time.Time) time.Duration {
	limit := s.settings.Broker().FollowerThrottle
	if !s.behind || limit == math.MaxInt64 {
		return 0
	}
	return s.copying.Pause(limit, now)
}

// pay charges the fetched bytes of throttled replicas to the rate limit.
func (s *leaderSource) pay(wants []partition.Want, list []partition.Got) {
	limit := s.settings.Broker().FollowerThrottle
	if !s.behind || limit == math.MaxInt64 {
		return
	}
	bytes := int64(0)
	for i := range list {
		if s.throttled(keyOf(wants[list[i].Index].Replica)) {
			bytes += int64(len(list[i].Batches))
		}
	}
	s.copying.Take(bytes, limit, time.Now())
}

func (s *leaderSource) throttled(key Key) bool {
	return s.replicas.throttles(key, s.id)
}

func keyOf(r *partition.Replica) Key {
	id := r.Log().Ident()
	return Key{id.TopicID, id.Partition}
}

func sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// connect creates the link to the leader, or recreates it if the leader has moved.
func (s *leaderSource) connect() error {
	broker, ok := s.meta.Image().Broker(s.leader)
	if !ok || broker.PeerAddress == "" {
		return fmt.Errorf("broker %d is not registered", s.leader)
	}
	if s.to != nil && s.to.Address() == broker.PeerAddress {
		return nil
	}
	s.close()
	s.to = s.link(broker.PeerAddress)
	return nil
}

func (s *leaderSource) close() {
	if s.to != nil {
		s.to.Close()
		s.to = nil
	}
	s.forget()
}

// forget drops the session, so the next fetch lists all partitions. It still names the session, which makes the leader
// drop it too.
func (s *leaderSource) forget() {
	s.sessionEpoch, s.wants = 0, nil
	clear(s.told)
}

// request builds the fetch for wants. With paused, it omits the throttled replicas.
func (s *leaderSource) request(wants []partition.Want, wait time.Duration, paused bool) *kmsg.FetchRequest {
	c := s.settings.Broker()
	req := kmsg.NewPtrFetchRequest()
	req.Version = fetchVersion
	req.ReplicaState.ID, req.ReplicaState.Epoch = s.id, s.epoch()
	req.MaxWaitMillis, req.MinBytes = int32(wait.Milliseconds()), 1
	req.MaxBytes = c.ReplicaFetchResponseMaxBytes
	req.SessionID, req.SessionEpoch = s.session, s.sessionEpoch
	changed := s.answered
	if len(wants) == 0 || len(wants) != len(s.wants) || &wants[0] != &s.wants[0] || paused {
		changed = s.reindex(wants, paused)
		req.ForgottenTopics = s.forgotten()
	}
	topics := map[uuid.ID]int{}
	for _, i := range changed {
		key := keyOf(wants[i].Replica)
		if told, ok := s.told[key]; ok && told == wants[i].FetchPosition {
			continue
		}
		s.told[key] = wants[i].FetchPosition
		at, ok := topics[key.Topic]
		if !ok {
			at = len(req.Topics)
			topics[key.Topic] = at
			t := kmsg.NewFetchRequestTopic()
			t.TopicID = key.Topic
			req.Topics = append(req.Topics, t)
		}
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.CurrentLeaderEpoch, p.FetchOffset = key.Number, int32(wants[i].Epoch), wants[i].From
		p.LastFetchedEpoch, p.LogStartOffset, p.PartitionMaxBytes = int32(wants[i].LastEpoch), wants[i].Start, c.ReplicaFetchMaxBytes
		req.Topics[at].Partitions = append(req.Topics[at].Partitions, p)
	}
	return req
}

// reindex takes over a new list of partitions, and returns the positions of those to fetch.
func (s *leaderSource) reindex(wants []partition.Want, paused bool) []int {
	s.wants = wants
	if paused {
		s.wants = nil
	}
	clear(s.index)
	fetched := make([]int, 0, len(wants))
	for i := range wants {
		if key := keyOf(wants[i].Replica); !paused || !s.throttled(key) {
			s.index[key] = i
			fetched = append(fetched, i)
		}
	}
	return fetched
}

// forgotten lists the partitions that are in the session but no longer wanted.
func (s *leaderSource) forgotten() (list []kmsg.FetchRequestForgottenTopic) {
	for key := range s.told {
		if _, wanted := s.index[key]; wanted {
			continue
		}
		delete(s.told, key)
		at := slices.IndexFunc(list, func(t kmsg.FetchRequestForgottenTopic) bool { return t.TopicID == key.Topic })
		if at < 0 {
			at = len(list)
			t := kmsg.NewFetchRequestForgottenTopic()
			t.TopicID = key.Topic
			list = append(list, t)
		}
		list[at].Partitions = append(list[at].Partitions, key.Number)
	}
	return list
}

func (s *leaderSource) unpack(answer *kmsg.FetchResponse, wants []partition.Want) []partition.Got {
	var list []partition.Got
	s.answered = s.answered[:0]
	for i := range answer.Topics {
		t := &answer.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			at, ok := s.index[Key{uuid.ID(t.TopicID), p.Partition}]
			if !ok {
				continue
			}
			g := got(at, &wants[at], p)
			if s.behind && g.Err == nil {
				if err := s.admitCopy(keyOf(wants[at].Replica), p); err != nil {
					g = partition.Got{Index: at, Err: err}
				}
			}
			list, s.answered = append(list, g), append(s.answered, at)
			if p.ErrorCode != 0 || p.DivergingEpoch.EndOffset >= 0 {
				s.told[Key{uuid.ID(t.TopicID), p.Partition}] = sayAgain
			}
		}
	}
	return list
}

// sayAgain is a placeholder position that forces the partition to be sent again. The partition stays in the map so that
// it can be removed from the session. Otherwise its error would end every long poll at once.
var sayAgain = partition.FetchPosition{From: -1}

func got(index int, want *partition.Want, p *kmsg.FetchResponseTopicPartition) partition.Got {
	g := partition.Got{Index: index, Answer: partition.Answer{
		Epoch: want.Epoch, From: want.From, Batches: p.RecordBatches, HighWatermark: p.HighWatermark, Start: p.LogStartOffset,
		Purge:           readPurgeTag(&p.UnknownTags),
		Producers:       readProducersTag(&p.UnknownTags),
		OpenBeforeStart: p.LogStartOffset > 0 && p.LastStableOffset == p.LogStartOffset && p.LastStableOffset < p.HighWatermark,
	}}
	if p.DivergingEpoch.EndOffset >= 0 {
		g.Diverging = &core.EpochEnd{Epoch: core.LeaderEpoch(p.DivergingEpoch.Epoch), End: p.DivergingEpoch.EndOffset}
	}
	g.Err = fetchError(p.ErrorCode)
	return g
}

// fetchError converts a Kafka error code to the error that a fetcher checks for.
func fetchError(code int16) error {
	switch code {
	case 0:
		return nil
	case kerr.OffsetOutOfRange.Code:
		return log.ErrOffsetOutOfRange
	case kerr.NotLeaderForPartition.Code:
		return partition.ErrNotLeader
	case kerr.FencedLeaderEpoch.Code:
		return partition.ErrFencedEpoch
	case kerr.UnknownLeaderEpoch.Code, kerr.UnknownTopicID.Code, kerr.UnknownTopicOrPartition.Code:
		return partition.ErrUnknownEpoch // the leader's metadata is behind this follower's
	case kerr.StaleBrokerEpoch.Code:
		return raftmeta.ErrStaleBrokerEpoch
	}
	return errors.Join(errors.New("the leader refused the fetch"), kerr.ErrorForCode(code))
}
