package search

import (
	"slices"
	"strings"
	"sync"

	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// topics lists the searchable topics from the current metadata. It processes only the changes since the last call, so a
// search does not scan thousands of topics.
type topics struct {
	settings *liveconfig.Settings

	mu       sync.Mutex // guards the fields below
	sub      *raftmeta.Subscription
	byID     map[uuid.ID]*index.Topic
	byTenant map[string][]*index.Topic // by name; replaced, never changed
	unseen   bool                      // there are changes that all has not returned
}

func newTopics(meta *raftmeta.Node, settings *liveconfig.Settings) *topics {
	return &topics{settings: settings, sub: meta.Subscribe(), byID: map[uuid.ID]*index.Topic{}}
}

func (s *topics) close() { s.sub.Close() }

// of lists a tenant's topics, sorted by name. The list is shared.
func (s *topics) of(tenant string) []*index.Topic {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.catchUpLocked()
	return s.byTenant[tenant]
}

// all lists the topics of all tenants.
func (s *topics) all() (topics []*index.Topic) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.catchUpLocked()
	s.unseen = false
	for _, list := range s.byTenant {
		topics = append(topics, list...)
	}
	return topics
}

// changed reports whether the result of all has changed since its last call.
func (s *topics) changed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.catchUpLocked()
	return s.unseen
}

func (s *topics) catchUpLocked() {
	changes, img, ok := s.sub.Take()
	if !ok {
		return
	}
	changed := false
	ofBrokers := func(key raftmeta.ConfigKey) bool { return key.Type == raftmeta.BrokerResource }
	// Every Topic includes which brokers are up, and follows log.cleanup.policy.
	if changes.All || changes.Brokers || slices.ContainsFunc(changes.Configs, ofBrokers) {
		clear(s.byID)
		changed = true
		for t := range img.AllTopics() {
			s.addLocked(img, t)
		}
	}
	for _, id := range changes.Topics {
		_, known := s.byID[id]
		delete(s.byID, id)
		if t, ok := img.TopicByID(id); ok {
			s.addLocked(img, t)
		}
		changed = changed || known || s.byID[id] != nil
	}
	if changed {
		s.unseen = true
		s.listLocked()
	}
}

func (s *topics) addLocked(img *raftmeta.Image, t *raftmeta.Topic) {
	if config.Searchable(t.Config) {
		s.byID[t.ID] = searchTopic(img, t, s.settings.Topic(t).Latest)
	}
}

func (s *topics) listLocked() {
	s.byTenant = map[string][]*index.Topic{}
	for _, t := range s.byID {
		s.byTenant[t.Tenant] = append(s.byTenant[t.Tenant], t)
	}
	for _, list := range s.byTenant {
		slices.SortFunc(list, func(a, b *index.Topic) int { return strings.Compare(a.Name, b.Name) })
	}
}

// searchTopic converts a topic for package index. As with every config, an invalid value, which only another release can
// have written, is ignored.
func searchTopic(img *raftmeta.Image, t *raftmeta.Topic, latest bool) *index.Topic {
	cfg, _ := mapping.ParseConfig(t.Config)
	cfg = cfg.ForTopic(t.Name)
	cfg.Latest, cfg.Key = latest, cfg.Key || latest
	topic := &index.Topic{Tenant: t.Tenant, Name: t.Name, ID: t.ID, Config: cfg, Partitions: make([]index.Replicas, len(t.Partitions))}
	topic.ReplicationFactor, topic.Copied, topic.Tiered = t.ReplicationFactor(), config.IsCopied(t.Config), config.Tiered(t.Config)
	topic.Index, topic.Overrides = t.Config[config.SearchIndexName], t.Config
	for i := range t.Partitions {
		p := &t.Partitions[i]
		r := index.Replicas{Leader: p.Leader}
		for _, id := range p.ISR {
			if broker, ok := img.Broker(id); ok && broker.State != raftmeta.Fenced {
				r.ISR = append(r.ISR, id)
			}
		}
		topic.Partitions[i] = r
	}
	return topic
}
