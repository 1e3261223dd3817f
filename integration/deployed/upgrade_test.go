//go:build deployed

package deployed

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// These tests roll a cluster from the previous release to this one, and change nothing but the binary or the image. Each cluster
// has a config file with a year of retention, which must apply afterward.

const yearOfRetention = "set: {log.retention.hours: 8760}"

// upgrade runs roll under load. chronik is the command that reaches the cluster.
func upgrade(t *testing.T, what, chronik string, brokers []string, roll func()) {
	t.Helper()
	sh(t, chronik+` topic create bills -r 3; seq 100 | `+chronik+` produce bills`)
	measure(t, what, brokers, 1, roll)
	await(t, chronik+` status --check`)
	same(t, "records", sh(t, chronik+` consume bills | wc -l`), "100")
	same(t, "nodes of an earlier release", sh(t, chronik+` status | grep 'earlier release' || true`), "")
	keepsAYear(t, chronik)
}

func keepsAYear(t *testing.T, chronik string) {
	t.Helper()
	type config struct{ Name, Value string }
	var topic struct {
		Configs []config `json:"effective_configs"`
	}
	decode(t, chronik+` topic create later >&2; `+chronik+` topic describe later --json`, &topic)
	if !slices.Contains(topic.Configs, config{"retention.ms", "31536000000"}) {
		t.Errorf("a new topic lacks the configured retention: %v", topic.Configs)
	}
}

func TestComposeUpgrade(t *testing.T) {
	need(t, "apt-get install docker.io docker-compose iptables", "dockerd", "docker", "docker-compose", "iptables")
	inLab(t, func(dir string) {
		prepareDockerfile(t, dir)
		previous.build(t, dir)
		sh(t, `cd "$1"/previous; mkdir -p bin/data; cp chronik bin`, dir)
	}, func(dir string) {
		override := "version: '3.7'\nservices:\n"
		for n := 1; n <= 3; n++ {
			override += fmt.Sprintf("  node%d: {environment: {CHRONIK_CONFIG: /c.yaml}, volumes: ['%s/c.yaml:/c.yaml:ro']}\n", n, dir)
		}
		must(t, os.WriteFile(filepath.Join(dir, "override.yml"), []byte(override), 0o600))
		sh(t, `echo "$2" >"$1"/c.yaml; chmod a+r "$1"/c.yaml`, dir, yearOfRetention)
		defer showLogs(t, dir)
		prepareCompose(t, dir, []string{"--userland-proxy=false"})
		t.Setenv("COMPOSE_FILE", os.Getenv("COMPOSE_FILE")+":"+filepath.Join(dir, "override.yml"))
		sh(t, `docker build -t chronik:previous "$1"/previous; CHRONIK_IMAGE=chronik:previous docker-compose up -d`, dir)
		defer sh(t, `docker-compose logs >"$1"/nodes.log`, dir)
		awaitHealthy(t)
		t.Setenv("CHRONIK_HTTP", "127.0.0.1:16092")
		upgrade(t, "upgrade with docker-compose up", "chronik", published, func() {
			for n := 1; n <= 3; n++ {
				sh(t, `docker-compose up -d --no-deps $1`, fmt.Sprint("node", n))
				awaitHealthy(t)
			}
		})
	})
}

func TestDistUpgradeUnderSystemd(t *testing.T) {
	inLab(t, func(dir string) {
		prepareMachines(t, dir, 3)
		previous.build(t, dir)
		sh(t, `cd "$1"; for root in host?; do cp previous/chronik $root/previous; done`, dir)
	}, func(dir string) {
		machines, brokers := bootCluster(t, dir, `cp /previous /usr/bin/chronik; sed -i 's/^set: .*/`+yearOfRetention+`/' /etc/chronik/chronik.yaml`)
		machines[0].await(`chronik status --check`)
		upgrade(t, "upgrade with dpkg and systemctl", "nsenter --all --target "+machines[0].init+" /usr/bin/chronik", brokers, func() {
			for _, m := range machines {
				m.sh(`dpkg -i /new.deb; systemctl restart chronik`)
				m.await(`chronik status --check`)
			}
		})
	})
}

func TestKubeUpgrade(t *testing.T) {
	const overlay = `{resources: [../deploy/kubernetes/overlays/three], images: [{name: chronik, newTag: "%s"}],
 configMapGenerator: [{name: config, literals: ["c.yaml=%s"]}],
 patches: [{patch: '{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: chronik}, spec: {template: {spec: {
   volumes: [{name: config, configMap: {name: config}}],
   containers: [{name: chronik, env: [{name: CHRONIK_CONFIG, value: /config/c.yaml}], volumeMounts: [{name: config, mountPath: /config}]}]}}}}'}]}`
	onKubernetes(t, 3, func(k *kube) {
		rollOut := func(tag string) {
			sh(t, `mkdir -p mine; echo "$1" >mine/kustomization.yaml; `+apply+`-k mine; `+rolledOut, fmt.Sprintf(overlay, tag, yearOfRetention))
		}
		sh(t, gossipKey)
		rollOut(previous.commit)
		await(t, whole)
		upgrade(t, "upgrade with kubectl apply", "chronik", []string{"chronik:9092"}, func() { rollOut("dev") })
		same(t, "pods that were replaced", fmt.Sprint(k.cleanExits(t)), "3")
	}, previous.prepare)
}
