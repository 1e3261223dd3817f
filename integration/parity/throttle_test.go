package parity

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// throttleCases each begin with a producer_byte_rate of 10 kB a second, which allows a burst of 100 kB. run returns the
// throttle time of its last request.
var throttleCases = []struct {
	name           string
	kafka, chronik time.Duration
	run            func(*throttled) time.Duration
}{
	{"a burst within the window", 0, 0, func(c *throttled) time.Duration {
		c.produce(45)
		return c.produce(45)
	}},
	{"a burst beyond it", 5 * time.Second, 5 * time.Second, func(c *throttled) time.Duration {
		c.produce(75)
		return c.produce(75)
	}},
	{"a debt longer than the window", 40 * time.Second, 40 * time.Second, func(c *throttled) time.Duration {
		return c.produce(500)
	}},
	{"a debt longer than a minute", 80 * time.Second, time.Minute, func(c *throttled) time.Duration {
		return c.produce(900) // Chronik limits the time; see docs/secure/quotas.md
	}},
	{"the window slides", 0, 0, func(c *throttled) time.Duration {
		c.produce(90)
		time.Sleep(pastTheWindow)
		return c.produce(90)
	}},
	{"debt ends with the window", 0, 0, func(c *throttled) time.Duration {
		c.produce(500)
		time.Sleep(pastTheWindow)
		c.hangUp()
		return c.produce(1)
	}},
	{"a raised quota applies at once", 0, 0, func(c *throttled) time.Duration {
		c.produce(500)
		c.setQuota(100)
		c.hangUp()
		return c.produce(1)
	}},
	{"a lowered quota applies to recent use", 8 * time.Second, 8 * time.Second, func(c *throttled) time.Duration {
		c.produce(89)
		c.setQuota(5)
		return c.produce(1)
	}},
}

// pastTheWindow is a little more than the quota window of 11 s.
const pastTheWindow = 11*time.Second + 500*time.Millisecond

// compareThrottleTimes runs all cases on both brokers at the same time, each under a client id of its own.
func compareThrottleTimes(s *session) {
	s.create(configured(throttledTopic, "retention.ms", "-1"))
	var cases sync.WaitGroup
	defer cases.Wait()
	for i, c := range throttleCases {
		for broker, want := range map[*peer]time.Duration{s.kafka: c.kafka, s.chronik: c.chronik} {
			cases.Go(func() { // t.Parallel would run only as many as there are cores
				s.t.Run(c.name+"/"+broker.name, func(t *testing.T) {
					client := newThrottled(t, s, broker, fmt.Sprint("throttled-", i))
					client.setQuota(10)
					began := time.Now()
					got := c.run(client)
					// Kafka averages over 10 to 11 s. Time that passes pays the debt off, up to twice as fast before a
					// quota is halved. Headers add a little.
					least, most := want-time.Second-2*time.Since(began), want+want/50
					t.Logf("throttled for %v", got)
					if got < least || got > most {
						t.Errorf("want %v to %v", max(least, 0), most)
					}
				})
			})
		}
	}
}

const throttledTopic = "throttled"

// throttled is a producer with a connection and a client id of its own.
type throttled struct {
	*peer
	t       *testing.T
	s       *session
	id      string
	changes int // of its quota
}

func newThrottled(t *testing.T, s *session, broker *peer, id string) *throttled {
	p := &peer{name: broker.name, addr: broker.addr, format: kmsg.NewRequestFormatter(kmsg.FormatterClientID(id))}
	t.Cleanup(p.hangUp)
	return &throttled{peer: p, t: t, s: s, id: id}
}

// produce sends some kB and returns the throttle time.
func (c *throttled) produce(kB int) time.Duration {
	c.t.Helper()
	batch := c.s.batch(strings.Repeat("v", kB*1000))
	resp, err := c.ask(&kmsg.ProduceRequest{Version: 9, Acks: 1, TimeoutMillis: patience, Topics: []kmsg.ProduceRequestTopic{{
		Topic: throttledTopic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}})
	if err != nil {
		c.t.Fatal(err)
	}
	produced := resp.(*kmsg.ProduceResponse)
	if err := kerr.ErrorForCode(produced.Topics[0].Partitions[0].ErrorCode); err != nil {
		c.t.Fatal(err)
	}
	return time.Duration(produced.ThrottleMillis) * time.Millisecond
}

// setQuota returns once the broker applies the new rate. Kafka does so a moment after its response, and in order, so a
// later quota of a probe shows when.
func (c *throttled) setQuota(kB float64) {
	c.t.Helper()
	c.changes++
	probe := newThrottled(c.t, c.s, c.peer, fmt.Sprintf("%s-probe-%d", c.id, c.changes))
	probe.alterQuota(c.id, kB*1000)
	probe.alterQuota(probe.id, 1)
	for deadline := time.Now().Add(answerDeadline); probe.produce(1) == 0; time.Sleep(retryPause) {
		if time.Now().After(deadline) {
			c.t.Fatalf("a new quota does not apply after %v", answerDeadline)
		}
	}
}

func (c *throttled) alterQuota(clientID string, bytes float64) {
	c.t.Helper()
	resp, err := c.ask(&kmsg.AlterClientQuotasRequest{Version: 1, Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []quotaPart{{Type: "client-id", Name: &clientID}}, Ops: []quotaOp{limit("producer_byte_rate", bytes)},
	}}})
	if err == nil {
		err = kerr.ErrorForCode(resp.(*kmsg.AlterClientQuotasResponse).Entries[0].ErrorCode)
	}
	if err != nil {
		c.t.Fatal(err)
	}
}
