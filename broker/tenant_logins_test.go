package broker

import (
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/testkit/testca"
	"github.com/chronik-stream/chronik/raftmeta"
)

// arrival is how a stock client connects, and the outcome: "TENANT at HOST", the name of an error code, or "closed".
type arrival struct {
	address string
	tls     *tls.Config
	login   sasl.Mechanism
	want    string
}

const failedLogin = "SASL_AUTHENTICATION_FAILED"

func (n *testNode) arrive(a arrival) string {
	opts := []kgo.Opt{kgo.SeedBrokers(a.address), kgo.RequestRetries(0), kgo.Dialer(func(ctx context.Context, _, _ string) (net.Conn, error) {
		if a.tls == nil {
			return new(net.Dialer).DialContext(ctx, "tcp", a.address)
		}
		return (&tls.Dialer{Config: a.tls}).DialContext(ctx, "tcp", a.address) // no advertised name is looked up
	})}
	if a.login != nil {
		opts = append(opts, kgo.SASL(a.login))
	}
	client, err := kgo.NewClient(opts...)
	if err != nil {
		n.t.Fatal(err)
	}
	defer client.Close()
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(n.t.Context(), client.SeedBrokers()[0])
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return code.Message
	} else if err != nil {
		return "closed"
	}
	for tenant, name := range map[string]string{"": "default", "acme": "acme", "beta": "beta"} {
		if n.b.meta.Image().ClusterIDOf(tenant).String() == deref(resp.ClusterID) {
			return name + " at " + resp.Brokers[0].Host
		}
	}
	return "cluster " + deref(resp.ClusterID)
}

func (n *testNode) expectArrivals(all map[string]arrival) {
	n.t.Helper()
	for name, a := range all {
		if got := n.arrive(a); got != a.want {
			n.t.Errorf("%s: %s, want %s", name, got, a.want)
		}
	}
}

// TestWaysIntoATenant checks that listeners and server names select a tenant, and reject clients that authenticated to
// another tenant.
func TestWaysIntoATenant(t *testing.T) {
	config, issue := issuer(t)
	ours, theirs, files, later := testca.Authority(t, "ours"), testca.Authority(t, "acme"), t.TempDir(), time.Now().Add(time.Hour)
	s := Security{CertFile: filepath.Join(files, "node.pem"), KeyFile: filepath.Join(files, "node.key"), ClientCAFile: filepath.Join(files, "ours.pem")}
	ours.Issue(t, pkix.Name{}, later, "*.kafka.test", "*.b1.kafka.test").Write(t, s.CertFile, s.KeyFile)
	ours.Write(t, s.ClientCAFile, "")
	theirs.Write(t, filepath.Join(files, "acme.pem"), "")
	n := &testNode{t: t, dir: t.TempDir(), options: Options{Config: config, Security: s}}
	acme := n.withListener(func(l *Listener) { l.Tenant, l.Mechanisms = "acme", []string{"SCRAM-SHA-256", "OAUTHBEARER"} })
	own := n.withListener(func(l *Listener) {
		l.Name, l.Tenant, l.Security.ClientCAFile = "OWN", "acme", filepath.Join(files, "acme.pem")
	})
	named := n.withListener(func(l *Listener) {
		l.Name, l.TenantDomain, l.AdvertiseHost = "SNI", "kafka.test", "{tenant}.b1.kafka.test"
	})
	n.start()
	n.addUser("boss", "right")
	n.addTenant("acme", nil)
	n.addTenant("beta", nil)
	to := func(server string, by *testca.Certificate) *tls.Config {
		c := &tls.Config{RootCAs: ours.Pool(), ServerName: server}
		if by != nil {
			c.Certificates = []tls.Certificate{by.Issue(t, pkix.Name{CommonName: "alice"}, later).TLS()}
		}
		return c
	}
	as := func(name string) sasl.Mechanism { return scram256(name, "right") }
	const inAcme = "acme at 127.0.0.1"
	n.expectArrivals(map[string]arrival{
		"a bare name":                  {acme, nil, as("root"), inAcme},
		"the whole name":               {acme, nil, as("acme/root"), inAcme},
		"an operator":                  {acme, nil, as("acme/@boss"), inAcme},
		"a user of another tenant":     {acme, nil, as("beta/root"), failedLogin},
		"a user of the default tenant": {acme, nil, as("boss"), failedLogin},
		"the same behind a slash":      {acme, nil, as("/boss"), failedLogin},
		"nobody":                       {acme, nil, nil, "closed"},
		"another mechanism":            {acme, nil, plain.Auth{User: "root", Pass: "right"}.AsMechanism(), "UNSUPPORTED_SASL_MECHANISM"},
		"a token without a tenant":     {acme, nil, issue(nil), failedLogin},
		"a certificate of the cluster": {acme, to("", ours), nil, "closed"},
		"one of the tenant":            {own, to("", theirs), nil, inAcme},
		"one of another authority":     {own, to("", ours), nil, "closed"},
		"another tenant on top of it":  {own, to("", theirs), as("beta/root"), failedLogin},
		"a server name":                {named, to("Acme.kafka.test", nil), as("root"), "acme at acme.b1.kafka.test"},
		"the advertised one":           {named, to("beta.b1.kafka.test", nil), as("root"), "beta at beta.b1.kafka.test"},
		"one without a tenant":         {named, to("b1.kafka.test", ours), nil, "default at b1.kafka.test"},
		"one of another tenant":        {named, to("acme.kafka.test", nil), as("beta/root"), failedLogin},
		"one of no tenant":             {named, to("none.kafka.test", nil), as("root"), failedLogin},
		"one with a certificate":       {named, to("acme.kafka.test", ours), nil, "closed"},
	})

	until(t, "connections that have ended are counted", func() bool { return n.metric("chronik_tenant_connections") == 0 })
	for _, step := range []struct {
		change string
		arrival
	}{
		{`{"limits":{"connections":0}}`, arrival{own, to("", theirs), nil, "closed"}},
		{`{"limits":{"connections":1}}`, arrival{own, to("", theirs), as("root"), inAcme}}, // two logins are one connection
		{`{"limits":{"connections":null},"state":"suspended"}`, arrival{own, to("", theirs), nil, "closed"}},
	} {
		if w := n.askWeb(http.MethodPatch, "/v1/tenants/acme", step.change); w.Code != http.StatusOK {
			t.Fatal(w.Body)
		}
		n.expectArrivals(map[string]arrival{step.change: step.arrival})
	}
}

