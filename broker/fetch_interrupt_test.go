package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestLookupsInterruptAParkedFetch sends each request that a consumer needs in a failover behind a fetch that would
// wait for longer than the test does. A fetch on another connection keeps waiting, also with a request behind it.
func TestLookupsInterruptAParkedFetch(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("t", 1)
	fetch := fetchRequest("t", n.topicID("t"), 0, 0)
	fetch.MaxWaitMillis = 240_000
	other, notALookup := n.raw(), kmsg.NewPtrListGroupsRequest()
	waiting := other.send(fetch, 13)
	other.send(notALookup, 2)

	c := n.raw()
	for _, lookup := range []kmsg.Request{
		kmsg.NewPtrMetadataRequest(), &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"},
		kmsg.NewPtrOffsetForLeaderEpochRequest(), kmsg.NewPtrListOffsetsRequest(),
	} {
		first, second := c.send(fetch, 13), c.send(lookup, 2)
		if got := c.receive(fetch, first).(*kmsg.FetchResponse).Topics[0].Partitions[0]; got.ErrorCode != 0 || len(got.RecordBatches) != 0 {
			t.Errorf("the fetch before %T returns %+v", lookup, got)
		}
		c.receive(lookup, second)
	}

	c.produce(9, -1, "t", 0, testBatch(t, nil, "news"))
	if got := other.receive(fetch, waiting).(*kmsg.FetchResponse).Topics[0].Partitions[0]; len(got.RecordBatches) == 0 {
		t.Errorf("the fetch on the other connection did not wait for the record: %+v", got)
	}
}
