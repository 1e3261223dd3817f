package kafka

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// FeatureLevel names the cluster's feature level in Kafka's feature APIs. It is not metadata.version, which clients and
// tools would interpret as a Kafka release.
const FeatureLevel = "chronik.metadata.version"

// upgradeOnly is the update type that forbids a downgrade, since v1.
const upgradeOnly int8 = 1

// UpdateFeatures (57), v0-v2. KIP-584, 778. Either all updates of a request are applied, or none. There is one feature
// level, and it can only be raised. Data written at a level cannot be undone, so both kinds of downgrade are rejected.
func (a *API) updateFeatures(r *wire.Request) {
	req := r.Body.(*kmsg.UpdateFeaturesRequest)
	resp := kmsg.NewUpdateFeaturesResponse()
	ctx, cancel := a.bounded(r, req.TimeoutMillis)
	defer cancel()
	err := a.raiseFeatures(ctx, req)
	resp.ErrorCode, resp.ErrorMessage = a.codeOf(err), messageOf(err)
	if err == nil {
		for _, update := range req.FeatureUpdates {
			resp.Results = append(resp.Results, kmsg.UpdateFeaturesResponseResult{Feature: update.Feature})
		}
	}
	r.Reply(&resp)
}

func (a *API) raiseFeatures(ctx context.Context, req *kmsg.UpdateFeaturesRequest) error {
	img := a.meta.Image()
	wanted := img.FeatureLevel()
	for _, update := range req.FeatureUpdates {
		upgrade := update.UpgradeType == upgradeOnly || req.Version == 0 && !update.AllowDowngrade
		level, why := levelFor(img, update.Feature, update.MaxVersionLevel)
		why = cmp.Or(why, refusedUpdate(img, level, upgrade))
		if why != "" {
			return refuse(kerr.InvalidUpdateVersion, fmt.Sprintf("feature %s cannot be set to %d: %s", update.Feature, update.MaxVersionLevel, why))
		}
		wanted = max(wanted, uint16(level))
	}
	if req.ValidateOnly || wanted == img.FeatureLevel() {
		return nil
	}
	_, err := a.meta.Propose(ctx, &raftmeta.RaiseFeatureLevel{Level: wanted})
	if err == nil {
		a.logger.Info("the feature level was raised on request", "level", wanted, "before", img.FeatureLevel())
	}
	return err
}

// levelFor returns the feature level that corresponds to a feature's version, or an error.
func levelFor(img *raftmeta.Image, feature string, version int16) (level int16, why string) {
	if feature == FeatureLevel {
		return version, ""
	}
	for _, f := range kafkaFeatures {
		switch {
		case f.name != feature:
		case f.version == version:
			return int16(img.FeatureLevel()), ""
		default:
			return 0, fmt.Sprintf("it can only be raised to %d", f.version)
		}
	}
	return 0, "there is no such feature, only " + FeatureLevel + " and those that come with it"
}

// refusedUpdate returns why the feature level cannot be set, or "" if it can. The metadata state machine checks this
// again, but does not name the brokers.
func refusedUpdate(img *raftmeta.Image, level int16, upgrade bool) string {
	current := int16(img.FeatureLevel())
	switch {
	case level < current:
		return fmt.Sprintf("it is %d and never falls, because nothing that was written since can be undone", current)
	case level > current && !upgrade:
		return fmt.Sprintf("it is %d, so that is no downgrade", current)
	}
	var old []int32
	for broker := range img.Brokers() {
		if !broker.Levels.Include(uint16(level)) {
			old = append(old, broker.ID)
		}
	}
	if len(old) > 0 {
		return fmt.Sprintf("brokers %v run a release that does not know that level: upgrade them, or remove those that are gone", old)
	}
	return ""
}
