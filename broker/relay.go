package broker

import (
	"context"
	"fmt"
	"net"
	"strconv"
)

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
		conn, err = b.cluster.Peers().DialRelay(ctx, other.PeerAddress)
		if err == nil {
			return conn, nil
		}
		err = fmt.Errorf("broker %d is down; use a Kafka address instead: %w", other.ID, err)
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
