//go:build deployed

package deployed

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/rolling"
)

// The scenarios of this file run under load. Each is a test of its own, and TestKubeOperatorKilled repeats them all.

// origin is an earlier release, and what the cluster's status shows after the upgrade from it: the feature level, and
// whether a higher one is pending.
type origin struct{ commit, level string }

var previous = origin{"959efd17", "7 True"} // 0.6

func scenario(t *testing.T, hosts int, run func(*operated, *testing.T)) {
	withOperator(t, hosts, func(o *operated) {
		o.install(t, "{}")
		run(o, t)
	})
}

func TestKubeOperatorRoll(t *testing.T)         { scenario(t, 3, (*operated).roll) }
func TestKubeOperatorScale(t *testing.T)        { scenario(t, 3, (*operated).scale) }
func TestKubeOperatorEvict(t *testing.T)        { scenario(t, 3, (*operated).evict) }
func TestKubeOperatorBrokenImage(t *testing.T)  { scenario(t, 3, (*operated).breakImage) }
func TestKubeOperatorLostVolume(t *testing.T)   { scenario(t, 3, (*operated).loseVolumes) }
func TestKubeOperatorVolumeGrowth(t *testing.T) { scenario(t, 3, (*operated).growVolumes) }

func TestKubeOperatorUpgrade(t *testing.T) {
	withOperator(t, 3, func(o *operated) {
		o.install(t, `{image: "chronik:`+previous.commit+`", config: {log.retention.hours: 8760}}`)
		o.upgrade(t, previous)
		keepsAYear(t, "chronik")
	}, previous.prepare)
}

func TestKubeOperatorKilled(t *testing.T) {
	withOperator(t, 3, func(o *operated) {
		stop := o.killAtEachStep(t)
		defer stop()
		o.install(t, `{image: "chronik:`+previous.commit+`"}`)
		o.upgrade(t, previous) // which is a roll, too
		o.scale(t)
		o.evict(t)
		o.breakImage(t)
		o.growVolumes(t)
		o.loseVolumes(t)
		kills := stop()
		t.Logf("the operator was killed %d times", kills)
		if kills < 20 {
			t.Error("the scenarios have more steps than that")
		}
	}, previous.prepare)
}

// prepare adds the release's image to the lab's registry.
func (r origin) prepare(t *testing.T, dir string) {
	r.build(t, dir)
	sh(t, `cd "$1"/previous; TEST_LAB=$1 ../bin/push-image chronik:$2 chronik`, dir, r.commit)
}

// build checks the release out into the folder previous, and builds chronik there.
func (r origin) build(t *testing.T, dir string) {
	sh(t, `mkdir "$2"/previous; git -C "$1" archive $3 | tar -x -C "$2"/previous; cd "$2"/previous
		CGO_ENABLED=0 go build -trimpath -buildvcs=false -ldflags "-s -w -X main.version=$3" ./cmd/chronik`, checkout, dir, r.commit)
}

func podIDs(t *testing.T) []string {
	t.Helper()
	return strings.Fields(get(t, "pods "+brokerPods, "{.items[*].metadata.uid}"))
}

// replacedPods returns how many of the pods are gone.
func replacedPods(t *testing.T, before []string) string {
	t.Helper()
	now := podIDs(t)
	return fmt.Sprint(len(slices.DeleteFunc(slices.Clone(before), func(id string) bool { return slices.Contains(now, id) })))
}

// healthy checks, by asking the brokers, that the cluster is healthy and has count brokers that all hold replicas.
func healthy(t *testing.T, count int) {
	t.Helper()
	sh(t, whole)
	var cluster struct {
		Brokers []struct {
			ID, Replicas int
			State        string
			Draining     bool
		}
	}
	decode(t, `chronik status --json`, &cluster)
	var ids []string
	for _, b := range cluster.Brokers {
		ids = append(ids, fmt.Sprint(b.ID))
		if b.State != "active" || b.Draining || b.Replicas == 0 {
			t.Errorf("want an active broker with replicas, got %+v", b)
		}
	}
	same(t, "brokers", fmt.Sprint(len(ids)), fmt.Sprint(count))
	reported := strings.Fields(status(t, ".nodes[*].broker"))
	same(t, "brokers in the status", fmt.Sprint(slices.Sorted(slices.Values(reported))), fmt.Sprint(slices.Sorted(slices.Values(ids))))
}

