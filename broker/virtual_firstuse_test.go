package broker

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// firstUse requests a topic's metadata, which creates the topic, and returns its leader or its error.
func (c *virtualCluster) firstUse(of int32, topic string) (leader int32, err error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics, req.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: &topic}}, true
	resp, err := c.ask(of, req, 9, 20*time.Second)
	if err != nil {
		return -1, err
	}
	if got := resp.(*kmsg.MetadataResponse).Topics[0]; got.ErrorCode != 0 {
		return -1, errKafka(got.ErrorCode)
	} else if got.Partitions[0].ErrorCode != 0 {
		return -1, errKafka(got.Partitions[0].ErrorCode)
	} else {
		return got.Partitions[0].Leader, nil
	}
}

// TestVirtualFirstUse has a producer name a topic that does not exist and send its first record to the advertised
// leader. The leader accepts it, even if the producer gets the metadata first.
func TestVirtualFirstUse(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		var all sync.WaitGroup
		for i := range 30 {
			all.Go(func() {
				topic, acks := fmt.Sprint("new-", i), int16(i/3%3-1)
				leader, err := c.firstUse(int32(i%3+1), topic)
				if err != nil {
					t.Errorf("%s: %v", topic, err)
					return
				}
				resp, err := c.ask(leader, produceRequest(acks, topic, 0, testBatch(t, nil, "first")), 9, 5*time.Second)
				if acks == 0 {
					return // there is no response, so only the record matters
				}
				if err != nil {
					t.Errorf("%s, acks=%d: %v", topic, acks, err)
				} else if code := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode; code != 0 {
					t.Errorf("%s, acks=%d: %v", topic, acks, kerr.ErrorForCode(code))
				}
			})
		}
		all.Wait()
		for i := range 30 {
			c.expect(fmt.Sprint("new-", i), []string{"first"})
		}
	})
}

// TestVirtualFirstUseWithoutController checks that a requested topic is reported as being created while there is no
// controller. Clients treat any other error as final.
func TestVirtualFirstUseWithoutController(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		controller := c.controller()
		c.cutOff(c.node(controller), true, true)
		passing := []error{errKafka(kerr.LeaderNotAvailable.Code), errKafka(kerr.UnknownTopicOrPartition.Code)}
		var all sync.WaitGroup
		for i := range 40 {
			all.Go(func() {
				time.Sleep(time.Duration(i) * 100 * time.Millisecond)
				asked := (controller+int32(i)%2)%3 + 1
				if _, err := c.firstUse(asked, fmt.Sprint("new-", i)); err != nil && !slices.Contains(passing, err) {
					t.Errorf("%d ms after the controller was lost, node %d answers: %v", i*100, asked, err)
				}
			})
		}
		all.Wait()
	})
}
