package elastic

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/api/eshttp"
)

// cursor is all the state of a scroll or a point in time. It travels in the id, so any node can continue it, it never
// expires, and a page can be requested again.
//
// An id is not signed, because it grants nothing: each page is an ordinary search with the permissions of its sender.
type cursor struct {
	Version int           `json:"v"`
	Topics  []frozenTopic `json:"t"` // by name
	Scroll  *scrollState  `json:"s,omitempty"`

	part bool // it has only some of the topics that were opened
}

// frozenTopic is the part of a topic that a cursor sees.
type frozenTopic struct {
	Name  string  `json:"n"`
	ID    string  `json:"i"`           // detects a topic that was deleted and created again
	Ends  []int64 `json:"e"`           // by partition: the records before this offset
	Rules string  `json:"r,omitempty"` // see index.Answer.RuleIDs
}

const (
	cursorVersion = 1
	// maxCursorBytes bounds an id. That of a scroll contains its query.
	maxCursorBytes = 1 << 20
	// cursorWait is how long opening a cursor and _refresh wait for the indexes, unless search.max.wait.timeout is less.
	cursorWait = 20 * time.Second
)

func (c *cursor) encode() (string, error) {
	id := base64.RawURLEncoding.EncodeToString(marshal(c))
	if len(id) > maxCursorBytes {
		return "", dsl.Errorf(dsl.IllegalArgument, "the id of this scroll or point in time would exceed %d bytes: "+
			"use a shorter query, or fewer topics", maxCursorBytes)
	}
	return id, nil
}

// decodeCursor reads an id that a client has sent.
func (q *request) decodeCursor(id string, scroll bool) (*cursor, error) {
	malformed := dsl.Errorf(dsl.IllegalArgument, "Cannot parse point in time id")
	if scroll {
		malformed = dsl.Errorf(dsl.IllegalArgument, "Cannot parse scroll id")
	}
	if len(id) > maxCursorBytes {
		return nil, malformed
	}
	text, err := base64.RawURLEncoding.DecodeString(id)
	if err != nil {
		return nil, malformed
	}
	if err := q.memory.Add(dsl.Raw{Form: dsl.MultiForm, Body: text}.Cost()); err != nil {
		return nil, err
	}
	c := &cursor{}
	negative := func(t frozenTopic) bool { return len(t.Ends) > 0 && slices.Min(t.Ends) < 0 }
	if json.Unmarshal(text, c) != nil || c.Version != cursorVersion || (c.Scroll != nil) != scroll ||
		slices.ContainsFunc(c.Topics, negative) {
		return nil, malformed
	}
	return c, nil
}

// highWatermarks waits until the topics of a request are indexed up to their high watermarks. The Snapshot of the
// result has the offsets.
func (h *handler) highWatermarks(ctx context.Context, q *request, from url.Values) (*index.Answer, error) {
	values := url.Values{"wait": {"hw"}, "wait_timeout": {strconv.FormatInt(q.indexWait().Milliseconds(), 10) + "ms"}}
	for _, name := range []string{
		"ignore_unavailable", "allow_no_indices", "expand_wildcards", "allow_partial_search_results", "wait_timeout",
	} {
		if from.Has(name) {
			values[name] = from[name]
		}
	}
	raw := dsl.Raw{Form: dsl.CountForm, Values: values, Body: []byte(`{"query":{"match_none":{}}}`)}
	return h.Searcher.Search(ctx, index.Request{Who: q.who, Topics: q.topics, Raw: raw, Memory: q.memory})
}

func (q *request) indexWait() time.Duration {
	return min(cursorWait, q.settings.Request.MaxWaitTimeout)
}

