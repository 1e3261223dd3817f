//go:build deployed

package deployed

import (
	"crypto/x509/pkix"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testca"
)

const (
	apply     = `kubectl apply --validate=strict --warnings-as-errors `
	rolledOut = `kubectl rollout status statefulset/chronik --timeout 3m`
	whole     = `chronik status --check`
	gossipKey = `kubectl create secret generic chronik-gossip --from-literal key="$(head -c 32 /dev/urandom | base64)"; `
)

// refused runs a script that must fail for a reason.
func refused(t *testing.T, script, reason string) {
	t.Helper()
	if out := sh(t, `! { `+script+`; } 2>&1`); !strings.Contains(out, reason) {
		t.Errorf("%s: want %q in %s", script, reason, out)
	}
}

// process returns the ID of the first process in a pod's container.
func process(t *testing.T, pod string) string {
	t.Helper()
	return await(t, `id=$(kubectl get pod $1 -o 'jsonpath={.status.containerStatuses[0].containerID}'); test -n "$id"
		{ grep -ls "${id#*//}" /proc/[0-9]*/cgroup || true; } | cut -d/ -f3 | sort -n | sed -n 1p | grep .`, pod)
}

func TestKubeManifestsAndOneNode(t *testing.T) {
	onKubernetes(t, 1, func(k *kube) {
		t.Log(sh(t, `kubectl version | grep Server; kubelet --version; containerd --version; runc --version | sed -n 1p`))
		sh(t, `for folder in deploy/kubernetes/{base,overlays/*}; do `+apply+`--dry-run=server -k $folder; done`)
		refused(t, `kubectl kustomize deploy/kubernetes/base | sed s/fsGroup:/fsgroup:/ | `+apply+`--dry-run=server -f -`, "unknown field")
		sh(t, gossipKey+apply+`-k deploy/kubernetes/overlays/one; `+rolledOut)
		const inPod = `kubectl exec -i chronik-0 -- /chronik `
		sh(t, inPod+`topic create t; echo hello | `+inPod+`produce t; kubectl rollout restart statefulset/chronik; `+rolledOut)
		same(t, "records", sh(t, `chronik consume t`), "hello")
		same(t, "containers that stopped", fmt.Sprint(k.cleanExits(t)), "1")

		pid := process(t, "chronik-0")
		same(t, "the process", sh(t, `echo $(stat -c %u:%g /proc/$1; grep -E '^(CapBnd|NoNewPrivs|Seccomp):' /proc/$1/status)`, pid),
			"65532:65532 CapBnd: 0000000000000000 NoNewPrivs: 1 Seccomp: 2")
		refused(t, inPod+`serve --data-dir /elsewhere --{kafka,peer,gossip,http}-listen=127.0.0.1:0`, "read-only file system")
		same(t, "memory limit", sh(t, `cd /proc/$1/root/sys/fs/cgroup; cat memory.max 2>/dev/null || cat memory/memory.limit_in_bytes`, pid),
			fmt.Sprint(2<<30))
		sh(t, `kubectl logs chronik-0 | grep 'chronik ready'`)

		// With the watchdog stopped too, only the probes notice the hang. The edit shortens their 90 s.
		sh(t, `kubectl patch statefulset chronik -p "$1"; `+rolledOut, `{"spec": {"template": {"spec": {"containers": [{"name": "chronik",
			"livenessProbe": {"periodSeconds": 2, "timeoutSeconds": 1, "terminationGracePeriodSeconds": 1}}]}}}}`)
		sh(t, `kill -STOP $(pgrep --ns $1 --nslist pid)`, process(t, "chronik-0"))
		sh(t, `kubectl wait pod/chronik-0 --timeout 1m --for condition=Ready=false
			kubectl wait pod/chronik-0 --timeout 1m --for 'jsonpath={.status.containerStatuses[0].restartCount}=1'
			kubectl wait pod/chronik-0 --timeout 1m --for condition=Ready; kubectl get events | grep 'failed liveness probe'`)
		same(t, "records after a hang", sh(t, inPod+`consume t`), "hello")
	})
}

