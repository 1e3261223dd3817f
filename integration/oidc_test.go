package integration

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testca"
)

// TestOpenIDProvider authenticates on both ports with tokens of npm's oidc-provider, through a key rotation and an
// outage. The subject has a slash in it.
func TestOpenIDProvider(t *testing.T) {
	if isReference() {
		t.Skip("the reference has no HTTP port")
	}
	p := newProvider(t)
	stop := p.start("first")
	b := &broker{dir: t.TempDir()}
	for _, setting := range []string{
		"sasl.oauthbearer.jwks.endpoint.url=https://" + p.address + "/jwks",
		"sasl.oauthbearer.expected.issuer=https://" + p.address, "sasl.oauthbearer.expected.audience=urn:chronik",
		"chronik.security=enforcing", "super.users=User:shop/billing",
	} {
		b.args = append(b.args, "--set", setting)
	}
	t.Setenv("SSL_CERT_FILE", filepath.Join(p.dir, "ca.pem"))
	t.Cleanup(func() { b.end(t) })
	b.start(t)
	expect := func(what, token string, want int) {
		t.Helper()
		if got := statusOf(t, p.client, "http://"+b.http+"/v1/cluster", "Bearer "+token); got != want {
			t.Errorf("%s: HTTP status %d, want %d", what, got, want)
		}
		client, err := kgo.NewClient(kgo.SeedBrokers(b.kafka), kgo.SASL(oauth.Auth{Token: token}.AsMechanism()))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		err = client.Ping(t.Context())
		if (err == nil) != (want == 200) || errors.Is(err, kerr.SaslAuthenticationFailed) != (want == 401) {
			t.Errorf("%s: OAUTHBEARER: %v", what, err)
		}
	}
	first := p.token("urn:chronik")
	expect("a token", first, 200)
	expect("a token for another service", p.token("urn:mail"), 401)

	stop()
	stop = p.start("second", "first")
	second := p.token("urn:chronik")
	stop()
	expect("a new key during an outage", second, 503)
	expect("a known key during an outage", first, 200)

	p.start("second", "first")
	if !eventually(t.Context(), readyDeadline, func() bool { return strings.Contains(b.logTail(), "readable again") }) {
		t.Fatal("the node has not noticed the end of the outage")
	}
	expect("the new key", second, 200)
	expect("the old key", first, 200)
}

// provider runs the OpenID provider in clients/node/provider.js.
type provider struct {
	t            *testing.T
	dir, address string
	client       *http.Client
}

func newProvider(t *testing.T) *provider {
	address, err := fleet.FreeAddress("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	p, ca := &provider{t: t, dir: t.TempDir(), address: address}, testca.Authority(t, "provider")
	ca.Write(t, filepath.Join(p.dir, "ca.pem"), "")
	ca.Node(t).Write(t, filepath.Join(p.dir, "web.pem"), filepath.Join(p.dir, "web.key"))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Pool()}, DisableKeepAlives: true}
	p.client = &http.Client{Transport: transport, Timeout: time.Minute}
	return p
}

// start publishes the keys. The first one signs the tokens.
func (p *provider) start(keys ...string) (stop func()) {
	p.t.Helper()
	script := filepath.Join(repoRoot, "integration", "clients", "node", "provider.js")
	args := []string{script, p.address, filepath.Join(p.dir, "web.pem"), filepath.Join(p.dir, "web.key")}
	cmd := exec.CommandContext(p.t.Context(), "node", append(args, keys...)...)
	cmd.Env = append(os.Environ(), "NODE_PATH="+filepath.Join(cacheDir, "node", "node_modules"))
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.StdoutPipe()
	if err := errors.Join(err, cmd.Start()); err != nil {
		p.t.Fatal(err)
	}
	stop = sync.OnceFunc(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	p.t.Cleanup(stop)
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if lines.Text() == "ready" {
			return stop
		}
	}
	stop()
	p.t.Fatalf("the provider did not start; has integration/setup.sh run?\n%s", &stderr)
	return nil
}

// token asks for an access token with the client credentials grant.
func (p *provider) token(audience string) string {
	p.t.Helper()
	resp, err := p.client.PostForm("https://"+p.address+"/token", url.Values{
		"grant_type": {"client_credentials"}, "client_id": {"shop/billing"}, "client_secret": {"secret"},
		"resource": {audience},
	})
	if err != nil {
		p.t.Fatal(err)
	}
	defer resp.Body.Close()
	var answer map[string]any
	err = json.NewDecoder(resp.Body).Decode(&answer)
	token, ok := answer["access_token"].(string)
	if !ok {
		p.t.Fatalf("the provider responded with %v, %v", answer, err)
	}
	return token
}
