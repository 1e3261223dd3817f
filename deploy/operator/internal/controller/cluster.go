package controller

import (
	"context"
	"crypto/tls"
	"errors"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/chronik-stream/chronik/deploy/operator/internal/admin"
	"github.com/chronik-stream/chronik/deploy/operator/internal/api"
	"github.com/chronik-stream/chronik/deploy/operator/internal/plan"
)

// pass is one reconciliation of a cluster: observe, update the objects whose change disrupts nothing, take at most one
// action of the plan, and report.
type pass struct {
	*kube
	c    *api.ChronikCluster
	want plan.Wanted
	now  time.Time

	set      appsv1.StatefulSet
	pods     map[int]*corev1.Pod
	claims   map[int]*corev1.PersistentVolumeClaim
	services map[string]*corev1.Service // of the listeners
	observed plan.Observed
	template corev1.PodTemplateSpec

	addresses        []address // of the listeners
	ca, nodes, admin corev1.Secret
	tls              *tls.Config

	conn  *admin.Conn // nil without a controller
	state admin.State
}

func (k *kube) reconcileCluster(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, passLimit)
	defer cancel()
	c, err := k.findCluster(ctx, req.NamespacedName)
	if c == nil || err != nil {
		return reconcile.Result{}, err
	}
	before := api.Clone(&c.Status)
	p := &pass{kube: k, c: c, now: time.Now(), want: plan.Wanted{
		Nodes: c.Spec.Nodes, Restore: c.Spec.Restore != nil, VolumeBytes: c.Spec.Storage.Size.Value(),
		DeleteVolumes: c.Spec.Volumes == "delete", Rebalance: c.Spec.Rebalance == "auto",
		Upgrade: c.Spec.Upgrade == "auto",
	}}
	action, err := p.run(ctx)
	if p.conn != nil {
		p.conn.Close()
	}
	if apierrors.IsConflict(err) { // an object has changed since it was observed
		return reconcile.Result{RequeueAfter: pollBusy}, nil
	}
	p.report(action, err)
	if !equality.Semantic.DeepEqual(before, &c.Status) {
		if c.Status.WaitingFor != before.WaitingFor {
			log.FromContext(ctx).Info("status changed", "phase", c.Status.Phase, "waitingFor", c.Status.WaitingFor)
		}
		if err := k.Status().Update(ctx, c); apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
			return reconcile.Result{RequeueAfter: pollBusy}, nil
		} else if err != nil {
			return reconcile.Result{}, err
		}
	}
	switch phase := plan.Phase(c.Status.Phase); {
	case phase == plan.Paused, phase == plan.Ready && !authority(p.ca.Data).rotating():
		return reconcile.Result{RequeueAfter: pollIdle}, nil
	case phase == plan.Ready, phase == plan.Blocked, phase == plan.Degraded:
		return reconcile.Result{RequeueAfter: pollStalled}, nil
	}
	return reconcile.Result{RequeueAfter: pollBusy}, nil
}

func (p *pass) run(ctx context.Context) (plan.Action, error) {
	if p.c.Spec.Paused {
		return plan.Action{Kind: plan.Wait, Phase: plan.Paused, WaitingFor: "spec.paused to be unset"}, nil
	}
	if err := p.observeKubernetes(ctx); err != nil {
		return plan.Action{}, err
	}
	// These errors must not keep the cluster from being repaired or its certificates from being renewed. They are
	// reported when nothing else is left.
	aside := p.ensureListeners(ctx)
	for _, step := range []func(context.Context) error{
		p.ensureSecrets, p.ensureNetwork, p.ensureConfigMap, p.ensureTemplate, p.ownClaims, p.observeCluster,
	} {
		if err := step(ctx); err != nil {
			return plan.Action{}, err
		}
	}
	aside = errors.Join(aside, p.rotateCA(ctx), p.configure(ctx))
	for {
		action := plan.Next(&p.observed, p.want)
		if action.Kind == plan.Done {
			if aside == nil {
				aside = p.awaitListeners(ctx)
			}
			return action, aside
		}
		err := p.perform(ctx, action)
		if action.Kind != plan.GrowClaim || !apierrors.IsForbidden(err) && !apierrors.IsInvalid(err) {
			return action, err
		}
		p.observed.Claim(action.Node).Refused = err.Error() // decide again: other work can continue
	}
}