func TestTokensNameTheirTenant(t *testing.T) {
	config, issue := issuer(t)
	config["sasl.oauthbearer.tenant.claim.name"] = "org"
	n := &testNode{t: t, dir: t.TempDir(), options: Options{Config: config}}
	acme := n.withListener(func(l *Listener) { l.Tenant = "acme" })
	n.start()
	for _, name := range []string{"acme", "beta"} {
		n.propose(&raftmeta.PutTenant{Tenant: raftmeta.Tenant{Name: name}})
	}
	of := func(org any) sasl.Mechanism { return issue(map[string]any{"org": org}) }
	n.expectArrivals(map[string]arrival{
		"a claim":               {n.addr, nil, of("beta"), "beta at 127.0.0.1"},
		"that of the listener":  {acme, nil, of("acme"), "acme at 127.0.0.1"},
		"another one":           {acme, nil, of("beta"), failedLogin},
		"none":                  {n.addr, nil, issue(nil), failedLogin},
		"an empty one":          {n.addr, nil, of(""), failedLogin},
		"an unknown one":        {n.addr, nil, of("none"), failedLogin},
		"one with a name in it": {n.addr, nil, of("acme/@boss"), failedLogin},
		"an operator":           {n.addr, nil, issue(map[string]any{"org": "acme", "sub": "@local"}), failedLogin},
	})
}

// TestTokensOnTheHTTPPort checks that tokens name a user and a tenant as they do on the Kafka port.
func TestTokensOnTheHTTPPort(t *testing.T) {
	config, issue := issuer(t)
	_, forge := issuer(t)
	config["sasl.oauthbearer.tenant.claim.name"] = "org"
	n := startNode(t, config)
	n.addUser("boss", "right")
	n.createTopic("ours", 1, "search.enable", "true")
	n.addTenant("acme", nil).createTopic("theirs", 1, "search.enable", "true")
	root := map[string]any{"org": "acme", "sub": "root"}
	for name, c := range map[string]struct {
		token sasl.Mechanism
		path  string
		want  int
	}{
		"a topic of the tenant": {issue(root), "/theirs/_search", 200},
		"one of the cluster":    {issue(root), "/ours/_search", 404},
		"without the right":     {issue(map[string]any{"org": "acme"}), "/theirs/_search", 403},
		"without a tenant":      {issue(nil), "/ours/_search", 401},
		"expired":               {issue(map[string]any{"org": "acme", "sub": "root", "exp": 1}), "/theirs/_search", 401},
		"signed by another":     {forge(root), "/theirs/_search", 401},
		"for an API key":        {issue(root), "/_security/api_key", 400},
	} {
		_, message, err := c.token.Authenticate(t.Context(), "")
		if err != nil {
			t.Fatal(err)
		}
		_, header, _ := strings.Cut(strings.TrimRight(string(message), "\x01"), "auth=")
		body := map[string]string{"/_security/api_key": `{"name":"job"}`}[c.path]
		if w := n.ask("POST", c.path, header, body); w.Code != c.want {
			t.Errorf("%s: status %d, want %d: %s", name, w.Code, c.want, w.Body)
		}
	}
}

