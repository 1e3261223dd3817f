//go:build deployed

package deployed

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testca"
)

const (
	apiServer = "https://" + labIP + ":6443"
	namespace = "streams"
	core      = "/api/v1/namespaces/" + namespace
)

var kubernetes = flag.String("kubernetes", "", "release whose control plane is built from its source, such as 1.35.12")

// findKubernetes puts the programs on PATH. If some are missing there, it installs Kubernetes in .cache.
func findKubernetes(t *testing.T) {
	path := os.Getenv("PATH") + ":/usr/lib/cni:/opt/cni/bin"
	t.Setenv("PATH", path)
	need(t, "apt-get install containerd runc containernetworking-plugins iptables",
		"containerd", "runc", "host-local", "iptables")
	programs := strings.Fields("etcd kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet kubectl helm rclone")
	if _, err := try(`type "$@"`, programs...); err != nil {
		cache := inCheckout(t, ".cache/kubernetes")
		t.Setenv("PATH", cache+"/bin:"+path)
		if _, err := try(`type "$@"`, programs...); err != nil {
			need(t, fmt.Sprint("install it, or put these of Kubernetes 1.34 on PATH: ", programs), "micromamba")
			sh(t, `micromamba create -y -q -p "$1" -c conda-forge kubernetes-{server,node,client}=1.34.3 \
				kubernetes-helm=4 etcd rclone`, cache)
		}
	}
	if *kubernetes != "" {
		built := inCheckout(t, ".cache/kube-"+*kubernetes)
		build := exec.CommandContext(t.Context(), "./build-kubernetes.sh", *kubernetes, built)
		build.Stderr = t.Output()
		must(t, build.Run())
		t.Setenv("PATH", built+"/bin:"+os.Getenv("PATH"))
	}
}

// auditPolicy records the requests of the service accounts in audit.log.
const auditPolicy = `---
{apiVersion: audit.k8s.io/v1, kind: Policy, omitStages: [RequestReceived],
  rules: [{level: Metadata, userGroups: ["system:serviceaccounts"]}]}`

// featureGates has Kubernetes copy the zones of hosts to pods in the tests that need that, and in no others. Plain manifests
// have no operator to do it, and an operator that is killed or stopped would restart pods whose zone came late.
func featureGates(t *testing.T) string {
	name := t.Name()
	copies := !strings.HasPrefix(name, "TestKubeOperator") || name == "TestKubeOperatorKilled" || name == "TestKubeOperatorStopped"
	return fmt.Sprint("--feature-gates PodTopologyLabelsAdmission=", copies)
}

// startControlPlane starts Kubernetes with RBAC, and with a namespace that admits only restricted pods.
func startControlPlane(t *testing.T) *api {
	authority := testca.Authority(t, "kubernetes")
	subject := pkix.Name{CommonName: "admin", Organization: []string{"system:masters"}}
	admin := authority.Issue(t, subject, time.Now().Add(24*time.Hour))
	authority.Write(t, "kube-ca.pem", "")
	admin.Write(t, "kube.pem", "kube.key")
	must(t, os.WriteFile("audit.yaml", []byte(auditPolicy), 0o600))
	run := func(line string) {
		words := strings.Fields(line)
		must(t, start(exec.Command(words[0], words[1:]...), words[0]+".log"))
	}
	run(`etcd --data-dir /run/etcd`)
	run(`kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address ` + labIP + ` --advertise-address ` + labIP + `
		--service-cluster-ip-range ` + serviceRange + ` --cert-dir . --client-ca-file kube-ca.pem --authorization-mode RBAC
		--service-account-issuer lab --service-account-key-file kube.pem --service-account-signing-key-file kube.key
		--kubelet-client-certificate kube.pem --kubelet-client-key kube.key --kubelet-preferred-address-types InternalIP
		--enable-admission-plugins OwnerReferencesPermissionEnforcement
		--audit-policy-file audit.yaml --audit-log-path audit.log ` + featureGates(t))
	sh(t, `kubectl config set-cluster lab --server $1 --certificate-authority apiserver.crt
		kubectl config set-credentials admin --client-certificate kube.pem --client-key kube.key
		kubectl config set-context lab --cluster lab --user admin --namespace $2; kubectl config use-context lab`,
		apiServer, namespace)
	await(t, `test -s apiserver.crt; kubectl get --raw /readyz`)
	const alone = ` --kubeconfig .kube/config --leader-elect=false --secure-port 0`
	run(`kube-controller-manager --root-ca-file apiserver.crt --kube-api-qps 200 --pvclaimbinder-sync-period 2s
		--flex-volume-plugin-dir /run/volume-plugins` + alone)
	run(`kube-scheduler` + alone)
	sh(t, `kubectl create namespace $1; kubectl label namespace $1 pod-security.kubernetes.io/enforce=restricted`, namespace)

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(sh(t, `cat apiserver.crt`)))
	return &api{http.Client{Transport: &http.Transport{
		ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{admin.TLS()}},
	}}}
}

// api is a client of the API server.
type api struct{ http.Client }

// metadata is that of any resource.
type metadata struct {
	Name, Namespace, UID, DeletionTimestamp string
	Labels                                  map[string]string
}

// send returns the body of a successful response. A PATCH is a JSON merge patch.
func (a *api) send(ctx context.Context, method, path, body string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, method, apiServer+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := a.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode >= http.StatusMultipleChoices {
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body) // the status alone is an error
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, response.Status, bytes.TrimSpace(text))
	}
	return response.Body, nil
}

// write sends a JSON body, given as a format and its arguments.
func (a *api) write(ctx context.Context, method, path, format string, args ...any) error {
	body, err := a.send(ctx, method, path, fmt.Sprintf(format, args...))
	if err != nil {
		return err
	}
	return body.Close()
}

// watch calls changed for each resource under path that exists, and for each change, until ctx ends.
func watch[T any](ctx context.Context, a *api, path string, changed func(resource T, deleted bool)) error {
	body, err := a.send(ctx, http.MethodGet, path+"?watch=true&resourceVersion=0&timeoutSeconds=86400", "")
	if err != nil {
		return err
	}
	defer body.Close()
	for events := json.NewDecoder(body); ; {
		var event struct {
			Type   string
			Object json.RawMessage
		}
		if err := events.Decode(&event); err != nil {
			return fmt.Errorf("watch %s: %w", path, err)
		}
		var resource T
		if event.Type == "ERROR" || json.Unmarshal(event.Object, &resource) != nil {
			return fmt.Errorf("watch %s: unexpected event: %s", path, event.Object)
		}
		changed(resource, event.Type == "DELETED")
	}
}
