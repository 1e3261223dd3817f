package broker

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
)

// TestTheConsumerProtocolWaitsForItsLevel checks that the protocol is not offered below its feature level, and that
// clients fall back.
func TestTheConsumerProtocolWaitsForItsLevel(t *testing.T) {
	n := startCluster(t, 1, map[string]string{"group.initial.rebalance.delay.ms": "0"}, func(o *Options) {
		o.levels = raftmeta.Levels{Min: raftmeta.FirstLevel, Max: raftmeta.SecurityLevel}
	})[0]
	n.stop()
	n.options.levels = raftmeta.SupportedLevels
	n.start()
	n.createTopic("there", 2)
	key := int16(kmsg.ConsumerGroupHeartbeat)
	join := func() (offered bool, resp *kmsg.ConsumerGroupHeartbeatResponse) {
		keys := n.raw().ask(kmsg.NewPtrApiVersionsRequest(), 0).(*kmsg.ApiVersionsResponse).ApiKeys
		return slices.ContainsFunc(keys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key }),
			n.raw().ask(plausible(n, key, 1), 1).(*kmsg.ConsumerGroupHeartbeatResponse)
	}
	if offered, resp := join(); offered || resp.ErrorCode != kerr.UnsupportedVersion.Code || !strings.Contains(*resp.ErrorMessage, "feature level") {
		t.Errorf("below the level: offered %v, %+v", offered, resp)
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(n.addr), kgo.ConsumerGroup("either"), kgo.ConsumeTopics("there"), kgo.ServerSideBalancer())
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	until(t, "franz-go has not joined as a classic member", func() bool {
		g, ok := n.b.meta.Image().Group("", "either")
		return ok && len(g.Members) == 1
	})

	raise := kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: FeatureLevel, MaxVersionLevel: raftmeta.TransactionLevel, UpgradeType: upgradeOnly}
	if code := n.updateFeature(2, false, raise); code != 0 {
		t.Fatalf("raising the level: code %d", code)
	}
	if offered, resp := join(); !offered || resp.ErrorCode != 0 || len(resp.Assignment.Topics[0].Partitions) != 2 {
		t.Errorf("at the level: offered %v, %+v", offered, resp)
	}
}
