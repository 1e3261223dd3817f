package mirror

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/chronik-stream/chronik/raftmeta"
)

// remote is a client of a source.
type remote struct {
	*kgo.Client
	digest  string        // of the source's files when it connected
	starved *atomic.Bool  // the budget has denied it a connection
	dials   *dialFailures // nil without a client
}

// dialFailures has the last error of each address that the client cannot connect to.
type dialFailures struct {
	mu sync.Mutex
	of map[string]error
}

// maxDialFailures bounds what a source's metadata can make a node remember.
const maxDialFailures = 3

func (d *dialFailures) note(address string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.of, address)
	if err != nil && len(d.of) < maxDialFailures {
		d.of[address] = err
	}
}

// explain adds the addresses that cannot be reached to an error, which may be nil. A request that has waited for one of them
// often ends with a bare timeout, or only lacks some partitions.
func (r remote) explain(err error) error {
	if err == nil || r.dials == nil {
		return err
	}
	r.dials.mu.Lock()
	defer r.dials.mu.Unlock()
	for _, address := range slices.Sorted(maps.Keys(r.dials.of)) {
		err = fmt.Errorf("%w; this node cannot reach the source's broker at %s (%v)", err, address, r.dials.of[address])
	}
	if len(r.dials.of) > 0 {
		err = fmt.Errorf("%w. If that broker is up, check the source's advertised.listeners", err)
	}
	return err
}

// connect returns a client that has authenticated. The client stops working when life ends.
func (s *source) connect(life context.Context, n *Node, tenant string) (_ remote, failure error) {
	for _, mechanism := range s.mechanisms {
		starved := new(atomic.Bool)
		dials := &dialFailures{of: map[string]error{}}
		client, err := s.try(life, mechanism, s.dialer(n, tenant, starved, dials))
		if err == nil {
			return remote{client, s.digest, starved, dials}, nil
		}
		if failure == nil || !errors.Is(err, kerr.UnsupportedSaslMechanism) {
			failure = err
		}
		if stateOf(err) != Authentication {
			break
		}
	}
	if len(s.mechanisms) > 1 && stateOf(failure) == Authentication {
		failure = fmt.Errorf("%w; only SCRAM is tried, unless sasl-mechanism is PLAIN", failure)
	}
	return remote{}, failure
}

var errStarved = errors.New("no connection is left in the budget mirror_connections; raise this node's limit on open files")

// dialer counts each connection, so that sources cannot take all descriptors, and all its traffic against the rate limit.
func (s *source) dialer(n *Node, tenant string, starved *atomic.Bool, dials *dialFailures) kgo.Opt {
	plain := &net.Dialer{Timeout: requestWait / 2}
	dial := plain.DialContext
	if s.tls != nil {
		dial = (&tls.Dialer{NetDialer: plain, Config: s.tls}).DialContext
	}
	return kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		held, err := n.o.Connections.Reserve(tenant, 1)
		if err != nil {
			starved.Store(true)
			return nil, stop(Paused, fmt.Errorf("%w: %w", errStarved, err))
		}
		conn, err := dial(ctx, network, address)
		if ctx.Err() == nil {
			dials.note(address, err)
		}
		if err != nil {
			held.Release()
			return nil, err
		}
		return countedConn{conn, n, sync.OnceFunc(held.Release)}, nil
	})
}

type countedConn struct {
	net.Conn
	node    *Node
	release func()
}

func (c countedConn) Read(p []byte) (int, error)  { return c.count(c.Conn.Read(p)) }
func (c countedConn) Write(p []byte) (int, error) { return c.count(c.Conn.Write(p)) }

func (c countedConn) count(bytes int, err error) (int, error) {
	c.node.rate.Take(int64(bytes), c.node.maxRate(), c.node.o.Now())
	return bytes, err
}

func (c countedConn) Close() error {
	c.release()
	return c.Conn.Close()
}

func (s *source) try(life context.Context, mechanism sasl.Mechanism, dialer kgo.Opt) (*kgo.Client, error) {
	options := append([]kgo.Opt{kgo.WithContext(life), dialer}, s.options...)
	if mechanism != nil {
		options = append(options, kgo.SASL(mechanism))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return nil, stop(SourceFile, err)
	}
	_, err = remote{Client: client}.describe(life, []string{})
	if err == nil {
		return client, nil
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("the source did not respond within %v; check bootstrap-server", requestWait)
	}
	client.Close()
	if _, closed := errors.AsType[*kgo.ErrFirstReadEOF](err); closed {
		err = fmt.Errorf("%w; if the source requires TLS or SASL, set tls-ca or user in its file", err)
	}
	return nil, err
}

// commands is the budget tenant for the connections of commands, which therefore work when mirrors are at their limit.
const commands = "(operators)"

// open connects to a source for one command. The client stops working when the node shuts down.
func (n *Node) open(name string) (remote, error) {
	s, err := loadSource(n.o.Sources, name)
	if err != nil {
		return remote{}, reject("%v", err)
	}
	r, err := s.connect(n.life, n, commands)
	if err != nil {
		return r, reject("cannot connect to source %s: %v", name, err)
	}
	return r, nil
}

// timed gives each request the timeout requestWait.
type timed struct{ kmsg.Requestor }

// Request implements kmsg.Requestor.
func (t timed) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, requestWait)
	defer cancel()
	return t.Requestor.Request(ctx, req)
}

// catalog is the source's metadata.
type catalog struct {
	clusterID string
	topics    map[string]kmsg.MetadataResponseTopic
}

// describe requests the metadata of some topics, or with nil of all. It never creates a topic.
func (r remote) describe(ctx context.Context, names []string) (catalog, error) {
	req := kmsg.NewPtrMetadataRequest()
	if names != nil {
		req.Topics = make([]kmsg.MetadataRequestTopic, len(names))
	}
	for i := range names {
		req.Topics[i].Topic = &names[i]
	}
	resp, err := req.RequestWith(ctx, timed{r})
	if err != nil {
		return catalog{}, err
	}
	c := catalog{text(resp.ClusterID), map[string]kmsg.MetadataResponseTopic{}}
	for _, t := range resp.Topics {
		c.topics[text(t.Topic)] = t
	}
	return c, nil
}

// checkOrigin fails unless the source shows the topic that t was copied from.
func (c catalog) checkOrigin(t *raftmeta.Topic) error {
	found, listed := c.topics[t.Name]
	switch s, err := storedIn(t), kerr.ErrorForCode(found.ErrorCode); {
	case s.err != nil:
		return stop(Paused, s.err)
	case c.clusterID != s.clusterID:
		return stop(SourceGone, fmt.Errorf("the source's address leads to cluster %s, but the topic was copied from cluster %s",
			c.clusterID, s.clusterID))
	case !listed || errors.Is(err, kerr.UnknownTopicOrPartition):
		return stop(SourceGone, errors.New("the topic was deleted at the source"))
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return stop(Permission, errors.New("the source's user needs the permission Describe on the topic"))
	case err == nil && found.TopicID != s.topicID:
		return stop(SourceGone, errors.New("the topic was deleted at the source and created again"))
	default:
		return err
	}
}

// partitions returns how many a topic has.
func (c catalog) partitions(name string) int { return len(c.topics[name].Partitions) }

func namesOf(topics []*raftmeta.Topic) []string {
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = t.Name
	}
	return names
}

func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