func (o *operated) roll(t *testing.T) {
	o.planned(t, "roll", func() {
		before := podIDs(t)
		change(t, fmt.Sprintf(`{pod: {annotations: {example.org/roll: "%d"}}, config: {num.partitions: 7}}`, time.Now().Unix()))
		same(t, "replaced pods", replacedPods(t, before), "3")
		same(t, "containers that stopped", fmt.Sprint(o.cleanExits(t)), "3")
		healthy(t, 3)
	})
	var topic struct{ Partitions []any }
	decode(t, `chronik topic create defaults >&2; chronik topic describe defaults --json`, &topic)
	same(t, "partitions by spec.config", fmt.Sprint(len(topic.Partitions)), "7")
}

func (o *operated) scale(t *testing.T) {
	before := podIDs(t)
	o.planned(t, "scale 3 to 5 to 3", func() {
		sh(t, `kubectl scale chronikcluster/chronik --replicas 5; `+ready)
		healthy(t, 5)
		change(t, `{nodes: 3}`)
		healthy(t, 3)
		same(t, "pods", fmt.Sprint(podIDs(t)), fmt.Sprint(before))
		same(t, "claims, which are kept by default", sh(t, `kubectl get pvc -o name | wc -l`), "5")
	})
	o.cleanExits(t)
}

// evict drains one host after the other without waiting for the evicted pods: the disruption budget must do that.
// It waits only for a pod that has moved to the next host, because a node that is still starting exits with code 143.
func (o *operated) evict(t *testing.T) {
	o.planned(t, "kubectl drain", func() {
		before := podIDs(t)
		sh(t, `for host in $(kubectl get pods `+brokerPods+` -o 'jsonpath={..nodeName}' | xargs -n 1 | sort -u); do
				kubectl cordon $host
				kubectl wait pods `+brokerPods+` --field-selector spec.nodeName=$host --for condition=Ready --timeout 3m
				kubectl drain $host --timeout 3m; kubectl uncordon $host
			done`)
		awaitPods(t)
		same(t, "replaced pods", replacedPods(t, before), "3")
		healthy(t, 3)
	})
	o.cleanExits(t)
}

// awaitPods waits for the cluster after a disruption that the spec, and so the condition Ready, may not reflect yet.
func awaitPods(t *testing.T) {
	t.Helper()
	await(t, `kubectl wait pod/chronik-{0,1,2} --for condition=Ready; `+whole)
	sh(t, ready)
}

func (o *operated) breakImage(t *testing.T) {
	good := get(t, "chronikcluster/chronik", "{.spec.image}")
	sh(t, `echo 'not a program' >broken; push-image chronik:crashes broken`)
	o.planned(t, "broken image and recovery", func() {
		before := podIDs(t)
		for _, broken := range [][2]string{{"missing", "cannot be pulled"}, {"crashes", "exited with code"}} {
			edit(t, `{image: "chronik:`+broken[0]+`"}`)
			t.Log("waiting for " + awaitStatus(t, ".waitingFor", broken[1]))
			time.Sleep(3 * time.Second) // long enough for a faulty operator to proceed to the next pod
			same(t, "replaced pods", replacedPods(t, before), "1")
			same(t, "conditions", status(t, `.conditions[?(@.type=="Ready")].status`)+" "+
				status(t, `.conditions[?(@.type=="Available")].status`), "False True")
		}
		change(t, `{image: "`+good+`"}`)
		same(t, "replaced pods after the recovery", replacedPods(t, before), "1")
		healthy(t, 3)
	})
	o.forgetExits()
}

