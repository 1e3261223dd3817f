// Package endpoint lets the Kafka port and the HTTP port of a node advertise each other, so that one address is enough
// to reach both, and so that the client can check that two addresses belong to one cluster.
package endpoint

import (
	"crypto/sha256"
	"encoding/hex"
	"net"
	"strings"
)

const (
	// Tag is the tagged field of a DescribeCluster response that holds the Link to the HTTP port.
	Tag = 10_000
	// Header is the header of a response from /readyz that holds the Link to the Kafka port.
	Header = "Chronik-Kafka-Endpoint"
)

// Link gives the address of a node's other port.
type Link struct {
	Cluster string // see Fingerprint
	Address string // that the port listens on; empty if the node has no such port
}

// Fingerprint identifies a cluster without revealing its id, which tenants and anonymous clients do not get.
func Fingerprint(clusterID string) string {
	sum := sha256.Sum256([]byte(clusterID))
	return hex.EncodeToString(sum[:8])
}

func (l Link) String() string { return l.Cluster + " " + l.Address }

// Parse reads what String wrote. An empty text gives the zero Link.
func Parse(text string) Link {
	cluster, address, _ := strings.Cut(text, " ")
	return Link{cluster, address}
}

// From returns the addresses at which a client that reached the node at host may find the linked port, best first. The
// name that the client used comes first, because the node's certificate is valid for it.
func (l Link) From(host string) []string {
	own, port, err := net.SplitHostPort(l.Address)
	if err != nil {
		return nil
	}
	addresses := []string{net.JoinHostPort(host, port)}
	if ip := net.ParseIP(own); own != host && !ip.IsUnspecified() {
		addresses = append(addresses, l.Address)
	}
	return addresses
}
