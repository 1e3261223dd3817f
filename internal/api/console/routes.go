package console

import (
	"context"
	"net/http"
	"strings"
)

// route is an endpoint under /console/api. Exactly one of serve and forward is set.
type route struct {
	pattern string
	access  access
	// serve returns the response, which is sent as JSON.
	serve func(*Console, context.Context, *request) (any, error)
	// forward is a route of the HTTP port, which does its own authorization and has its own limits.
	forward string
	// maxBody is in bytes. Default smallBody.
	maxBody int64
}

// access is the check that a route applies before it handles a request.
type access int

const (
	public   access = iota + 1 // served without a login
	monitors                   // needs a login where one is required
	reads                      // also needs current ACLs, which an isolated node does not have
	changes                    // also needs a console that is not read-only
)

const (
	smallBody = 64 << 10
	largeBody = 6 << 20 // holds the largest batch of a Client in base64
)

// Group names are parameters, because a path cannot hold all of them: "..", for one.
var routes = []route{
	{pattern: "GET session", access: public, serve: (*Console).session},
	{pattern: "POST session", access: public, serve: (*Console).signIn},
	{pattern: "DELETE session", access: public, serve: (*Console).signOut},

	{pattern: "GET topics", access: reads, serve: (*Console).listTopics},
	{pattern: "GET topics/{topic}", access: reads, serve: (*Console).describeTopic},
	{pattern: "GET topics/{topic}/records/{id}", access: reads, serve: (*Console).readRecord},
	{pattern: "POST topics/{topic}/scan", access: reads, serve: (*Console).scan},
	{pattern: "POST topics/{topic}/records", access: changes, serve: (*Console).produce, maxBody: largeBody},

	{pattern: "GET topics/{topic}/deletion", access: reads, serve: (*Console).previewDeletion},
	{pattern: "POST config/preview", access: reads, serve: (*Console).previewConfig},
	{pattern: "GET drains", access: monitors, serve: (*Console).listDrains},

	{pattern: "GET groups", access: reads, serve: (*Console).listGroups},
	{pattern: "GET group", access: reads, serve: (*Console).describeGroup},
	{pattern: "POST group/preview", access: reads, serve: (*Console).previewReset},
	{pattern: "POST group/reset", access: changes, serve: (*Console).reset, maxBody: largeBody},

	{pattern: "POST kafka/{name}", access: reads, serve: (*Console).adminRequest}, // adminAPIs says which are changes
	{pattern: "GET users/super", access: reads, serve: (*Console).listSuperUsers},
	{pattern: "POST users", access: changes, serve: (*Console).setPassword},
	{pattern: "GET why", access: reads, serve: (*Console).why},

	{pattern: "POST query", access: reads, forward: "/_chronik/query"},
	{pattern: "POST parse/{topic}", access: reads, forward: "/{topic}/_chronik/parse"},
	{pattern: "GET index/{topic}", access: reads, forward: "/{topic}/_chronik/status"},
	{pattern: "POST search/{topics}", access: reads, forward: "/{topics}/_search"},
	{pattern: "GET topics/{topic}/record", access: reads, forward: "/v1/topics/{topic}/record"},
	{pattern: "GET searches", access: reads, forward: "/v1/searches"},
	{pattern: "PUT searches/{name}", access: changes, forward: "/v1/searches/{name}"},
	{pattern: "DELETE searches/{name}", access: changes, forward: "/v1/searches/{name}"},
	{pattern: "GET alerts/targets", access: reads, forward: "/v1/alerts/targets"},
	{pattern: "POST alerts/targets/{name}/test", access: changes, forward: "/v1/alerts/targets/{name}/test"},
	{pattern: "POST alerts/preview", access: reads, forward: "/v1/alerts/preview"},
	{pattern: "PUT alerts/silences/{name}", access: changes, forward: "/v1/alerts/silences/{name}"},
	{pattern: "DELETE alerts/silences/{name}", access: changes, forward: "/v1/alerts/silences/{name}"},
	{pattern: "GET fields/{topics}", access: reads, forward: "/{topics}/_field_caps"},
	{pattern: "GET subjects", access: reads, forward: "/registry/subjects"},
	{pattern: "GET subjects/{subject}/config", access: reads, forward: "/registry/config/{subject}"},
	{pattern: "GET subjects/{subject}/versions", access: reads, forward: "/registry/subjects/{subject}/versions"},
	{
		pattern: "GET subjects/{subject}/versions/{version}", access: reads,
		forward: "/registry/subjects/{subject}/versions/{version}",
	},
	{pattern: "GET cluster", access: monitors, forward: "/v1/cluster"},
	{pattern: "GET raft", access: monitors, forward: "/v1/raft"},
	{pattern: "GET transactions", access: monitors, forward: "/v1/transactions"},
	{pattern: "GET tenants", access: reads, forward: "/v1/tenants"},
	{pattern: "POST tenants", access: changes, forward: "/v1/tenants"},
	{pattern: "PATCH tenants/{tenant}", access: changes, forward: "/v1/tenants/{tenant}"},
	{pattern: "DELETE tenants/{tenant}", access: changes, forward: "/v1/tenants/{tenant}"},
	{pattern: "GET backups", access: reads, forward: "/v1/backups"},
	{pattern: "POST backups", access: changes, forward: "/v1/backups"},
	{pattern: "GET keys", access: reads, forward: "/_security/api_key"},
	{pattern: "POST keys", access: changes, forward: "/_security/api_key"},
	{pattern: "DELETE keys", access: changes, forward: "/_security/api_key"},
}

func (rt *route) fullPattern() string { return strings.Replace(rt.pattern, " ", " "+apiPrefix, 1) }

// Routes returns the patterns of all routes, for the tests that walk them. No product code calls it.
func Routes() (patterns []string) {
	for _, rt := range routes {
		patterns = append(patterns, rt.fullPattern())
	}
	return patterns
}

func (c *Console) newMux() *http.ServeMux {
	mux := http.NewServeMux()
	for _, rt := range routes {
		mux.HandleFunc(rt.fullPattern(), func(w http.ResponseWriter, r *http.Request) { c.serveRoute(w, r, &rt) })
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		sendError(w, refuse(http.StatusNotFound, "no such endpoint: %s %.200s", r.Method, r.URL.Path))
	})
	return mux
}
