// Package admin is the operator's client of a cluster. A Conn talks to one node at an IP address that the caller gives,
// and never follows an address from a response.
package admin

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The ports of a node.
const (
	KafkaPort  = 9092
	PeerPort   = 9093
	HTTPPort   = 6092
	GossipPort = 7946
)

const (
	dialTimeout    = 2 * time.Second
	requestTimeout = 30 * time.Second
	maxResponse    = 32 << 20
)

// Conn is a connection to one node.
type Conn struct {
	ip    string
	tls   *tls.Config
	kafka *kgo.Client
}

// Dial returns a Conn that connects on first use, and authenticates with the client certificate of config.
func Dial(ip string, config *tls.Config) (*Conn, error) {
	address := net.JoinHostPort(ip, strconv.Itoa(KafkaPort))
	dialer := &tls.Dialer{NetDialer: &net.Dialer{Timeout: dialTimeout}, Config: config}
	kafka, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ClientID("chronik-operator"), kgo.DisableClientMetrics(),
		kgo.Dialer(func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dialer.DialContext(ctx, "tcp", address)
		}))
	return &Conn{ip, config, kafka}, err
}

func (c *Conn) Close() { c.kafka.Close() }

func request[Response kmsg.Response](ctx context.Context, c *Conn, req kmsg.Request) (resp Response, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	untyped, err := c.kafka.SeedBrokers()[0].Request(ctx, req)
	if err != nil {
		return resp, fmt.Errorf("%s: %w", kmsg.NameForKey(req.Key()), err)
	}
	return untyped.(Response), nil
}

// failure turns the error code and message of a response into an error, or nil.
func failure(code int16, message *string) error {
	if code == 0 {
		return nil
	}
	return &Error{kerr.TypedErrorForCode(code), text(message)}
}

// Error is a broker's rejection of a request.
type Error struct {
	Code    *kerr.Error
	Message string
}

func (e *Error) Error() string {
	if e.Message == "" {
		return e.Code.Error()
	}
	return e.Code.Message + ": " + e.Message
}

func (e *Error) Unwrap() error { return e.Code }

func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// get requests a path of the HTTP port, decodes a JSON body unless into is nil, and returns the TLS state.
func get(
	ctx context.Context, ip string, config *tls.Config, path string, login *Login, into any,
) (*tls.ConnectionState, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	url := "https://" + net.JoinHostPort(ip, strconv.Itoa(HTTPPort)) + path
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	if login != nil {
		req.SetBasicAuth(login.User, login.Password)
	}
	transport := &http.Transport{TLSClientConfig: config, DisableKeepAlives: true} // no proxy, no redirects
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return nil, fmt.Errorf("GET %s: %w", path, err)
	}
	defer resp.Body.Close()
	switch {
	case into == nil:
		return resp.TLS, nil
	case resp.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("GET %s: status %d", path, resp.StatusCode)
	}
	return resp.TLS, json.NewDecoder(io.LimitReader(resp.Body, maxResponse)).Decode(into)
}

// Handshake returns the TLS state of a new connection to a node's HTTP port.
func Handshake(ctx context.Context, ip string, config *tls.Config) (*tls.ConnectionState, error) {
	return get(ctx, ip, config, "/healthz", nil, nil)
}
