package broker

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/api/console"
	"github.com/chronik-stream/chronik/internal/api/elastic"
	"github.com/chronik-stream/chronik/internal/api/ingest"
	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/api/registry"
	"github.com/chronik-stream/chronik/internal/api/rest"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
)

// in returns the node as the super user root of a tenant sees it.
func (n *testNode) in(tenant string) *testNode {
	of := *n
	of.tenant = tenant
	return &of
}

// addTenant makes a tenant with the super user root, whose password is "right". The default tenant has a user boss for it, and an open cluster.
func (n *testNode) addTenant(name string, limits map[string]int64) *testNode {
	n.t.Helper()
	n.propose(&raftmeta.PutTenant{Tenant: raftmeta.Tenant{Name: name, Limits: limits}})
	operator := n.login(name + "/@boss")
	if codes := operator.alterUsers([]kmsg.AlterUserSCRAMCredentialsRequestUpsertion{credential("root", "right", 4096)}); codes["root"] != 0 {
		n.t.Fatalf("root of %s: %v", name, codes)
	}
	all := kmsg.NewCreateACLsRequestCreation()
	all.ResourceType, all.ResourceName, all.Principal, all.Host = kmsg.ACLResourceTypeCluster, acl.TheCluster, "User:root", "*"
	all.Operation, all.PermissionType = kmsg.ACLOperationAll, kmsg.ACLPermissionTypeAllow
	req := kmsg.NewPtrCreateACLsRequest()
	req.Creations = []kmsg.CreateACLsRequestCreation{all}
	if resp := operator.ask(req, 3); len(errorsIn(resp)) > 0 {
		n.t.Fatalf("ACL of root of %s: %+v", name, resp)
	}
	return n.in(name)
}

// canary returns a name that only one tenant has. All have the same length.
func (n *testNode) canary() string { return "canary-" + (n.tenant + "main")[:4] }

const nowhere = "canary-none"

// furnish creates a tenant's resources: some with the same names as in other tenants, and some with unique names.
func (n *testNode) furnish() {
	n.t.Helper()
	n.client = n.canary()
	n.createTopic("there", 2, "search.enable", "true")
	n.createTopic(n.canary(), 1, "search.enable", "true")
	for _, topic := range []string{"there", n.canary()} {
		n.raw().produce(9, -1, topic, 0, testBatch(n.t, nil, "a", "b", "c", n.canary()))
	}
	n.addUser(n.canary(), "right")
	open := n.transactor(n.canary(), 10*time.Minute)
	open.want(nil, open.write(12, n.canary(), n.canary()))
	commit := plausible(n, int16(kmsg.OffsetCommit), 9).(*kmsg.OffsetCommitRequest)
	said := n.canary()
	commit.Topics[0].Partitions[0].Metadata = &said
	for _, group := range []string{"simple", n.canary()} {
		commit.Group = group
		if resp := n.raw().ask(commit, 9); len(errorsIn(resp)) > 0 {
			n.t.Fatalf("commit in %q: %+v", n.tenant, resp)
		}
	}
	value := "45000" // the only one that there is so far
	configs := kmsg.NewPtrIncrementalAlterConfigsRequest()
	configs.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: n.canary(),
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "consumer.session.timeout.ms", Value: &value}},
	}}
	if resp := n.raw().ask(configs, 1); len(errorsIn(resp)) > 0 {
		n.t.Fatalf("configs of a group in %q: %+v", n.tenant, resp)
	}
}

// renamed replaces the names and topic ids in a request, and reports whether it had any.
func renamed(v reflect.Value, id [16]byte, name string, nameID [16]byte) (found bool) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return !v.IsNil() && renamed(v.Elem(), id, name, nameID)
	case reflect.Slice:
		for i := range v.Len() {
			found = renamed(v.Index(i), id, name, nameID) || found
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				found = renamed(v.Field(i), id, name, nameID) || found
			}
		}
	case reflect.Array:
		found = v.Interface() == any(id)
		if found {
			v.Set(reflect.ValueOf(nameID))
		}
	case reflect.String:
		s := v.String()
		found = s == "there" || s == "simple" || strings.HasPrefix(s, "txn-") || strings.HasPrefix(s, "gone-") || strings.HasPrefix(s, "wider-")
		if found {
			v.SetString(name)
		}
	}
	return found
}