func (o *operated) loseVolumes(t *testing.T) {
	replaced := func(node string, lose func()) {
		broker := `.nodes[?(@.pod=="chronik-` + node + `")].broker`
		old := status(t, broker)
		lose()
		await(t, `kubectl get chronikcluster/chronik -o "jsonpath={.status$1}" | grep -vx $2`, broker, old)
		sh(t, ready)
		healthy(t, 3)
	}
	o.planned(t, "deleted claim", func() {
		replaced("1", func() { sh(t, `kubectl delete pvc data-chronik-1 --wait=false`) })
	})
	o.cleanExits(t)

	// A crash is not planned, so the producer waits for a failover. It must not lose anything.
	result, err := rolling.Measure(t.Context(), o.brokers, *rounds, func(int) error {
		replaced("2", func() {
			volume, uid := get(t, "pvc/data-chronik-2", "{.spec.volumeName}"), get(t, "pod/chronik-2", "{.metadata.uid}")
			sh(t, `kill -STOP $(pgrep --ns $1 --nslist pid); find volumes/$2 -mindepth 1 -delete`, process(t, "chronik-2"), volume)
			killPod(uid)
		})
		return nil
	}, o.login...)
	must(t, err)
	t.Logf("crash that empties the volume: %v", result)
	if result.Lost > 0 {
		t.Error("acknowledged records are lost")
	}
	o.forgetExits()
}

func (o *operated) growVolumes(t *testing.T) {
	before, gibibytes := podIDs(t), 20
	o.planned(t, "volume growth", func() {
		gibibytes += 10
		size := fmt.Sprint(gibibytes, "Gi")
		change(t, `{storage: {size: `+size+`}}`)
		same(t, "claims", get(t, "pvc data-chronik-0 data-chronik-1 data-chronik-2", "{.items[*].status.capacity.storage}"),
			size+" "+size+" "+size)
		same(t, "size of new claims", get(t, "statefulset/chronik", "{..requests.storage}"), size)
		same(t, "replaced pods", replacedPods(t, before), "0")
		healthy(t, 3)
	})
}

// upgrade runs once, whatever -rounds says: raising the feature level cannot be undone.
func (o *operated) upgrade(t *testing.T, from origin) {
	const versions = `for n in 0 1 2; do kubectl exec chronik-$n -- /chronik version; done | sort -u`
	const pending = `.conditions[?(@.type=="UpgradePending")].status`
	same(t, "version", sh(t, versions), "chronik "+from.commit)
	measure(t, "upgrade from "+from.commit, o.brokers, 1, func() {
		change(t, `{image: "chronik:dev"}`)
		same(t, "version", sh(t, versions), sh(t, `chronik version`))
		same(t, "feature level, and whether an upgrade is pending", status(t, ".featureLevel")+" "+status(t, pending), from.level)
		change(t, `{upgrade: auto}`)
		same(t, "the same with upgrade: auto", status(t, ".featureLevel")+" "+status(t, pending), "8 False")
		healthy(t, 3)
	}, o.login...)
	same(t, "containers that stopped", fmt.Sprint(o.cleanExits(t)), "3")
}

// TestKubeOperatorStopped shows that the brokers do not depend on the operator, not even to restart.
func TestKubeOperatorStopped(t *testing.T) {
	scenario(t, 3, func(o *operated, t *testing.T) {
		sh(t, `kubectl scale deployment/chronik-operator --replicas 0; kubectl wait pod --for delete --timeout 1m `+operatorPods)
		o.planned(t, "restart without the operator", func() {
			sh(t, `kubectl delete pod chronik-0`)
			awaitPods(t)
		})
		sh(t, `chronik topic create t -c search.enable=true; echo '{"say": "hello"}' | chronik produce t`)
		await(t, `chronik search t hello | grep say`)
		edit(t, `{nodes: 4}`)
		sh(t, `kubectl scale deployment/chronik-operator --replicas 1; `+ready)
		healthy(t, 4)
		o.cleanExits(t)
	})
}

