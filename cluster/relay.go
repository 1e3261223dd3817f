package cluster

import (
	"context"
	"net"
)

// relayedConn is a connection that another node has relayed from its local socket.
type relayedConn struct{ net.Conn }

// IsRelayed reports whether a connection came from Relayed.
func IsRelayed(conn net.Conn) bool {
	_, ok := conn.(relayedConn)
	return ok
}

// Relayed returns the connections that other nodes relay from their local sockets. They speak Kafka's client protocol
// with an administrator's permissions, which every member of the cluster has anyway.
func (p *Peers) Relayed() net.Listener { return p.relayed }

// DialRelay opens such a connection to the node whose peer port is at address.
func (p *Peers) DialRelay(ctx context.Context, address string) (net.Conn, error) {
	conn, _, err := p.dial(ctx, kindRelay, address, identity{})
	return conn, err
}
