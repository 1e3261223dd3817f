package index

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// maxIdleRounds bounds the searches of one lookup that find no record. It takes any only after compaction, or if two keys
// have the same term.
const maxIdleRounds = 64

// Lookup asks for the latest committed records with some keys.
type Lookup struct {
	Who       Principal
	Topic     string
	IsID      bool       // a key may be an _id, which can be found even without search.key
	Partition *int32     // nil searches all: producers do not agree on the partition of a key
	Before    string     // a date as in a range query; only records with an earlier timestamp count
	Source    dsl.Source // for Hit.Source
	Whole     bool       // Found has the records of all partitions, with their values; otherwise only the first, without
	Memory    *budget.Meter
}

// Found is the result of a Lookup for one key. It is never stale: if a search is incomplete, Err is a *PartialError. Other
// errors are those of Search.
type Found struct {
	Latest   []Hit // the last record with the key in each partition that has one, the latest timestamp first
	Warnings []string
	Err      error
}

// Lookup returns a result for each key. It finds all keys in the same few searches.
func (s *Searcher) Lookup(ctx context.Context, l Lookup, keys ...[]byte) []Found {
	k := &keySearch{Lookup: l, latest: map[string][]Hit{}, decided: map[keyIn]bool{}, skipped: []string{}}
	err := s.lookUp(ctx, k, keys)
	results := make([]Found, len(keys))
	for i, key := range keys {
		switch latest := k.latest[string(key)]; {
		case err != nil:
			results[i].Err = err
		case len(latest) == 0 && k.topic.Config.Start == mapping.StartLatest:
			results[i].Err = incomplete(k.topic, "the key is not in the index, which leaves out older records [search.start=latest]")
		default:
			results[i] = Found{Latest: latest, Warnings: slices.Clip(k.warnings)}
		}
	}
	return results
}

func (s *Searcher) lookUp(ctx context.Context, k *keySearch, keys [][]byte) (err error) {
	k.topic, err = s.keyedTopic(ctx, k.Lookup)
	if err != nil {
		return err
	}
	for p := range int32(len(k.topic.Partitions)) {
		if k.Partition == nil || *k.Partition == p {
			k.partitions = append(k.partitions, p)
		}
	}
	if len(k.partitions) == 0 {
		return dsl.Errorf(dsl.IllegalArgument, "topic [%s] has no partition %d", k.topic.Name, *k.Partition)
	}
	settings := s.o.Settings()
	for some := range slices.Chunk(keys, max(1, min(settings.Request.MaxTerms, settings.Request.MaxResultWindow-1, maxLookupKeys))) {
		k.pending = map[string]bool{}
		for _, key := range some {
			k.pending[string(key)] = true
		}
		for idle := 0; len(k.pending) > 0; {
			decided := len(k.decided)
			if err := s.lookUpOnce(ctx, k, settings); err != nil {
				return err
			}
			if len(k.decided) == decided && len(k.pending) > 0 {
				idle++
			}
			if idle == maxIdleRounds {
				return incomplete(k.topic, "the index has not caught up with compaction; retry")
			}
		}
	}
	return nil
}

// maxLookupKeys keeps a search for long keys within one message between nodes.
const maxLookupKeys = 1024

func (s *Searcher) lookUpOnce(ctx context.Context, k *keySearch, settings Settings) error {
	r := k.request(settings.Request)
	r.Memory = k.Memory.Fork()
	defer r.Memory.Release()
	found, err := s.Search(ctx, r)
	if err != nil {
		return err
	}
	k.warnings = append(k.warnings, found.Warnings...)
	slices.Sort(k.warnings)
	k.warnings = slices.Compact(k.warnings)
	before := k.bytes
	k.take(found)
	if len(k.latest) > 1 && k.bytes > settings.AnswerBytes {
		return tooManyBytes(settings)
	}
	return k.Memory.Add(int64(max(0, k.bytes-before)))
}

// keyedTopic returns the topic of a lookup if its keys are indexed.
func (s *Searcher) keyedTopic(ctx context.Context, l Lookup) (*Topic, error) {
	t, err := s.topic(ctx, l.Who, l.Topic)
	rejection, _ := errors.AsType[*dsl.Error](err)
	switch {
	case rejection != nil && rejection.Type == IndexNotFound && s.o.Cluster.Exists(l.Who.Tenant, l.Topic):
		return nil, dsl.Errorf(dsl.IllegalArgument, "topic [%s] is not indexed: set search.enable=true search.format=none "+
			"to index its keys without its values", l.Topic)
	case err == nil && !t.Config.Key && !(l.IsID && t.Config.HasVersions()):
		return nil, dsl.Errorf(dsl.IllegalArgument, "the keys of topic [%s] are not indexed: set search.key=true. With "+
			"search.enable=true search.format=none, only the keys are indexed", l.Topic)
	}
	return t, err
}

