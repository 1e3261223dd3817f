package broker

import (
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/wire/record"
)

func undecodableBatch(t *testing.T, times ...int64) record.Batch {
	b := timedBatch(t, record.LZ4, times...)
	clear(b.Payload())
	b.Seal()
	return b
}

// storeUndecodable appends what an earlier release, or a trusted connection, may have stored.
func (n *testNode) storeUndecodable(topic string, times ...int64) {
	l := n.b.host.Get(manager.Key{Topic: n.topicID(topic)}).Replica.Log()
	_, err := l.Append(undecodableBatch(n.t, times...), log.AppendOptions{LeaderEpoch: l.LatestEpoch()})
	testutil.Must(n.t, err)
}

func TestWhichCompressedBatchesAreOpened(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("t", 1)
	now := time.Now().UnixMilli()
	good := func(c *rawConn) {
		for range 4 {
			c.produce(9, -1, "t", 0, timedBatch(t, record.LZ4, now, now))
		}
	}
	for name, test := range map[string]struct {
		before func(*rawConn)
		time   int64
		opened bool
	}{
		"the first":                   {func(*rawConn) {}, now, true},
		"after good ones":             {good, now, false},
		"with a time that is far off": {good, now - 2*time.Hour.Milliseconds(), true},
		"after a wrong header": {func(c *rawConn) {
			wrong := timedBatch(t, record.LZ4, now, now+1)
			binary.BigEndian.PutUint64(wrong[35:], uint64(now))
			wrong.Seal()
			c.produce(9, -1, "t", 0, wrong)
			good(c)
		}, now, true},
	} {
		c := n.raw()
		test.before(c)
		code := c.produce(9, -1, "t", 0, undecodableBatch(t, test.time, test.time)).ErrorCode
		if opened := code == kerr.InvalidRecord.Code; opened != test.opened || !opened && code != 0 {
			t.Errorf("%s: code %d", name, code)
		}
	}
}

func TestUndecodableBatchMakesSearchesIncomplete(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("t", 1, "search.enable", "true")
	now := time.Now().UnixMilli()
	n.storeUndecodable("t", now, now)
	n.raw().produce(9, -1, "t", 0, testBatch(t, nil, "a"))
	testutil.Eventually(t, 20*time.Second, "the search does not say what it lacks", func() bool {
		return strings.Contains(n.askAs("GET", "/t/_search?wait=hw", "", "").Body.String(), "offsets 0 to 1 could not be indexed")
	})
}
