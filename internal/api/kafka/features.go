package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
)

// kafkaFeature is one of Kafka's features, by which clients choose a protocol. It is derived from the feature level: it
// has its version at or above a certain level, and 0 below. Raising it raises the feature level.
type kafkaFeature struct {
	name    string
	version int16
	level   uint16
}

var kafkaFeatures = []kafkaFeature{
	{"group.version", 1, raftmeta.TransactionLevel},
	{"transaction.version", 2, raftmeta.TransactionLevel},
	{"share.version", 2, raftmeta.IntegrityLevel},
}

// addFeatures adds the feature levels that this release supports and, once metadata is available, the cluster's level.
// The epoch is the index in the metadata log, and clients keep the response with the highest one.
func addFeatures(resp *kmsg.ApiVersionsResponse, version int16, levels raftmeta.Levels, a *API) {
	resp.SupportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{{
		Name: FeatureLevel, MinVersion: int16(levels.Min), MaxVersion: int16(levels.Max),
	}}
	for _, f := range kafkaFeatures {
		if f.level <= levels.Max && version >= 4 { // older Java clients crash on a range that begins with 0 (KAFKA-17011)
			resp.SupportedFeatures = append(resp.SupportedFeatures, kmsg.ApiVersionsResponseSupportedFeature{Name: f.name, MaxVersion: f.version})
		}
	}
	if a == nil {
		return
	}
	img := a.meta.Image()
	finalize := func(name string, at int16) {
		resp.FinalizedFeatures = append(resp.FinalizedFeatures, kmsg.ApiVersionsResponseFinalizedFeature{Name: name, MinVersionLevel: at, MaxVersionLevel: at})
	}
	resp.FinalizedFeaturesEpoch = int64(img.Index())
	finalize(FeatureLevel, int16(img.FeatureLevel()))
	for _, f := range kafkaFeatures {
		if f.level <= img.FeatureLevel() {
			finalize(f.name, f.version)
		}
	}
}

// withholds reports whether ApiVersions omits an API, which it does until all brokers serve it. A client that saw the
// consumer protocol on one broker would try it on a coordinator of an older release, instead of using the classic one.
func (a *API) withholds(key kmsg.Key) bool {
	switch key {
	case kmsg.ConsumerGroupHeartbeat, kmsg.ConsumerGroupDescribe:
		return a.meta.Image().FeatureLevel() < raftmeta.TransactionLevel
	case kmsg.ShareGroupHeartbeat, kmsg.ShareGroupDescribe, kmsg.ShareFetch, kmsg.ShareAcknowledge,
		kmsg.DescribeShareGroupOffsets, kmsg.AlterShareGroupOffsets, kmsg.DeleteShareGroupOffsets:
		return a.meta.Image().FeatureLevel() < raftmeta.IntegrityLevel
	}
	return false
}
