// Package controller connects package plan to Kubernetes and to the brokers. It has three reconcilers: for a cluster,
// for its topics, and for its users. All three are keyed by the cluster, so a pass over 1,000 topics costs a few
// requests, and nothing is ever looked up outside the cluster's namespace. A fourth gives each pod its host's zone.
//
// A pass compares before it writes, so an idle operator only reads. It changes no object that lacks its labels or has
// another controller.
package controller

import (
	"context"
	"errors"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	metrics "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/chronik-stream/chronik/deploy/operator/internal/api"
)

// Brokers send no events, so the operator polls them.
const (
	pollBusy    = time.Second      // a cluster that is changing
	pollStalled = 5 * time.Second  // anything else that is not ready
	pollIdle    = 30 * time.Second // a cluster that is ready
	pollDrift   = time.Minute      // topics and users
)

// passLimit bounds a pass, so that a node that hangs cannot block a worker forever. The next pass continues.
const passLimit = 2 * time.Minute

// Options configure the operator.
type Options struct {
	Namespaces                    []string // empty: all
	HealthAddress, MetricsAddress string
}

// kube is what the reconcilers share.
type kube struct {
	client.Client               // reads from the API server: decisions about pods and volumes must not be stale
	cached        client.Reader // for the operator's own resources
	events        events.EventRecorder
}

// Run reconciles until ctx ends. There is no leader election, because renewing a lease is a write every few seconds,
// and a stopped operator interrupts nothing. Every write has a precondition or is idempotent, so it is safe if two
// instances overlap.
func Run(ctx context.Context, kubernetes *rest.Config, options Options) error {
	scheme := runtime.NewScheme()
	err := errors.Join(api.AddToScheme(scheme), corev1.AddToScheme(scheme), appsv1.AddToScheme(scheme),
		policyv1.AddToScheme(scheme), networkingv1.AddToScheme(scheme))
	if err != nil {
		return err
	}
	all := cache.ByObject{Label: labels.Everything()}
	watched := cache.Options{
		DefaultLabelSelector: labels.SelectorFromSet(labels.Set{managedByLabel: operatorName}),
		DefaultTransform:     cache.TransformStripManagedFields(),
		ByObject: map[client.Object]cache.ByObject{
			&api.ChronikCluster{}: all, &api.ChronikTopic{}: all, &api.ChronikUser{}: all,
		},
	}
	if len(options.Namespaces) > 0 {
		watched.DefaultNamespaces = map[string]cache.Config{}
		for _, namespace := range options.Namespaces {
			watched.DefaultNamespaces[namespace] = cache.Config{}
		}
	}
	m, err := manager.New(kubernetes, manager.Options{
		Scheme: scheme, Cache: watched, Controller: config.Controller{MaxConcurrentReconciles: 4},
		HealthProbeBindAddress: options.HealthAddress, Metrics: metrics.Options{BindAddress: options.MetricsAddress},
	})
	if err != nil {
		return fmt.Errorf("connect to Kubernetes and find the CRDs: %w", err)
	}
	live, err := client.New(kubernetes, client.Options{
		Scheme: scheme, Mapper: m.GetRESTMapper(), HTTPClient: m.GetHTTPClient(),
	})
	if err != nil {
		return err
	}
	// The cache would wait minutes for a namespace that it cannot read, while the operator seems ready.
	check, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for _, namespace := range options.Namespaces {
		if err := live.List(check, &api.ChronikClusterList{}, client.InNamespace(namespace), client.Limit(1)); err != nil {
			return fmt.Errorf("read namespace %s; if it was deleted, remove it from operator.namespaces: %w", namespace, err)
		}
	}
	k := &kube{live, m.GetCache(), m.GetEventRecorder(operatorName)}
	err = errors.Join(k.register(m), m.AddHealthzCheck("ping", healthz.Ping), m.AddReadyzCheck("ping", healthz.Ping))
	if err != nil {
		return err
	}
	return m.Start(ctx)
}

func (k *kube) register(m manager.Manager) error {
	toCluster := handler.EnqueueRequestsFromMapFunc(func(_ context.Context, o client.Object) []reconcile.Request {
		name := o.GetLabels()[clusterLabel]
		switch o := o.(type) {
		case *api.ChronikCluster:
			name = o.Name
		case *api.ChronikTopic:
			name = o.Spec.Cluster
		case *api.ChronikUser:
			name = o.Spec.Cluster
		}
		if name == "" {
			return nil
		}
		return []reconcile.Request{{NamespacedName: client.ObjectKey{Namespace: o.GetNamespace(), Name: name}}}
	})
	specChanged := builder.WithPredicates(predicate.GenerationChangedPredicate{})
	lacksZone := predicate.NewPredicateFuncs(func(pod client.Object) bool { return zoneOf(pod) == "" })

	clusters := builder.ControllerManagedBy(m).Named("cluster").Watches(&api.ChronikCluster{}, toCluster, specChanged)
	for _, kind := range []client.Object{
		&appsv1.StatefulSet{}, &corev1.Pod{}, &corev1.PersistentVolumeClaim{}, &corev1.Service{}, &corev1.Secret{},
	} {
		clusters = clusters.WatchesMetadata(kind, toCluster)
	}
	return errors.Join(
		clusters.Complete(reconcile.Func(k.reconcileCluster)),
		builder.ControllerManagedBy(m).Named("zones").
			For(&corev1.Pod{}, builder.OnlyMetadata, builder.WithPredicates(lacksZone)).
			Complete(reconcile.Func(k.reconcileZone)),
		builder.ControllerManagedBy(m).Named("topics").
			Watches(&api.ChronikTopic{}, toCluster, specChanged).
			Watches(&api.ChronikCluster{}, toCluster, specChanged).
			Complete(reconcile.Func(k.reconcileTopics)),
		builder.ControllerManagedBy(m).Named("users").
			Watches(&api.ChronikUser{}, toCluster, specChanged).
			Watches(&api.ChronikCluster{}, toCluster, specChanged).
			WatchesMetadata(&corev1.Secret{}, toCluster).
			Complete(reconcile.Func(k.reconcileUsers)),
	)
}
