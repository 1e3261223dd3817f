package controller

import (
	"context"
	"fmt"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/chronik-stream/chronik/deploy/operator/internal/plan"
)

// brokenPodGraceSeconds is enough for a pod that has no shutdown permit to wait for.
const brokenPodGraceSeconds = 30

// perform takes an action, and records it in the log and as an event.
func (p *pass) perform(ctx context.Context, a plan.Action) error {
	if a.Kind == plan.Wait {
		return nil
	}
	done, err := p.act(ctx, a)
	if err == nil && done != "" {
		log.FromContext(ctx).Info("acted", "phase", a.Phase, "action", done)
		// The recorder folds events that differ only in their note into one, so the action has the text too.
		p.events.Eventf(p.c, nil, corev1.EventTypeNormal, string(a.Phase), done, "%s", done)
	}
	return err
}

func (p *pass) act(ctx context.Context, a plan.Action) (done string, err error) {
	pod, claim := p.pods[a.Node], p.claims[a.Node]
	switch a.Kind {
	case plan.CreateSet:
		return "Created the StatefulSet", p.scale(ctx, a.Replicas)
	case plan.Scale:
		return fmt.Sprintf("Scaled to %d pods", a.Replicas), p.scale(ctx, a.Replicas)
	case plan.OrphanSet:
		return "Deleted the StatefulSet without its pods, to change the volume size",
			p.Delete(ctx, &p.set, unchanged(&p.set), client.PropagationPolicy(metav1.DeletePropagationOrphan))
	case plan.Evict:
		return "Evicted pod " + pod.Name, p.evict(ctx, pod)
	case plan.Replace:
		return "Deleted pod " + pod.Name + ", which was not serving",
			p.Delete(ctx, pod, unchanged(pod), client.GracePeriodSeconds(brokenPodGraceSeconds))
	case plan.GrowClaim:
		return "Set the size of claim " + claim.Name,
			p.patch(ctx, claim, func() {
				claim.Spec.Resources.Requests[corev1.ResourceStorage] = p.c.Spec.Storage.Size
			})
	case plan.MarkClaim:
		return "", p.patch(ctx, claim, func() {
			claim.Annotations = merged(claim.Annotations, map[string]string{
				clusterIDAnnotation: a.Mark.Cluster, brokerAnnotation: strconv.Itoa(int(a.Mark.Broker)),
				stageAnnotation: string(a.Mark.Stage),
			})
		})
	case plan.DeleteClaim:
		return "Deleted claim " + claim.Name, p.Delete(ctx, claim, unchanged(claim))
	case plan.Drain:
		return fmt.Sprint("Started to drain broker ", a.Broker), p.conn.SetDraining(ctx, a.Broker, true)
	case plan.Undrain:
		return fmt.Sprint("Stopped draining broker ", a.Broker), p.conn.SetDraining(ctx, a.Broker, false)
	case plan.Remove:
		return fmt.Sprint("Removed broker ", a.Broker), p.conn.RemoveBroker(ctx, a.Broker)
	case plan.Reassign:
		return "Reassigned partitions", p.conn.Reassign(ctx, a.Moves)
	case plan.RaiseLevel:
		level := p.observed.Cluster.SupportedLevel
		return fmt.Sprint("Raised the feature level to ", level), p.conn.RaiseLevel(ctx, level)
	}
	return "", fmt.Errorf("unknown action %d", a.Kind)
}

func (p *pass) evict(ctx context.Context, pod *corev1.Pod) error {
	eviction := &policyv1.Eviction{
		DeleteOptions: &metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &pod.UID}},
	}
	err := p.SubResource("eviction").Create(ctx, pod, eviction)
	if apierrors.IsTooManyRequests(err) {
		return pending("the disruption budget to allow the eviction of pod " + pod.Name)
	}
	return err
}

// scale creates the StatefulSet or changes its size. A StatefulSet mounts any claim that has the right name, so those
// names are checked first.
func (p *pass) scale(ctx context.Context, replicas int) error {
	for node := range replicas {
		if p.claims[node] == nil {
			err := p.load(ctx, dataOwner(p.c), "data-"+podName(p.c, node), &corev1.PersistentVolumeClaim{})
			if err != nil {
				return err
			}
		}
	}
	return p.save(ctx, clusterOwner(p.c), &p.set, func() {
		if !exists(&p.set) {
			p.set.Spec = setSpec(p.c, p.template)
		}
		p.set.Spec.Replicas = new(int32(replicas))
	})
}
