//go:build deployed

package deployed

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

// resource is a Chronik resource in YAML. spec has no braces around it.
func resource(kind, name, spec string) string {
	return fmt.Sprintf("---\n{apiVersion: chronik.stream/v1alpha1, kind: Chronik%s, metadata: {name: %s}, spec: {%s}}\n", kind, name, spec)
}

// create applies resources and waits until they are ready.
func create(t *testing.T, resources ...string) {
	t.Helper()
	sh(t, apply+`-f - <<<"$1"; kubectl wait --for condition=Ready --timeout 2m -f - <<<"$1"`, strings.Join(resources, ""))
}

// TestKubeOperatorValidation has the API server check the chart and reject invalid specs. No operator runs.
func TestKubeOperatorValidation(t *testing.T) {
	onKubernetes(t, 0, func(*kube) {
		sh(t, `helm lint --strict `+chart+`; helm show crds `+chart+` | `+apply+`-f -; kubectl wait crd --all --for condition=Established
			helm template chronik `+chart+` --namespace $1 --set 'operator.namespaces={default}' | `+apply+`--dry-run=server -f -`, namespace)
		for typo, value := range map[string]string{
			"clustr": "clustr.nodes", "nodse": "cluster.nodse", "szie": "cluster.storage.szie", "prot": "cluster.listeners[0].prot",
			"limts": "operator.resources.limts.cpu", "efect": "cluster.pod.tolerations[0].efect",
		} {
			refused(t, `helm template chronik `+chart+` --set '`+value+`=3'`, typo)
		}
		refused(t, `helm install chronik `+chart+` --set cluster.nodes=2`, "two nodes survive no failure")

		sh(t, `helm install second `+chart+` --set operator.enabled=false --set 'cluster.config.num\.partitons=6'
			for value in cluster.resources.requests.memory=4Gi 'cluster.config.num\.partitons=null' cluster=null; do
				helm upgrade second `+chart+` --reset-then-reuse-values --set "$value"
			done
			helm template second `+chart+` --set-json 'cluster.restore={}' | grep 'restore: {}'`)
		sh(t, `helm upgrade --install chronik `+chart+` --set createCluster=false`)
		refused(t, `helm install third `+chart, "operator.enabled=false")
		checkRoles(t)

		cluster := func(name, spec string) string { return resource("Cluster", name, "image: chronik, "+spec) }
		topic := func(name, spec string) string { return resource("Topic", name, "cluster: old, "+spec) }
		user := func(name, spec string) string { return resource("User", name, "cluster: old, "+spec) }
		sh(t, apply+`-f - <<<"$1"`, cluster("old", "")+topic("old", "partitions: 6")+user("old", ""))
		sh(t, `kubectl patch chronikcluster/old --subresource status --type merge -p 'status: {clusterID: started}'`)
		for _, invalid := range [][2]string{
			{resource("Cluster", "new", "nodes: 3"), "spec.image: Required value"},
			{cluster("a.b", ""), "lowercase letters, digits and hyphens"},
			{cluster("new", "replicas: 3"), `unknown field "spec.replicas"`},
			{cluster("new", "nodes: 0"), "spec.nodes"},
			{cluster("new", "nodes: 2"), "must be 1, or at least 3"},
			{cluster("new", "storage: {size: 100GB}"), "must be a size such as 100Gi"},
			{cluster("new", "config: {NUM_PARTITIONS: 3}"), "keys must be names of broker configs"},
			{cluster("new", "volumes: remove"), `supported values: "keep", "delete"`},
			{cluster("new", "listeners: [{name: a, port: 9092}]"), "are in use"},
			{cluster("new", "listeners: [{name: a, port: 9094}, {name: b, port: 9094}]"), "each listener needs its own port"},
			{cluster("new", "listeners: [{name: a, port: 9094, type: loadBalancer, host: example.org}]"), "must contain {node}"},
			{cluster("new", "backup: {interval: 1h}"), "need objectStore"},
			{cluster("new", `objectStore: {url: "s3://key:secret@bucket"}`), "without credentials"},
			{cluster("new", "pod: {env: {CHRONIK_NODE_ID: '1'}}"), "the operator sets the node ids"},
			{cluster("old", "nodes: 1"), "cannot shrink below 3 nodes"},
			{cluster("old", "storage: {size: 10Gi}"), "spec.storage.size"},
			{cluster("old", "storage: {class: fixed}"), "class is immutable"},
			{cluster("old", "objectStore: {claim: a}, restore: {}"), "only when the cluster is created"},
			{topic("new", "name: a/b"), "must have only letters, digits"},
			{topic("new", "partitions: 0"), "spec.partitions"},
			{topic("old", "partitions: 5"), "cannot"},
			{topic("old", "partitions: 6, name: other"), "name is immutable"},
			{user("admin", ""), "reserved"},
			{user("new", "acls: [{resource: topic, operations: [read]}]"), "name is required"},
			{user("new", "acls: [{resource: topic, name: 'a*', operations: [read]}]"), "set pattern to prefix"},
			{user("old", "auth: certificate"), "is immutable"},
		} {
			must(t, os.WriteFile("invalid.yaml", []byte(invalid[0]), 0o600))
			refused(t, apply+`--dry-run=server -f invalid.yaml`, invalid[1])
		}
	})
}