// TestTwoTenants uses the same names in two tenants and the default tenant, and sends every kind of request. No tenant
// sees another tenant's resources, and the response for such a resource is identical to the response for one that does
// not exist.
func TestTwoTenants(t *testing.T) {
	t.Parallel()
	n := startNode(t, map[string]string{"group.initial.rebalance.delay.ms": "0", "auto.create.topics.enable": "false"})
	n.addUser("boss", "right")
	acme, beta := n.addTenant("acme", nil), n.addTenant("beta", nil)
	all := []*testNode{n, acme, beta}
	for _, of := range all {
		of.furnish()
	}
	foreign := func(who *testNode, what string, answer []byte) {
		for _, other := range all {
			if other != who && bytes.Contains(answer, []byte(other.canary())) {
				t.Errorf("%s tells %q of %s: %q", what, who.tenant, other.canary(), answer)
			}
		}
	}
	refused := kafka.AboutTheCluster()
	for _, r := range n.ranges() {
		for v := r.Min; v <= r.Max; v++ {
			what := fmt.Sprintf("%s-v%d", kmsg.NameForKey(r.Key), v)
			var asAcme []byte
			for _, who := range all {
				req := plausible(who, r.Key, v)
				req.SetVersion(v)
				if who == acme {
					asAcme = req.AppendTo(nil)
				}
				resp := who.raw().ask(req, v)
				foreign(who, what, resp.AppendTo(nil))
				switch {
				case refused[r.Key] && who != n:
					if !refuses(resp) && !silent[what] {
						t.Errorf("%s is done in a tenant: %+v", what, resp)
					}
				case len(errorsIn(resp)) > 0:
					t.Errorf("%s in %q: %v in %+v", what, who.tenant, errorsIn(resp), resp)
				}
			}
			probe := func(name string, id [16]byte) (answer []byte, asked bool) {
				req := kmsg.RequestForKey(r.Key)
				req.SetVersion(v)
				if err := req.ReadFrom(bytes.Clone(asAcme)); err != nil {
					t.Fatal(err)
				}
				if !renamed(reflect.ValueOf(req), acme.topicID("there"), name, id) {
					return nil, false
				}
				if join, ok := req.(*kmsg.ConsumerGroupHeartbeatRequest); ok {
					join.Group += fmt.Sprintf("-%x", id) // in one group each probe would raise the epoch
				}
				if join, ok := req.(*kmsg.ShareGroupHeartbeatRequest); ok {
					join.GroupID += fmt.Sprintf("-%x", id)
				}
				return bytes.ReplaceAll(acme.raw().ask(req, v).AppendTo(nil), id[:], make([]byte, 16)), true
			}
			none, asked := probe(nowhere, [16]byte{9})
			for _, other := range []*testNode{n, beta} {
				if !asked {
					continue
				}
				answer, _ := probe(other.canary(), other.topicID(other.canary()))
				answer = bytes.ReplaceAll(answer, []byte(other.canary()), []byte(nowhere))
				if !bytes.Equal(answer, none) {
					t.Errorf("%s answers %q where %q has something, %q where nobody has", what, answer, other.tenant, none)
				}
			}
		}
	}
	for _, who := range all {
		members := kmsg.NewPtrDescribeGroupsRequest()
		members.Groups = []string{"join-11-9"} // that all have joined
		answer := who.raw().ask(members, 5).AppendTo(nil)
		foreign(who, "DescribeGroups", answer)
		if !bytes.Contains(answer, []byte(who.client)) {
			t.Errorf("%q does not see its own member: %q", who.tenant, answer)
		}
		testWebOfTenant(t, who, foreign)
		if _, ok := n.b.meta.Image().Topic(who.tenant, who.canary()); !ok {
			t.Errorf("topic %s is gone", who.canary())
		}
	}
}

// varying matches the fields that differ between two responses to the same request.
var varying = regexp.MustCompile(`"took": ?\d+`)

// askWeb sends a request to the HTTP port, as root of the tenant.
func (n *testNode) askWeb(method, path, body string) *httptest.ResponseRecorder {
	n.t.Helper()
	req := httptest.NewRequestWithContext(n.t.Context(), method, path, strings.NewReader(body))
	req.Header.Set("Content-Type", "application/json")
	if n.tenant != "" {
		req.SetBasicAuth(n.tenant+"/root", "right")
	}
	w := httptest.NewRecorder()
	n.b.web.ServeHTTP(w, req)
	return w
}

func testWebOfTenant(t *testing.T, who *testNode, foreign func(who *testNode, what string, answer []byte)) {
	t.Helper()
	until(t, "the records cannot be found", func() bool {
		return strings.Contains(who.askWeb(http.MethodGet, "/"+who.canary()+"/_search?q="+who.canary()[7:], "").Body.String(), who.canary())
	})
	for _, pattern := range slices.Concat(rest.Routes(), elastic.Endpoints(), ingest.Endpoints(), console.Routes(), registry.Routes()) {
		method, path, _ := strings.Cut(pattern, " ")
		if method == http.MethodDelete {
			continue // its rejection is tested with similar routes
		}
		if method != http.MethodGet && slices.Contains(ingest.Endpoints(), pattern) {
			continue // it would create the names that are probed; see TestIngestInTenants
		}
		if path == "/v1/debug/bundle" && who.tenant == "" {
			continue // it shows operators all tenants
		}
		fill := func(name string) string {
			return strings.NewReplacer("{topics}", name, "{topic}", name, "{group}", name, "{transaction}", name, "{tenant}", name, "{name}", name, "{id}", "0-0").Replace(path)
		}
		for _, name := range []string{"there", "*", "simple", who.canary()} {
			w := who.askWeb(method, fill(name), "")
			if who.tenant != "" || !slices.Contains([]string{"/metrics", "/v1/cluster", "/console/api/cluster"}, path) { // these show operators all tenants
				foreign(who, pattern, w.Body.Bytes())
			}
			if isForSuperUsers(path) && who.tenant != "" && w.Code != http.StatusForbidden {
				t.Errorf("%s in %s: %d", pattern, who.tenant, w.Code)
			}
		}
		if who.tenant != "acme" || fill("x") == path {
			continue
		}
		none := who.askWeb(method, fill(nowhere), "")
		for _, name := range []string{"canary-main", "canary-beta"} {
			w := who.askWeb(method, fill(name), "")
			answer := strings.ReplaceAll(varying.ReplaceAllString(w.Body.String(), ""), name, nowhere)
			if want := varying.ReplaceAllString(none.Body.String(), ""); w.Code != none.Code || answer != want {
				t.Errorf("%s answers %d %s for %s, %d %s for what nobody has", pattern, w.Code, answer, name, none.Code, want)
			}
		}
	}
}

