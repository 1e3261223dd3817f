package controller

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// reconcileZone copies the zone of a pod's host to the pod, whose broker takes it as its rack. Kubernetes does that
// itself only with the feature PodTopologyLabelsAdmission. This is not part of a cluster's pass, which can wait for
// seconds on a broker, while the label must be there when the pod's init container ends.
func (k *kube) reconcileZone(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, passLimit)
	defer cancel()
	var pod corev1.Pod
	if err := k.Get(ctx, req.NamespacedName, &pod); err != nil || pod.Spec.NodeName == "" || zoneOf(&pod) != "" {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	var host corev1.Node
	err := k.Get(ctx, client.ObjectKey{Name: pod.Spec.NodeName}, &host)
	if apierrors.IsForbidden(err) { // the chart was installed without its ClusterRoles
		return reconcile.Result{}, nil
	}
	if err != nil || zoneOf(&host) == "" {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	// The UID keeps the label from a newer pod of the same name. A resource version would conflict with the kubelet.
	patch := fmt.Appendf(nil, `{"metadata": {"uid": %q, "labels": {%q: %q}}}`, pod.UID, corev1.LabelTopologyZone, zoneOf(&host))
	return reconcile.Result{}, client.IgnoreNotFound(k.Patch(ctx, &pod, client.RawPatch(types.MergePatchType, patch)))
}

func zoneOf(object metav1.Object) string { return object.GetLabels()[corev1.LabelTopologyZone] }

// zoneContainer does nothing, but makes the kubelet look at the pod again before it starts the broker. Otherwise the
// broker's variables come from the pod as it was scheduled, before it had a zone. It does not wait for the label,
// because pods must start while the operator is stopped.
func zoneContainer(node corev1.Container) corev1.Container {
	return corev1.Container{
		Name: "zone", Image: node.Image, Args: []string{"version"},
		Resources: node.Resources, SecurityContext: node.SecurityContext, // for quotas and admission policies
	}
}

// markMissedZones has a broker restarted if it started before its pod had a zone. A single node has no use for a rack.
func (p *pass) markMissedZones() {
	o := &p.observed
	for i := range o.Pods {
		pod := &o.Pods[i]
		b := o.Broker(pod.Node)
		if p.replicas() > 1 && pod.Ready && b != nil && b.Active && b.Rack == "" && zoneOf(p.pods[pod.Node]) != "" {
			pod.Outdated = true
		}
	}
}