// checkRoles checks what the built-in roles allow in a namespace, and that its administrator can install the chart there.
func checkRoles(t *testing.T) {
	sh(t, `for role in admin edit view; do kubectl create rolebinding $role --clusterrole $role --user $role; done`)
	for _, user := range []string{"admin", "edit"} {
		await(t, `kubectl create --as $1 --dry-run=server -f - <<<"$2"`, user,
			resource("Topic", "a", "cluster: a")+resource("User", "a", "cluster: a")+resource("Cluster", "a", "image: a"))
	}
	await(t, `kubectl get chronik --as view`)
	for _, request := range []string{"create chroniktopics --as view", "create chroniktopics --as admin -n default"} {
		same(t, request, sh(t, `kubectl auth can-i $1 || true`, request), "no")
	}
	sh(t, `helm install another `+chart+` --namespace default --set createCluster=false`) // the ClusterRoles do not collide
	same(t, "ClusterRoles with operator.clusterRoles=false",
		sh(t, `helm template chronik `+chart+` --set operator.clusterRoles=false | { grep -c ClusterRole || true; }`), "0")
}

// TestKubeOperatorRacks runs on a Kubernetes that does not copy the zones of hosts to pods.
func TestKubeOperatorRacks(t *testing.T) {
	scenario(t, 3, func(o *operated, t *testing.T) {
		const racks = `chronik cluster brokers | grep -o 'zone-.' | sort -u | wc -l`
		same(t, "racks", sh(t, racks), "3")
		same(t, "containers that stopped", fmt.Sprint(o.cleanExits(t)), "0")

		sh(t, `kubectl scale deployment/chronik-operator --replicas 0; kubectl wait pod --for delete --timeout 1m `+operatorPods+`
			kubectl delete pod chronik-0`)
		awaitPods(t)
		same(t, "racks after a restart without the operator", sh(t, racks), "2")
		before := podIDs(t)
		sh(t, `kubectl scale deployment/chronik-operator --replicas 1`)
		await(t, `[ $(`+racks+`) = 3 ]`)
		awaitPods(t)
		same(t, "pods that the operator replaced", replacedPods(t, before), "1")
	})
}

// TestKubeOperatorNeverStarted shrinks a cluster whose pods do not fit on the only host, and then lets it grow.
func TestKubeOperatorNeverStarted(t *testing.T) {
	withOperator(t, 1, func(o *operated) {
		const upgrade = `helm upgrade chronik ` + chart + ` --reset-then-reuse-values `
		sh(t, `helm install chronik `+chart+` --set cluster.pod.spread=required`)
		awaitStatus(t, ".waitingFor", "cannot be scheduled")
		await(t, `kubectl get pods `+brokerPods+` | grep Running`)
		sh(t, upgrade+`--set cluster.nodes=1,cluster.pod.spread=preferred; `+ready)
		o.connect(t, "chronik-admin")
		sh(t, `echo hello | chronik produce t`)

		sh(t, upgrade+`--set cluster.nodes=3; `+ready)
		same(t, "brokers", sh(t, `chronik cluster brokers | grep -c active`), "3")
		same(t, "records", sh(t, `chronik consume t`), "hello")
		refused(t, upgrade+`--set cluster.nodes=1`, "cannot shrink below 3 nodes")
	})
}