func incomplete(t *Topic, reason string) error {
	return &PartialError{&Answer{Shards: []Shard{{Topic: t.Name, Node: noNode, Failure: reason}}}}
}

// keySearch is the state of a lookup between its searches. Each search returns one more record for each key, or with a single
// key for each partition.
type keySearch struct {
	Lookup
	topic      *Topic
	partitions []int32
	pending    map[string]bool // the keys that may have further records
	decided    map[keyIn]bool  // the last record is known
	skipped    []string        // the places of hits whose record is gone, or has another key with the same term
	latest     map[string][]Hit
	bytes      int // of latest
	warnings   []string
}

// keyIn is a key in one partition.
type keyIn struct {
	key       string
	partition int32
}

// request sorts by offset, as compaction and consumers do. Timestamps can go backward.
func (k *keySearch) request(limits dsl.Limits) Request {
	field := mapping.KeyField
	if !k.topic.Config.Key {
		field = mapping.IDField
	}
	type object = map[string]any
	var terms, partitions []string
	decided := map[int32][]string{}
	for key := range k.pending {
		terms = append(terms, mapping.KeyTerm([]byte(key)))
	}
	for in := range k.decided {
		if k.pending[in.key] {
			decided[in.partition] = append(decided[in.partition], mapping.KeyTerm([]byte(in.key)))
		}
	}
	unwanted := []object{{"terms": object{"_shard_doc": k.skipped}}}
	for _, p := range k.partitions {
		if len(decided[p]) == len(terms) {
			continue
		}
		partitions = append(partitions, fmt.Sprint(p))
		if len(decided[p]) > 0 {
			unwanted = append(unwanted, object{"bool": object{"filter": []object{{"term": object{"_partition": p}}, {"terms": object{field: decided[p]}}}}})
		}
	}
	group, size := field, len(terms)+1
	if len(terms) == 1 {
		group, size = "_partition", len(partitions)
	}
	values := url.Values{
		"wait": {"hw"}, "allow_partial_search_results": {"false"}, "partition": {strings.Join(partitions, ",")},
		"sort": {"_offset:desc"}, "size": {fmt.Sprint(min(size, limits.MaxResultWindow))}, "track_total_hits": {"false"},
		"history": {"true"}, // a replaced record or a tombstone can be the last one with its key
	}
	if k.Before != "" {
		values.Set("before", k.Before)
	}
	body, _ := json.Marshal(object{ // strings and numbers cannot fail
		"query":    object{"bool": object{"filter": object{"terms": object{field: terms}}, "must_not": unwanted}},
		"collapse": object{"field": group},
	})
	raw := dsl.Raw{Form: dsl.SearchForm, Values: values, Body: body}
	return Request{Who: k.Who, Topics: []string{`"` + k.Topic + `"`}, Raw: raw, lookup: &k.Lookup}
}

// take notes the records of a result, and ends the search for the keys that can have no further ones. If compaction has removed
// a hit, the next search finds the record that replaced it.
func (k *keySearch) take(found *Answer) {
	misses, hit := found.gone, map[string]bool{}
	for _, h := range found.Hits {
		in := keyIn{string(h.Key), h.Partition}
		if !k.pending[in.key] || k.decided[in] {
			misses = append(misses, h.Position())
			continue
		}
		k.decided[in], hit[in.key] = true, true
		k.keep(in.key, h)
	}
	for _, id := range misses {
		k.skipped = append(k.skipped, dsl.Place{Topic: k.topic.Name, ID: id}.String())
	}
	all := len(misses) == 0 && len(found.Hits) < found.Search.Size // no group is hidden behind a miss or on the next page
	byPartition := len(k.pending) == 1
	maps.DeleteFunc(k.pending, func(key string, _ bool) bool {
		return all && (byPartition || !hit[key]) || !slices.ContainsFunc(k.partitions, func(p int32) bool { return !k.decided[keyIn{key, p}] })
	})
}

// keep adds the last record of a key in one partition.
func (k *keySearch) keep(key string, h Hit) {
	latest := append(k.latest[key], h)
	slices.SortFunc(latest, func(a, b Hit) int {
		return cmp.Or(cmp.Compare(b.Timestamp, a.Timestamp), cmp.Compare(a.Partition, b.Partition))
	})
	k.bytes += hitCost + h.size()
	if !k.Whole && len(latest) > 1 {
		k.bytes -= hitCost + latest[1].size()
		latest = slices.Delete(latest, 1, 2)
	}
	k.latest[key] = latest
}
