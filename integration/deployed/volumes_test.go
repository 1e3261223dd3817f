//go:build deployed

package deployed

import (
	"context"
	"net/http"
	"path/filepath"
	"testing"
)

type claim struct {
	Metadata metadata
	Spec     struct {
		VolumeName, StorageClassName string
		Resources                    struct{ Requests struct{ Storage string } }
	}
	Status struct {
		Phase    string
		Capacity struct{ Storage string }
	}
}

// startStorage simulates a storage driver with two classes: standard, the default, and fixed, whose volumes cannot grow.
// A volume is a directory under volumes that every host can mount. Its size is only a number, and its files outlive the
// claim.
func (k *kube) startStorage(t *testing.T) {
	sh(t, `kubectl create -f - <<<"$1"`, `---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: example.org/lab, allowVolumeExpansion: true,
  metadata: {name: standard, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: example.org/lab, metadata: {name: fixed}}`)
	provisioned := map[string]bool{}
	follow(t, k, "/api/v1/persistentvolumeclaims", func(ctx context.Context, c claim, deleted bool) error {
		switch class := c.Spec.StorageClassName; {
		case deleted || class != "standard" && class != "fixed":
		case c.Spec.VolumeName == "" && !provisioned[c.Metadata.UID]:
			provisioned[c.Metadata.UID] = true
			return k.provision(ctx, c)
		case c.Status.Phase == "Bound" && c.Status.Capacity.Storage != c.Spec.Resources.Requests.Storage:
			return k.expand(ctx, c)
		}
		return nil
	})
}

func (k *kube) provision(ctx context.Context, c claim) error {
	name := "pvc-" + c.Metadata.UID
	dir := filepath.Join(k.dir, "volumes", name)
	if _, err := try(`mkdir -p "$1"; mkdir -m 700 "$1"/lost+found`, dir); err != nil { // like a new ext4 file system
		return err
	}
	return k.api.write(ctx, http.MethodPost, "/api/v1/persistentvolumes", `{"metadata": {"name": %q}, "spec": {
		"capacity": {"storage": %q}, "storageClassName": %q, "accessModes": ["ReadWriteOnce"], "local": {"path": %q},
		"claimRef": {"namespace": %q, "name": %q, "uid": %q},
		"nodeAffinity": {"required": {"nodeSelectorTerms": [
			{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}]}}}}`,
		name, c.Spec.Resources.Requests.Storage, c.Spec.StorageClassName, dir,
		c.Metadata.Namespace, c.Metadata.Name, c.Metadata.UID)
}

func (k *kube) expand(ctx context.Context, c claim) error {
	const capacity = `{%q: {"capacity": {"storage": %q}}}`
	size := c.Spec.Resources.Requests.Storage
	path := "/api/v1/namespaces/" + c.Metadata.Namespace + "/persistentvolumeclaims/" + c.Metadata.Name + "/status"
	if err := k.api.write(ctx, http.MethodPatch, path, capacity, "status", size); err != nil {
		return err
	}
	return k.api.write(ctx, http.MethodPatch, "/api/v1/persistentvolumes/"+c.Spec.VolumeName, capacity, "spec", size)
}