// TestKubeOperatorFirstSteps runs the first two blocks of commands of docs/kubernetes/kubernetes.md, and checks that the result is
// secure. lab/kind stands in for kind. The lab has no network, so `make images` runs before it starts.
func TestKubeOperatorFirstSteps(t *testing.T) {
	page, err := os.ReadFile(inCheckout(t, "docs/kubernetes/kubernetes.md"))
	must(t, err)
	blocks := regexp.MustCompile("(?ms)^```sh\n(.*?)^```$").FindAllStringSubmatch(string(page), 2)
	build, install, _ := strings.Cut(blocks[0][1], "\n")
	if count := strings.Count(blocks[0][1], "\n"); count > 5 {
		t.Errorf("the page needs %d commands", count)
	}
	buildImages := func(t *testing.T, dir string) { // the hosts cannot pull them instead
		sh(t, `cd "$1"; `+build+`; cp bin/images.tar "$2"/bin; rm "$2"/registry/tags/chronik*`, checkout, dir)
	}
	withOperator(t, 1, func(o *operated) {
		began := time.Now()
		out := sh(t, install+blocks[1][1])
		t.Logf("the commands took %v", time.Since(began).Round(time.Second))
		if !strings.Contains(out, "blue kettle") {
			t.Errorf("the search did not find the record:\n%s", out)
		}

		refused(t, `chronik topic list`, "TLS")
		o.connect(t, "chronik-admin")
		const anonymous = `env -u CHRONIK_USER -u CHRONIK_PASSWORD chronik `
		refused(t, anonymous+`topic list`, "SASL")
		refused(t, anonymous+`search orders kettle`, "needs authentication")
		sh(t, `chronik search orders kettle | grep blue`)

		for _, request := range []string{
			"get secrets -n default", "create pods", "create pods --subresource exec", "create rolebindings", "delete persistentvolumes -A",
			"patch nodes -A",
		} {
			same(t, "may the operator "+request, sh(t, `kubectl auth can-i $1 --as system:serviceaccount:$2:chronik-operator || true`,
				request, namespace), "no")
		}
		o.checkUsers(t)
		o.checkMistakes(t)
	}, buildImages)
}

// checkMistakes checks that the operator reports an unreadable namespace, a name that is taken, and a deleted CA.
func (o *operated) checkMistakes(t *testing.T) {
	o.checkRBAC(t)
	sh(t, `kubectl patch deployment chronik-operator --type json \
		-p '[{"op": "add", "path": "/spec/template/spec/containers/0/args/-", "value": "--namespaces=gone"}]'`)
	await(t, `kubectl logs deployment/chronik-operator | grep 'read namespace gone'`)
	sh(t, `kubectl rollout undo deployment/chronik-operator; kubectl rollout status deployment/chronik-operator`)
	o.audit.next(t) // has the denied requests

	sh(t, apply+`-f - <<<"$1"`, resource("User", "chronik-ca", "cluster: chronik"))
	await(t, `kubectl get chronikuser/chronik-ca -o 'jsonpath={.status.waitingFor}' | grep 'another name'`)
	sh(t, `kubectl delete secret chronik-ca`)
	await(t, `kubectl get events | grep NewCA`)
}

// checkUsers uses the Secrets of ChronikUsers.
func (o *operated) checkUsers(t *testing.T) {
	const reader = `cluster: chronik, acls: [{resource: topic, name: orders, operations: [read, describe]}]`
	create(t, resource("User", "alice", reader), resource("User", "bob", reader+", auth: certificate"))
	saveSecret(t, "bob")
	o.connect(t, "alice")
	const alice, bob = `chronik `, `env -u CHRONIK_USER -u CHRONIK_PASSWORD CHRONIK_TLS_CERT=bob/tls.crt CHRONIK_TLS_KEY=bob/tls.key chronik `
	for _, user := range []string{alice, bob} {
		await(t, user+`consume orders | grep kettle`)
		refused(t, `echo x | `+user+`produce orders`, "orders")
	}
	sh(t, `kubectl delete chronikusers alice bob`)
	for _, user := range []string{alice, bob} {
		await(t, `! `+user+`consume orders --timeout 3s`)
	}
	same(t, "records", sh(t, `kubectl exec chronik-0 -- /chronik consume orders | wc -l`), "1")
}