// openCursor freezes the topics of a request at their high watermarks.
func (h *handler) openCursor(ctx context.Context, q *request) (*cursor, []index.Shard, error) {
	found, err := h.highWatermarks(ctx, q, completeByDefault(q.values))
	if err != nil {
		return nil, nil, err
	}
	c, at := &cursor{Version: cursorVersion}, map[string]int{}
	for _, s := range found.Shards {
		if s.Partition == 0 {
			at[s.Topic] = len(c.Topics)
			c.Topics = append(c.Topics, frozenTopic{Name: s.Topic, Rules: found.RuleIDs[s.Topic]})
		}
		c.Topics[at[s.Topic]].Ends = append(c.Topics[at[s.Topic]].Ends, 0)
	}
	for _, end := range found.Snapshot {
		c.Topics[at[end.Topic]].Ends[end.Partition] = end.Offset
	}
	topics, err := h.topicsOf(ctx, q, c)
	if err != nil {
		return nil, nil, err
	}
	for i, t := range topics {
		c.Topics[i].ID = t.Topic.ID.String()
	}
	return c, found.Shards, nil
}

// completeByDefault makes an incomplete page an error: most tools that read all pages do not look at _shards.
func completeByDefault(values url.Values) url.Values {
	complete := url.Values{"allow_partial_search_results": {"false"}}
	maps.Copy(complete, values)
	return complete
}

// names returns the topics as index.Request takes them.
func (c *cursor) names() []string {
	if len(c.Topics) == 0 {
		return []string{"-*"} // an empty list would mean all
	}
	names := make([]string, len(c.Topics))
	for i, t := range c.Topics {
		names[i] = `"` + t.Name + `"` // otherwise it may mean other topics
	}
	return names
}

// topicsOf returns the topics of a cursor as they are now, in its order, if the sender may still read them.
func (h *handler) topicsOf(ctx context.Context, q *request, c *cursor) ([]index.TopicStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, q.settings.Request.Timeout)
	defer cancel()
	topics, err := h.Searcher.Topics(ctx, q.who, c.names(), dsl.Options{})
	if refused := (*dsl.Error)(nil); errors.As(err, &refused) && refused.Type == index.IndexNotFound {
		return nil, cursorLost(refused.Reason)
	} else if err != nil {
		return nil, err
	}
	same := func(t index.TopicStatus, frozen frozenTopic) bool { return t.Topic.Name == frozen.Name }
	if !slices.EqualFunc(topics, c.Topics, same) {
		return nil, dsl.Errorf(dsl.IllegalArgument, "a scroll or point in time needs topics whose names are not patterns")
	}
	return topics, nil
}

func cursorLost(reason string) error {
	return &eshttp.Error{Status: http.StatusNotFound, Type: "search_context_missing_exception", Reason: reason}
}

// maxOffset returns what limits a search to the records of a cursor.
func (h *handler) maxOffset(ctx context.Context, q *request, c *cursor) (json.RawMessage, error) {
	topics, err := h.topicsOf(ctx, q, c)
	if err != nil {
		return nil, err
	}
	var ends []dsl.PartitionOffset
	for i, t := range topics {
		frozen := c.Topics[i]
		if t.Topic.ID.String() != frozen.ID || len(t.Topic.Partitions) < len(frozen.Ends) {
			return nil, cursorLost("topic [" + frozen.Name + "] was deleted and created again")
		}
		for p := range t.Topic.Partitions {
			end := dsl.PartitionOffset{Topic: frozen.Name, Partition: int32(p)} // 0 for a partition that was added since
			if p < len(frozen.Ends) {
				end.Offset = frozen.Ends[p]
			}
			ends = append(ends, end)
		}
	}
	w := &writer{memory: q.memory}
	w.snapshot(ends)
	return w.buf, q.memory.Err()
}

// members are the top-level keys of a search body, which a cursor edits.
type members map[string]json.RawMessage

