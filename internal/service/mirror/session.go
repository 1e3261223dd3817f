package mirror

import (
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// session is the client's side of a fetch session (KIP-227). The first request names all partitions. Later ones name only those
// whose position has changed, and the response omits those that have nothing new. So idle partitions cost no traffic.
type session struct {
	id    int32 // 0 if the source has granted none, as when all its slots are taken
	epoch int32 // 0 makes the next request a full one, which also closes the session id
	asked map[*copier]position
}

// position is what a request says about a partition.
type position struct {
	from  int64
	small bool // the last attempt has failed, and this one may too
}

func (c *copier) position() position { return position{c.from, c.pause > 0} }

// request returns the fetch after which the session has exactly these partitions.
func (s *session) request(ready []*copier, size int64, wait time.Duration) *kmsg.FetchRequest {
	if s.epoch == 0 {
		s.asked = nil
	}
	var changed []*copier
	before := s.asked
	s.asked = make(map[*copier]position, len(ready))
	for _, c := range ready {
		s.asked[c] = c.position()
		if old, known := before[c]; !known || old != c.position() {
			changed = append(changed, c)
		}
		delete(before, c)
	}
	req := fetchRequest(changed, size, wait)
	req.SessionID = s.id
	req.SessionEpoch = s.epoch
	for c := range before {
		req.ForgottenTopics = append(req.ForgottenTopics, kmsg.FetchRequestForgottenTopic{Topic: c.topic, TopicID: c.topicID, Partitions: []int32{c.led.Number}})
	}
	s.epoch = 0 // unless the response arrives
	return req
}

// continueAfter is called with a response that has no error.
func (s *session) continueAfter(req *kmsg.FetchRequest, resp *kmsg.FetchResponse) {
	s.id = resp.SessionID
	if s.id != 0 {
		s.epoch = req.SessionEpoch%math.MaxInt32 + 1
	}
}

// fetchRequest reads uncommitted records, with their markers. This cluster's last stable offset isolates its consumers.
func fetchRequest(copiers []*copier, size int64, wait time.Duration) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.SessionEpoch = -1, -1
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(max(wait.Milliseconds(), 1)), 1, int32(size)
	for _, c := range copiers {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != c.topic {
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: c.topic, TopicID: c.topicID})
		}
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.CurrentLeaderEpoch, p.FetchOffset, p.PartitionMaxBytes = c.led.Number, c.epoch, c.from, maxFetchBytes
		if c.position().small {
			p.PartitionMaxBytes = minFetchBytes
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	return req
}
