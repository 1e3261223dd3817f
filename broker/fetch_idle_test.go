package broker

import (
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/wire/record"
)

// sessionReader is a consumer of the topic t that names only the partitions whose position has changed.
type sessionReader struct {
	id, epoch int32
	topic     [16]byte
	position  map[int32]int64 // of the partitions in the session
	changed   map[int32]bool
}

func (r *sessionReader) request(waitMillis, maxBytes int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.SessionID, req.SessionEpoch, req.MinBytes, req.MaxBytes, req.MaxWaitMillis = r.id, r.epoch, 1, maxBytes, waitMillis
	for number := range r.changed {
		if offset, ok := r.position[number]; ok {
			req.Topics = append(req.Topics, fetchRequest("t", r.topic, number, offset).Topics...)
		} else {
			req.ForgottenTopics = append(req.ForgottenTopics, kmsg.FetchRequestForgottenTopic{TopicID: r.topic, Partitions: []int32{number}})
		}
	}
	clear(r.changed)
	return req
}

// take advances the positions, and returns how many partitions had records.
func (r *sessionReader) take(t *testing.T, resp *kmsg.FetchResponse) (read int) {
	t.Helper()
	if resp.ErrorCode != 0 || resp.SessionID == 0 {
		t.Fatalf("session %d: %v", resp.SessionID, kerr.ErrorForCode(resp.ErrorCode))
	}
	r.id, r.epoch = resp.SessionID, r.epoch+1
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			at, wanted := r.position[p.Partition]
			if !wanted || p.ErrorCode != 0 {
				t.Fatalf("unexpected in the response: %+v", p)
			}
			if len(p.RecordBatches) == 0 {
				continue
			}
			if base := record.Batch(p.RecordBatches).BaseOffset(); base != at {
				t.Fatalf("partition %d continues at %d, want %d", p.Partition, base, at)
			}
			r.position[p.Partition], r.changed[p.Partition] = at+1, true // as if the other batches had not fit
			read++
		}
	}
	return read
}

// TestIdlePartitionsOfASessionWakeUp writes to random partitions before and during fetches, while the session adds and
// forgets them. A fetch must return the unread partitions at once, whichever of them were idle.
func TestIdlePartitionsOfASessionWakeUp(t *testing.T) {
	const partitions = 8
	n := startNode(t, nil)
	n.createTopic("t", partitions)
	rng, fetcher, writer := rand.New(rand.NewPCG(1, 2)), n.raw(), n.raw()
	r := &sessionReader{topic: n.topicID("t"), position: map[int32]int64{0: 0}, changed: map[int32]bool{0: true}}
	var ends [partitions]int64
	write := func(number int32) {
		if got := writer.produce(9, -1, "t", number, testBatch(t, nil, "v")); got.ErrorCode != 0 {
			t.Fatal(kerr.ErrorForCode(got.ErrorCode))
		}
		ends[number]++
	}
	unread := func() (count int) {
		for number, offset := range r.position {
			if offset < ends[number] {
				count++
			}
		}
		return count
	}
	for step := range 600 {
		number := rng.Int32N(partitions)
		_, wanted := r.position[number]
		switch choice := rng.IntN(8); {
		case choice == 0 && wanted && number > 0:
			delete(r.position, number)
			r.changed[number] = true
		case choice < 3 && !wanted:
			r.position[number], r.changed[number] = max(0, ends[number]-2), true
		case choice < 4:
			write(number)
		case choice < 6 && wanted && unread() == 0:
			answer := make(chan *kmsg.FetchResponse)
			go func(req *kmsg.FetchRequest) { answer <- fetcher.ask(req, 13).(*kmsg.FetchResponse) }(r.request(300_000, 1<<20))
			write(number)
			if got := r.take(t, <-answer); got != 1 {
				t.Fatalf("step %d: a long poll returned %d partitions", step, got)
			}
		default:
			want, maxBytes := unread(), int32(1<<20)
			if choice == 7 {
				want, maxBytes = min(want, 1), 1
			}
			if got := r.take(t, fetcher.ask(r.request(0, maxBytes), 13).(*kmsg.FetchResponse)); got != want {
				t.Fatalf("step %d: the fetch returned %d partitions, want %d", step, got, want)
			}
		}
	}
}
