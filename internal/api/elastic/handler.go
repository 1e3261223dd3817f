package elastic

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/api/eshttp"
	"github.com/chronik-stream/chronik/internal/api/rest"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/fresh"
)

// Searcher is the part of index.Searcher that this package uses. That type documents the methods.
type Searcher interface {
	Search(ctx context.Context, r index.Request) (*index.Answer, error)
	Topics(ctx context.Context, who index.Principal, patterns []string, options dsl.Options) ([]index.TopicStatus, error)
	Documents(ctx context.Context, who index.Principal, topic string, ids []dsl.ID, source dsl.Source, memory *budget.Meter) (map[dsl.ID]*index.Hit, error)
	Preview(ctx context.Context, r index.Request, rules *mapping.ParseRules) (*index.Preview, error)
	Rebuild(ctx context.Context, who index.Principal, topic string) error
}

// Options configures a handler. All fields are required except Who, Await, Brokers and, without API keys, Account.
type Options struct {
	Searcher Searcher // not called before Ready
	Ready    func() error
	// Who authenticates a request. An error means that the credentials are invalid, and results in 401, except for
	// index.ErrOutOfTouch, which results in 503. If Who is nil, every caller is the zero Principal.
	Who func(*http.Request) (index.Principal, error)
	// Account authenticates a request that requires a user. An error means missing or wrong credentials, and results in
	// 401.
	Account    func(*http.Request) (Account, error)
	Identity   func(tenant string) Identity
	Budget     *budget.Node // bounds request and response bodies together; nil is no limit
	Settings   func() Settings
	Now        func() time.Time
	Logger     *slog.Logger
	Registerer prometheus.Registerer

	// Await is index.Searcher.Await. With nil, _refresh waits for one replica of each partition.
	Await func(ctx context.Context, tenant string, ends []dsl.PartitionOffset) error
	// Brokers returns the ids of the nodes that are up. Nil is a single node.
	Brokers func() []int32
	// Isolated reports whether the node has lost contact with the cluster. Nil means never.
	Isolated func() bool
}

// Identity describes this node in responses.
type Identity struct {
	Node               int32
	ClusterID, Version string
}

// Settings bounds requests and responses. They can change at any time. A size of 0 means its default.
type Settings struct {
	Request       dsl.Limits
	RequestBytes  int64 // search.max.request.bytes: of a decompressed body; default 16 MiB
	ResponseBytes int64 // search.max.response.bytes: of a response before compression; default 32 MiB
}

type handler struct {
	Options
	memory  *budget.Pool
	turns   *budget.Turns
	metrics metrics
}

// smallDeleteBytes is the largest body of a DELETE request that is never throttled.
const smallDeleteBytes = 16 << 10

// New returns the handler for all paths of the HTTP port that have no other handler.
func New(o Options) http.Handler {
	h := &handler{Options: o, metrics: newMetrics(o.Registerer)}
	if o.Budget != nil {
		h.memory, h.turns = o.Budget.Memory, o.Budget.Turns
	}
	return h
}

func (h *handler) settings() Settings {
	s := h.Settings()
	if s.RequestBytes == 0 {
		s.RequestBytes = 16 << 20
	}
	if s.ResponseBytes == 0 {
		s.ResponseBytes = 32 << 20
	}
	return s
}

// request is the argument of an endpoint.
type request struct {
	settings Settings
	now      time.Time
	who      index.Principal
	accept   string // the header
	method   string
	host     string // the address that the client used
	agent    string // the User-Agent header
	account  func() (Account, error)
	memory   *budget.Meter // charged to the caller's tenant until the response is sent; nil before authentication
	target
	body []byte
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	began := h.Now()
	e, to, err := find(r)
	form, formErr := formOf(to.values)
	q := &request{
		settings: h.settings(), now: nowOf(r, began), accept: r.Header.Get("Accept"), method: r.Method, host: r.Host, target: to,
		agent: r.UserAgent(),
	}
	defer func() { q.memory.Release() }()
	var answer reply
	err = cmp.Or(err, formErr)
	if err == nil {
		answer, err = h.serve(w, r, e, q)
	}
	if err == nil {
		q.memory.Rewind(0) // everything except the response is garbage now
		err = q.memory.Add(form.cost(answer, acceptsGzip(r.Header.Get("Accept-Encoding"))))
	}
	if err == nil {
		answer, err = form.filter(answer)
	}
	if err != nil {
		q.memory.Release()
		answer = h.refusal(e.name, err)
		if strings.HasPrefix(e.path, "/v1/") { // Chronik's own routes have a plain text as their error
			refused, _ := refusalOf(err)
			answer.body = marshal(map[string]string{"error": refused.Reason[:min(len(refused.Reason), maxReason)]})
		}
	}
	form.send(w, r, answer)
	h.metrics.requests.WithLabelValues(e.name, strconv.Itoa(answer.status)).Inc()
	h.metrics.seconds.WithLabelValues(e.name).Observe(h.Now().Sub(began).Seconds())
}

