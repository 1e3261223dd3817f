package controller

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/chronik-stream/chronik/deploy/operator/internal/api"
)

const (
	operatorName   = "chronik-operator"
	managedByLabel = "app.kubernetes.io/managed-by"
	clusterLabel   = "chronik.stream/cluster"
	userLabel      = "chronik.stream/user"
)

// owner is a custom resource for which the operator creates Kubernetes objects.
type owner struct {
	namespace string
	labels    map[string]string
	ref       metav1.OwnerReference
	outlived  bool // the objects stay when the resource is deleted
}

func selector(cluster string) map[string]string {
	return map[string]string{managedByLabel: operatorName, clusterLabel: cluster}
}

func newOwner(kind string, resource client.Object, cluster string) owner {
	o := owner{namespace: resource.GetNamespace(), labels: selector(cluster), ref: metav1.OwnerReference{
		APIVersion: api.GroupVersion.String(), Kind: kind, Name: resource.GetName(),
		UID: resource.GetUID(), Controller: new(true),
	}}
	o.labels["app.kubernetes.io/name"] = "chronik"
	return o
}

func clusterOwner(c *api.ChronikCluster) owner { return newOwner("ChronikCluster", c, c.Name) }

// dataOwner owns what a later cluster of the same name needs to continue with the volumes.
func dataOwner(c *api.ChronikCluster) owner {
	o := clusterOwner(c)
	o.outlived = c.Spec.Volumes != "delete"
	return o
}

func userOwner(u *api.ChronikUser) owner {
	o := newOwner("ChronikUser", u, u.Spec.Cluster)
	o.labels[userLabel], o.outlived = u.Name, u.Spec.OnDelete == "keep"
	return o
}

// blocked is an error that lasts until a user acts. Its text completes "The operator is waiting for".
type blocked string

func (b blocked) Error() string { return string(b) }

// check fails unless an object belongs to the owner, which means that it has the owner's labels and no other controller.
func (o owner) check(object client.Object) error {
	labels, controller := object.GetLabels(), metav1.GetControllerOf(object)
	foreign := controller != nil && controller.UID != o.ref.UID
	for _, key := range []string{managedByLabel, clusterLabel, userLabel} {
		foreign = foreign || labels[key] != o.labels[key]
	}
	if foreign {
		return blocked(fmt.Sprintf("this %s to be created with another name: %s %s exists, and does not belong to it",
			o.ref.Kind, kindOf(object), object.GetName()))
	}
	return nil
}

func kindOf(object client.Object) string { return reflect.TypeOf(object).Elem().Name() }

// stamp marks an object as the owner's.
func (o owner) stamp(object client.Object) {
	object.SetLabels(merged(object.GetLabels(), o.labels))
	refs := object.GetOwnerReferences()
	switch at := slices.IndexFunc(refs, func(r metav1.OwnerReference) bool { return r.UID == o.ref.UID }); {
	case at >= 0 && o.outlived:
		object.SetOwnerReferences(slices.Delete(refs, at, at+1))
	case at < 0 && !o.outlived:
		object.SetOwnerReferences(append(refs, o.ref))
	}
}

// merged returns the union of maps. Later ones win.
func merged(all ...map[string]string) map[string]string {
	union := map[string]string{}
	for _, m := range all {
		maps.Copy(union, m)
	}
	return union
}

// load reads the owner's object of a name. If there is none, object only gets the name.
func (k *kube) load(ctx context.Context, o owner, name string, object client.Object) error {
	switch err := k.Get(ctx, client.ObjectKey{Namespace: o.namespace, Name: name}, object); {
	case apierrors.IsNotFound(err):
		object.SetNamespace(o.namespace)
		object.SetName(name)
		return nil
	case err != nil:
		return fmt.Errorf("read %s %s: %w", kindOf(object), name, err)
	}
	return o.check(object)
}

// listOf lists the objects that have a cluster's labels.
func (k *kube) listOf(ctx context.Context, c *api.ChronikCluster, list client.ObjectList) error {
	return k.List(ctx, list, client.InNamespace(c.Namespace), client.MatchingLabels(selector(c.Name)))
}

func exists(object client.Object) bool { return object.GetResourceVersion() != "" }

// save calls edit on a loaded object, and then creates the object or writes the changes.
func (k *kube) save(ctx context.Context, o owner, object client.Object, edit func()) error {
	if exists(object) {
		return k.patch(ctx, object, func() { edit(); o.stamp(object) })
	}
	edit()
	o.stamp(object)
	if err := k.Create(ctx, object); err != nil {
		return fmt.Errorf("create %s %s: %w", kindOf(object), object.GetName(), err)
	}
	return nil
}

// patch writes what edit changes, if anything. It fails if the object has changed since it was read.
func (k *kube) patch(ctx context.Context, object client.Object, edit func()) error {
	before := object.DeepCopyObject().(client.Object)
	edit()
	if equality.Semantic.DeepEqual(before, object) {
		return nil
	}
	err := k.Patch(ctx, object, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
	if err != nil {
		return fmt.Errorf("change %s %s: %w", kindOf(object), object.GetName(), err)
	}
	return nil
}

func (k *kube) ensure(ctx context.Context, o owner, name string, object client.Object, edit func()) error {
	if err := k.load(ctx, o, name, object); err != nil {
		return err
	}
	return k.save(ctx, o, object, edit)
}

// unchanged makes a deletion fail if the object is not exactly the one that the decision was based on.
func unchanged(object client.Object) client.Preconditions {
	return client.Preconditions{UID: new(object.GetUID()), ResourceVersion: new(object.GetResourceVersion())}
}
