// Package deployed tests Chronik as it is installed: what `make dist` writes, the unit under a real systemd, the compose file, and the manifests under Kubernetes' own
// control plane.
//
// The tests take minutes, root, and programs that nothing else needs. So they have the build tag deployed, and `make
// dist-test`, `make kube-test`, `make compose-test` and `make testcontainers` run them. Their servers live in namespaces of the
// test, which are isolated from the machine's network and end with it.
package deployed
