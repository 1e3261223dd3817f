package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	saslplain "github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// The addresses of a node on this machine with default flags.
const (
	DefaultKafka = "127.0.0.1:9092"
	defaultHTTP  = "http://127.0.0.1:6092"
)

// Flags are the flags of every command that talks to a running node.
type Flags struct {
	BootstrapServer []string `group:"global" short:"b" default:"127.0.0.1:9092" aliases:"bootstrap-servers,broker-list,brokers" help:"Kafka addresses of one or more nodes, or the path of admin.sock in a node's data directory, which needs no authentication." placeholder:"HOST:PORT"`
	HTTPFlags       `group:"global"`
	Profile         string        `group:"global" help:"Profile with the address and credentials of a cluster. Default: the current profile, unless an address is given." placeholder:"NAME"`
	Timeout         time.Duration `group:"global" default:"30s" help:"How long to wait for a response."`
	loginFlags      `group:"global"`
}

// Connect returns a client, or an error that explains why no node responds.
func (f *Flags) Connect(a *App, opts ...kgo.Opt) (*kgo.Client, error) {
	if path, ok := f.LocalSocket(); ok {
		if f.Tenant != "" {
			opts = append(opts, kgo.SASL(saslplain.Auth{User: f.Tenant + localUser, Pass: "any"}.AsMechanism()))
		}
		return f.reach(a, []string{path}, append(opts, kgo.SeedBrokers(socketSeed), kgo.ClientID("chronik-cli"), kgo.RetryTimeout(f.Timeout), dialSocket(path)))
	}
	seeds := make([]string, len(f.BootstrapServer))
	for i, server := range f.BootstrapServer {
		var err error
		seeds[i], err = cmdline.BareAddress("--bootstrap-server", server)
		if err != nil {
			return nil, err
		}
	}
	ways, err := f.loginFlags.options(a)
	if err != nil {
		return nil, err
	}
	opts = append([]kgo.Opt{
		kgo.SeedBrokers(seeds...), kgo.ClientID("chronik-cli"),
		kgo.WithHooks(&a.Cause), kgo.RetryTimeout(f.Timeout), kgo.DialTimeout(min(f.Timeout, 5*time.Second)),
		kgo.AlwaysRetryEOF(), // a proxy such as Docker's accepts and closes connections for a stopped node; reach detects failed logins
	}, opts...)
	for i, way := range ways {
		client, err := f.reach(a, seeds, append(opts[:len(opts):len(opts)], way...))
		if err == nil || i == len(ways)-1 || !errors.Is(err, kerr.SaslAuthenticationFailed) {
			return client, err
		}
	}
	return nil, err
}

// reach creates a client and checks that a node responds.
func (f *Flags) reach(a *App, seeds []string, opts []kgo.Opt) (*kgo.Client, error) {
	client, err := kgo.NewClient(opts...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(a.Ctx, f.Timeout)
	defer cancel()
	retrying, stop := context.WithTimeout(ctx, 5*time.Second)
	defer stop()
	err = client.Ping(ctx)
	for hungUp(err) && deadline.Sleep(retrying, PollPause) == nil {
		again := client.Ping(ctx)
		if end, _ := ctx.Deadline(); again == nil || time.Now().Before(end) { // an attempt that timed out gives no information about the node
			err = again
		}
	}
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() != nil {
		err = fmt.Errorf("no Kafka response within %v; check that this is the Kafka port", f.Timeout)
	}
	switch {
	case err == nil:
		return client, nil
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		err = f.explainLogin(err)
	case isTLSFailure(err):
		err = fmt.Errorf("the TLS handshake with %v failed: %w\nCheck --tls-ca and --tls-cert, and the names and dates in "+
			"the node's certificate", seeds, err)
	case hungUp(err) && f.InTenant():
		err = fmt.Errorf("%v accepts connections and closes them: %w\nThe tenant may be suspended or at its limit of "+
			"connections; `chronik tenant list` shows that to an operator", seeds, f.explainLogin(err))
	case hungUp(err):
		err = fmt.Errorf("%v takes connections and closes them: %w\nThe node may be partitioned from the cluster, or at a limit of connections. Try another with --bootstrap-server, or run `chronik status`", seeds, f.explainLogin(err))
	default:
		err = fmt.Errorf("no node answers at %v: %w\nIs one running? Start it with `chronik serve`, or name another with --bootstrap-server", seeds, err)
	}
	client.Close()
	return nil, err
}

// isTLSFailure reports whether one side rejected the other's certificate, or the node does not use TLS.
func isTLSFailure(err error) bool {
	op, _ := errors.AsType[*net.OpError](err)
	return errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, new(tls.RecordHeaderError)) ||
		op != nil && op.Op == "remote error" // an alert
}

