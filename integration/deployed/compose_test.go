//go:build deployed

package deployed

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// TestCompose builds the Dockerfile, runs the compose file, and uses the cluster by its published ports.
func TestCompose(t *testing.T) {
	need(t, "apt-get install docker.io docker-compose", "dockerd", "docker", "docker-compose")
	inLab(t, func(dir string) {
		binary, err := fleet.Build(t.Context(), checkout, dir)
		must(t, err)
		sh(t, `mkdir -p "$2"/image/bin/data; cp "$1" "$2"/image/bin/chronik; cp "$3" "$2"/image`, binary, dir, inCheckout(t, "Dockerfile"))
	}, func(dir string) {
		defer showLogs(t, dir)
		startEngine(t, dir)
		brokers := []string{"127.0.0.1:19092", "127.0.0.1:29092", "127.0.0.1:39092"}
		t.Setenv("PATH", filepath.Join(dir, "image", "bin")+":"+os.Getenv("PATH"))
		t.Setenv("COMPOSE_FILE", inCheckout(t, "deploy/compose/docker-compose.yml"))
		t.Setenv("CHRONIK_BOOTSTRAP_SERVER", strings.Join(brokers, ","))
		healthy := func() {
			t.Helper()
			await(t, `[[ $(docker ps -q --filter label=com.docker.compose.project --filter health=healthy | wc -l) == 3 ]]; chronik status --check --http 127.0.0.1:16092`)
		}
		whole := func(after string) {
			t.Helper()
			healthy()
			for _, broker := range brokers {
				same(t, "records after "+after, sh(t, `chronik consume orders -b $1 | sort -u | wc -l`, broker), "4000")
			}
		}
		sh(t, `docker build -t chronik:dev "$1"/image; docker-compose up -d`, dir)
		defer sh(t, `docker-compose logs >"$1"/nodes.log`, dir)
		healthy()
		sh(t, `chronik topic create orders --partitions 6; for b; do seq -f "$b-%g" 1000 | chronik produce orders -b $b; done`, brokers...)

		// The engine gives out the lowest free IP. Something else takes that of the dead node, so that its name must be resolved again.
		const address = `docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' $1`
		old := sh(t, address, sh(t, `docker-compose ps -q node2`))
		sh(t, `docker-compose kill node2; seq 1000 | chronik produce orders; docker run -d --name squatter --network compose_cluster chronik:dev`)
		same(t, "the IP of another container", sh(t, address, "squatter"), old)
		sh(t, `docker-compose start node2`)
		whole("a kill")
		sh(t, `docker rm -f squatter`)

		third := sh(t, `docker-compose ps -q node3`)
		sh(t, `kill -STOP $(pgrep -P $(docker inspect -f '{{.State.Pid}}' $1))`, third) // the child of process 1
		await(t, `[[ $(docker inspect -f '{{.RestartCount}}' $1) == 1 ]]`, third)
		whole("a hang")

		holdToTheBar(t, "docker-compose restart", brokers, func() {
			sh(t, `docker-compose restart`)
			healthy()
		})
		timeStopOfAll(t, 2*time.Minute, func() { sh(t, `docker-compose stop`) })
		same(t, "exit codes", sh(t, `docker inspect -f '{{.State.ExitCode}}' $(docker-compose ps -aq) | xargs`), "0 0 0")
		sh(t, `for n in 3 2 1; do docker-compose start node$n; done`) // another order, so other IPs
		whole("a stop of all")
	})
}

// startEngine starts a Docker engine of the lab. The cgroups are mounted anew, so that its containers stay below those of the test.
func startEngine(t *testing.T, dir string) {
	sh(t, `mount -t tmpfs tmpfs /etc/docker; mount -t tmpfs tmpfs /sys/fs/cgroup; cd /sys/fs/cgroup
		first=$(cut -d: -f2 /proc/self/cgroup)
		for c in $first; do mkdir ${c#name=}; mount -t cgroup -o $c cgroup ${c#name=}; done
		[[ $first ]] || mount -t cgroup2 none /sys/fs/cgroup`)
	group := "chronik-test." + filepath.Base(filepath.Dir(dir))
	engine := exec.Command("dockerd", "--data-root", filepath.Join(dir, "docker"), "--storage-driver", "vfs", "--iptables=false", "--bridge", "none",
		"--exec-opt", "native.cgroupdriver=cgroupfs", "--cgroup-parent", "/"+group)
	must(t, start(engine, filepath.Join(dir, "dockerd.log")))
	t.Cleanup(func() {
		sh(t, `docker ps -aq | xargs -r docker rm -f; find /sys/fs/cgroup -maxdepth 2 -name $1 -delete`, group)
	})
	await(t, `docker info`)
}
