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
	"github.com/chronik-stream/chronik/internal/api/eshttp"
)

// wantedDoc is an entry of _mget.
type wantedDoc struct {
	Topic   string          `json:"_index"`
	ID      stringOrNumber  `json:"_id"`
	Source  json.RawMessage `json:"_source"`
	Routing stringOrNumber  `json:"routing"` // all partitions are searched

	source dsl.Source
}

// docGroup identifies the entries that are read together.
type docGroup struct{ topic, source string }

func (d *wantedDoc) group() docGroup { return docGroup{d.Topic, string(d.Source)} }

type groupResult struct {
	ids      []string // nil once they are read
	found    map[string]document
	warnings []string // of the topic
	err      error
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
	groups := map[docGroup]*groupResult{}
	for _, doc := range docs {
		if groups[doc.group()] == nil {
			groups[doc.group()] = &groupResult{}
		}
		g := groups[doc.group()]
		g.ids = append(g.ids, string(doc.ID))
	}
	w := &writer{memory: q.memory}
	w.open('{')
	w.key("docs").open('[')
	for _, doc := range docs {
		g := groups[doc.group()]
		if g.ids != nil {
			g.found, g.err = h.findDocuments(ctx, q, doc.Topic, g.ids, doc.source)
			g.ids = nil
			if g.err == nil {
				g.warnings = h.warnings(ctx, q, doc.Topic)
			}
		}
		var refused *dsl.Error
		switch found := g.found[string(doc.ID)]; {
		case g.err == nil:
			w.document(doc.Topic, string(doc.ID), found.hit, slices.Concat(g.warnings, found.warnings))
		case errors.As(g.err, &refused) && (refused.Type == index.IndexNotFound || refused.Type == index.Forbidden):
			w.open('{')
			w.key("_index").string(doc.Topic)
			w.key("_id").string(string(doc.ID))
			w.key("error").open('{')
			w.cause(&eshttp.Error{Type: refused.Type, Reason: refused.Reason})
			w.close('}')
			w.close('}')
		default:
			return reply{}, g.err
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
		return nil, dsl.Errorf(dsl.IllegalArgument,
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
			return nil, dsl.Errorf("action_request_validation_exception",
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
