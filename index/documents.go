package index

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// Naming says how an id names a document.
type Naming uint8

const (
	ByID       Naming = iota + 1 // the document was written with it, or has it as its key under search.latest
	ByPosition                   // it is PARTITION-OFFSET
	ByKey                        // it is only the key of a record that is not a version
)

// Existing is a document that an id names. The zero value is none.
type Existing struct {
	Naming
	Partition int32
	IDHeader  []byte // the value of mapping.IDHeader
}

// hitsPerID leaves room for ids that name several records: one by its position, and others through their routing.
const hitsPerID = 4

// existingWait leaves a write most of its time.
const existingWait = 3 * time.Second

// Existing returns those of some ids that name a document now. It sees every acknowledged write, or fails. Other errors are those of Search.
func (s *Searcher) Existing(ctx context.Context, who Principal, topic string, ids []string) (map[string]Existing, error) {
	t, err := s.topic(ctx, who, topic)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, existingWait)
	defer cancel()
	limits, found := s.o.Settings().Request, map[string]Existing{}
	search := func(body string, ids []string) ([]Hit, error) {
		list, _ := json.Marshal(ids) // strings cannot fail
		values := url.Values{
			"wait": {"hw"}, "wait_timeout": {existingWait.String()}, "allow_partial_search_results": {"false"}, "_source": {"false"}, "sort": {"_offset:desc"},
			"size": {fmt.Sprint(min(hitsPerID*len(ids), limits.MaxResultWindow))}, "track_total_hits": {"false"},
		}
		raw := dsl.Raw{Form: dsl.SearchForm, Values: values, Body: fmt.Appendf(nil, body, list)}
		answer, err := s.searchOnceOpen(ctx, Request{Who: who, Topics: []string{`"` + t.Name + `"`}, Raw: raw})
		if err != nil {
			return nil, err
		}
		if len(answer.Hits) == answer.Search.Size || answer.Removed > 0 {
			return nil, incomplete(t, "the ids name more documents than were read")
		}
		return answer.Hits, nil
	}
	for some := range slices.Chunk(ids, max(min(limits.MaxTerms, limits.MaxResultWindow/hitsPerID), 1)) {
		hits, err := search(`{"query":{"ids":{"values":%s}}}`, some)
		if err != nil {
			return nil, err
		}
		for _, h := range hits {
			if position := h.Position().String(); !h.Identified && found[position].Naming == 0 {
				found[position] = Existing{ByPosition, h.Partition, h.idHeader}
			}
			if h.Identified || t.Config.Latest {
				found[string(h.Key)] = Existing{ByID, h.Partition, h.idHeader}
			}
		}
		rest := slices.DeleteFunc(slices.Clone(some), func(id string) bool { return found[id].Naming != 0 })
		if len(rest) == 0 || t.Config.Latest {
			continue
		}
		hits, err = search(`{"query":{"terms":{"_key":%s}},"collapse":{"field":"_key"}}`, rest)
		if err != nil {
			return nil, err
		}
		for _, h := range hits {
			found[string(h.Key)] = Existing{ByKey, h.Partition, h.idHeader}
		}
	}
	return found, nil
}

// searchOnceOpen repeats a search while a partition has no index, as in the moment after its topic was created.
func (s *Searcher) searchOnceOpen(ctx context.Context, r Request) (*Answer, error) {
	for {
		answer, err := s.Search(ctx, r)
		partial, is := errors.AsType[*PartialError](err)
		if !is || !slices.ContainsFunc(partial.Answer.Shards, func(s Shard) bool { return s.Node == noNode }) ||
			deadline.Sleep(ctx, 20*time.Millisecond) != nil {
			return answer, err
		}
	}
}
