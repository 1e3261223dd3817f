// Package ingest writes log lines that arrive over HTTP into topics: through Elasticsearch's _bulk and document APIs,
// with the templates and handshakes that log shippers need, and through OTLP/HTTP. Invariants:
//
//   - An item becomes one record, and is reported as created only after acks=all has been met. Everything that is
//     checked for a Kafka producer is checked by the Producer, which is the Kafka API's.
//   - A temporary error has status 429 or 503, because shippers drop lines after any other 4xx.
//   - A malformed or rejected item does not affect the others of its request.
//   - An item that is reported as created is stored once. One that failed may have been written, and if a client sends it
//     again, only an _id keeps searches from finding both.
//   - A request reserves its memory as it grows, after decompression.
package ingest

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/api/eshttp"
	"github.com/chronik-stream/chronik/internal/api/ingest/shipper"
	"github.com/chronik-stream/chronik/internal/api/rest"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/fresh"
	"github.com/chronik-stream/chronik/internal/base/tasks"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// Producer is the part of kafka.Producer that a request uses. That type documents the methods. Each error wraps the
// *kerr.Error that a Kafka client would get.
type Producer interface {
	Throttle(ctx context.Context) (retryAfter time.Duration)
	Charge(bytes int, work time.Duration)
	Topic(ctx context.Context, name string) (*raftmeta.Topic, error)
	MayCreate(name string) error
	CreateTopic(ctx context.Context, t admin.NewTopic) (*raftmeta.Topic, error)
	FollowPolicy(ctx context.Context, name string) error
	FixIDPartitions(ctx context.Context, t *raftmeta.Topic) (int, error)
	Rules(t *raftmeta.Topic) record.Rules
	Produce(ctx context.Context, t *raftmeta.Topic, partition int32, batches [][]byte) (bases []int64, errs []error)
}

// topicChanger is a Producer that can also change and delete topics.
type topicChanger interface {
	SetTopicConfigs(ctx context.Context, name string, configs, expected map[string]string) error
	DeleteTopic(ctx context.Context, name string) error
}

// Metadata is the part of raftmeta.Node that holds topics and templates.
type Metadata interface {
	Image() *raftmeta.Image
	Propose(context.Context, raftmeta.Command) (raftmeta.Result, error)
	CatchUp(context.Context) error
}

// Options are the dependencies of the handler. All are required, except Memory and Audit.
type Options struct {
	// Who authenticates a request. An error is status 401, or 503 if it is Temporary.
	Who func(*http.Request) (authz.Caller, error)
	// LoginRequired rejects anonymous callers whatever the ACLs say, for a Who that accepts them.
	LoginRequired bool
	Rights        *authz.Judge
	Producer      func(authz.Caller) Producer
	// Await returns when searches find the records before some offsets.
	Await func(ctx context.Context, tenant string, ends []dsl.PartitionOffset) error
	// Existing returns the ids that name a document of a topic, or an error if that is not known.
	Existing func(ctx context.Context, who authz.Caller, topic string, ids []string) (map[string]index.Existing, error)
	// Spread returns when the other nodes have the metadata of this one.
	Spread func(context.Context)

	Meta     Metadata
	Isolated func() bool // the metadata of this node, and so its ACLs, may be stale
	Settings *liveconfig.Settings
	Memory   *budget.Pool
	Tasks    *tasks.Group
	// Working has the requests that have been read and admitted. A graceful shutdown lets them finish.
	Working *tasks.Group

	Now        func() time.Time
	Logger     *slog.Logger
	Audit      *audit.Log
	Registerer prometheus.Registerer
}

type handler struct {
	Options
	life    context.Context
	fresh   *fresh.Metadata
	metrics metrics
	turns   [256]atomic.Uint32 // the next partition for records without a key, by the first byte of the topic id

	rejections rejectionRates
	failed     failedPartitions
}

// New returns the handler for the requests that Serves accepts. Requests end with life.
func New(life context.Context, o Options) http.Handler {
	return &handler{Options: o, life: life, fresh: fresh.New(life, o.Tasks, o.Meta.CatchUp), metrics: newMetrics(o.Registerer)}
}

// request is the argument of an endpoint.
type request struct {
	target
	endpoint string // its name
	method   string
	header   http.Header
	values   url.Values
	filter   filter
	body     []byte
	limit    int // of the body

	who      authz.Caller
	may      authz.Rights
	producer Producer
	memory   *budget.Meter
	started  time.Time // when the work on the body began
	warning  string    // for the Warning header
	level    uint16    // the feature level of the cluster
	logged   bool      // its rejected items are in the node's log

	activeShards int // wait_for_active_shards of a write

	templates map[string]*template // by name; loaded when a topic is first created
}

// reply is a response. Its body is JSON unless media says otherwise.
type reply struct {
	status int
	body   []byte
	media  string
	wait   time.Duration // for the Retry-After header
}

