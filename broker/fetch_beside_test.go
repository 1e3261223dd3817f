package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestErrorsBesideOthersWait fetches an idle partition together with missing ones. The response must wait for the first
// record. If it returned the errors at once, the client would retry in a loop.
func TestErrorsBesideOthersWait(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("t", 1)
	req := fetchRequest("t", n.topicID("t"), 0, 0)
	gone := fetchRequest("gone", [16]byte{1}, 0, 0).Topics[0]
	beyond := req.Topics[0].Partitions[0]
	beyond.Partition = 5
	req.Topics[0].Partitions = append(req.Topics[0].Partitions, beyond)
	req.Topics = append(req.Topics, gone)
	check := func(version int16, got *kmsg.FetchResponse, unknown *kerr.Error) {
		t.Helper()
		codes, bytes := map[int16]int{}, 0
		for _, topic := range got.Topics {
			for _, p := range topic.Partitions {
				codes[p.ErrorCode]++
				bytes += len(p.RecordBatches)
			}
		}
		if bytes == 0 || codes[0] != 1 || codes[unknown.Code] == 0 {
			t.Errorf("v%d: %d bytes and the codes %v", version, bytes, codes)
		}
	}
	offset := int64(0)
	wait := func(c *rawConn, req *kmsg.FetchRequest, version int16) *kmsg.FetchResponse {
		req.MaxWaitMillis = 20_000
		sent := c.send(req, version)
		n.raw().produce(9, -1, "t", 0, testBatch(t, nil, "news"))
		offset++
		return c.receive(req, sent).(*kmsg.FetchResponse)
	}
	for _, version := range []int16{4, 11} {
		req.Topics[0].Partitions[0].FetchOffset = offset
		check(version, wait(n.raw(), req, version), kerr.UnknownTopicOrPartition)
	}

	c := n.raw()
	req.MaxWaitMillis, req.SessionEpoch = 0, 0
	req.Topics[0].Partitions[0].FetchOffset = offset
	opened := c.ask(req, 13).(*kmsg.FetchResponse)
	next := kmsg.NewPtrFetchRequest()
	next.MinBytes, next.MaxBytes, next.SessionID, next.SessionEpoch = 1, 1<<20, opened.SessionID, 1
	check(13, wait(c, next, 13), kerr.UnknownTopicID)

	alone := fetchRequest("gone", [16]byte{1}, 0, 0)
	alone.MaxWaitMillis = 60_000 // longer than c waits
	if got := c.ask(alone, 13).(*kmsg.FetchResponse); got.Topics[0].Partitions[0].ErrorCode != kerr.UnknownTopicID.Code {
		t.Errorf("nothing to wait for: %+v", got)
	}
}
