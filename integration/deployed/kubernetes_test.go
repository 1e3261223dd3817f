//go:build deployed

package deployed

import (
	"crypto/x509/pkix"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testca"
)

const (
	apply     = `kubectl apply --validate=strict --warnings-as-errors `
	rolledOut = `kubectl rollout status statefulset/chronik --timeout 3m`
	whole     = `chronik status --check`
)

// onKubernetes runs a test in a folder that holds deploy/kubernetes, where kubectl and chronik speak to a Kubernetes of its own.
func onKubernetes(t *testing.T, test func(*kubelet)) {
	inLab(t, func(dir string) {
		findKubernetes(t)
		sh(t, `cd "$1"; install bin/chronik "$2"; cp -r --parents deploy/kubernetes docs/kubernetes.md "$2"`, checkout, dir)
	}, func(dir string) {
		defer showLogs(t, dir)
		syscall.Umask(0o022) // pods are not root
		t.Chdir(dir)
		t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
		t.Setenv("CHRONIK_BOOTSTRAP_SERVER", "chronik:9092")
		t.Setenv("CHRONIK_HTTP", "http://chronik:6092")
		k := startKubelet(t, startControlPlane(t, dir), dir)
		sh(t, `kubectl create secret generic chronik-gossip --from-literal key="$(head -c 32 /dev/urandom | base64)"`)
		test(k)
	})
}

// refused runs a script that must fail for a reason.
func refused(t *testing.T, script, reason string) {
	t.Helper()
	if out := sh(t, `! { `+script+`; } 2>&1`); !strings.Contains(out, reason) {
		t.Errorf("%s: want %q in %s", script, reason, out)
	}
}

func TestKubeManifestsAndOneNode(t *testing.T) {
	onKubernetes(t, func(*kubelet) {
		sh(t, `for folder in deploy/kubernetes/{base,overlays/*}; do `+apply+`--dry-run=server -k $folder; done`)
		refused(t, `kubectl kustomize deploy/kubernetes/base | sed s/fsGroup:/fsgroup:/ | `+apply+`--dry-run=server -f -`, "unknown field")
		sh(t, apply+`-k deploy/kubernetes/overlays/one; `+rolledOut)
		sh(t, `chronik topic create t; echo hello | chronik produce t; kubectl rollout restart statefulset/chronik; `+rolledOut)
		same(t, "records", sh(t, `chronik consume t`), "hello")
	})
}

func TestKubeRolls(t *testing.T) {
	onKubernetes(t, func(k *kubelet) {
		sh(t, apply+`-k deploy/kubernetes/overlays/three; `+rolledOut)
		await(t, whole)
		same(t, "racks", sh(t, `chronik cluster brokers | grep -o 'zone-.' | sort -u | wc -l`), "3")
		brokers := []string{"chronik:9092"}

		holdToTheBar(t, "kubectl rollout restart", brokers, func() { sh(t, `kubectl rollout restart statefulset/chronik; `+rolledOut) })
		holdToTheBar(t, "kubectl drain", brokers, func() { // the next drain does not wait for the pod before: the budget must
			sh(t, `for host in $(kubectl get pods -o 'jsonpath={..nodeName}'); do kubectl drain $host --timeout 3m; kubectl uncordon $host; done; `+rolledOut)
		})
		same(t, "pods that were replaced", fmt.Sprint(k.ended.Load()), fmt.Sprint(6**rounds))
	})
}

