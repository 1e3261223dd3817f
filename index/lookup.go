package index

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// maxLookupRounds bounds the searches of one lookup. It takes more than one only after compaction, or if two keys have
// the same term.
const maxLookupRounds = 64

// Lookup asks for the latest committed record with a key.
type Lookup struct {
	Who       Principal
	Topic     string
	Key       []byte
	IsID      bool       // Key may be an _id, which can be found even without search.key
	Partition *int32     // nil searches all: producers do not agree on the partition of a key
	Before    string     // a date as in a range query; only records with an earlier timestamp count
	Source    dsl.Source // for Hit.Source
	Memory    *budget.Meter
}

// Latest is the last record with a key in one partition.
type Latest struct {
	Hit
	Value []byte // nil is a tombstone
}

// Lookup returns the last record with the key in each partition that has one, the latest timestamp first, and the
// warnings of its search. The result is never stale: if the search is incomplete, the error is a *PartialError. Other errors
// are those of Search.
func (s *Searcher) Lookup(ctx context.Context, l Lookup) (_ []Latest, warnings []string, _ error) {
	t, err := s.keyedTopic(ctx, l)
	if err != nil {
		return nil, nil, err
	}
	k := keySearch{Lookup: l, topic: t, history: !s.o.Mixed(), mapping: mapping.NewMapping(t.Config), skipped: []string{}}
	for p := range int32(len(t.Partitions)) {
		if l.Partition == nil || *l.Partition == p {
			k.pending = append(k.pending, p)
		}
	}
	if len(k.pending) == 0 {
		return nil, nil, refusef(dsl.IllegalArgument, "topic [%s] has no partition %d", t.Name, *l.Partition)
	}
	for round := 0; len(k.pending) > 0; round++ {
		if round == maxLookupRounds {
			return nil, nil, incomplete(t, "the index has not caught up with compaction; retry")
		}
		found, err := s.Search(ctx, k.request(s.settings().Request))
		if err != nil {
			return nil, nil, err
		}
		warnings = append(warnings, found.Warnings...)
		slices.Sort(warnings)
		warnings = slices.Compact(warnings)
		k.take(found)
	}
	if len(k.latest) == 0 && t.Config.Start == mapping.StartLatest {
		return nil, nil, incomplete(t, "the key is not in the index, which leaves out older records [search.start=latest]")
	}
	slices.SortFunc(k.latest, func(a, b Latest) int {
		return cmp.Or(cmp.Compare(b.Timestamp, a.Timestamp), cmp.Compare(a.Partition, b.Partition))
	})
	return k.latest, warnings, nil
}

// keyedTopic returns the topic of a lookup if its keys are indexed.
func (s *Searcher) keyedTopic(ctx context.Context, l Lookup) (*Topic, error) {
	t, err := s.topic(ctx, l.Who, l.Topic)
	refusal, _ := errors.AsType[*dsl.Error](err)
	switch {
	case refusal != nil && refusal.Type == IndexNotFound && s.o.Cluster.Exists(l.Who.Tenant, l.Topic):
		return nil, refusef(dsl.IllegalArgument, "topic [%s] is not indexed: set search.enable=true search.format=none "+
			"to index its keys without its values", l.Topic)
	case err == nil && !t.Config.Key && !(l.IsID && t.Config.HasVersions()):
		return nil, refusef(dsl.IllegalArgument, "the keys of topic [%s] are not indexed: set search.key=true. With "+
			"search.enable=true search.format=none, only the keys are indexed", l.Topic)
	}
	return t, err
}

func incomplete(t *Topic, reason string) error {
	return &PartialError{&Answer{Shards: []Shard{{Topic: t.Name, Node: noNode, Failure: reason}}}}
}

// keySearch is the state of a lookup between its searches.
type keySearch struct {
	Lookup
	topic   *Topic
	history bool // searches need that parameter to see every record
	mapping *mapping.Mapping
	pending []int32  // the partitions that are not decided yet
	skipped []string // the places of hits whose record is gone, or has another key with the same term
	latest  []Latest
}

// request sorts by offset, as compaction and consumers do. Timestamps can go backward.
func (k *keySearch) request(limits dsl.Limits) Request {
	var partitions []string
	for _, p := range k.pending {
		partitions = append(partitions, fmt.Sprint(p))
	}
	values := url.Values{
		"wait": {"hw"}, "allow_partial_search_results": {"false"}, "partition": {strings.Join(partitions, ",")},
		"sort": {"_offset:desc"}, "size": {fmt.Sprint(min(len(k.pending), limits.MaxResultWindow))},
	}
	if k.Before != "" {
		values.Set("before", k.Before)
	}
	if k.history {
		values.Set("history", "true")
	}
	field := mapping.KeyField
	if !k.topic.Config.Key {
		field = mapping.IDField
	}
	term, _ := json.Marshal(mapping.KeyTerm(k.Key)) // strings cannot fail
	skipped, _ := json.Marshal(k.skipped)
	body := fmt.Appendf(nil, `{"query":{"bool":{"filter":{"term":{%q:%s}},"must_not":{"terms":{"_shard_doc":%s}}}},`+
		`"collapse":{"field":"_partition"}}`, field, term, skipped)
	raw := dsl.Raw{Form: dsl.SearchForm, Values: values, Body: body}
	return Request{Who: k.Who, Topics: []string{`"` + k.Topic + `"`}, Raw: raw, Memory: k.Memory, keepValues: true}
}

// take decides the partitions that a result allows to decide. If compaction has removed a hit, the next search finds
// the record that replaced it.
func (k *keySearch) take(found *Answer) {
	decided, misses := map[int32]bool{}, found.gone
	for _, h := range found.Hits {
		if !bytes.Equal(h.Key, k.Key) {
			misses = append(misses, h.Position())
			continue
		}
		decided[h.Partition] = true
		delete(h.Fields, "_partition") // collapse has added it
		h.Source, h.Wrapped = sourceOf(k.mapping, &mapping.Record{Value: h.value}, k.Source)
		k.latest = append(k.latest, Latest{h, h.value})
	}
	for _, id := range misses {
		decided[id.Partition], k.skipped = false, append(k.skipped, dsl.Place{Topic: k.topic.Name, ID: id}.String())
	}
	full := len(decided) == found.Search.Size // then a partition without a hit may have one on the next page
	k.pending = slices.DeleteFunc(k.pending, func(p int32) bool {
		done, hit := decided[p]
		return done || !hit && !full
	})
}
