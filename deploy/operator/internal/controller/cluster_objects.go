package controller

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/chronik-stream/chronik/deploy/operator/internal/admin"
	"github.com/chronik-stream/chronik/deploy/operator/internal/plan"
)

const adminUser = "admin"

// saveSecret is like save for an edit that can fail.
func (k *kube) saveSecret(
	ctx context.Context, o owner, secret *corev1.Secret, edit func(map[string][]byte) error,
) error {
	data := map[string][]byte{}
	maps.Copy(data, secret.Data)
	if err := edit(data); err != nil {
		return err
	}
	return k.save(ctx, o, secret, func() { secret.Data = data })
}

func (p *pass) ensureSecrets(ctx context.Context) error {
	c := p.c
	var hosts []string
	for _, a := range p.addresses {
		if a.known && a.listener.TLS && a.listener.CertificateSecret == "" {
			hosts = append(hosts, a.host)
		}
	}
	secrets := []struct {
		owner  owner
		suffix string
		secret *corev1.Secret
		edit   func(map[string][]byte) error
	}{
		{dataOwner(c), "-ca", &p.ca, func(data map[string][]byte) error {
			return authority(data).fill(c, p.nodes.Data[gossipKey], p.now)
		}},
		{clusterOwner(c), "-nodes", &p.nodes, func(data map[string][]byte) error {
			return authority(p.ca.Data).renewNodes(data, c, hosts, p.now)
		}},
		{dataOwner(c), "-admin", &p.admin, func(data map[string][]byte) error {
			return authority(p.ca.Data).renewClient(data, c, adminUser, false, p.now)
		}},
	}
	for _, s := range secrets {
		if err := p.load(ctx, s.owner, c.Name+s.suffix, s.secret); err != nil {
			return err
		}
	}
	lostCA := len(p.ca.Data) == 0 && len(p.admin.Data)+len(p.nodes.Data) > 0
	for _, s := range secrets {
		if err := p.saveSecret(ctx, s.owner, s.secret, s.edit); err != nil {
			return err
		}
	}
	if lostCA {
		p.events.Eventf(c, nil, corev1.EventTypeWarning, "NewCA", "Observe",
			"Secret %s-ca was missing, so the cluster has new CAs. Clients must read their Secret again", c.Name)
	}
	return nil
}

func servicePort(name string, port, target int32) corev1.ServicePort {
	return corev1.ServicePort{
		Name: name, Protocol: corev1.ProtocolTCP, Port: port, TargetPort: intstr.FromInt32(target),
	}
}

// ensureNetwork keeps the headless Service, the NetworkPolicy and the disruption budget.
func (p *pass) ensureNetwork(ctx context.Context) error {
	c, o := p.c, clusterOwner(p.c)
	pods := metav1.LabelSelector{MatchLabels: selector(c.Name)}
	var service corev1.Service
	err := p.ensure(ctx, o, c.Name, &service, func() {
		s := &service.Spec
		s.ClusterIP, s.Selector = corev1.ClusterIPNone, selector(c.Name)
		s.PublishNotReadyAddresses = true // a node that is catching up, or waiting to stop, still serves
		s.Ports = []corev1.ServicePort{
			servicePort("kafka", admin.KafkaPort, admin.KafkaPort),
			servicePort("https", admin.HTTPPort, admin.HTTPPort),
		}
	})
	if err != nil {
		return err
	}
	var policy networkingv1.NetworkPolicy
	err = p.ensure(ctx, o, c.Name, &policy, func() {
		var open networkingv1.NetworkPolicyIngressRule
		for _, port := range containerPorts(c) {
			if port.ContainerPort != admin.PeerPort {
				open.Ports = append(open.Ports,
					networkingv1.NetworkPolicyPort{
						Protocol: new(corev1.ProtocolTCP), Port: new(intstr.FromInt32(port.ContainerPort)),
					})
			}
		}
		policy.Spec = networkingv1.NetworkPolicySpec{
			PodSelector: pods, PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress},
			Ingress: []networkingv1.NetworkPolicyIngressRule{
				open, {From: []networkingv1.NetworkPolicyPeer{{PodSelector: &pods}}},
			},
		}
	})
	if err != nil {
		return err
	}
	var budget policyv1.PodDisruptionBudget
	return p.ensure(ctx, o, c.Name, &budget, func() {
		budget.Spec = policyv1.PodDisruptionBudgetSpec{
			Selector: &pods, MaxUnavailable: new(intstr.FromInt32(1)),
			UnhealthyPodEvictionPolicy: new(policyv1.IfHealthyBudget), // a pod that is not ready may have the only copy
		}
	})
}

