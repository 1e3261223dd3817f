package client

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/internal/service/apitypes"
)

// HTTPFlags are the Flags that concern the HTTP port.
type HTTPFlags struct {
	HTTP string `name:"http" default:"http://127.0.0.1:6092" type:"node-url" help:"HTTP address of a node. One of the two addresses is enough: the other is discovered." placeholder:"URL"`

	client      *http.Client                            `kong:"-"`
	credentials func() (user, password string, _ error) `kong:"-"` // nil for anonymous requests
	Now         time.Time                               `kong:"-"` // what "now" means in searches; zero is the node's clock
	unreachable error                                   `kong:"-"` // set if HTTP is not the address of the selected cluster
}

// useHTTP sets up requests as the flags say. With TLS flags they never go out in plaintext, whatever the URL says.
func (f *Flags) useHTTP(a *App) (err error) {
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment}
	if f.TLSCA != "" {
		transport.TLSClientConfig, err = f.tls()
		if err != nil {
			return err
		}
	}
	f.HTTP = f.secured(f.HTTP)
	f.client = &http.Client{Transport: transport, CheckRedirect: func(next *http.Request, earlier []*http.Request) error {
		if len(earlier) >= 10 || earlier[0].URL.Scheme == "https" && next.URL.Scheme != "https" {
			return http.ErrUseLastResponse
		}
		return nil
	}}
	user, err := f.name()
	if user != "" {
		f.credentials = func() (string, string, error) {
			password, err := f.password(a)
			return user, string(password), err
		}
	}
	return err
}

// secured changes a URL to HTTPS if the flags require TLS.
func (f *loginFlags) secured(url string) string {
	if _, rest, ok := strings.Cut(url, "://"); ok && f.TLSCA != "" {
		return "https://" + rest
	}
	return url
}

func (f *HTTPFlags) do(req *http.Request) (*http.Response, error) {
	if f.unreachable != nil {
		return nil, f.unreachable
	}
	if f.credentials != nil {
		user, password, err := f.credentials()
		if err != nil {
			return nil, err
		}
		req.SetBasicAuth(user, password)
	}
	if address, err := netip.ParseAddr(req.URL.Hostname()); err == nil && address.IsLoopback() || req.URL.Hostname() == "localhost" {
		req.Header.Set("Accept-Encoding", "identity") // gzip would cost more than the search
	}
	resp, err := cmp.Or(f.client, http.DefaultClient).Do(req)
	if err != nil {
		return nil, fmt.Errorf("%w\n%s", err, noHTTP)
	}
	return resp, nil
}

// maxHTTP bounds the size of an HTTP response.
const maxHTTP = 64 << 20

// noHTTP is the advice to print when no node responds.
const noHTTP = "Is a node running? Start it with `chronik serve`, or name another with --http"

// Get requests a path and decodes the JSON response.
func (f *HTTPFlags) Get(ctx context.Context, wait time.Duration, path string, into any) error {
	body, err := f.Read(ctx, wait, path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("%s did not respond like a Chronik node: %w", f.HTTP, err)
	}
	return nil
}

// Read requests a path and returns the raw response.
func (f *HTTPFlags) Read(ctx context.Context, wait time.Duration, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(f.HTTP, "/")+path, nil)
	if err != nil {
		return nil, err
	}
	resp, err := f.do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }() // the body has been read or is not needed
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxHTTP))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.HTTP, err)
	}
	if resp.StatusCode != http.StatusOK {
		var said struct{ Error string }
		_ = json.Unmarshal(body, &said) // the body may not come from a node
		err := fmt.Errorf("%s%s: %s: %s", f.HTTP, path, resp.Status, said.Error)
		if resp.StatusCode == http.StatusServiceUnavailable {
			return nil, unavailableError{err}
		}
		return nil, err
	}
	return body, nil
}

// unavailableError is the response of a node that is starting or stopping.
type unavailableError struct{ error }

// ClusterState is the response to GET /v1/cluster.
type ClusterState struct{ apitypes.Cluster }

func (f *HTTPFlags) Cluster(ctx context.Context, wait time.Duration) (state ClusterState, err error) {
	return state, f.Get(ctx, wait, "/v1/cluster", &state)
}

func (s *ClusterState) Broker(id int32) (b apitypes.Broker, ok bool) {
	for _, b := range s.Brokers {
		if b.ID == id {
			return b, true
		}
	}
	return b, false
}

func (s *ClusterState) Table() *Table {
	t := NewTable("BROKER", "STATE", "ADDRESS", "RACK", "LEADERS", "REPLICAS", "DRAINING")
	for _, b := range s.Brokers {
		name := fmt.Sprint(b.ID)
		if b.ID == s.Controller {
			name += "*"
		}
		draining := "no"
		if b.Draining {
			draining = "yes"
		}
		t.Add(name, b.State, fmt.Sprintf("%s:%d", b.Host, b.Port), b.Rack, b.Leaders, b.Replicas, draining)
	}
	return t
}
