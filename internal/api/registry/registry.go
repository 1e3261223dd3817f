// Package registry serves the REST API of Confluent's schema registry, under /registry on the HTTP port and at the root
// of a port of its own. Invariants:
//
//   - A subject is authorized as a topic: T-key and T-value as T, any other as a topic of its own name. The permission
//     is checked before the subject is looked for, and lists show only what the caller may describe.
//   - Every change, and every attempt that fails, is in the audit log. A registration that changes nothing is not.
//   - Bodies and responses are reserved from the memory budget, and lists are streamed.
package registry

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/internal/api/rest"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/fresh"
	"github.com/chronik-stream/chronik/internal/base/tasks"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
)

// Prefix is where the HTTP port has the API.
const Prefix = "/registry"

// Options are the dependencies of the API. All are required, except Audit and Registerer.
type Options struct {
	Schemas *schemaregistry.Registry
	// Who authenticates a request.
	Who func(*http.Request) (authz.Caller, error)
	// LoginRequired rejects anonymous callers whatever the ACLs say, for a Who that accepts them.
	LoginRequired bool
	Rights        *authz.Judge
	Settings      *liveconfig.Settings
	Isolated      func() bool // the metadata of this node, and so its ACLs, may be stale

	Memory     *budget.Pool
	Tasks      *tasks.Group
	Audit      *audit.Log
	Registerer prometheus.Registerer
}

type api struct {
	o        Options
	life     context.Context
	requests *prometheus.CounterVec
}

// New returns the handler of the paths that Serves accepts. Requests end with life.
func New(life context.Context, o Options) http.Handler {
	return &api{o, life, promauto.With(o.Registerer).NewCounterVec(prometheus.CounterOpts{
		Name: "chronik_schema_registry_requests_total",
		Help: "Requests to the schema registry, by HTTP status. 409 is an incompatible schema, 503 a node without a quorum.",
	}, []string{"status"})}
}

// Serves reports whether a request to the HTTP port is for the registry. A topic may be called registry, and keeps its
// routes in the search and ingest APIs.
func Serves(r *http.Request) bool {
	rest, ok := strings.CutPrefix(r.URL.Path, Prefix+"/")
	return ok && !strings.HasPrefix(rest, "_") && (rest != "" || r.Method == http.MethodGet)
}

const (
	// maxBodyBytes holds the largest schema as a JSON string.
	maxBodyBytes = 4 << 20
	maxWait      = 20 * time.Second
	transferTime = 30 * time.Second
)

// request is the argument of a route handler.
type request struct {
	*http.Request
	api    *api
	ctx    context.Context
	who    authz.Caller
	may    authz.Rights
	memory *budget.Meter
	body   []byte

	subject, version, id string // from the path
	change               string // for the audit log
	unchanged            bool
}

func (a *api) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", confluent.ContentType)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	q := &request{Request: r, api: a}
	defer func() { q.memory.Release() }()
	status := http.StatusOK
	if err := a.serve(w, q); err != nil {
		refusal := errorOf(err)
		status = refusal.Code.Status()
		if status == http.StatusUnauthorized {
			rest.DemandLogin(w.Header())
		}
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(refusal) // the client has gone
	}
	a.requests.WithLabelValues(strconv.Itoa(status)).Inc()
}

func errorOf(err error) *confluent.Error {
	if e, ok := errors.AsType[*confluent.Error](err); ok {
		return e
	} else if _, ok := errors.AsType[*budget.ExceededError](err); ok {
		return &confluent.Error{Code: confluent.Busy, Message: err.Error()}
	}
	return &confluent.Error{Code: confluent.Unavailable, Message: err.Error()}
}

func (a *api) serve(w http.ResponseWriter, q *request) error {
	rt, err := q.match()
	if err != nil {
		return err
	}
	if err := a.admit(q, rt); err != nil {
		return err
	}
	if q.Method == http.MethodPost || q.Method == http.MethodPut {
		if err := q.readBody(w); err != nil {
			return err
		}
	}
	var cancel context.CancelFunc
	q.ctx, cancel = context.WithTimeout(q.Context(), maxWait)
	defer cancel()
	defer context.AfterFunc(a.life, cancel)()
	if q.Header.Get(confluent.CaughtUpHeader) == "true" {
		q.ctx = fresh.Already(q.ctx)
	}
	result, err := a.run(q, rt)
	if err != nil {
		return err
	}
	return q.send(w, result)
}