// ensureConfigMap keeps what pods read at their start or while they run, and so changes without a restart.
func (p *pass) ensureConfigMap(ctx context.Context) error {
	if p.observed.StartsOver() { // a pod that has yet to stop must not form a cluster by itself
		return nil
	}
	// Once the cluster exists, nodes on empty volumes must join it, never form or restore another.
	data := map[string]string{bootstrapVariable: "1"}
	if !p.observed.Formed {
		founders := plan.Wanted{Nodes: max(p.replicas(), p.want.Founders()), Restore: p.want.Restore}.Founders()
		data[bootstrapVariable] = strconv.Itoa(founders)
		maps.Copy(data, restoreVariables(p.c))
	}
	for _, a := range p.addresses {
		if a.known && !a.static {
			data[podName(p.c, a.node)] += fmt.Sprintf("%s=%s\n", listenerName(a.listener), a)
		}
	}
	var configMap corev1.ConfigMap
	return p.ensure(ctx, clusterOwner(p.c), p.c.Name, &configMap, func() { configMap.Data = data })
}

// ensureTemplate gives the StatefulSet the wanted pod template. That restarts nothing; the plan does.
func (p *pass) ensureTemplate(ctx context.Context) error {
	o := &p.observed
	p.template = podTemplate(p.c, max(p.replicas(), p.want.Nodes) > 1)
	hash := p.template.Annotations[templateAnnotation]
	restart := p.set.Spec.Template.Annotations[restartAnnotation]
	for i := range o.Pods {
		has := p.pods[o.Pods[i].Node].Annotations
		o.Pods[i].Outdated = has[templateAnnotation] != hash || restart != "" && has[restartAnnotation] != restart
	}
	if o.Set == nil || o.Set.Deleting {
		return nil
	}
	err := p.save(ctx, clusterOwner(p.c), &p.set, func() {
		if has := &p.set.Spec.Template; has.Annotations[templateAnnotation] != hash || edited(has, &p.template) {
			*has = *p.template.DeepCopy()
			if restart != "" {
				has.Annotations[restartAnnotation] = restart
			}
		}
	})
	o.Set.Stale = p.set.Status.ObservedGeneration != p.set.Generation
	return err
}

// edited reports whether a template was changed with kubectl. It compares only fields without defaults, which the API
// server leaves as they are.
func edited(has, wanted *corev1.PodTemplateSpec) bool {
	a, b := has.Spec.Containers[0], wanted.Spec.Containers[0]
	sameValue := func(x, y corev1.EnvVar) bool { return x.Name == y.Name && x.Value == y.Value }
	return a.Image != b.Image || !slices.Equal(a.Args, b.Args) || !slices.EqualFunc(a.Env, b.Env, sameValue)
}

// ownClaims makes the claims dependents of the cluster if they are to be deleted with it, and otherwise not. The
// StatefulSet's own retention policy would put them at risk each time that it is replaced.
func (p *pass) ownClaims(ctx context.Context) error {
	o := dataOwner(p.c)
	for _, node := range slices.Sorted(maps.Keys(p.claims)) {
		claim := p.claims[node]
		if err := o.check(claim); err != nil {
			return err
		}
		if err := p.save(ctx, o, claim, func() {}); err != nil {
			return err
		}
	}
	return nil
}
