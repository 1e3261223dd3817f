package elastic

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
)

// scrollState is the search of a scroll's next page.
type scrollState struct {
	Values url.Values `json:"u,omitempty"`
	Body   members    `json:"b"`
	Now    int64      `json:"n"` // ms since 1970: "now" means the same on all pages
	Total  int64      `json:"h"` // only the first page counts
	Sorted bool       `json:"o"` // the client has asked for an order, so hits show their sort values
	Done   bool       `json:"d,omitempty"`
	// PlaceSize is the size of a page if the order is byPlace. The cursor then drops the topics that it has read.
	PlaceSize int `json:"p,omitempty"`
}

// openScroll returns the first page of a search with the parameter scroll.
func (h *handler) openScroll(ctx context.Context, q *request) (reply, error) {
	if err := checkKeepAlive("scroll", q.values.Get("scroll")); err != nil {
		return reply{}, err
	}
	values := maps.Clone(q.values)
	delete(values, "scroll")
	raw := dsl.Raw{Form: dsl.SearchForm, Values: values, Body: q.body}
	if err := q.memory.Add(raw.Cost()); err != nil {
		return reply{}, err
	}
	s, err := raw.Parse(q.settings.Request, q.now)
	if err != nil {
		return reply{}, err
	}
	state := &scrollState{Values: values, Body: members{}, Now: q.now.UnixMilli(), Sorted: len(s.Sort) > 0}
	_ = json.Unmarshal(q.body, &state.Body) // it is empty, or an object that Parse has accepted
	if err := cmp.Or(checkScroll(s, state.Body), checkStableOrder(s)); err != nil {
		return reply{}, err
	}
	c, _, err := h.openCursor(ctx, q)
	if err != nil {
		return reply{}, err
	}
	if !state.Sorted || slices.Equal(s.Sort, []dsl.Sort{{Field: "_doc"}}) {
		delete(values, "sort")
		state.Body["sort"] = byPlace
		state.PlaceSize = s.Size
	}
	c.Scroll = state
	values.Set("track_total_hits", "true")
	found, err := h.page(ctx, q, c, values, state.Body, time.UnixMilli(state.Now))
	if err != nil {
		return reply{}, err
	}
	state.Total = found.Total
	values.Set("track_total_hits", "false")
	delete(state.Body, "aggs")
	delete(state.Body, "aggregations")
	return q.scrollPage(c, found)
}

func checkScroll(s *dsl.Search, body members) error {
	problem := ""
	switch {
	case s.From > 0:
		problem = "using [from] is not allowed in a scroll context"
	case s.Size == 0:
		problem = "[size] cannot be [0] in a scroll context"
	case s.SearchAfter != nil:
		problem = "[search_after] cannot be used in a scroll context"
	case body["collapse"] != nil:
		problem = "cannot use [collapse] in a scroll context"
	default:
		return nil
	}
	return dsl.Errorf("action_request_validation_exception", "Validation Failed: 1: %s;", problem)
}

// scroll returns the page that follows the one an id came with.
func (h *handler) scroll(ctx context.Context, q *request) (reply, error) {
	if q.method == http.MethodDelete {
		return h.closeCursor(ctx, q)
	}
	id, err := q.scrollID()
	if err != nil {
		return reply{}, err
	}
	c, err := q.decodeCursor(id, true)
	if err != nil {
		return reply{}, err
	}
	state, values := c.Scroll, url.Values{}
	maps.Copy(values, state.Values)
	if state.Done {
		values.Set("size", "0") // the search still checks the permissions
	}
	var found *index.Answer
	if state.PlaceSize > 0 {
		found, err = h.pageByPlace(ctx, q, c, values, state.Body, time.UnixMilli(state.Now), state.PlaceSize)
	} else {
		found, err = h.page(ctx, q, c, values, state.Body, time.UnixMilli(state.Now))
	}
	if err != nil {
		return reply{}, err
	}
	found.Total, found.AtLeast, found.Counted = state.Total, false, true
	found.Search.Options.TotalHitsAsInt = q.flag("rest_total_hits_as_int")
	return q.scrollPage(c, found)
}

// scrollID reads the id from the body, the parameters or the path.
func (q *request) scrollID() (string, error) {
	if _, err := q.options("scroll", "scroll_id", "rest_total_hits_as_int"); err != nil {
		return "", err
	}
	if err := q.only("rest_total_hits_as_int", "", "true", "false"); err != nil {
		return "", err
	}
	var body struct {
		Scroll string `json:"scroll"`
		ID     string `json:"scroll_id"`
	}
	if len(bytes.TrimSpace(q.body)) > 0 {
		if err := q.decode("scroll", &body); err != nil {
			return "", err
		}
	}
	if keepAlive := cmp.Or(body.Scroll, q.values.Get("scroll")); keepAlive != "" {
		if err := checkKeepAlive("scroll", keepAlive); err != nil {
			return "", err
		}
	}
	id := cmp.Or(body.ID, q.values.Get("scroll_id"), q.id)
	if id == "" {
		return "", dsl.Errorf("action_request_validation_exception", "Validation Failed: 1: scrollId is missing;")
	}
	return id, nil
}

// scrollPage moves the cursor past a page, and writes both.
func (q *request) scrollPage(c *cursor, found *index.Answer) (reply, error) {
	state := c.Scroll
	state.Done = found.Next == nil
	if !state.Done {
		if state.Body == nil {
			state.Body = members{}
		}
		state.Body["search_after"] = sortValues(found.Next)
	}
	hidden := 0
	if state.PlaceSize > 0 && !state.Done {
		topic, _ := found.Next[0].(string)
		c.Topics = c.from(topic).Topics
		hidden = max(0, len(found.Search.Sort)-1) // hits show only their offset
	}
	for i := range found.Hits {
		if hit := &found.Hits[i]; state.Sorted {
			hit.Sort = hit.Sort[hidden:min(len(hit.Sort), len(found.Search.Sort))]
		} else {
			hit.Sort = nil
		}
	}
	id, err := c.encode()
	if err != nil {
		return reply{}, err
	}
	return q.cursorPage("_scroll_id", id, found, newQuota(q.settings.ResponseBytes), 0)
}

// cursorPage writes a search response with the id of its cursor as the first member.
func (q *request) cursorPage(name, id string, found *index.Answer, room *quota, status int) (reply, error) {
	w := &writer{memory: q.memory}
	w.open('{')
	w.key(name).string(id)
	if !w.answerMembers(found, room, status) && q.memory.Err() == nil {
		return reply{}, errResponseTooLarge
	}
	return reply{status: http.StatusOK, body: w.buf}, q.memory.Err()
}
