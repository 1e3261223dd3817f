package search

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/savedsearch"
	"github.com/chronik-stream/chronik/wire/serde"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// Searcher adds the saved searches, and what a lookup by key needs of the metadata and the schema registry.
type Searcher struct {
	auditedSearcher
	n *Node
}

// SavedSearches returns those of the cluster.
func (s Searcher) SavedSearches() *savedsearch.Service { return s.n.saved }

// Search adds the warnings about the topics that it has searched.
func (s Searcher) Search(ctx context.Context, r index.Request) (*index.Answer, error) {
	wasStale := s.n.o.Stale()
	answer, err := s.Searcher.Search(ctx, r)
	if err != nil {
		return answer, err
	}
	warnings := []string{staleWarning}
	if !wasStale {
		warnings = s.Warnings(ctx, r.Who.Tenant, topicsOf(answer.Shards)...)
	}
	answer.Warnings = slices.Concat(warnings, answer.Warnings)
	s.n.explainGaps(ctx, r, answer)
	return answer, nil
}

// Describe returns the searchable topic with a name or an index name, or nil. It is for the requests with which a shipper
// sets itself up, so it needs only the DESCRIBE permission, which WRITE implies.
func (s Searcher) Describe(ctx context.Context, who index.Principal, name string) (_ *index.Topic, allowed bool) {
	may := others{s.n}.rightsOf(who)
	sees := func(topic string) bool { return who.Scope.Reads(topic) && may.Sees(acl.Topic, topic) }
	if !sees(name) {
		return nil, false
	}
	s.n.fresh.Try(ctx) // another node may just have created it
	all := s.n.topics.of(who.Tenant)
	i := slices.IndexFunc(all, func(t *index.Topic) bool { return t.Name == name })
	if i < 0 {
		i = slices.IndexFunc(all, func(t *index.Topic) bool { return t.Index == name && sees(t.Name) })
	}
	if i < 0 {
		return nil, true
	}
	return all[i], true
}

// Warnings says why the logs of topics may lack records.
func (s Searcher) Warnings(ctx context.Context, tenant string, topics ...string) []string {
	if s.n.o.Isolated() || s.n.o.Stale() {
		return []string{staleWarning}
	}
	if s.n.o.Warnings == nil {
		return nil
	}
	return s.n.o.Warnings(ctx, tenant, topics)
}

func topicsOf(shards []index.Shard) (topics []string) {
	for _, shard := range shards {
		topics = append(topics, shard.Topic)
	}
	return slices.Compact(topics)
}

func (s Searcher) config(tenant, topic string) (_ mapping.Config, searchable bool) {
	for _, t := range s.n.topics.of(tenant) {
		if t.Name == topic {
			return t.Config, true
		}
	}
	return mapping.Config{}, false
}

// IgnoresSchemas reports whether a tenant has schemas, and a topic's index does not apply them.
func (s Searcher) IgnoresSchemas(tenant, topic string) bool {
	c, _ := s.config(tenant, topic)
	return s.n.o.Schemas != nil && s.n.o.Schemas(tenant).State().Active && !c.Decodes() && !c.RawKey
}

// Lookup also accepts a key as a serializer wrote it, with its schema or the id of that. The index has only the decoded key.
func (s Searcher) Lookup(ctx context.Context, l index.Lookup, keys ...[]byte) []index.Found {
	c, searchable := s.config(l.Who.Tenant, l.Topic)
	if s.n.o.Schemas == nil || !searchable || !c.Decodes() || c.RawKey || !(others{s.n}).MayInclude(l.Who, l.Topic) {
		return s.Searcher.Lookup(ctx, l, keys...)
	}
	results := s.Searcher.Lookup(ctx, l, slices.DeleteFunc(slices.Clone(keys), isSerialized)...)
	for i, key := range keys {
		if isSerialized(key) {
			results = slices.Insert(results, i, s.lookUpSerialized(ctx, l, key))
		}
	}
	return results
}

func isSerialized(key []byte) bool {
	var headers schemaid.Headers
	_, wrapped := serde.OpenEnvelope(key)
	return wrapped || headers.Names(key, nil)
}

func (s Searcher) lookUpSerialized(ctx context.Context, l index.Lookup, key []byte) index.Found {
	decoder := serde.NewDecoder(s.n.o.Schemas(l.Who.Tenant).Find, l.Memory.Fork())
	defer decoder.Close()
	decoded, err := decoder.Decode(ctx, key, nil, schemaid.Headers{})
	if err != nil {
		return index.Found{Err: err}
	}
	if envelope, wrapped := serde.OpenEnvelope(key); wrapped {
		text, _, err := decoder.UnwrapKey(envelope)
		if err != nil {
			return index.Found{Err: err}
		}
		if text != nil {
			decoded.Key = text
		}
	}
	l.Whole = true // the key of each record is checked
	found := s.Searcher.Lookup(ctx, l, decoded.Key)[0]
	verified := true
	for _, latest := range found.Latest {
		_, stored, uncertain := strings.Cut(latest.Undecoded, serde.KeyBytes)
		if uncertain && stored != hex.EncodeToString(key) {
			return index.Found{Err: &dsl.Error{Type: dsl.IllegalArgument, Reason: fmt.Sprintf("the key %s decodes to the same text, and may be "+
				"another one. If the topic's keys have a schema, register it in subject %s-key; otherwise set search.key.raw=true", stored, l.Topic)}}
		}
		verified = verified && uncertain
	}
	if decoded.KeyDecoded && !verified {
		found.Warnings = append(found.Warnings, "the key begins with a schema id, so this record's key may be other bytes that decode to the same text; "+
			"if the topic's keys have no schema, set search.key.raw=true and repeat this")
	}
	return found
}

// MayHaveIDs reports whether a topic may have documents that were written with an _id, under which PARTITION-OFFSET is an id like any other.
func (s Searcher) MayHaveIDs(tenant, topic string) bool {
	c, _ := s.config(tenant, topic)
	return c.HasVersions()
}

// Compaction reports whether a topic is compacted, with its max.compaction.lag.ms and delete.retention.ms.
func (s Searcher) Compaction(tenant, topic string) (compacts bool, maxLag, deleteRetention time.Duration) {
	t, ok := s.n.o.Meta.Image().Topic(tenant, topic)
	if !ok {
		return false, 0, 0
	}
	c := s.n.o.Settings.Topic(t)
	return c.CleanupCompact && s.n.o.Settings.Broker().CleanerEnable, c.MaxCompactionLag, c.DeleteRetention
}

// Exists reports whether a tenant has a topic with this name.
func (s Searcher) Exists(tenant, topic string) bool { return others{s.n}.Exists(tenant, topic) }
