package broker

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/api/alerts"
	"github.com/chronik-stream/chronik/internal/api/console"
	"github.com/chronik-stream/chronik/internal/api/elastic"
	"github.com/chronik-stream/chronik/internal/api/ingest"
	"github.com/chronik-stream/chronik/internal/api/registry"
	"github.com/chronik-stream/chronik/internal/api/rest"
	"github.com/chronik-stream/chronik/raftmeta"
)

var pathVariable = regexp.MustCompile(`\{\w+\}`)

// TestRequiredAuthenticationCoversEveryRoute walks the route tables of all APIs, in each ACL mode. The anonymous user
// is a super user here, so only the missing credentials can be the reason for a rejection.
func TestRequiredAuthenticationCoversEveryRoute(t *testing.T) {
	n := startNode(t, map[string]string{"super.users": "User:ANONYMOUS;User:alice"})
	n.addUser("alice", "right")
	n.createTopic("t", 1, "search.enable", "true")
	public := []string{"GET /metrics", "GET /console/api/session", "DELETE /console/api/session"}
	closedInSearch := []string{"GET /_security/_authenticate", "GET /_security/api_key", "POST /{topic}/_chronik/rebuild"}
	routes := slices.Concat(rest.Routes(), elastic.Endpoints(), ingest.Endpoints(), console.Routes(), registry.Routes(), alerts.Routes())
	for _, security := range []Security{{KafkaAuth: "required"}, {KafkaAuth: "required", AnonymousSearch: true}} {
		n.stop()
		n.options.Security = security
		n.start()
		for _, mode := range []string{"open", "observing", "enforcing"} {
			change := raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{{Key: "chronik.security", Value: mode}}}
			n.propose(&raftmeta.SetConfig{Type: raftmeta.BrokerResource, Change: change})
			n.b.host.CatchUp()
			for _, route := range routes {
				if route == "POST /console/api/session" {
					continue // it has the credentials in its body
				}
				searches := slices.Contains(elastic.Endpoints(), route) && !slices.Contains(closedInSearch, route)
				open := slices.Contains(public, route) || searches && security.AnonymousSearch
				method, path, _ := strings.Cut(pathVariable.ReplaceAllString(route, "t"), " ")
				w := n.askAs(method, path, "", "{}")
				if open == (w.Code == http.StatusUnauthorized) {
					t.Errorf("%+v, %s: %s: status %d: %.200s", security, mode, route, w.Code, w.Body)
				}
			}
			n.expectWeb("", "GET /healthz", "", http.StatusOK, "")
			n.expectWeb("", "GET /readyz", "", http.StatusOK, "")
			for _, request := range []string{"GET /t/_search", "GET /v1/topics"} {
				n.expectWeb(basic("mallory"), request, "", http.StatusUnauthorized, "")
				n.expectWeb("Unknown scheme", request, "", http.StatusUnauthorized, "")
				n.expectWeb(basic("alice"), request, "", http.StatusOK, "")
			}
		}
	}
}

func TestAnonymousSearchObeysACLs(t *testing.T) {
	n := &testNode{t: t, dir: t.TempDir()}
	n.start()
	n.createTopic("t", 1, "search.enable", "true")
	n.stop()
	n.options.Security = Security{KafkaAuth: "required", AnonymousSearch: true}
	n.options.Config = map[string]string{"chronik.security": "enforcing"}
	n.start()
	n.expectWeb("", "GET /t/_search", "", http.StatusUnauthorized, "")
}

func TestRequiredAuthenticationCoversEveryKafkaAPI(t *testing.T) {
	n := &testNode{t: t, dir: t.TempDir(), options: Options{Security: Security{KafkaAuth: "required"}}}
	n.start()
	for _, r := range n.ranges() {
		if slices.Contains([]kmsg.Key{kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate}, kmsg.Key(r.Key)) {
			continue
		}
		c := n.dial()
		c.send(kmsg.RequestForKey(r.Key), r.Max)
		response, err := c.frame()
		if err == nil {
			t.Errorf("%s is served without authentication: %x", kmsg.NameForKey(r.Key), response)
		}
	}
}
