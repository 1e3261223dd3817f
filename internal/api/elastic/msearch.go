package elastic

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/index/dsl"
)

// atOnce is how many searches of one _msearch run at a time, so that one client does not fill the queue.
const atOnce = 4

func (h *handler) multiSearch(ctx context.Context, q *request) (reply, error) {
	began := h.Now()
	body, pits, err := q.withoutPITs()
	if err != nil {
		return reply{}, err
	}
	searches, err := dsl.ParseMultiSearch(q.values, onlyHeaders(body), q.settings.Request, q.now)
	if err != nil {
		return reply{}, err
	}
	room := newQuota(q.settings.ResponseBytes)
	answers := make([]writer, len(searches))
	var running errgroup.Group
	running.SetLimit(atOnce)
	for i := range searches {
		pair := firstLines(body, 2)
		body = body[len(pair):]
		answers[i].memory = q.memory.Fork()
		defer answers[i].memory.Release()
		running.Go(func() error {
			var err error
			if pits[i] != nil {
				err = h.answerInPIT(ctx, *q, firstLines(pair, 1), pits[i], &answers[i], room)
			} else {
				raw := dsl.Raw{Form: dsl.MultiForm, Values: q.values, Body: pair}
				err = h.answer(ctx, q, raw, &answers[i], room, http.StatusOK)
			}
			if err != nil { // the error affects only this search
				answers[i].memory.Release()
				answers[i].buf = h.refusal("msearch", err).body
			}
			return nil
		})
	}
	_ = running.Wait() // each search puts its error into its response
	w := &writer{memory: q.memory}
	w.open('{')
	w.key("took").int(h.Now().Sub(began).Milliseconds())
	w.key("responses").open('[')
	for _, a := range answers {
		w.raw(a.buf)
	}
	w.close(']')
	w.close('}')
	return reply{status: http.StatusOK, body: w.buf}, q.memory.Err()
}

// onlyHeaders returns the body of an _msearch with every search empty. A mistake in a search must fail only that search:
// Grafana shows no reason for a request that has failed as a whole.
func onlyHeaders(body []byte) (headers []byte) {
	number := 0
	for line := range bytes.Lines(body) {
		if number%2 == 1 && bytes.HasSuffix(line, []byte("\n")) {
			line = []byte("{}\n")
		}
		headers, number = append(headers, line...), number+1
	}
	return headers
}

// withoutPITs returns the body of an _msearch with an empty search in place of each that has a point in time, and those
// searches by their number. Package dsl does not know points in time.
func (q *request) withoutPITs() (body []byte, pits map[int]members, err error) {
	if !bytes.Contains(q.body, []byte(`"pit"`)) {
		return q.body, nil, nil
	}
	pits = map[int]members{}
	number := 0
	for line := range bytes.Lines(q.body) {
		if number%2 == 1 && bytes.HasSuffix(line, []byte("\n")) {
			pit, err := q.pitMembers(line)
			if err != nil {
				return nil, nil, err
			}
			if pit != nil {
				pits[number/2], line = pit, []byte("{}\n")
			}
		}
		body, number = append(body, line...), number+1
	}
	return body, pits, nil
}

// answerInPIT runs one search of an _msearch as a separate request, with the parameters of its header.
func (h *handler) answerInPIT(ctx context.Context, q request, header []byte, body members, w *writer, room *quota) error {
	values := url.Values{}
	maps.Copy(values, q.values)
	values.Del("max_concurrent_searches")
	var options members
	_ = json.Unmarshal(header, &options) // it has been checked, and may be blank
	for name, text := range options {
		var list stringOrList
		if json.Unmarshal(text, &list) != nil {
			list = []string{string(text)} // a number or a boolean
		}
		if name == "index" || name == "indices" {
			q.topics = slices.Concat(q.topics, list)
		} else {
			values.Set(name, strings.Join(list, ","))
		}
	}
	q.values, q.memory = values, w.memory
	page, err := h.searchPIT(ctx, &q, body, room, http.StatusOK)
	w.buf = page.body
	return err
}

// firstLines is the first n lines of text, with their ends.
func firstLines(text []byte, n int) []byte {
	end := 0
	for range n {
		end += bytes.IndexByte(text[end:], '\n') + 1
	}
	return text[:end]
}
