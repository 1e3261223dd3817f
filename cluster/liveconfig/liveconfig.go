// Package liveconfig resolves the effective configs of this node from its startup values, the dynamic configs of the
// cluster and of this broker, and topic overrides. Callers look a config up at each use, so a change needs no restart.
package liveconfig

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Bootstrap names the broker resource that holds the defaults which a cluster chose when it was created. They apply on
// each node that was not started with another value. Clients cannot alter them, because the name is not a broker id.
const Bootstrap = "bootstrap"

// Settings holds the configs of one node. Until Follow is called, it has only the startup values.
type Settings struct {
	nodeID int32
	static map[string]string
	image  atomic.Pointer[func() *raftmeta.Image] // nil until Follow
	now    atomic.Pointer[inForce]
}

// inForce is an immutable snapshot of the broker's config.
type inForce struct {
	static   map[string]string // the startup values, raised to those of other nodes where these are safer
	resolved *config.Resolved
	broker   config.BrokerConfig
}

// New returns the settings of a node with the given startup configs.
func New(nodeID int32, static map[string]string) *Settings {
	s := &Settings{nodeID: nodeID, static: static}
	s.Reload()
	return s
}

// Follow starts applying dynamic configs from the metadata.
func (s *Settings) Follow(image func() *raftmeta.Image) {
	s.image.Store(&image)
	s.Reload()
}

// Reload must be called after a dynamic config changes, and after a broker is removed.
func (s *Settings) Reload() {
	published := s.published()
	safest := published.Safest()
	now := &inForce{static: config.Harden(s.static, safest)}
	now.resolved = config.ResolveBroker(s.layers(now.static))
	now.broker = now.resolved.Broker()
	now.broker.Published = published
	now.broker.Safest = safest
	now.broker.LoginRequired = safest[config.HTTPAuth] == config.Required
	s.now.Store(now)
}

// published returns the protections that the brokers have published. In a cluster that has just been restored, no broker may
// have published any, and then those of the backup's brokers count.
func (s *Settings) published() config.Published {
	image := s.image.Load()
	if image == nil {
		return nil
	}
	img := (*image)()
	registered, former := config.Published{}, config.Published{}
	for _, name := range img.ConfigNames("", raftmeta.BrokerResource) {
		text, found := strings.CutPrefix(name, config.PublishedPrefix)
		id, err := strconv.ParseInt(text, 10, 32)
		if !found || err != nil {
			continue
		}
		into := former
		if _, ok := img.Broker(int32(id)); ok {
			into = registered
		}
		into[int32(id)] = img.Config(raftmeta.BrokerResource, name)
	}
	if len(registered) == 0 {
		return former
	}
	return registered
}

// Broker returns the effective broker config.
func (s *Settings) Broker() *config.BrokerConfig { return &s.now.Load().broker }

// DefaultReplicationFactor returns default.replication.factor. If the cluster chose that value itself when it was created,
// and has fewer brokers now, it returns their number. Brokers that are down count, and so do founders that have not
// registered yet.
func (s *Settings) DefaultReplicationFactor() int {
	const key = "default.replication.factor"
	factor := int(s.Broker().DefaultReplicationFactor)
	image := s.image.Load()
	if image == nil {
		return factor
	}
	img, layers := (*image)(), s.Layers()
	if s.static[key]+layers.DynamicDefault[key]+layers.Dynamic[key] != "" || len(img.Config(raftmeta.BrokerResource, config.PendingBootstrap)) > 0 {
		return factor
	}
	return min(factor, max(len(slices.Collect(img.Brokers())), 1))
}

// Resolved returns the effective broker config by name. The pointer changes exactly when Reload is called.
func (s *Settings) Resolved() *config.Resolved { return s.now.Load().resolved }

// Topic returns the effective config of a topic.
func (s *Settings) Topic(t *raftmeta.Topic) *config.TopicConfig {
	layers := s.Layers()
	resolved := config.ResolveTopic(t.Config, layers).Topic()
	if t.Tenant != "" { // reserved space and deleted files do not count toward storage_bytes
		resolved.Preallocate = false
		resolved.FileDeleteDelay = min(resolved.FileDeleteDelay, config.ResolveTopic(nil, layers).Topic().FileDeleteDelay)
	}
	// The log start of a mirror topic follows its source's. A retention of its own could delete what the source still has.
	if config.IsMirror(t.Config) && config.FollowsSource(t.Config, "retention.ms") {
		resolved.Retention, resolved.RetentionBytes = config.NoLimit, -1
	}
	return &resolved
}

// Layers are the broker's configs from the least to the most specific, as committed now.
func (s *Settings) Layers() config.Layers { return s.layers(s.now.Load().static) }

func (s *Settings) layers(static map[string]string) config.Layers {
	image := s.image.Load()
	if image == nil {
		return config.Layers{Static: static}
	}
	img := (*image)()
	layers := config.Layers{
		Static:         static,
		DynamicDefault: img.Config(raftmeta.BrokerResource, ""),
		Dynamic:        img.Config(raftmeta.BrokerResource, strconv.Itoa(int(s.nodeID))),
	}
	if defaults := img.Config(raftmeta.BrokerResource, Bootstrap); len(defaults) > 0 {
		layers.Static = maps.Clone(defaults)
		maps.Copy(layers.Static, static)
	}
	if self, ok := img.Broker(s.nodeID); ok && self.Draining {
		dynamic := map[string]string{config.Draining: "true"} // shown as the config by which it was set
		maps.Copy(dynamic, layers.Dynamic)
		layers.Dynamic = dynamic
	}
	return layers
}