// TestRulesNameCertificates checks that only the mapped name has the permissions, and that a client without a mapped
// name is rejected.
func TestRulesNameCertificates(t *testing.T) {
	ours, files, later := testca.Authority(t, "ours"), t.TempDir(), time.Now().Add(time.Hour)
	s := Security{CertFile: filepath.Join(files, "node.pem"), KeyFile: filepath.Join(files, "node.key"), ClientCAFile: filepath.Join(files, "ours.pem")}
	ours.Issue(t, pkix.Name{}, later).Write(t, s.CertFile, s.KeyFile)
	ours.Write(t, s.ClientCAFile, "")
	n := &testNode{t: t, dir: t.TempDir(), options: Options{Security: s, Config: map[string]string{
		"ssl.principal.mapping.rules": "RULE:CN=(.*),O=Shop/$1/L", "chronik.security": "enforcing", "super.users": "User:root",
	}}}
	n.start()
	const closed = -1
	for who, want := range map[[2]string]int16{
		{"Root", "Shop"}: 0, {"alice", "Shop"}: kerr.ClusterAuthorizationFailed.Code, {"root", "Other"}: closed, {"@local", "Shop"}: closed,
	} {
		shown := ours.Issue(t, pkix.Name{CommonName: who[0], Organization: who[1:]}, later).TLS()
		client, err := kgo.NewClient(kgo.SeedBrokers(n.addr), kgo.DialTLSConfig(&tls.Config{RootCAs: ours.Pool(), Certificates: []tls.Certificate{shown}}))
		if err != nil {
			t.Fatal(err)
		}
		got := int16(closed)
		if resp, err := kmsg.NewPtrDescribeClientQuotasRequest().RequestWith(t.Context(), client.SeedBrokers()[0]); err == nil {
			got = resp.ErrorCode
		}
		client.Close()
		if got != want {
			t.Errorf("%v: %d, want %d", who, got, want)
		}
	}
}

// TestOperatorsInATenant checks that cluster operations are unavailable inside a tenant. Operators run them from the
// default tenant, also for a tenant's partitions.
func TestOperatorsInATenant(t *testing.T) {
	n := startNode(t, nil)
	n.addUser("boss", "right")
	acme := n.addTenant("acme", nil)
	acme.createTopic("there", 2)
	operator := n.login("acme/@boss")
	for _, r := range n.ranges() {
		if !kafka.AboutTheCluster()[r.Key] {
			continue
		}
		if resp := operator.ask(plausible(acme, r.Key, r.Max), r.Max); !refuses(resp) {
			t.Errorf("%s is done: %+v", kmsg.NameForKey(r.Key), resp)
		}
	}
	for path, want := range map[string]int{"/metrics": http.StatusForbidden, "/v1/tenants": http.StatusForbidden, "/v1/topics": http.StatusOK} {
		req, w := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil), httptest.NewRecorder()
		req.SetBasicAuth("acme/@boss", "right")
		n.b.web.ServeHTTP(w, req)
		if w.Code != want {
			t.Errorf("%s: status %d, want %d", path, w.Code, want)
		}
	}
	elect := kmsg.NewPtrElectLeadersRequest()
	elect.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "acme/there", Partitions: []int32{1}}}
	if got := n.raw().ask(elect, 2).(*kmsg.ElectLeadersResponse).Topics[0].Partitions[0]; got.ErrorCode != kerr.ElectionNotNeeded.Code {
		t.Errorf("an election from the default tenant: %+v", got)
	}
	move := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	move.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "acme/there", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{1}}}}}
	if resp := n.raw().ask(move, 1); len(errorsIn(resp)) > 0 {
		t.Errorf("a move from the default tenant: %+v", resp)
	}
}
