package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
)

// kafkaFeature is one of Kafka's features, by which clients choose a protocol. Its version is fixed.
type kafkaFeature struct {
	name    string
	version int16
}

var kafkaFeatures = []kafkaFeature{{"group.version", 1}, {"transaction.version", 2}, {"share.version", 2}}

// addFeatures adds the feature levels that this release supports and, once metadata is available, the cluster's level.
// The epoch is the index in the metadata log, and clients keep the response with the highest one.
func addFeatures(resp *kmsg.ApiVersionsResponse, version int16, levels raftmeta.Levels, a *API) {
	resp.SupportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{{
		Name: FeatureLevel, MinVersion: int16(levels.Min), MaxVersion: int16(levels.Max),
	}}
	for _, f := range kafkaFeatures {
		if version >= 4 { // older Java clients crash on a range that begins with 0 (KAFKA-17011)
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
		finalize(f.name, f.version)
	}
}