// nowOf returns what now means in the dates of a search. The console gives the same time to all requests for one result.
func nowOf(r *http.Request, clock time.Time) time.Time {
	if ms, err := strconv.ParseUint(r.Header.Get("Chronik-Now"), 10, 42); err == nil {
		return time.UnixMilli(int64(ms))
	}
	return clock
}

func (h *handler) serve(w http.ResponseWriter, r *http.Request, e endpoint, q *request) (reply, error) {
	if err := h.Ready(); err != nil {
		return reply{}, unavailable(err)
	}
	if !e.onlyReads(r.Method) && foreign.Check(r) != nil {
		return reply{}, &eshttp.Error{Status: http.StatusForbidden, Type: index.Forbidden, Reason: "cross-origin browser requests are not allowed"}
	}
	q.account = func() (Account, error) {
		account, err := h.Account(r)
		if err != nil {
			return nil, &eshttp.Error{Status: rest.LoginStatus(err), Type: index.Forbidden, Reason: err.Error()}
		}
		return account, nil
	}
	var err error
	if h.Who != nil {
		q.who, err = h.Who(r)
		if errors.Is(err, index.ErrOutOfTouch) {
			return reply{}, unavailable(err)
		} else if err != nil {
			return reply{}, &eshttp.Error{Status: rest.LoginStatus(err), Type: index.Forbidden, Reason: err.Error()}
		}
	}
	if q.who.Scope.Limited() && !e.onlyReads(r.Method) {
		return reply{}, dsl.Errorf(index.Forbidden, "this API key is read-only")
	}
	q.memory = h.memory.Meter(q.who.Tenant)
	if r.Method == http.MethodDelete {
		q.memory.Deleting()
	}
	accepted := eshttp.Body{Limit: int(q.settings.RequestBytes), Config: "search.max.request.bytes", CheckType: checkContentType}
	q.body, err = accepted.Read(w, r, q.memory)
	if err != nil {
		return reply{}, err
	}
	if err := q.memory.Add(e.cost(q)); err != nil {
		return reply{}, err
	}
	smallDelete := r.Method == http.MethodDelete && len(q.body) <= smallDeleteBytes
	h.turns.Active(q.who.Tenant)
	if !smallDelete && h.turns.Flooding(q.who.Tenant) {
		defer h.turns.Take(r.Context(), q.who.Tenant, budget.TurnLength)(0)
	}

	// A search has its own deadlines, which return partial results. This one covers the work that they do not see.
	limits := q.settings.Request
	ctx, cancel := context.WithTimeout(r.Context(), limits.MaxTimeout+limits.MaxWaitTimeout+5*time.Second)
	defer cancel()
	answer, err := e.serve(h, fresh.Once(ctx), q)
	if stopping := h.Ready(); stopping != nil && e.onlyReads(r.Method) {
		return reply{}, unavailable(stopping) // indexes and logs may have closed meanwhile; another node has the full result
	}
	anonymous := h.Who != nil && r.Header.Get("Authorization") == ""
	if refused, ok := errors.AsType[*dsl.Error](err); ok && anonymous && refused.Type == index.Forbidden {
		err = &eshttp.Error{Status: http.StatusUnauthorized, Type: refused.Type, Reason: refused.Reason + ": log in"}
	}
	return answer, err
}

func unavailable(cause error) error {
	return &eshttp.Error{Status: http.StatusServiceUnavailable, Type: "cluster_block_exception", Reason: cause.Error()}
}

// foreign rejects changes from pages of other origins, because a browser adds its user's credentials to such requests.
var foreign = http.NewCrossOriginProtection()

type metrics struct {
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
}

func newMetrics(reg prometheus.Registerer) metrics {
	return metrics{
		requests: promauto.With(reg).NewCounterVec(prometheus.CounterOpts{
			Name: "chronik_search_requests_total",
			Help: "Requests of the search API by endpoint and HTTP status. Rising with 429 or 503: searches are rejected or incomplete.",
		}, []string{"op", "code"}),
		seconds: promauto.With(reg).NewHistogramVec(prometheus.HistogramOpts{
			Name:    "chronik_search_request_seconds",
			Help:    "Time from a request of the search API to the end of its response, by endpoint.",
			Buckets: prometheus.ExponentialBuckets(0.001, 4, 9),
		}, []string{"op"}),
	}
}