// page searches the records of a cursor. A page is empty only if no hits follow it.
func (h *handler) page(
	ctx context.Context, q *request, c *cursor, values url.Values, body members, now time.Time,
) (_ *index.Answer, err error) {
	if body["max_offset"] != nil || values.Has("max_offset") {
		return nil, dsl.Errorf(dsl.IllegalArgument, "[max_offset] cannot be used with a scroll or point in time")
	}
	edited := members{}
	maps.Copy(edited, body)
	edited["max_offset"], err = h.maxOffset(ctx, q, c)
	if err != nil {
		return nil, err
	}
	values = completeByDefault(values)
	for used := q.memory.Used(); ctx.Err() == nil; q.memory.Rewind(used) {
		raw := dsl.Raw{Form: dsl.SearchForm, Values: values, Body: marshal(edited)}
		r := index.Request{Who: q.who, Topics: c.names(), Raw: raw, Memory: q.memory, Now: now, Part: c.part}
		found, err := h.Searcher.Search(ctx, r)
		if refused := (*dsl.Error)(nil); errors.As(err, &refused) {
			return nil, dsl.Errorf(refused.Type, "%s", refused.Reason) // its position does not refer to the client's body
		}
		if err != nil {
			return nil, err
		}
		for _, t := range c.Topics {
			if found.RuleIDs[t.Name] != t.Rules {
				return nil, cursorLost("the parsing rules of topic [" + t.Name + "] have changed: start at the first page again")
			}
		}
		if len(found.Hits) > 0 || found.Next == nil || found.Search.From > 0 {
			return found, nil
		}
		edited["search_after"] = sortValues(found.Next) // compaction or retention has removed the whole page
	}
	return nil, ctx.Err()
}

// byPlace is the order for a client that wants any. It reads one partition after the other, so a page unpacks only the batches
// that it returns.
var byPlace = json.RawMessage(`["_index","_partition","_doc"]`)

// from returns the cursor for a topic and those after it.
func (c *cursor) from(topic string) *cursor {
	at := slices.IndexFunc(c.Topics, func(t frozenTopic) bool { return t.Name >= topic })
	if at < 0 {
		at = len(c.Topics)
	}
	return &cursor{Topics: c.Topics[at:], part: true}
}

// pageByPlace is page for a search in that order which counts nothing, and continues in the first topic of c. It searches only as
// many topics as the page needs, because each costs about as much as 30 hits.
func (h *handler) pageByPlace(
	ctx context.Context, q *request, c *cursor, values url.Values, body members, now time.Time, size int,
) (*index.Answer, error) {
	n := 1
	for records := int64(0); n < len(c.Topics) && records < int64(size); n++ {
		for _, end := range c.Topics[n].Ends {
			records += end
		}
	}
	for used := q.memory.Used(); ; n *= 4 {
		found, err := h.page(ctx, q, &cursor{Topics: c.Topics[:min(n, len(c.Topics))], part: true}, values, body, now)
		if err != nil || n >= len(c.Topics) || len(found.Hits)+found.Removed >= found.Search.Size {
			return found, err
		}
		q.memory.Rewind(used)
	}
}

func sortValues(values []any) json.RawMessage {
	w := &writer{}
	w.list(values)
	return w.buf
}

// checkStableOrder rejects a sort by score. Scores depend on records that arrive after the cursor was opened, so pages
// would skip and repeat hits.
func checkStableOrder(s *dsl.Search) error {
	if slices.ContainsFunc(s.Sort, func(key dsl.Sort) bool { return key.Field == "_score" }) {
		return dsl.Errorf(dsl.IllegalArgument, "sorting by [_score] is not supported across the pages of a scroll or "+
			"point in time, because scores change as records arrive")
	}
	return nil
}

// checkKeepAlive checks a duration that has no effect, because a cursor does not expire.
func checkKeepAlive(name, text string) error {
	if _, ok := dsl.ParseDuration(text); !ok {
		return dsl.Errorf(dsl.IllegalArgument, "[%s] must be a duration like 30s or 5m, found [%s]", name, text)
	}
	return nil
}

// closeCursor succeeds for any id: there is nothing to free.
func (h *handler) closeCursor(_ context.Context, q *request) (reply, error) {
	if _, err := q.options("scroll_id"); err != nil {
		return reply{}, err
	}
	return reply{status: http.StatusOK, body: []byte(`{"succeeded":true,"num_freed":0}`)}, nil
}