const (
	limitConfig = "http.ingest.max.request.bytes"
	// requestCost is the memory of a request without its body: headers, a goroutine, a decompressor.
	requestCost = 64 << 10
	// maxWait bounds how long a request waits for leaders, replicas and the metadata log. Most shippers give up after
	// 30 s, and then send everything again.
	maxWait = 20 * time.Second
	// maxQuotaWait is for Fluent Bit, which has no timeout by default.
	maxQuotaWait = 5 * time.Minute
)

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	began := h.Now()
	e, to := find(r)
	if e == nil {
		http.NotFound(w, r)
		return
	}
	q := &request{target: to, endpoint: e.name, method: r.Method, header: r.Header, level: h.Meta.Image().FeatureLevel()}
	defer func() { q.memory.Release() }()
	response, err := h.serve(w, r, e, q)
	if err != nil {
		q.memory.Release()
		f := q.asSent(h.failureOf(err))
		if e.appends && rejects(f) && !q.logged {
			h.logRejection(q, "a request with lines was rejected", q.index, f, "route", e.name)
		}
		response = e.failed(q, f)
	}
	if q.warning != "" && response.status < http.StatusBadRequest {
		w.Header().Set("Warning", "299 Chronik "+strconv.QuoteToASCII(q.warning))
	}
	h.metrics.requests.WithLabelValues(e.name, strconv.Itoa(response.status)).Inc() // first: shipper.Guard can end Send
	eshttp.Send(w, r, response.status, cmp.Or(response.media, jsonMedia), response.body, response.wait)
	h.metrics.seconds.WithLabelValues(e.name).Observe(h.Now().Sub(began).Seconds())
}

var errStopping = unavailable("the node is stopping; nothing was written")

func (h *handler) serve(w http.ResponseWriter, r *http.Request, e *endpoint, q *request) (_ reply, err error) {
	if !h.Tasks.Enter() {
		return reply{}, errStopping
	}
	defer h.Tasks.Leave()
	if err := h.admit(r, e, q); err != nil {
		return reply{}, err
	}
	q.values, err = url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return reply{}, invalid("malformed parameters: %s", err)
	}
	q.filter, err = parseFilter(q.values["filter_path"])
	if err != nil {
		return reply{}, err
	}
	q.memory, q.limit = h.Memory.Meter(q.who.Tenant), h.Settings.Resolved().Int(limitConfig)
	if r.Method == http.MethodDelete {
		q.memory.Deleting()
	}
	if err := q.memory.Add(requestCost); err != nil {
		return reply{}, err
	}
	accepted := eshttp.Body{Limit: q.limit, Config: limitConfig, CheckType: e.checkMedia, OpenGzip: shipper.LeavesGzipOpen(r.Header)}
	q.body, err = accepted.Read(w, r, q.memory)
	if err != nil {
		return reply{}, err
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(h.life, cancel)()
	if r.Method != http.MethodDelete { // deleting works at every limit
		if err := q.awaitQuota(ctx); err != nil {
			return reply{}, err
		}
	}
	if q.writes() {
		if !h.Working.Enter() {
			return reply{}, errStopping
		}
		defer h.Working.Leave()
	}
	ctx, cancel = context.WithTimeout(ctx, maxWait)
	defer cancel()
	q.started = h.Now()
	return e.serve(h, ctx, q)
}

// awaitQuota rejects a request that is far over its quota. A shipper that would then repeat or lose other lines waits instead.
func (q *request) awaitQuota(ctx context.Context) error {
	for left := maxQuotaWait; ; {
		wait := q.producer.Throttle(ctx)
		if wait == 0 {
			return nil
		}
		left -= wait
		if left < 0 || !shipper.RepeatsRequests(q.header) {
			return overQuota(wait)
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return overQuota(wait)
		}
	}
}

// admit decides, before the body is read, whether a request may be made at all.
func (h *handler) admit(r *http.Request, e *endpoint, q *request) (err error) {
	// Browsers send Origin with every request that can write. Comparing it with Host would let a page in through DNS
	// rebinding, and no page needs these routes.
	if q.writes() && (r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != "") {
		return forbidden("browsers cannot write to this API")
	}
	q.who, err = h.Who(r)
	if err != nil {
		return &eshttp.Error{Status: rest.LoginStatus(err), Type: securityException, Reason: err.Error()}
	}
	q.may, q.producer = h.Rights.Of(q.who), h.Producer(q.who)
	if e.name == handshake {
		return nil
	}
	switch {
	case !h.Settings.Resolved().Bool("http.ingest.enable"):
		return &eshttp.Error{Status: http.StatusForbidden, Type: "cluster_block_exception",
			Reason: "ingest over HTTP is turned off [http.ingest.enable]: write with a Kafka client"}
	case q.who.Principal == authz.Anonymous && (h.LoginRequired || !q.mayWriteSome() && e.appends):
		return forbidden("this request needs authentication")
	case q.who.Scope.Limited():
		return forbidden("this API key is read-only")
	case h.Isolated():
		return unavailable("this node has no contact with the cluster: use another node")
	}
	return nil
}

func (q *request) writes() bool { return q.method != http.MethodGet && q.method != http.MethodHead }

func (q *request) mayWriteSome() bool { return q.may.Super() || q.may.HasSome(acl.Write, acl.Topic) }

// asSent turns a denial into 401 if credentials could change the result.
func (q *request) asSent(f *eshttp.Error) *eshttp.Error {
	if f.Status == http.StatusForbidden && f.Type == securityException && q.who.Principal == authz.Anonymous {
		return &eshttp.Error{Status: http.StatusUnauthorized, Type: f.Type, Reason: f.Reason}
	}
	return f
}
