package chaos

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// askTimeout bounds one request that a client of this package sends by itself.
	askTimeout = 3 * time.Second
	// produceTimeout is the timeout in a produce request.
	produceTimeout = 2 * time.Second
)

// clientOptions suit a cluster whose brokers keep failing. With the default backoffs and timeouts, a client would sleep
// through most of a fault.
func clientOptions(seeds []string) []kgo.Opt {
	return []kgo.Opt{
		kgo.SeedBrokers(seeds...),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }),
		kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.MetadataMaxAge(time.Second),
		kgo.DialTimeout(time.Second),
		kgo.RequestTimeoutOverhead(askTimeout),
		kgo.ProduceRequestTimeout(produceTimeout),
		kgo.AlwaysRetryEOF(), // a broker that is killed during a connection's first request does not mean that SASL is missing
	}
}

// seat is a partition's leader and leader epoch.
type seat struct{ leader, epoch int32 }

// router sends single requests to chosen brokers, without the retries by which a client hides the outcome of an attempt.
// It keeps the leader with the highest epoch that it has seen.
type router struct {
	cl     *kgo.Client
	topics []string

	mu      sync.Mutex // guards the fields below
	seats   map[Partition]seat
	ids     map[string][16]byte
	brokers []int32
}

func newRouter(seeds []string, topics ...string) (*router, error) {
	cl, err := kgo.NewClient(clientOptions(seeds)...)
	if err != nil {
		return nil, err
	}
	return &router{cl: cl, topics: topics, seats: map[Partition]seat{}, ids: map[string][16]byte{}}, nil
}

func (r *router) close() { r.cl.Close() }

// refresh requests metadata from any broker.
func (r *router) refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = false
	req.Topics = []kmsg.MetadataRequestTopic{}
	for _, topic := range r.topics {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = kmsg.StringPtr(topic)
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, r.cl)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.brokers = r.brokers[:0]
	for _, b := range resp.Brokers {
		r.brokers = append(r.brokers, b.NodeID)
	}
	for _, t := range resp.Topics {
		if t.ErrorCode != 0 || t.Topic == nil {
			continue
		}
		if known, ok := r.ids[*t.Topic]; ok && known != t.TopicID {
			r.forgetLocked(*t.Topic) // this is a new topic, whose epochs start over
		}
		r.ids[*t.Topic] = t.TopicID
		for _, p := range t.Partitions {
			at := Partition{*t.Topic, p.Partition}
			if known, ok := r.seats[at]; !ok || p.LeaderEpoch > known.epoch || (p.LeaderEpoch == known.epoch && p.Leader >= 0) {
				r.seats[at] = seat{p.Leader, p.LeaderEpoch}
			}
		}
	}
	return nil
}

// forgetLocked drops what is known of a topic's leaders. The caller holds mu.
func (r *router) forgetLocked(topic string) {
	maps.DeleteFunc(r.seats, func(p Partition, _ seat) bool { return p.Topic == topic })
}

// leader returns the last known leader of p. ok is false if there is none.
func (r *router) leader(p Partition) (s seat, id [16]byte, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s, ok = r.seats[p]
	return s, r.ids[p.Topic], ok && s.leader >= 0
}

// anyBroker returns a random known broker, or false if there is none.
func (r *router) anyBroker(rng *rand.Rand) (int32, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.brokers) == 0 {
		return 0, false
	}
	return r.brokers[rng.IntN(len(r.brokers))], true
}

// ask sends one request to one broker, without retries.
func (r *router) ask(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return r.cl.Broker(int(broker)).Request(ctx, req)
}

// produce sends one batch, without retries.
func (r *router) produce(ctx context.Context, p Partition, acks int16, batch []byte) (Outcome, int64, int16) {
	at, id, ok := r.leader(p)
	if !ok {
		return Refused, 0, kerr.LeaderNotAvailable.Code // nothing was sent
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks = acks
	req.TimeoutMillis = int32(produceTimeout.Milliseconds())
	partition := kmsg.NewProduceRequestTopicPartition()
	partition.Partition = p.Index
	partition.Records = batch
	topic := kmsg.NewProduceRequestTopic()
	topic.Topic, topic.TopicID = p.Topic, id
	topic.Partitions = append(topic.Partitions, partition)
	req.Topics = append(req.Topics, topic)
	answer, err := r.ask(ctx, at.leader, req)
	if err != nil {
		return Unknown, 0, 0
	}
	resp := answer.(*kmsg.ProduceResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return Unknown, 0, 0
	}
	told := resp.Topics[0].Partitions[0]
	return produceOutcome(told.ErrorCode), told.BaseOffset, told.ErrorCode
}

// produceOutcome maps an error code to the batch's outcome (replication.md 7.4). Some errors occur after the append, and
// all others guarantee that the batch will never appear.
func produceOutcome(code int16) Outcome {
	switch code {
	case 0:
		return Acked
	case kerr.NotLeaderForPartition.Code, kerr.RequestTimedOut.Code, kerr.NotEnoughReplicasAfterAppend.Code, kerr.KafkaStorageError.Code:
		return Unknown
	}
	return Refused
}

// latest requests the end offset of p with the newest known epoch, which an older leader rejects.
func (r *router) latest(ctx context.Context, p Partition) (offset int64, epoch int32, err error) {
	at, _, ok := r.leader(p)
	if !ok {
		return 0, 0, errors.New("no leader")
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Partition, partition.CurrentLeaderEpoch, partition.Timestamp = p.Index, at.epoch, -1
	topic := kmsg.NewListOffsetsRequestTopic()
	topic.Topic = p.Topic
	topic.Partitions = append(topic.Partitions, partition)
	req.Topics = append(req.Topics, topic)
	answer, err := r.ask(ctx, at.leader, req)
	if err != nil {
		return 0, 0, err
	}
	resp := answer.(*kmsg.ListOffsetsResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, 0, fmt.Errorf("an answer about %d topics", len(resp.Topics))
	}
	told := resp.Topics[0].Partitions[0]
	return told.Offset, at.epoch, kerr.ErrorForCode(told.ErrorCode)
}