// hungUp reports whether the peer accepted the connection and then closed it. A node does that for a few seconds while
// it does not know the leader.
func hungUp(err error) bool { return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, io.EOF) }

// Admin calls do with an admin client.
func (f *Flags) Admin(a *App, do func(context.Context, *kadm.Client) error) error {
	return f.InTime(a, func(ctx context.Context, client *kgo.Client) error { return do(ctx, kadm.NewClient(client)) })
}

// InTime calls do with a new client and a context that ends after --timeout.
func (f *Flags) InTime(a *App, do func(context.Context, *kgo.Client) error) error {
	return f.OnCluster(a, func(ctx context.Context, client *kgo.Client) error {
		ctx, cancel := context.WithTimeout(ctx, f.Timeout)
		defer cancel()
		return do(ctx, client)
	})
}

// Metadata requests current metadata from a broker, with or without topics. kadm may return a cached response.
func Metadata(ctx context.Context, client *kgo.Client, topics bool) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	if !topics {
		req.Topics = []kmsg.MetadataRequestTopic{}
	}
	return req.RequestWith(ctx, client)
}

// Detailed adds the server's error message to an error code.
func Detailed(err error, message string) error {
	if err == nil || message == "" {
		return err
	}
	if errors.Is(err, kerr.UnknownTopicOrPartition) && strings.HasPrefix(message, "this server does not host") { // Kafka's words
		message = "the topic or partition does not exist"
	}
	return detailedError{err, message}
}

type detailedError struct {
	code    error
	message string
}

func (e detailedError) Error() string { return e.message }
func (e detailedError) Unwrap() error { return e.code }

// TopicError names the topic of an error.
func TopicError(topic string, err error) error {
	return IfMissing(topic, fmt.Errorf("topic %s: %w", topic, err))
}

// IfMissing says in plain words that a topic does not exist, and returns other errors as they are.
func IfMissing(topic string, err error) error {
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return missingTopic(topic)
	}
	return err
}

// missingTopic is the error for the name of a topic that does not exist.
type missingTopic string

func (name missingTopic) Error() string {
	return fmt.Sprintf("topic %s does not exist; `chronik topic list` shows the topics", string(name))
}

func (missingTopic) Unwrap() error { return kerr.UnknownTopicOrPartition }

// PollPause is the interval between progress checks.
const PollPause = 300 * time.Millisecond

// IsUnreachable reports whether a request failed because a node is down, starting or stopping.
func IsUnreachable(err error) bool {
	return errors.As(err, new(net.Error)) || hungUp(err) || errors.As(err, new(unavailableError)) || kerr.IsRetriable(err)
}

// OnCluster calls do with a client that can address single brokers.
func (f *Flags) OnCluster(a *App, do func(context.Context, *kgo.Client) error) error {
	client, err := f.Connect(a)
	if err != nil {
		return err
	}
	defer client.Close()
	return do(a.Ctx, client)
}

// Ask sends a request to the controller, or to any broker while the controller is unknown. Every broker forwards such
// requests.
func (f *Flags) Ask(ctx context.Context, client *kgo.Client, req kmsg.Request) (kmsg.Response, int32, error) {
	ctx, cancel := context.WithTimeout(ctx, f.Timeout)
	defer cancel()
	meta, err := Metadata(ctx, client, false)
	if err != nil {
		return nil, -1, err
	}
	to := meta.ControllerID
	if to < 0 && len(meta.Brokers) > 0 {
		to = meta.Brokers[0].NodeID
	}
	resp, err := client.Broker(int(to)).RetriableRequest(ctx, req)
	return resp, meta.ControllerID, err
}

// StringOf returns the value of a nullable string, or "".
func StringOf(message *string) string {
	if message == nil {
		return ""
	}
	return *message
}