// TestKubeOperations follows kubernetes.md.
func TestKubeOperations(t *testing.T) {
	onKubernetes(t, func(k *kubelet) {
		sh(t, "mkdir mine; sed -n '/^```yaml/,/^```$/{//!p}' docs/kubernetes.md > mine/kustomization.yaml")
		sh(t, `kubectl kustomize mine | sed s/570s/45s/ | `+apply+`-f -; `+rolledOut)
		await(t, whole)
		sh(t, `chronik topic create t --partitions 6; seq 100 | chronik produce t`)

		// While one pod is away the budget refuses to evict a second. Deleted all the same, that one serves on until the first is back.
		k.hold.Store(true)
		evict := func(pod string) string {
			return `echo '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "` + pod + `"}}' | kubectl create --raw ` + core + `/pods/` + pod + `/eviction -f -`
		}
		await(t, evict("chronik-0"))
		await(t, `kubectl get pod chronik-0 | grep Pending`)
		refused(t, evict("chronik-1"), "disruption budget")
		sh(t, `kubectl delete pod chronik-1 --wait=false`)
		await(t, `grep 'serves on' chronik-1.log`)
		sh(t, `seq 101 200 | chronik produce t`)
		k.hold.Store(false)
		await(t, `[ $(grep -c '^chronik ready' chronik-1.log) = 2 ]`)
		sh(t, rolledOut+`; ! grep 'before its turn' chronik-1.log`)

		sh(t, `kubectl scale statefulset/chronik --replicas 4; `+rolledOut+`; chronik topic create wide --partitions 8`)
		id := sh(t, `chronik cluster brokers | awk '/chronik-3\./ { print $1 }'`)
		sh(t, `chronik cluster drain $1 --wait; kubectl scale statefulset/chronik --replicas 3; kubectl wait --for delete pod/chronik-3 --timeout 3m`, id)
		await(t, `chronik cluster remove $1`, id)
		sh(t, `kubectl delete pvc data-chronik-3`)
		await(t, whole)

		id = sh(t, `chronik cluster brokers | awk '/chronik-1\./ { print $1 }'`) // which loses its volume
		sh(t, `mv data-chronik-1 lost; kubectl delete pod chronik-1; `+rolledOut+`; timeout 3m chronik cluster drain $1 --wait; chronik cluster remove $1`, id)
		await(t, whole)

		timeStopOfAll(t, 45*time.Second, func() {
			sh(t, `kubectl scale statefulset/chronik --replicas 0`)
			await(t, `[ -z "$(kubectl get pods -o name)" ]`)
		})
		sh(t, `kubectl scale statefulset/chronik --replicas 3; `+rolledOut)
		await(t, whole)
		sh(t, `chronik consume t | sort -n | diff - <(seq 200)`)
	})
}

func TestKubeTLSAndPublic(t *testing.T) {
	onKubernetes(t, func(*kubelet) {
		const service = "chronik." + namespace + ".svc"
		for secret, names := range map[string][]string{"chronik-tls": {service, "*." + service, "*.kafka.example.org"}, "chronik-peer-tls": {"*." + service}} {
			must(t, os.Mkdir(secret, 0o700))
			authority := testca.Authority(t, secret)
			authority.Write(t, secret+"/ca.crt", "")
			authority.Issue(t, pkix.Name{CommonName: "chronik"}, time.Now().Add(time.Hour), names...).Write(t, secret+"/tls.crt", secret+"/tls.key")
			sh(t, `kubectl create secret generic $1 --from-file $1`, secret)
		}
		const inside = ` --tls-ca chronik-tls/ca.crt --bootstrap-server ` + service + `:9092`
		const outside = ` --tls-ca chronik-tls/ca.crt --bootstrap-server chronik-0.kafka.example.org:9094`
		sh(t, apply+`-k deploy/kubernetes/overlays/tls; `+rolledOut)
		sh(t, `chronik topic create t --partitions 3`+inside+`; echo hello | chronik produce t`+inside+`
			head -c 18 /dev/urandom | base64 > password; chronik user create alice --new-password-file password`+inside)
		refused(t, `chronik topic list`, "TLS")

		sh(t, apply+`-k deploy/kubernetes/overlays/public; `+rolledOut)
		same(t, "records", sh(t, `chronik consume t --user alice --password-file password`+outside), "hello")
		refused(t, `chronik topic list`+outside, "SASL")
	})
}
