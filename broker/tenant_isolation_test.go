package broker

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/api/rest"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
)

// askAs sends a request to the HTTP port with an Authorization header.
func (n *testNode) askAs(method, path, authorization, body string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequestWithContext(n.t.Context(), method, path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Authorization", authorization)
	n.b.web.ServeHTTP(w, r)
	return w
}

// TestTenantsAreIsolatedInEveryMode tries each way from the default tenant into another one, on a node that requires
// authentication and does not enforce ACLs.
func TestTenantsAreIsolatedInEveryMode(t *testing.T) {
	n := startNode(t, map[string]string{"super.users": "User:boss"})
	n.addUser("boss", "right")
	n.addUser("bob", "right")
	n.addTenant("acme", nil).createTopic("there", 1)
	for _, mode := range []string{"open", "observing"} {
		n.stop()
		n.options.Security.KafkaAuth, n.options.Config["chronik.security"] = "required", mode
		n.start()
		if code, _ := n.dial().plainLogin("acme/@bob", "right"); code != kerr.SaslAuthenticationFailed.Code {
			t.Errorf("%s: bob acts in the tenant: code %d", mode, code)
		}
		n.login("acme/@boss")
		for name, req := range map[string]kmsg.Request{
			"becomes a super user": &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeBroker,
				Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "super.users", Value: new("User:bob")}},
			}}},
			"sets a super user's password": &kmsg.AlterUserSCRAMCredentialsRequest{
				Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{credential("boss", "mine", 4096)},
			},
		} {
			if resp := n.login("bob").ask(req, 0); !refuses(resp) {
				t.Errorf("%s: bob %s: %+v", mode, name, resp)
			}
		}
		for _, route := range rest.Routes() {
			method, path, _ := strings.Cut(strings.Replace(route, "{tenant}", "acme", 1), " ")
			if !isForSuperUsers(path) {
				continue
			}
			for login, want := range map[string]int{"": http.StatusUnauthorized, basic("bob"): http.StatusForbidden} {
				if w := n.askAs(method, path, login, "{}"); w.Code != want {
					t.Errorf("%s: %s: status %d, want %d", mode, route, w.Code, want)
				}
			}
		}
		if w := n.askAs("GET", "/v1/tenants/acme", basic("boss"), ""); w.Code != http.StatusOK {
			t.Errorf("%s: the super user gets %d %s", mode, w.Code, w.Body)
		}
	}
}

// TestMonitoringNeedsAPermissionOnceThereAreTenants: /metrics and /v1/cluster name the topics of all tenants.
func TestMonitoringNeedsAPermissionOnceThereAreTenants(t *testing.T) {
	n := startNode(t, map[string]string{"super.users": "User:boss"})
	for _, user := range []string{"boss", "bob", "alice"} {
		n.addUser(user, "right")
	}
	n.allow(kafka.Right{Operation: acl.Describe, Kind: acl.Cluster}) // to alice
	n.stop()
	n.options.Security.KafkaAuth = "required"
	n.start()
	expect := func(when string, statuses map[string]int) {
		t.Helper()
		for login, want := range statuses {
			for _, path := range []string{"/metrics", "/v1/cluster"} {
				if w := n.askAs("GET", path, login, ""); w.Code != want {
					t.Errorf("%s: %s with %q: status %d, want %d", when, path, login, w.Code, want)
				}
			}
		}
	}
	expect("without tenants", map[string]int{basic("bob"): http.StatusOK})
	n.expectWeb("", "GET /metrics", "", http.StatusOK, "")
	n.propose(&raftmeta.PutTenant{Tenant: raftmeta.Tenant{Name: "acme"}})
	for _, mode := range []string{"open", "observing", "enforcing"} {
		change := raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{{Key: "chronik.security", Value: mode}}}
		n.propose(&raftmeta.SetConfig{Type: raftmeta.BrokerResource, Change: change})
		n.b.host.CatchUp()
		expect(mode, map[string]int{
			"": http.StatusUnauthorized, basic("unknown"): http.StatusUnauthorized, basic("bob"): http.StatusForbidden,
			basic("alice"): http.StatusOK, basic("boss"): http.StatusOK,
		})
	}
}

func TestDryRunsMeetThePartitionLimit(t *testing.T) {
	n := startNode(t, nil)
	n.addUser("boss", "right")
	acme := n.addTenant("acme", map[string]int64{raftmeta.LimitPartitions: 3})
	acme.createTopic("t", 1)
	create := &kmsg.CreateTopicsRequest{ValidateOnly: true, TimeoutMillis: 10_000}
	for _, name := range []string{"fits", "too-many"} {
		create.Topics = append(create.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 2, ReplicationFactor: 1})
	}
	widen := &kmsg.CreatePartitionsRequest{ValidateOnly: true, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 4}}}
	topics := acme.raw().ask(create, 7).(*kmsg.CreateTopicsResponse).Topics
	widened := acme.raw().ask(widen, 3).(*kmsg.CreatePartitionsResponse).Topics
	got := []int16{topics[0].ErrorCode, topics[1].ErrorCode, widened[0].ErrorCode}
	if !slices.Equal(got, []int16{0, kerr.PolicyViolation.Code, kerr.PolicyViolation.Code}) {
		t.Errorf("codes %v", got)
	}
}

func TestDeleteOnTheClusterCoversTopics(t *testing.T) {
	n := enforcing(t)
	remove := func() kmsg.DeleteTopicsResponseTopic {
		req := &kmsg.DeleteTopicsRequest{TopicNames: []string{"there"}, TimeoutMillis: 10_000}
		return n.login("alice").ask(req, 5).(*kmsg.DeleteTopicsResponse).Topics[0]
	}
	if got := deref(remove().ErrorMessage); !strings.Contains(got, "DELETE permission on the topic") {
		t.Errorf("without a permission: %q", got)
	}
	n.allow(kafka.Right{Operation: acl.Delete, Kind: acl.Cluster})
	if got := remove(); got.ErrorCode != 0 {
		t.Errorf("with DELETE on the cluster: %+v", got)
	}
}

func isForSuperUsers(path string) bool {
	return strings.HasPrefix(path, "/v1/tenants") || strings.HasPrefix(path, "/v1/backups") || strings.HasPrefix(path, "/v1/mirrors") ||
		path == "/v1/debug/bundle" || path == "/v1/cluster/adopt-store"
}
