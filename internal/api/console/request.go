package console

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/httpconn"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/authn"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/serde"
)

const (
	// maxRequests are served at a time, of which a tenant has its share. One waits for up to turnWait.
	maxRequests = 16
	turnWait    = 5 * time.Second
	// maxWait bounds how long a request waits for other brokers and the metadata log.
	maxWait = 20 * time.Second
	// transferTime is how long a client may take to send a body or to read a response.
	transferTime = 30 * time.Second
)

// request is the argument of a route handler.
type request struct {
	*http.Request
	response http.Header
	login    authn.Login
	may      authz.Rights
	readOnly string // why the user cannot change anything here; empty if they can
	client   Client
	image    *raftmeta.Image
	body     []byte
	memory   *budget.Meter  // of the user's tenant, until the response is sent
	decoder  *serde.Decoder // nil until a record names a schema
}

func (c *Console) serveRoute(w http.ResponseWriter, r *http.Request, rt *route) {
	q, err := c.admit(w, r, rt)
	if err != nil {
		sendError(w, err)
		return
	}
	if rt.forward != "" {
		c.forward(w, q.Request, rt.forward)
		return
	}
	defer q.memory.Release()
	if r.Method == http.MethodDelete || strings.HasPrefix(r.PathValue("name"), "Delete") { // see adminAPIs
		q.memory.Deleting()
	}
	body, err := c.respond(w, q, rt)
	if err != nil {
		sendError(w, err)
		return
	}
	send(w, http.StatusOK, body)
}

// admit decides, before the body is read, whether a request may be made at all.
func (c *Console) admit(w http.ResponseWriter, r *http.Request, rt *route) (q *request, err error) {
	if err := checkOrigin(r); err != nil {
		return nil, err
	}
	q = &request{Request: r.Clone(r.Context()), response: w.Header(), image: c.o.Meta.Image()}
	q.login, err = c.authenticate(q)
	if err != nil {
		if rt.access != public || r.Method == http.MethodGet {
			return nil, err
		}
		q.login = authn.Login{Caller: authn.Anonymous(r)} // a session that has ended must not prevent the next one
	}
	who := q.login.Caller
	httpconn.SetTenant(r, who.Tenant)
	q.may, q.readOnly = c.o.Rights.Of(who), c.whyReadOnly(q)
	q.client, q.memory = c.o.Client(who, clientID), c.o.Budget.Memory.Meter(who.Tenant)
	judged := who.Tenant != "" || c.o.Settings.Broker().Security == config.SecurityEnforcing
	switch {
	case rt.access >= monitors && q.anonymous() && c.loginRequired():
		return nil, refuse(http.StatusUnauthorized, "this node requires authentication: sign in")
	case rt.access >= reads && judged && c.o.Isolated():
		return nil, refuse(http.StatusServiceUnavailable, "this node has no contact with the cluster: use another node")
	case rt.access >= changes:
		return q, q.checkWritable()
	}
	return q, nil
}

func (c *Console) whyReadOnly(q *request) string {
	switch {
	case c.o.Mode == "read":
		return "this node runs with --console=read"
	case c.o.Mode != "on" && q.anonymous() && !c.o.Loopback:
		return "other machines can reach the HTTP port; sign in, or start the node with --console=on"
	}
	return ""
}

// respond holds a turn only while it works, so a slow client holds nothing but its own reserved memory.
func (c *Console) respond(w http.ResponseWriter, q *request, rt *route) ([]byte, error) {
	if err := q.readBody(w, cmp.Or(rt.maxBody, smallBody)); err != nil {
		return nil, err
	}
	if !c.o.Tasks.Enter() {
		return nil, refuse(http.StatusServiceUnavailable, "the node is stopping")
	}
	defer c.o.Tasks.Leave()
	ctx, cancel := context.WithTimeout(q.Context(), maxWait)
	defer cancel()
	defer context.AfterFunc(c.life, cancel)()
	if rt.access != public { // a failed login is delayed, and must not hold a turn meanwhile
		turn, err := c.takeTurn(ctx, q)
		if err != nil {
			return nil, err
		}
		defer turn.Release()
		c.history.watch(q.login.Tenant)
	}
	result, err := rt.serve(c, ctx, q)
	if q.decoder != nil {
		q.decoder.Close()
	}
	if err != nil {
		return nil, err
	}
	body, err := json.Marshal(result)
	if err != nil {
		return nil, err
	}
	q.memory.Rewind(0) // all that the request took is garbage now, except the response
	return body, q.memory.Add(int64(len(body)))
}

