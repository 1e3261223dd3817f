package elastic

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
)

// wantedDoc is an entry of _mget.
type wantedDoc struct {
	Topic   string          `json:"_index"`
	ID      stringOrNumber  `json:"_id"`
	Source  json.RawMessage `json:"_source"`
	Routing stringOrNumber  `json:"routing"` // all partitions are searched

	source dsl.Source
}

// stringOrNumber reads 7 as "7", as Elasticsearch does with ids.
type stringOrNumber string

func (s *stringOrNumber) UnmarshalJSON(text []byte) error {
	if text[0] == '-' || '0' <= text[0] && text[0] <= '9' {
		*s = stringOrNumber(text)
		return nil
	}
	return json.Unmarshal(text, (*string)(s))
}

// multiGet reads records by their ids. A topic that is missing or forbidden fails only its entries.
func (h *handler) multiGet(ctx context.Context, q *request) (reply, error) {
	docs, err := q.wantedDocs()
	if err != nil {
		return reply{}, err
	}
	w := &writer{memory: q.memory}
	w.open('{')
	w.key("docs").open('[')
	warnings := map[string][]string{} // by topic, because they come from its leaders
	for _, doc := range docs {
		searching := *q
		searching.memory = q.memory.Fork() // the search for one id is garbage before the next begins
		hit, ofKey, err := h.findDocument(ctx, &searching, doc.Topic, string(doc.ID), doc.source)
		searching.memory.Release()
		var refused *dsl.Error
		switch {
		case err == nil:
			if _, known := warnings[doc.Topic]; !known {
				warnings[doc.Topic] = h.warnings(ctx, q, doc.Topic)
			}
			w.document(doc.Topic, string(doc.ID), hit, slices.Concat(warnings[doc.Topic], ofKey))
		case errors.As(err, &refused) && (refused.Type == index.IndexNotFound || refused.Type == index.Forbidden):
			w.open('{')
			w.key("_index").string(doc.Topic)
			w.key("_id").string(string(doc.ID))
			w.key("error").open('{')
			w.cause(&refusal{kind: refused.Type, reason: refused.Reason})
			w.close('}')
			w.close('}')
		default:
			return reply{}, err
		}
		if int64(len(w.buf)) > q.settings.ResponseBytes {
			return reply{}, errResponseTooLarge
		}
		if err := cmp.Or(q.memory.Err(), ctx.Err()); err != nil {
			return reply{}, err
		}
	}
	w.close(']')
	w.close('}')
	return reply{status: http.StatusOK, body: w.buf}, nil
}

func (q *request) wantedDocs() ([]wantedDoc, error) {
	options, err := q.options("_source", "_source_includes", "_source_excludes", "refresh") // it reads the log
	if err != nil {
		return nil, err
	}
	var body struct {
		Docs []wantedDoc      `json:"docs"`
		IDs  []stringOrNumber `json:"ids"`
	}
	if err := q.decode("mget", &body); err != nil {
		return nil, err
	}
	if n, most := len(body.Docs)+len(body.IDs), q.settings.Request.MaxResultWindow; n == 0 || n > most {
		return nil, refuse(dsl.IllegalArgument,
			"_mget takes 1 to %d documents [search.max.result.window], found %d", most, n)
	}
	docs := body.Docs
	for _, id := range body.IDs {
		docs = append(docs, wantedDoc{ID: id})
	}
	for i := range docs {
		doc := &docs[i]
		if doc.Topic == "" && len(q.topics) == 1 {
			doc.Topic = q.topics[0]
		}
		if doc.Topic == "" || doc.ID == "" {
			return nil, refuse("action_request_validation_exception",
				"Validation Failed: 1: index or id is missing for doc %d;", i)
		}
		doc.source = options.Source
		if doc.Source != nil {
			own, err := dsl.ParseSearch(marshal(members{"_source": doc.Source}), q.settings.Request, q.now)
			if err != nil {
				return nil, err
			}
			doc.source = own.Source
		}
	}
	return docs, nil
}