// admit decides, before the body is read, whether a request may be made at all.
func (a *api) admit(q *request, rt *route) (err error) {
	q.who, err = a.o.Who(q.Request)
	if err != nil {
		return confluent.Errorf(confluent.Code(rest.LoginStatus(err)), "%s", err)
	}
	q.may, q.memory = a.o.Rights.Of(q.who), a.o.Memory.Meter(q.who.Tenant)
	if q.Method == http.MethodDelete {
		q.memory.Deleting()
	}
	judged := q.who.Tenant != "" || a.o.Settings.Broker().Security == config.SecurityEnforcing
	switch {
	case a.o.LoginRequired && q.who.Principal == authz.Anonymous:
		return confluent.Errorf(confluent.Unauthenticated, "Unauthorized: this node requires authentication")
	case rt.act != "" && q.who.Scope.Limited():
		return confluent.Errorf(confluent.Forbidden, "User is denied operation: an API key with a scope changes nothing")
	case rt.act != "" && http.NewCrossOriginProtection().Check(q.Request) != nil:
		return confluent.Errorf(confluent.Forbidden, "Cross-origin requests cannot make changes")
	case judged && q.who.Principal != authz.Local && a.o.Isolated():
		return confluent.Errorf(confluent.Unavailable, "This node has no contact with the cluster; use another node")
	}
	return nil
}

func (a *api) run(q *request, rt *route) (result any, err error) {
	if !a.o.Tasks.Enter() {
		return nil, confluent.Errorf(confluent.Unavailable, "The node is stopping")
	}
	defer a.o.Tasks.Leave()
	result, err = rt.serve(q)
	if rt.act == "" || q.unchanged {
		return result, err
	}
	e := audit.Entry{
		Tenant: q.who.Tenant, Principal: q.who.Principal, Address: q.who.Address,
		Act: rt.act, Resource: "subject " + q.subject, Change: q.change, Outcome: "ok",
	}
	if q.subject == "" {
		e.Resource = "schema registry"
	}
	if err != nil {
		e.Outcome = fmt.Sprintf("%.500s", err)
	}
	a.o.Audit.Note(e)
	return result, err
}

// readBody reserves memory for the body as it arrives, and for its decoded form.
func (q *request) readBody(w http.ResponseWriter) error {
	const step, copies, elementBytes = 32 << 10, 4, 128
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(transferTime)) // not every writer has one
	var body bytes.Buffer
	for {
		n, err := io.CopyN(&body, q.Body, step)
		switch {
		case body.Len() > maxBodyBytes:
			return confluent.Errorf(confluent.TooLarge, "Schema is too large: the request exceeds %d bytes", maxBodyBytes)
		case q.memory.Add(copies*n) != nil:
			return q.memory.Err()
		case err == io.EOF:
			q.body = body.Bytes()
			return q.memory.Add(elementBytes * int64(bytes.Count(q.body, []byte(","))))
		case err != nil:
			return confluent.Errorf(confluent.BadRequest, "Failed to read the body: %s", err)
		}
	}
}

func (q *request) decode(into any) error {
	err := json.Unmarshal(q.body, into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok { // its message would contain Go's type names
		err = fmt.Errorf("%s cannot be a JSON %s", cmp.Or(wrong.Field, "it"), wrong.Value)
	}
	if err != nil {
		return confluent.Errorf(confluent.BadRequest, "The body is not the expected JSON object: %.200s", err)
	}
	return nil
}

// flag reads a parameter as Java does: Python's client sends True.
func (q *request) flag(name string) bool { return strings.EqualFold(q.param(name), "true") }

func (q *request) param(name string) string {
	if q.URL.RawQuery == "" {
		return ""
	}
	return q.URL.Query().Get(name)
}

// read is schemaregistry.Registry.Read for a route.
func (q *request) read(do func(schemaregistry.View) (any, error)) (result any, err error) {
	err = q.api.o.Schemas.Read(q.ctx, q.who.Tenant, func(v schemaregistry.View) (err error) {
		result, err = do(v)
		return err
	})
	return result, err
}
