package search

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/internal/base/jsonlex"
)

// FoundAnswer is the part of a search response that the CLI uses.
type FoundAnswer struct {
	TimedOut bool  `json:"timed_out"`
	Count    int64 `json:"count"` // of _count
	Shards   struct {
		Failures []struct {
			Shard  int32  `json:"shard"`
			Index  string `json:"index"`
			Reason struct {
				Reason string `json:"reason"`
			} `json:"reason"`
		} `json:"failures"`
	} `json:"_shards"`
	Hits struct {
		Total struct {
			Value    int64  `json:"value"`
			Relation string `json:"relation"`
		} `json:"total"`
		Hits []foundRecord `json:"-"` // see DecodeResponse
	} `json:"hits"`
	Aggregations json.RawMessage `json:"aggregations"`
	Chronik      struct {
		Snapshot    map[string]map[int32]int64 `json:"snapshot"` // up to which offset each partition was searched
		Unknown     []string                   `json:"unknown_fields"`
		Reading     string                     `json:"reading"`
		Warnings    []string                   `json:"warnings"`
		TopicIDs    map[string]string          `json:"topic_ids"`
		RuleIDs     map[string]string          `json:"rule_ids"`
		Removed     int                        `json:"removed"`      // hits that the page lacks
		SearchAfter json.RawMessage            `json:"search_after"` // set with Removed
	} `json:"_chronik"`
}

// Missing describes what a partial response lacks. It is empty for a complete response.
func (a *FoundAnswer) Missing() string {
	if len(a.Shards.Failures) == 0 {
		return ""
	}
	first := a.Shards.Failures[0]
	text := fmt.Sprintf("%s-%d: %s", first.Index, first.Shard, first.Reason.Reason)
	if more := len(a.Shards.Failures) - 1; more > 0 {
		text += fmt.Sprintf("; and %d more partitions", more)
	}
	return text
}

// Send sends a _search or _count request. If the node responds with an error, that is a *client.RejectedError.
func Send(ctx context.Context, f *client.Flags, topic, endpoint string, values url.Values, body any) (*FoundAnswer, error) {
	var found FoundAnswer
	path := fmt.Sprintf("/%s/%s?%s", url.PathEscape(client.LiteralTopic(topic)), endpoint, values.Encode())
	if err := f.Send(ctx, f.Timeout, http.MethodPost, path, body, &found); err != nil {
		return nil, err
	}
	if found.TimedOut {
		return nil, errors.New("the search did not finish in time: narrow it with --from, or raise --timeout")
	}
	return &found, nil
}

// DecodeResponse reads a response. Nearly all of it is hits, which it reads in one pass, and which keep parts of text.
func (a *FoundAnswer) DecodeResponse(text []byte) (err error) {
	l := jsonlex.New(text)
	from, to := 0, 0 // of the hits, between their brackets
	for more := l.Open('{', '}'); more; more = l.Next('}') {
		if string(l.Key()) != "hits" {
			l.Value(0)
			continue
		}
		for more := l.Open('{', '}'); more; more = l.Next('}') {
			if string(l.Key()) != "hits" {
				l.Value(0)
				continue
			}
			l.Peek()
			from = l.Pos() + 1
			for more := l.Open('[', ']'); more; more = l.Next(']') {
				a.Hits.Hits = append(a.Hits.Hits, foundRecord{})
				err = cmp.Or(err, a.Hits.Hits[len(a.Hits.Hits)-1].decode(&l))
			}
			to = l.Pos() - 1
		}
	}
	if err := cmp.Or(l.End(), err); err != nil {
		return err
	}
	return json.Unmarshal(append(text[:from:from], text[to:]...), a)
}
