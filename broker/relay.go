package broker

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strconv"

	"github.com/chronik-stream/chronik/internal/endpoint"
	"github.com/chronik-stream/chronik/internal/localsocket"
)

// relaying lets the clients of the local socket reach the other brokers, until ctx ends.
func (b *Broker) relaying(ctx context.Context, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodConnect {
			localsocket.Relay(ctx, w, r.Host, b.dialBroker)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// dialBroker connects to the broker that advertises a Kafka address. It returns nil for this one.
func (b *Broker) dialBroker(ctx context.Context, address string) (net.Conn, error) {
	if address == b.kafkaAddress() {
		return nil, nil
	}
	err := fmt.Errorf("no broker of the cluster advertises %s", address)
	for other := range b.meta.Image().Brokers() { // a broker that is gone may have had the same address
		if net.JoinHostPort(other.KafkaHost, strconv.Itoa(int(other.KafkaPort))) != address {
			continue
		}
		var conn net.Conn
		if conn, err = b.cluster.Peers().DialRelay(ctx, other.PeerAddress); err == nil {
			return conn, nil
		}
		err = fmt.Errorf("broker %d is down or runs an earlier release; use a Kafka address instead: %w", other.ID, err)
	}
	return nil, err
}

// kafkaAddress is what this node advertises for its main listener.
func (b *Broker) kafkaAddress() string {
	return net.JoinHostPort(b.ports[0].host, strconv.Itoa(int(b.ports[0].port)))
}

// httpAddress is where the HTTP port listens, or empty.
func (b *Broker) httpAddress() string {
	if b.options.HTTP == nil {
		return ""
	}
	return b.options.HTTP.Addr().String()
}

// linkingKafka tells clients of /readyz where the Kafka port is.
func (b *Broker) linkingKafka(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" && b.isOpen() {
			cluster := endpoint.Fingerprint(b.meta.Image().ClusterID().String())
			w.Header().Set(endpoint.Header, endpoint.Link{Cluster: cluster, Address: b.kafkaAddress()}.String())
		}
		next.ServeHTTP(w, r)
	})
}
