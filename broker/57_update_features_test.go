package broker

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
)

// nextRelease supports one more feature level than this release.
var nextRelease = raftmeta.Levels{Min: raftmeta.SupportedLevels.Min, Max: raftmeta.SupportedLevels.Max + 1}

// updateFeature returns the response's error code, and checks that an error has a message.
func (n *testNode) updateFeature(version int16, validateOnly bool, update kmsg.UpdateFeaturesRequestFeatureUpdate) int16 {
	n.t.Helper()
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.ValidateOnly = validateOnly
	req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{update}
	resp := n.raw().ask(req, version).(*kmsg.UpdateFeaturesResponse)
	if failed := resp.ErrorCode != 0; failed && deref(resp.ErrorMessage) == "" || !failed && version < 2 && len(resp.Results) != 1 {
		n.t.Errorf("%+v: answered with %+v", update, resp)
	}
	return resp.ErrorCode
}

func TestUpdateFeaturesRejections(t *testing.T) {
	n := &testNode{t: t, dir: t.TempDir(), options: Options{levels: nextRelease}}
	n.start()
	now := int16(nextRelease.Max) // the only initial voter supports it
	const safeDowngrade, unsafeDowngrade = 2, 3
	for _, c := range []struct {
		name    string
		version int16
		update  kmsg.UpdateFeaturesRequestFeatureUpdate
		ok      bool
	}{
		{"as it is", 2, kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: FeatureLevel, MaxVersionLevel: now, UpgradeType: upgradeOnly}, true},
		{"as it is, v0", 0, kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: FeatureLevel, MaxVersionLevel: now}, true},
		{"a release of Kafka", 2, kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: "metadata.version", MaxVersionLevel: now, UpgradeType: upgradeOnly}, false},
		{"unknown to all", 2, kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: FeatureLevel, MaxVersionLevel: now + 1, UpgradeType: upgradeOnly}, false},
		{"down", 2, kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: FeatureLevel, MaxVersionLevel: now - 1, UpgradeType: upgradeOnly}, false},
		{"down, safely", 2, kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: FeatureLevel, MaxVersionLevel: now - 1, UpgradeType: safeDowngrade}, false},
		{"down, unsafely", 1, kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: FeatureLevel, MaxVersionLevel: now - 1, UpgradeType: unsafeDowngrade}, false},
		{"down, v0", 0, kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: FeatureLevel, MaxVersionLevel: now - 1, AllowDowngrade: true}, false},
		{"off", 1, kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: FeatureLevel, UpgradeType: unsafeDowngrade}, false},
		{"below nothing", 1, kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: FeatureLevel, MaxVersionLevel: -1, UpgradeType: upgradeOnly}, false},
	} {
		want := kerr.InvalidUpdateVersion.Code
		if c.ok {
			want = 0
		}
		if got := n.updateFeature(c.version, false, c.update); got != want {
			t.Errorf("%s: code %d, want %d", c.name, got, want)
		}
	}
	if level := n.b.meta.Image().FeatureLevel(); level != nextRelease.Max {
		t.Errorf("level %d afterwards", level)
	}
}

// finalized returns the feature level that a node reports to clients.
func (n *testNode) finalized() int16 {
	n.t.Helper()
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "test", "1"
	resp := n.raw().ask(req, 3).(*kmsg.ApiVersionsResponse)
	if len(resp.SupportedFeatures) == 0 || len(resp.FinalizedFeatures) == 0 || resp.FinalizedFeaturesEpoch <= 0 {
		n.t.Fatalf("features: %+v", resp)
	}
	supported, finalized := resp.SupportedFeatures[0], resp.FinalizedFeatures[0]
	if supported.Name != FeatureLevel || supported.MaxVersion != int16(n.options.levels.Max) || finalized.Name != FeatureLevel {
		n.t.Errorf("features: %+v", resp)
	}
	return finalized.MaxVersionLevel
}

// TestUpgradeNodeByNode checks that an initial voter of this release keeps the cluster at its level until it is upgraded
// and an operator raises the level. After that, this release cannot join.
func TestUpgradeNodeByNode(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil, func(o *Options) {
		o.levels = nextRelease
		if o.NodeID == 3 {
			o.levels = raftmeta.SupportedLevels
		}
	})
	next := int16(nextRelease.Max)
	raise := kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: FeatureLevel, MaxVersionLevel: next, UpgradeType: upgradeOnly}
	if code := nodes[0].updateFeature(2, false, raise); code != kerr.InvalidUpdateVersion.Code {
		t.Errorf("with an old node: code %d", code)
	}
	last := nodes[2]
	last.stop()
	if code := nodes[0].updateFeature(2, false, raise); code != kerr.InvalidUpdateVersion.Code {
		t.Errorf("with an old node that is down: code %d", code)
	}
	last.options.levels = nextRelease
	last.start()
	if code := last.updateFeature(2, true, raise); code != 0 {
		t.Errorf("asked whether it could be: code %d", code)
	}
	for _, n := range nodes {
		if level := n.finalized(); level != next-1 {
			t.Errorf("node %d is at level %d before it is raised", n.b.nodeID, level)
		}
	}
	if code := nodes[0].updateFeature(2, false, raise); code != 0 {
		t.Errorf("with new nodes only: code %d", code)
	}
	for _, n := range nodes {
		until(t, "not every node has heard of the new level", func() bool { return n.finalized() == next })
	}

	last.stop()
	last.options.levels = raftmeta.SupportedLevels
	last.launch()
	err := <-last.done
	last.done <- nil
	if err == nil || !strings.Contains(err.Error(), "install another") {
		t.Errorf("the old release came back: %v", err)
	}
}

func TestClusterBeginsAtTheNewestLevelOfItsInitialVoters(t *testing.T) {
	t.Parallel()
	for _, n := range startCluster(t, 3, nil, func(o *Options) { o.levels = nextRelease }) {
		until(t, "the cluster is at an older level", func() bool { return n.finalized() == int16(nextRelease.Max) })
	}
}

func TestKafkaFeaturesHaveFixedVersions(t *testing.T) {
	n := startNode(t, nil)
	req := &kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1"}
	finalized := map[string]int16{}
	for _, f := range n.raw().ask(req, 4).(*kmsg.ApiVersionsResponse).FinalizedFeatures {
		finalized[f.Name] = f.MaxVersionLevel
	}
	for name, version := range map[string]int16{"group.version": 1, "transaction.version": 2, "share.version": 2} {
		raise := func(to int16) int16 {
			return n.updateFeature(2, false, kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: name, MaxVersionLevel: to, UpgradeType: upgradeOnly})
		}
		if same, higher := raise(version), raise(version+1); finalized[name] != version || same != 0 || higher != kerr.InvalidUpdateVersion.Code {
			t.Errorf("%s is at %d; setting %d gives code %d, and the next version %d", name, finalized[name], version, same, higher)
		}
	}
}