// TestTenantLimits reaches each limit that this package enforces, and then tests the operations on tenants.
func TestTenantLimits(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.addUser("boss", "right")
	acme := n.addTenant("acme", map[string]int64{raftmeta.LimitPartitions: 2})
	change := func(method, path, body string, want int) {
		t.Helper()
		if w := n.askWeb(method, "/v1/tenants"+path, body); w.Code != want {
			t.Fatalf("%s %s %s: %d %s, want %d", method, path, body, w.Code, w.Body, want)
		}
	}
	acme.createTopic("t", 2)
	wider := kmsg.NewPtrCreatePartitionsRequest()
	wider.TimeoutMillis, wider.Topics = 10_000, []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 3}}
	if got := acme.raw().ask(wider, 3).(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode; got != kerr.PolicyViolation.Code {
		t.Errorf("a partition too many: code %d", got)
	}

	c := acme.raw()
	change(http.MethodPatch, "/acme", `{"limits":{"storage_bytes":1}}`, http.StatusOK)
	if r := c.produce(9, -1, "t", 0, testBatch(t, nil, "a")); r.ErrorCode != 0 {
		t.Errorf("the first record: %+v", r)
	}
	until(t, "the tenant may store as much as it likes", func() bool {
		r := c.produce(9, -1, "t", 0, testBatch(t, nil, "a"))
		return r.ErrorCode == kerr.PolicyViolation.Code && strings.Contains(deref(r.ErrorMessage), "may hold 1:")
	})

	served := func() bool {
		c := n.dial()
		handshake, token := kmsg.NewPtrSASLHandshakeRequest(), kmsg.NewPtrSASLAuthenticateRequest()
		handshake.Mechanism, token.SASLAuthBytes = "PLAIN", []byte("\x00acme/root\x00right")
		c.ask(handshake, 1)
		c.send(token, 2)
		_, err := c.frame()
		return err == nil
	}
	change(http.MethodPatch, "/acme", `{"limits":{"connections":1}}`, http.StatusOK)
	if served() {
		t.Error("there is no limit to connections")
	}
	change(http.MethodPatch, "/acme", `{"limits":{"connections":null}}`, http.StatusOK)
	if !served() {
		t.Error("a limit that was lifted still counts")
	}

	change(http.MethodPatch, "/acme", `{"state":"suspended"}`, http.StatusOK)
	c.send(kmsg.NewPtrMetadataRequest(), 9)
	if _, err := c.frame(); err == nil || served() {
		t.Error("a suspended tenant is served")
	}
	n.login("acme/@boss")
	change(http.MethodPatch, "/acme", `{"state":"active"}`, http.StatusOK)
	if !served() {
		t.Error("a resumed tenant is not served")
	}
	for body, want := range map[string]int{
		`{"name":"acme"}`: http.StatusConflict, `{"name":"a/b"}`: http.StatusBadRequest, `{"name":"b","limits":{"x":1}}`: http.StatusBadRequest,
		`{"name":"b","limits":{"partitions":-1}}`: http.StatusBadRequest, `{"name":"b","state":"deleting"}`: http.StatusBadRequest, `{"nam":"b"}`: http.StatusBadRequest,
	} {
		change(http.MethodPost, "", body, want)
	}
	change(http.MethodDelete, "/none", "", http.StatusNotFound)
	change(http.MethodDelete, "/acme", "", http.StatusAccepted)
	if code, _ := n.dial().plainLogin("acme/root", "right"); code != kerr.SaslAuthenticationFailed.Code {
		t.Errorf("a login to a tenant that is being deleted: code %d", code)
	}
	change(http.MethodPatch, "/acme", `{"state":"active"}`, http.StatusConflict)
	until(t, "the tenant does not go", func() bool { return n.askWeb(http.MethodGet, "/v1/tenants/acme", "").Code == http.StatusNotFound })
}
