package plan

import (
	"cmp"
	"strconv"
	"strings"
)

// The types of listeners.
const (
	Internal     = "internal"
	NodePort     = "nodePort"
	LoadBalancer = "loadBalancer"
)

// Listener is an additional port for Kafka clients.
type Listener struct {
	Type           string
	Port           int32
	Host           string // with {node} for the ordinal; may be empty
	AdvertisedPort int32  // may be 0
}

// Endpoint is what Kubernetes has assigned to a node's listener so far.
type Endpoint struct {
	PodName  string // in the DNS
	HostIP   string
	NodePort int32
	Ingress  string
}

// Static reports whether the addresses follow from the spec alone.
func (l Listener) Static() bool {
	return l.Type == Internal || l.Type == LoadBalancer && l.Host != ""
}

// Address returns a node's advertised address, if it is known yet.
func (l Listener) Address(node int, e Endpoint) (host string, port int32, known bool) {
	host, port = strings.ReplaceAll(l.Host, "{node}", strconv.Itoa(node)), cmp.Or(l.AdvertisedPort, l.Port)
	switch l.Type {
	case Internal:
		host = cmp.Or(host, e.PodName)
	case LoadBalancer:
		host = cmp.Or(host, e.Ingress)
	case NodePort:
		host = cmp.Or(host, e.HostIP)
		if !seeded(nodePortNotAdvertised) {
			port = e.NodePort
		}
	}
	return host, port, host != "" && port != 0
}
