// Package alerts serves the routes of the HTTP port for notification targets, silences and the preview of an alert. The saved
// searches themselves are part of package elastic.
package alerts

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/internal/api/rest"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/service/notify"
	"github.com/chronik-stream/chronik/internal/service/savedsearch"
)

const (
	maxBodyBytes = 64 << 10
	requestWait  = time.Minute
)

// Prefix begins the path of every route.
const Prefix = "/v1/alerts/"

// Options are the dependencies of the handler. All are required.
type Options struct {
	Searches *savedsearch.Service
	Who      func(*http.Request) (index.Principal, error)
}

type request struct {
	*http.Request
	who      index.Principal
	searches *savedsearch.Service
}

type route struct {
	changes bool
	serve   func(context.Context, request) (any, error)
}

var routes = map[string]route{
	"GET " + Prefix + "targets":              {false, listTargets},
	"POST " + Prefix + "targets/{name}/test": {true, testTarget},
	"POST " + Prefix + "preview":             {false, preview},
	"PUT " + Prefix + "silences/{name}":      {true, silence},
	"DELETE " + Prefix + "silences/{name}":   {true, silence},
}

// Routes returns the patterns of all routes.
func Routes() []string { return slices.Sorted(maps.Keys(routes)) }

// New returns the handler of the paths that begin with Prefix.
func New(o Options) http.Handler {
	mux := http.NewServeMux()
	for pattern, one := range routes {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			r.Body = http.MaxBytesReader(w, r.Body, maxBodyBytes)
			status, body := one.respond(o, r)
			write(w, status, body)
		})
	}
	mux.HandleFunc(Prefix, func(w http.ResponseWriter, r *http.Request) {
		write(w, http.StatusNotFound, failure{"no such endpoint: " + r.Method + " " + r.URL.Path})
	})
	return mux
}

type failure struct {
	Error string `json:"error"`
}

// foreign rejects changes from pages of other origins, because a browser adds its user's credentials to such requests.
var foreign = http.NewCrossOriginProtection()

func (one route) respond(o Options, r *http.Request) (status int, body any) {
	who, err := o.Who(r)
	switch {
	case errors.Is(err, index.ErrOutOfTouch):
		return http.StatusServiceUnavailable, failure{err.Error()}
	case err != nil:
		return rest.LoginStatus(err), failure{err.Error()}
	case one.changes && foreign.Check(r) != nil:
		return http.StatusForbidden, failure{"cross-origin requests cannot make changes"}
	case one.changes && who.Scope.Limited():
		return http.StatusForbidden, failure{"this API key is read-only"}
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestWait)
	defer cancel()
	body, err = one.serve(ctx, request{r, who, o.Searches})
	if err == nil {
		return http.StatusOK, body
	}
	if rejected, ok := errors.AsType[*dsl.Error](err); ok {
		return statusOf(err), failure{rejected.Reason}
	}
	return statusOf(err), failure{err.Error()}
}

func statusOf(err error) int {
	rejected, ok := errors.AsType[*dsl.Error](err)
	switch {
	case errors.Is(err, notify.ErrTooManyTests), errors.Is(err, message.ErrBusy), errors.As(err, new(*index.LimitError)),
		errors.As(err, new(*budget.ExceededError)), ok && rejected.Type == message.CircuitBreaking:
		return http.StatusTooManyRequests
	case errors.As(err, new(savedsearch.DeliveryError)):
		return http.StatusBadGateway
	case !ok:
		return http.StatusServiceUnavailable
	case rejected.Type == index.IndexNotFound:
		return http.StatusNotFound
	case rejected.Type == index.Forbidden:
		return http.StatusForbidden
	}
	return http.StatusBadRequest
}

func write(w http.ResponseWriter, status int, body any) {
	if status == http.StatusUnauthorized {
		rest.DemandLogin(w.Header())
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // on error the client is gone
}

func (r request) decode(into any) error {
	in := json.NewDecoder(r.Body)
	in.DisallowUnknownFields()
	if err := in.Decode(into); err != nil {
		return &dsl.Error{Type: dsl.ParsingException, Reason: "invalid request body: " + strings.TrimPrefix(err.Error(), "json: ")}
	}
	return nil
}

func listTargets(_ context.Context, r request) (any, error) {
	return map[string]any{"targets": r.searches.Targets(r.who)}, nil
}

func testTarget(ctx context.Context, r request) (any, error) {
	return map[string]any{"delivered": r.PathValue("name")}, r.searches.Test(ctx, r.who, r.PathValue("name"))
}

func preview(ctx context.Context, r request) (any, error) {
	var d savedsearch.Definition
	if err := r.decode(&d); err != nil {
		return nil, err
	}
	return r.searches.Preview(ctx, r.who, d)
}

func silence(ctx context.Context, r request) (any, error) {
	var body struct {
		For string `json:"for"`
	}
	if r.Method == http.MethodDelete {
		body.For = "0s"
	} else if err := r.decode(&body); err != nil {
		return nil, err
	}
	until, err := r.searches.Silence(ctx, r.who, r.PathValue("name"), body.For)
	return struct {
		Until time.Time `json:"silenced_until,omitzero"`
	}{until}, err
}
