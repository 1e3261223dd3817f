package elastic

import (
	"context"
	"net/http"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/service/savedsearch"
)

// savingSearcher is a Searcher that has saved searches.
type savingSearcher interface {
	SavedSearches() *savedsearch.Service
}

func (h *handler) savedSearches(q *request, parameters ...string) (*savedsearch.Service, error) {
	saving, ok := h.Searcher.(savingSearcher)
	if !ok {
		return nil, dsl.Errorf(dsl.IllegalArgument, "this node has no saved searches")
	}
	_, err := q.options(parameters...)
	return saving.SavedSearches(), err
}

func (h *handler) listSaved(ctx context.Context, q *request) (reply, error) {
	service, err := h.savedSearches(q)
	if err != nil {
		return reply{}, err
	}
	list, err := service.List(ctx, q.who, "")
	return reply{status: http.StatusOK, body: marshal(map[string]any{"searches": list})}, err
}

// saved shows, saves or deletes one search.
func (h *handler) saved(ctx context.Context, q *request) (reply, error) {
	service, err := h.savedSearches(q, "create")
	if err != nil {
		return reply{}, err
	}
	switch q.method {
	case http.MethodDelete:
		return reply{status: http.StatusOK, body: marshal(map[string]string{"deleted": q.id})}, service.Delete(ctx, q.who, q.id)
	case http.MethodPut:
		var asked savedsearch.Search // as GET returns it; only the definition counts
		if err := q.decode("saved search", &asked); err != nil {
			return reply{}, err
		}
		save := service.Save
		if q.flag("create") {
			save = service.Create
		}
		if err := save(ctx, q.who, q.id, asked.Definition); err != nil {
			return reply{}, err
		}
	}
	list, err := service.List(ctx, q.who, q.id)
	if err != nil {
		return reply{}, err
	}
	return reply{status: http.StatusOK, body: marshal(list[0])}, nil
}
