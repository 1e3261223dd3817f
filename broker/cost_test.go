package broker

import (
	"encoding/binary"
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// hotPath has the requests that clients send all the time, each as a frame that can be sent again and again.
func hotPath(t *testing.T) (c *rawConn, frames map[string][]byte) {
	n := &testNode{t: t, dir: t.TempDir(), loose: true, options: Options{Config: map[string]string{"log.flush.mode": "os"}}}
	n.start()
	n.createTopic("hot", 2)
	c = n.raw()
	record := testBatch(t, nil, "a value")
	c.produce(9, 1, "hot", 1, record)
	frames = map[string][]byte{}
	add := func(name string, req kmsg.Request, version int16) {
		req.SetVersion(version)
		frames[name] = kmsg.NewRequestFormatter(kmsg.FormatterClientID("hot")).AppendRequest(nil, req, 1)
	}
	add("produce", produceRequest(1, "hot", 0, record), 9)
	add("produce, acks=all", produceRequest(-1, "hot", 0, record), 9)
	add("fetch of a record", fetchRequest("hot", n.topicID("hot"), 1, 0), 13)
	return c, frames
}

// again resends a frame and reads the response into buf, without decoding it.
func (c *rawConn) again(frame, buf []byte) error {
	if _, err := c.conn.Write(frame); err != nil {
		return err
	}
	if _, err := io.ReadFull(c.conn, buf[:4]); err != nil {
		return err
	}
	_, err := io.ReadFull(c.conn, buf[4:4+binary.BigEndian.Uint32(buf)])
	return err
}

// TestAllocationsOnTheHotPath bounds the allocations of a request in the whole broker.
func TestAllocationsOnTheHotPath(t *testing.T) {
	if raceEnabled {
		t.Skip("pools lose things on purpose under the race detector")
	}
	budgets := map[string]float64{"produce": 1, "produce, acks=all": 1, "fetch of a record": 13}
	c, frames := hotPath(t)
	buf := make([]byte, 64<<10)
	for name, frame := range frames {
		got := testing.AllocsPerRun(5000, func() {
			if err := c.again(frame, buf); err != nil {
				t.Fatal(err)
			}
		})
		t.Logf("%s: %v allocations", name, got)
		if got > budgets[name] {
			t.Errorf("%s: %v allocations, the budget is %v", name, got, budgets[name])
		}
	}
}
