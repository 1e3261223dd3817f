package controller

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/chronik-stream/chronik/deploy/operator/internal/admin"
	"github.com/chronik-stream/chronik/deploy/operator/internal/api"
	"github.com/chronik-stream/chronik/deploy/operator/internal/plan"
)

const (
	listenerLabel = "chronik.stream/listener"
	// copiedAnnotation lists the annotations of a Service that came from the spec. Others belong to its load balancer.
	copiedAnnotation = "chronik.stream/annotations"
	// hostAnnotation keeps the IP address of a pod's host while the pod is replaced, so that its certificate stays.
	hostAnnotation = "chronik.stream/host-ip"
)

// address is where the clients of a listener reach one node.
type address struct {
	listener      *api.Listener
	node          int
	host          string
	port          int32
	known, static bool
}

func (a address) String() string { return net.JoinHostPort(a.host, strconv.Itoa(int(a.port))) }

func planned(l *api.Listener) plan.Listener {
	return plan.Listener{Type: l.Type, Port: l.Port, Host: l.Host, AdvertisedPort: l.AdvertisedPort}
}

func listenerName(l *api.Listener) string { return strings.ToUpper(l.Name) }

func serviceName(c *api.ChronikCluster, l *api.Listener, node int) string {
	return fmt.Sprint(c.Name, "-", l.Name, "-", node)
}

func needsAdvertiseFile(c *api.ChronikCluster) bool {
	return slices.ContainsFunc(c.Spec.Listeners, func(l api.Listener) bool { return !planned(&l).Static() })
}

func listenerArguments(c *api.ChronikCluster) (args []string) {
	for _, l := range c.Spec.Listeners {
		arg := fmt.Sprintf("--listener=%s=0.0.0.0:%d auth=required", listenerName(&l), l.Port)
		switch {
		case !l.TLS:
			arg += " tls=off"
		case l.CertificateSecret != "":
			arg += fmt.Sprintf(" tls=required cert=/tls-%s/tls.crt key=/tls-%[1]s/tls.key", l.Name)
		default:
			arg += " tls=required"
		}
		if static := planned(&l); static.Static() {
			static.Host = strings.ReplaceAll(l.Host, "{node}", "$(POD_INDEX)")
			host, port, _ := static.Address(0, plan.Endpoint{PodName: "$(POD_NAME)." + serviceHost(c)})
			arg += fmt.Sprintf(" advertise=%s:%d", host, port)
		}
		args = append(args, arg)
	}
	if needsAdvertiseFile(c) {
		args = append(args, "--advertise-file=/advertise/$(POD_NAME)")
	}
	return args
}

// ensureListeners keeps one Service for each listener and node, because a Kafka client must reach the leader of a
// partition. The Services of new nodes come before their pods, and those of removed nodes go after them. It continues
// after a failure, and returns the first.
func (p *pass) ensureListeners(ctx context.Context) (failed error) {
	c, unwanted := p.c, maps.Clone(p.services)
	nodes := max(p.replicas(), p.want.Nodes)
	for node := range p.pods {
		nodes = max(nodes, node+1)
	}
	for i := range c.Spec.Listeners {
		for node := range nodes {
			l := &c.Spec.Listeners[i]
			delete(unwanted, serviceName(c, l, node))
			e, err := p.ensureService(ctx, l, node)
			a := address{listener: l, node: node, static: planned(l).Static()}
			a.host, a.port, a.known = planned(l).Address(node, e)
			p.addresses, failed = append(p.addresses, a), cmp.Or(failed, err)
		}
	}
	for _, service := range unwanted {
		if service.DeletionTimestamp == nil {
			if err := p.Delete(ctx, service, unchanged(service)); client.IgnoreNotFound(err) != nil {
				failed = cmp.Or(failed, fmt.Errorf("delete Service %s: %w", service.Name, err))
			}
		}
	}
	return failed
}

// ensureService returns the Service's endpoint even if it cannot be changed.
func (p *pass) ensureService(ctx context.Context, l *api.Listener, node int) (plan.Endpoint, error) {
	name, host := serviceName(p.c, l, node), podHost(p.c, node)
	service := p.services[name]
	if service == nil {
		service = &corev1.Service{}
		if err := p.load(ctx, clusterOwner(p.c), name, service); err != nil {
			return plan.Endpoint{PodName: host}, err
		}
	}
	err := p.save(ctx, clusterOwner(p.c), service, func() { p.expose(service, l, node) })
	return endpoint(service, host), err
}