func TestKubeRolls(t *testing.T) {
	onKubernetes(t, 4, func(k *kube) {
		sh(t, gossipKey+apply+`-k deploy/kubernetes/overlays/three; `+rolledOut)
		await(t, whole)
		same(t, "racks", sh(t, `chronik cluster brokers | grep -o 'zone-.' | sort -u | wc -l`), "3")
		brokers := []string{"chronik:9092"}

		holdToTheBar(t, "kubectl rollout restart", brokers, func() { sh(t, `kubectl rollout restart statefulset/chronik; `+rolledOut) })
		holdToTheBar(t, "kubectl drain", brokers, func() { // the next drain does not wait for the previous pod, so the disruption budget must
			sh(t, `for host in $(kubectl get pods -o 'jsonpath={..nodeName}'); do kubectl drain $host --timeout 3m; kubectl uncordon $host; done; `+rolledOut)
		})
		same(t, "pods that were replaced", fmt.Sprint(k.cleanExits(t)), fmt.Sprint(6**rounds))
	})
}

// TestKubeOperations follows kubernetes.md.
func TestKubeOperations(t *testing.T) {
	onKubernetes(t, 4, func(k *kube) {
		sh(t, "mkdir mine; sed -n '/^namespace: streams/,/^```$/{/^```/q; p}' docs/kubernetes/kubernetes.md > mine/kustomization.yaml")
		sh(t, gossipKey+`kubectl kustomize mine | sed 's/570s/45s/; s|YOUR-REGISTRY/chronik:vVERSION|chronik:dev|' | `+apply+`-f -; `+rolledOut)
		await(t, whole)
		sh(t, `chronik topic create t --partitions 6; seq 100 | chronik produce t`)

		// While one pod is down, the budget refuses to evict a second. If that one is deleted anyway, it keeps serving
		// until the first is back.
		sh(t, `kubectl cordon -l kubernetes.io/hostname`)
		evict := func(pod string) string {
			return `echo '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "` + pod + `"}}' | kubectl create --raw ` + core + `/pods/` + pod + `/eviction -f -`
		}
		await(t, evict("chronik-0"))
		await(t, `kubectl get pod chronik-0 | grep Pending`)
		refused(t, evict("chronik-1"), "disruption budget")
		sh(t, `kubectl delete pod chronik-1 --wait=false`)
		await(t, `grep 'delaying shutdown' pods/chronik-1.*`)
		sh(t, `seq 101 200 | chronik produce t`)
		sh(t, `kubectl uncordon -l kubernetes.io/hostname`)
		await(t, `[ $(cat pods/chronik-1.* | grep -c 'chronik ready') = 2 ]`)
		sh(t, rolledOut+`; ! grep 'without a shutdown permit' pods/chronik-1.*`)

		sh(t, `kubectl scale statefulset/chronik --replicas 4; `+rolledOut+`; chronik topic create wide --partitions 8`)
		id := sh(t, `chronik cluster brokers | awk '/chronik-3\./ { print $1 }'`)
		sh(t, `chronik cluster drain $1 --wait; kubectl scale statefulset/chronik --replicas 3; kubectl wait --for delete pod/chronik-3 --timeout 3m`, id)
		await(t, `chronik cluster remove $1`, id)
		sh(t, `kubectl delete pvc data-chronik-3`)
		await(t, whole)

		id = sh(t, `chronik cluster brokers | awk '/chronik-1\./ { print $1 }'`) // which loses its volume
		sh(t, `kubectl delete pvc data-chronik-1 --wait=false; kubectl delete pod chronik-1
			`+rolledOut+`; timeout 3m chronik cluster drain $1 --wait; chronik cluster remove $1`, id)
		await(t, whole)

		timeStopOfAll(t, 45*time.Second, func() {
			sh(t, `kubectl scale statefulset/chronik --replicas 0`)
			await(t, `[ -z "$(kubectl get pods -o name)" ]`)
		})
		sh(t, `kubectl scale statefulset/chronik --replicas 3; `+rolledOut)
		await(t, whole)
		sh(t, `chronik consume t | sort -n | diff - <(seq 200)`)
		k.cleanExits(t)
	})
}

func TestKubeTLSAndPublic(t *testing.T) {
	onKubernetes(t, 3, func(k *kube) {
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
		sh(t, gossipKey+apply+`-k deploy/kubernetes/overlays/tls; `+rolledOut)
		sh(t, `chronik topic create t --partitions 3`+inside+`; echo hello | chronik produce t`+inside+`
			head -c 18 /dev/urandom | base64 > password; chronik user create alice --new-password-file password`+inside)
		refused(t, `chronik topic list`, "TLS")

		sh(t, apply+`-k deploy/kubernetes/overlays/public; `+rolledOut)
		same(t, "records", sh(t, `chronik consume t --user alice --password-file password`+outside), "hello")
		refused(t, `chronik topic list`+outside, "SASL")
		k.cleanExits(t)
	})
}
