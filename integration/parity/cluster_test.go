package parity

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// compareVersions compares the newest version of each API that Chronik serves with Kafka's.
func compareVersions(s *session) {
	for _, key := range slices.Sorted(maps.Keys(s.chronik.ranges)) {
		kafka, chronik := s.kafka.ranges[key], s.chronik.ranges[key]
		if kafka.max != chronik.max {
			if d := (difference{"newest version of " + kmsg.NameForKey(key), fmt.Sprint(kafka.max), fmt.Sprint(chronik.max)}); !s.isKnown(d) {
				s.t.Error(d)
			}
		}
	}
}

func askAboutCluster(s *session) {
	for _, kind := range []int8{0, 1, 2, 3} {
		req := kmsg.NewPtrDescribeClusterRequest()
		req.EndpointType, req.IncludeClusterAuthorizedOperations, req.IncludeFencedBrokers = kind, true, true
		s.ask(fmt.Sprintf("endpoints of type %d", kind), req)
	}
	for _, id := range []int32{7, -1, 1<<31 - 1} {
		req := kmsg.NewPtrUnregisterBrokerRequest()
		req.BrokerID = id
		s.ask(fmt.Sprintf("broker %d, which is not there", id), req)
	}
	for _, topic := range []string{"__cluster_metadata", unknownTopic} {
		req := kmsg.NewPtrDescribeQuorumRequest()
		req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: topic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{Partition: 0}}}}
		s.ask("quorum of "+topic, req)
	}
	type update = kmsg.UpdateFeaturesRequestFeatureUpdate
	for what, updates := range map[string][]update{
		"none": {}, "one that is not there": {{Feature: "no.such.feature", MaxVersionLevel: 1, UpgradeType: 1}},
		"one without a name": {{MaxVersionLevel: 1, UpgradeType: 1}},
		"one twice":          {{Feature: "no.such.feature", MaxVersionLevel: 1, UpgradeType: 1}, {Feature: "no.such.feature", MaxVersionLevel: 2, UpgradeType: 1}},
		"of an odd type":     {{Feature: "no.such.feature", MaxVersionLevel: 1, UpgradeType: 9}},
	} {
		req := kmsg.NewPtrUpdateFeaturesRequest()
		req.TimeoutMillis, req.FeatureUpdates = patience, updates
		s.ask("features: "+what, req)
	}
	for _, software := range []string{"", "parity", "-parity", "a b"} {
		req := kmsg.NewPtrApiVersionsRequest()
		req.ClientSoftwareName, req.ClientSoftwareVersion = software, "1"
		s.ask(fmt.Sprintf("as %q", software), req)
	}
}