func (p *pass) observeServices(ctx context.Context) error {
	var list corev1.ServiceList
	if err := p.listOf(ctx, p.c, &list); err != nil {
		return fmt.Errorf("list services: %w", err)
	}
	p.services = map[string]*corev1.Service{}
	for i := range list.Items {
		if s := &list.Items[i]; s.Labels[listenerLabel] != "" && clusterOwner(p.c).check(s) == nil {
			p.services[s.Name] = s
		}
	}
	return nil
}

func (p *pass) expose(service *corev1.Service, l *api.Listener, node int) {
	service.Labels = merged(service.Labels, map[string]string{listenerLabel: l.Name})
	annotations := merged(service.Annotations)
	for key := range strings.FieldsSeq(annotations[copiedAnnotation]) {
		delete(annotations, key)
	}
	for key, value := range l.Annotations {
		annotations[key] = strings.ReplaceAll(value, "{node}", strconv.Itoa(node))
	}
	annotations[copiedAnnotation] = strings.Join(slices.Sorted(maps.Keys(l.Annotations)), " ")
	if pod := p.pods[node]; l.Type == plan.NodePort && pod != nil && pod.Status.HostIP != "" {
		annotations[hostAnnotation] = pod.Status.HostIP
	}
	service.Annotations = annotations

	s, port := &service.Spec, servicePort("kafka", l.Port, l.Port)
	if len(s.Ports) > 0 && l.Type != plan.Internal {
		port.NodePort = s.Ports[0].NodePort
	}
	switch l.Type {
	case plan.Internal:
		s.Type, s.ExternalTrafficPolicy = corev1.ServiceTypeClusterIP, ""
	case plan.NodePort: // any host forwards, so the old address works until clients have the new one
		s.Type, s.ExternalTrafficPolicy = corev1.ServiceTypeNodePort, corev1.ServiceExternalTrafficPolicyCluster
	case plan.LoadBalancer: // keeps the client's address, for ACLs, quotas and the login rate limiter
		s.Type, s.ExternalTrafficPolicy = corev1.ServiceTypeLoadBalancer, corev1.ServiceExternalTrafficPolicyLocal
		if l.AdvertisedPort != 0 {
			port.Port = l.AdvertisedPort
		}
	}
	s.Ports, s.LoadBalancerSourceRanges, s.PublishNotReadyAddresses = []corev1.ServicePort{port}, l.SourceRanges, true
	s.Selector = merged(selector(p.c.Name), map[string]string{appsv1.StatefulSetPodNameLabel: podName(p.c, node)})
}

func endpoint(service *corev1.Service, podHost string) plan.Endpoint {
	e := plan.Endpoint{
		PodName: podHost, HostIP: service.Annotations[hostAnnotation], NodePort: service.Spec.Ports[0].NodePort,
	}
	if ingress := service.Status.LoadBalancer.Ingress; len(ingress) > 0 {
		e.Ingress = cmp.Or(ingress[0].Hostname, ingress[0].IP)
	}
	return e
}

// awaitListeners fails until each node advertises its addresses and has a certificate for them. The kubelet takes a
// minute or so to update the files of both.
func (p *pass) awaitListeners(ctx context.Context) error {
	for _, a := range p.addresses {
		pod, b := p.pods[a.node], p.observed.Broker(a.node)
		if !a.known {
			return pending("Service " + serviceName(p.c, a.listener, a.node) + " to get an address")
		}
		if pod == nil || b == nil {
			continue
		}
		for _, registered := range p.state.Brokers {
			if registered.ID == b.ID && !a.static && registered.Listeners[listenerName(a.listener)] != a.String() {
				return pending(fmt.Sprintf("pod %s to advertise %s", pod.Name, a))
			}
		}
		if a.listener.TLS && a.listener.CertificateSecret == "" {
			shown, err := admin.Handshake(ctx, pod.Status.PodIP, p.tls)
			if err != nil || shown.PeerCertificates[0].VerifyHostname(a.host) != nil {
				return pending("pod " + pod.Name + " to load the certificate for " + a.host)
			}
		}
	}
	return nil
}