// TestKubeOperatorDeletion deletes each kind of resource, first with the defaults and then with a spec that asks for
// the data to be deleted.
func TestKubeOperatorDeletion(t *testing.T) {
	withOperator(t, 1, func(o *operated) {
		const impatient = "pod: {terminationGracePeriodSeconds: 45}" // the last two brokers wait for a shutdown permit
		o.install(t, "{"+impatient+"}")
		create(t, resource("Topic", "kept", "cluster: chronik"), resource("Topic", "doomed", "cluster: chronik, onDelete: delete"))
		sh(t, `chronik topic create foreign; for topic in kept doomed foreign; do seq 100 | chronik produce $topic; done`)
		sh(t, apply+`-f - <<<"$1"`, resource("Topic", "foreign", "cluster: chronik, onDelete: delete"))
		await(t, `kubectl get chroniktopic/foreign -o 'jsonpath={.status.waitingFor}' | grep adopt`)
		sh(t, `kubectl delete chroniktopics --all --timeout 1m`)
		await(t, `chronik topic list | { ! grep doomed; }`)
		const intact = `for topic in kept foreign; do chronik consume $topic | sort -n | diff - <(seq 100); done`
		sh(t, intact)

		id := status(t, ".clusterID")
		o.checkRBAC(t)
		sh(t, `helm uninstall chronik; kubectl wait pods --all --for delete --timeout 2m`)
		o.audit.next(t) // Helm deletes the Role while the operator still runs
		const claims = `kubectl get pvc -o 'jsonpath={range .items[*]}{.metadata.name}{.metadata.deletionTimestamp} {end}'`
		same(t, "claims after helm uninstall", sh(t, claims), "data-chronik-0 data-chronik-1 data-chronik-2")
		o.install(t, "{volumes: delete, "+impatient+"}")
		same(t, "cluster ID after a new helm install", status(t, ".clusterID"), id)
		sh(t, intact)

		// The operator does not see the moment without a cluster.
		create(t, resource("Topic", "stale", "cluster: chronik"), resource("User", "stale", "cluster: chronik"))
		sh(t, `kubectl scale deployment/chronik-operator --replicas 0
			kubectl wait pods -l app.kubernetes.io/name=chronik-operator --for delete --timeout 1m
			kubectl delete chronikcluster/chronik --timeout 1m`)
		await(t, claims+` | { ! grep .; }`)
		sh(t, apply+`-f - <<<"$1"; kubectl scale deployment/chronik-operator --replicas 1
			kubectl wait chroniktopic/stale chronikuser/stale --for condition=Ready=false --timeout 2m`,
			resource("Cluster", "chronik", "image: chronik, paused: true"))
	})
}

// TestKubeOperatorIdle measures the operator while it has 1,000 topics and nothing to do.
func TestKubeOperatorIdle(t *testing.T) {
	const topics, window = 1000, 70 * time.Second // longer than the operator's periodic checks
	withOperator(t, 1, func(o *operated) {
		o.install(t, "{}")
		var all strings.Builder
		for n := range topics {
			all.WriteString(resource("Topic", fmt.Sprint("topic-", n), "cluster: chronik, partitions: 1, config: {retention.ms: 86400000}"))
		}
		must(t, os.WriteFile("topics.yaml", []byte(all.String()), 0o600))
		began := time.Now()
		sh(t, `kubectl create -f topics.yaml`)
		await(t, `sleep 2; [ $(kubectl get chroniktopics -o 'jsonpath={..conditions[?(@.type=="Ready")].status}' | grep -o True | wc -l) = $1 ]`,
			fmt.Sprint(topics))
		t.Logf("%d topics were ready after %v", topics, time.Since(began).Round(time.Second))
		same(t, "topics", sh(t, `chronik topic list | grep -c ^topic-`), fmt.Sprint(topics))
		sh(t, ready+`; sleep 10`)

		pid, log := process(t, get(t, "pods "+operatorPods, "{.items[0].metadata.name}")), openAudit(t)
		number := func(script string) (n float64) {
			_, err := fmt.Sscan(sh(t, script, pid), &n)
			must(t, err)
			return n
		}
		const cpuSeconds = `awk -v hz=$(getconf CLK_TCK) '{ print ($14 + $15) / hz }' /proc/$1/stat`
		const metadataLog = `kubectl exec chronik-0 -- /chronik status | grep -o '[0-9]* applied'`
		log.next(t)
		cpu, entries := number(cpuSeconds), sh(t, metadataLog)
		time.Sleep(window)
		percent := 100 * (number(cpuSeconds) - cpu) / window.Seconds()
		mebibytes := number(`awk '/^VmRSS/ { print $2 / 1024 }' /proc/$1/status`)
		t.Logf("idle for %v: %.2f %% of a core, %.0f MiB resident, %.0f MiB at the peak", window, percent, mebibytes,
			number(`awk '/^VmHWM/ { print $2 / 1024 }' /proc/$1/status`))
		if percent >= 1 || mebibytes >= 100 {
			t.Error("want less than 1 % of a core and 100 MiB")
		}
		for _, r := range log.next(t) {
			if r.writes() {
				t.Errorf("the idle operator wrote: %s %s", r.Verb, r.RequestURI)
			}
		}
		same(t, "entries of the metadata log", sh(t, metadataLog), entries)
	})
}