func (c *Console) takeTurn(ctx context.Context, q *request) (turn budget.Reservation, err error) {
	if wait := q.client.ThrottleRequests(ctx); wait > 0 {
		return turn, overQuota("request_percentage", wait)
	}
	ctx, cancel := context.WithTimeout(ctx, turnWait)
	defer cancel()
	turn, err = c.turns.Wait(ctx, q.login.Tenant, 1)
	if err != nil {
		return turn, refuse(http.StatusTooManyRequests, "too many console requests are in progress; retry later")
	}
	return turn, nil
}

// readBody reserves the body as it arrives.
func (q *request) readBody(w http.ResponseWriter, limit int64) error {
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(transferTime)) // not every writer has one
	var body bytes.Buffer
	const step = 32 << 10
	for {
		n, err := io.CopyN(&body, q.Body, step)
		switch {
		case int64(body.Len()) > limit:
			return refuse(http.StatusRequestEntityTooLarge, "the body is larger than %d bytes", limit)
		case q.memory.Add(2*n) != nil:
			return q.memory.Err()
		case err == io.EOF:
			q.body = body.Bytes()
			return nil
		case err != nil:
			return invalid("failed to read the body: %s", err)
		}
	}
}

// decode parses the body. Each array element, however short, becomes a struct in a slice that grows.
func (q *request) decode(into any) error {
	const elementBytes = 256
	if err := q.memory.Add(int64(3*len(q.body) + elementBytes*bytes.Count(q.body, []byte(",")))); err != nil {
		return err
	}
	in := json.NewDecoder(bytes.NewReader(q.body))
	in.DisallowUnknownFields()
	if err := in.Decode(into); err != nil {
		return invalid("malformed body: %.200s", err)
	}
	return nil
}

// charge counts the time since began against the user's request_percentage quota.
func (q *request) charge(began time.Time) { q.client.Charge(0, time.Since(began)) }

func (q *request) anonymous() bool { return q.login.Principal == authz.Anonymous }

func (q *request) checkWritable() error {
	if q.readOnly != "" {
		return refuse(http.StatusForbidden, "the console is read-only: %s", q.readOnly)
	}
	return nil
}

// require returns an error, and notes the denial in the audit log, unless the user may do something.
func (q *request) require(o acl.Operation, kind acl.Kind, name string) error {
	if q.may.May(o, kind, name) {
		return nil
	}
	return refuse(http.StatusForbidden, "not authorized: this needs the %s permission on the %s", o, lower(kind))
}

// has is like require, but logs nothing. It decides which actions the app offers.
func (q *request) has(o acl.Operation, kind acl.Kind, name string) bool {
	return q.may.Super() || q.may.Has(o, kind, name)
}

// can is like has, for an action that changes something.
func (q *request) can(o acl.Operation, kind acl.Kind, name string) bool {
	return q.readOnly == "" && q.has(o, kind, name)
}

// topic checks the permission first, so that a user without it cannot tell whether the topic exists.
func (c *Console) topic(ctx context.Context, q *request, o acl.Operation, name string) (*raftmeta.Topic, error) {
	if err := q.require(o, acl.Topic, name); err != nil {
		return nil, err
	}
	t, ok := find(ctx, c, q, (*raftmeta.Image).Topic, name)
	if !ok {
		return nil, refuse(http.StatusNotFound, "no such topic: %.255s", name)
	}
	if !strings.HasPrefix(t.ID.String(), q.URL.Query().Get("topic_id")) { // of the topic that is on the screen
		return nil, refuse(http.StatusNotFound, "topic %s has been deleted and created again; reload the page to see the new one", name)
	}
	return t, nil
}

// find looks a name up in the request's image, and after a miss in a fresh one, which the request then uses.
func find[T any](
	ctx context.Context, c *Console, q *request, in func(*raftmeta.Image, string, string) (T, bool), name string,
) (T, bool) {
	if found, ok := in(q.image, q.login.Tenant, name); ok {
		return found, true
	}
	c.fresh.Try(ctx)
	q.image = c.o.Meta.Image()
	return in(q.image, q.login.Tenant, name)
}