func TestKubeOperatorListeners(t *testing.T) {
	withOperator(t, 3, func(o *operated) {
		o.install(t, `{listeners: [{name: nodes, port: 9094, type: nodePort}, {name: ips, port: 9095, type: loadBalancer},
			{name: names, port: 9096, type: loadBalancer, host: "chronik-names-{node}.`+publicDomain+`"}]}`)
		sh(t, `chronik topic create t --partitions 6`)
		bootstrap := func(listener string) string {
			return status(t, `.listeners[?(@.name=="`+listener+`")].bootstrapServers`)
		}
		works := func(listener, hosts string) {
			t.Helper()
			same(t, "brokers at "+hosts, sh(t, `chronik topic list -b $1 >&2; tr , '\n' <<<$1 | grep -c "$2"`, bootstrap(listener), hosts), "3")
			told, err := advertised(t.Context(), strings.Split(bootstrap(listener), ","), o.login)
			must(t, err)
			same(t, "addresses that clients are told", fmt.Sprint(told), fmt.Sprint(slices.Sorted(strings.SplitSeq(bootstrap(listener), ","))))
			sh(t, `seq -f "$2-%g" 100 | chronik produce t -b $1; [ $(chronik consume t -b $1 | grep -c "^$2-") -ge 100 ]`,
				bootstrap(listener), listener)
			refused(t, `env -u CHRONIK_USER -u CHRONIK_PASSWORD chronik topic list -b `+bootstrap(listener), "SASL")
		}
		works("nodes", `^10\.77\.1\.`)
		works("ips", `^10\.80\.0\.`)
		works("names", publicDomain)

		// A new Service has another node port. The broker learns it from the file, without a restart.
		before, old := podIDs(t), bootstrap("nodes")
		sh(t, `kubectl delete service chronik-nodes-0`)
		await(t, `kubectl get chronikcluster/chronik -o yaml | { ! grep -F $1; }`, old)
		sh(t, ready)
		works("nodes", `^10\.77\.1\.`)
		same(t, "replaced pods", replacedPods(t, before), "0")

		for _, listener := range []string{"nodes", "ips"} {
			o.brokers = strings.Split(bootstrap(listener), ",")
			o.planned(t, "roll, seen through the listener "+listener, func() {
				change(t, fmt.Sprintf(`{pod: {annotations: {example.org/roll: "%d"}}}`, time.Now().Unix()))
			})
		}
		o.cleanExits(t)
	})
}

// advertised returns the addresses in a Metadata response, sorted.
func advertised(ctx context.Context, brokers []string, login []kgo.Opt) (addresses []string, err error) {
	admin, err := kadm.NewOptClient(append(login, kgo.SeedBrokers(brokers...))...)
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	all, err := admin.ListBrokers(ctx)
	for _, b := range all {
		addresses = append(addresses, fmt.Sprint(b.Host, ":", b.Port))
	}
	slices.Sort(addresses)
	return addresses, err
}

// TestKubeOperatorBackup backs up to an S3 server under load, and restores into a second cluster.
func TestKubeOperatorBackup(t *testing.T) {
	withOperator(t, 3, func(o *operated) {
		const store = `objectStore: {url: "s3://backups/lab?endpoint=http://` + labIP + `:9000", credentialsSecret: s3}`
		sh(t, `mkdir -p s3/backups
			kubectl create secret generic s3 --from-literal AWS_ACCESS_KEY_ID=lab --from-literal AWS_SECRET_ACCESS_KEY=secret`)
		server := exec.Command("rclone", "serve", "s3", "s3", "--addr", labIP+":9000", "--auth-key", "lab,secret")
		server.Env = append(os.Environ(), "AWS_EC2_METADATA_DISABLED=true")
		must(t, start(server, "s3.log"))
		o.install(t, `{`+store+`, backup: {interval: 1h}}`)
		await(t, `chronik backup list | grep -w complete`) // the schedule starts with a backup
		const records = `chronik consume $(chronik topic list | grep -o 'rolling-[0-9]*') --json | sort`
		o.planned(t, "backup", func() { sh(t, `sleep 2; `+records+` >before; chronik backup now`) })

		sh(t, `kubectl create -f - <<<"$1"; kubectl wait chronikcluster/copy --for condition=Ready --timeout 5m`,
			resource("Cluster", "copy", `image: "chronik:dev", restore: {}, `+store))
		o.connect(t, "copy-admin")
		sh(t, whole+`; `+records+` >after; test -s before`)
		same(t, "records that the restored cluster lacks", sh(t, `comm -23 before after | wc -l`), "0")
		t.Logf("all %s records from before the backup are restored", sh(t, `wc -l <before`))
	})
}
