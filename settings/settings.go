// Package settings resolves the effective configs of this node from its startup values, the dynamic configs of the
// cluster and of this broker, and topic overrides. Callers look a config up at each use, so a change needs no restart.
package settings

import (
	"maps"
	"strconv"
	"sync/atomic"

	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Bootstrap names the broker resource that holds the defaults which a cluster chose when it was created. They apply on
// each node that was not started with another value. Clients cannot alter them, because the name is not a broker id.
const Bootstrap = "bootstrap"

// Settings are those of one node. Until it follows the metadata, they are what the node was started with.
type Settings struct {
	nodeID int32
	static map[string]string
	image  atomic.Pointer[func() *raftmeta.Image] // nil until Follow
	now    atomic.Pointer[inForce]
}

// inForce is the broker's config at one moment. It never changes.
type inForce struct {
	resolved *config.Resolved
	broker   config.BrokerConfig
}

// New makes the settings of a node that was started with the configs of static.
func New(nodeID int32, static map[string]string) *Settings {
	s := &Settings{nodeID: nodeID, static: static}
	s.Reload()
	return s
}

// Follow takes what was altered from the metadata, from now on.
func (s *Settings) Follow(image func() *raftmeta.Image) {
	s.image.Store(&image)
	s.Reload()
}

// Reload is to be called when a config has been altered.
func (s *Settings) Reload() {
	resolved := config.ResolveBroker(s.Layers())
	s.now.Store(&inForce{resolved, resolved.Broker()})
}

// Broker is what this broker acts on.
func (s *Settings) Broker() *config.BrokerConfig { return &s.now.Load().broker }

// Resolved is the same by name. It is another one after each Reload, and after nothing else.
func (s *Settings) Resolved() *config.Resolved { return s.now.Load().resolved }

// Topic is what a topic's partitions act on.
func (s *Settings) Topic(t *raftmeta.Topic) *config.TopicConfig {
	layers := s.Layers()
	resolved := config.ResolveTopic(t.Config, layers).Topic()
	if t.Tenant != "" { // reserved space and deleted files do not count toward storage_bytes
		resolved.Preallocate = false
		resolved.FileDeleteDelay = min(resolved.FileDeleteDelay, config.ResolveTopic(nil, layers).Topic().FileDeleteDelay)
	}
	return &resolved
}

// Layers are the broker's configs from the least to the most specific, as committed now.
func (s *Settings) Layers() config.Layers {
	image := s.image.Load()
	if image == nil {
		return config.Layers{Static: s.static}
	}
	img := (*image)()
	layers := config.Layers{
		Static:         s.static,
		DynamicDefault: img.Config(raftmeta.BrokerResource, ""),
		Dynamic:        img.Config(raftmeta.BrokerResource, strconv.Itoa(int(s.nodeID))),
	}
	if defaults := img.Config(raftmeta.BrokerResource, Bootstrap); len(defaults) > 0 {
		layers.Static = maps.Clone(defaults)
		maps.Copy(layers.Static, s.static)
	}
	if self, ok := img.Broker(s.nodeID); ok && self.Draining {
		dynamic := map[string]string{config.Draining: "true"} // shown as the config by which it was set
		maps.Copy(dynamic, layers.Dynamic)
		layers.Dynamic = dynamic
	}
	return layers
}
