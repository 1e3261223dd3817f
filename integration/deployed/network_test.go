//go:build deployed

package deployed

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
)

// The hosts are on the lab's bridge. The pods of host N are in 10.79.N.0/24, and load balancers in 10.80.0.0/24.
const (
	serviceRange = "10.78.0.0/24"
	publicDomain = "kafka.example.org" // SERVICE.kafka.example.org is the load balancer of a Service
)

// network simulates the cluster's DNS and for a cloud's load balancers. A load balancer is an IP address that is routed
// to a host with a pod of the Service; kube-proxy does the rest.
type network struct {
	api *api

	mu        sync.Mutex // guards the fields below
	services  map[string]service
	slices    map[string]endpointSlice
	balancers map[string]string // IP addresses, by the Service's namespace and name
}

type service struct {
	Metadata metadata
	Spec     struct{ Type, ClusterIP string }
	Status   struct {
		LoadBalancer struct{ Ingress []struct{ IP string } }
	}
}

type endpointSlice struct {
	Metadata  metadata
	Endpoints []struct {
		Addresses          []string
		Hostname, NodeName string
		Conditions         struct{ Ready bool }
	}
}

func (m metadata) key() string { return m.Name + "." + m.Namespace }

func (s endpointSlice) service() string {
	return s.Metadata.Labels["kubernetes.io/service-name"] + "." + s.Metadata.Namespace
}

func (k *kube) startNetwork(t *testing.T) {
	n := &network{
		api: k.api, services: map[string]service{}, slices: map[string]endpointSlice{}, balancers: map[string]string{},
	}
	// /etc/resolv.conf may be a link into /run, which is empty here.
	sh(t, `printf 'nameserver %s\nsearch %s.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n' $1 $2 >resolv.conf
		mkdir -p "$(dirname "$(readlink -m /etc/resolv.conf)")"; [ -e /etc/resolv.conf ] || touch /etc/resolv.conf
		mount --bind resolv.conf /etc/resolv.conf`, labIP, namespace)
	dns, err := net.ListenPacket("udp", labIP+":53")
	must(t, err)
	context.AfterFunc(t.Context(), func() { dns.Close() })
	k.work.Go(func() { serveDNS(dns, n.lookup) })
	follow(t, k, "/api/v1/services", n.serviceChanged)
	follow(t, k, "/apis/discovery.k8s.io/v1/endpointslices", n.sliceChanged)
}

func (n *network) serviceChanged(ctx context.Context, s service, deleted bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	key := s.Metadata.key()
	if deleted {
		delete(n.services, key)
		return nil
	}
	n.services[key] = s
	if s.Spec.Type != "LoadBalancer" || len(s.Status.LoadBalancer.Ingress) > 0 {
		return nil
	}
	if n.balancers[key] == "" {
		n.balancers[key] = fmt.Sprint("10.80.0.", len(n.balancers)+1)
	}
	if err := n.routeLocked(key); err != nil {
		return err
	}
	path := "/api/v1/namespaces/" + s.Metadata.Namespace + "/services/" + s.Metadata.Name + "/status"
	return n.api.write(ctx, http.MethodPatch, path, `{"status": {"loadBalancer": {"ingress": [{"ip": %q}]}}}`, n.balancers[key])
}

func (n *network) sliceChanged(_ context.Context, s endpointSlice, deleted bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.slices[s.Metadata.key()] = s
	if deleted {
		delete(n.slices, s.Metadata.key())
	}
	return n.routeLocked(s.service())
}

// routeLocked points the load balancer of a Service, if it has one, at a host with a ready pod.
func (n *network) routeLocked(service string) error {
	for _, slice := range n.slices {
		for _, e := range slice.Endpoints {
			if ip := n.balancers[service]; ip != "" && slice.service() == service && e.Conditions.Ready {
				var h host
				if _, err := fmt.Sscanf(e.NodeName, "host-%d", &h); err != nil {
					return err
				}
				_, err := try(`ip route replace $1 via $2`, ip, h.ip())
				return err
			}
		}
	}
	return nil
}

// lookup returns the addresses of a fully qualified name.
func (n *network) lookup(name string) (ips []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if service, ok := strings.CutSuffix(name, "."+publicDomain+"."); ok {
		return strings.Fields(n.balancers[service+"."+namespace])
	}
	name = strings.TrimSuffix(name, ".svc.cluster.local.")
	if s, ok := n.services[name]; ok && s.Spec.ClusterIP != "None" {
		return strings.Fields(s.Spec.ClusterIP)
	}
	for _, slice := range n.slices {
		for _, e := range slice.Endpoints {
			if e.Conditions.Ready && (name == slice.service() || name == e.Hostname+"."+slice.service()) {
				ips = append(ips, e.Addresses...)
			}
		}
	}
	return ips
}

// serveDNS answers until conn is closed.
func serveDNS(conn net.PacketConn, lookup func(name string) []string) {
	for packet := make([]byte, 1500); ; {
		n, from, err := conn.ReadFrom(packet)
		if err != nil {
			return
		}
		var m dnsmessage.Message
		if m.Unpack(packet[:n]) != nil || len(m.Questions) != 1 {
			continue
		}
		q := m.Questions[0]
		m.Response, m.Authoritative, m.Additionals, m.RCode = true, true, nil, dnsmessage.RCodeNameError
		for _, ip := range lookup(q.Name.String()) {
			m.RCode = dnsmessage.RCodeSuccess
			if q.Type == dnsmessage.TypeA {
				m.Answers = append(m.Answers, dnsmessage.Resource{
					Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: &dnsmessage.AResource{A: [4]byte(net.ParseIP(ip).To4())},
				})
			}
		}
		if answer, err := m.Pack(); err == nil {
			_, _ = conn.WriteTo(answer, from) // the client asks again
		}
	}
}
