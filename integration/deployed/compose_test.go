//go:build deployed

package deployed

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// published are the Kafka ports of the compose file.
var published = []string{"127.0.0.1:19092", "127.0.0.1:29092", "127.0.0.1:39092"}

// TestComposeWithProxy uses the cluster through the proxy that a Docker engine puts on ports of loopback.
func TestComposeWithProxy(t *testing.T) {
	composed(t, []string{"--iptables=false"}, func() {
		whole := func(after string) {
			t.Helper()
			awaitHealthy(t)
			for _, broker := range published {
				same(t, "records after "+after, sh(t, `chronik consume orders -b $1 | sort -u | wc -l`, broker), "4000")
			}
		}
		sh(t, `chronik topic create orders --partitions 6; for b; do seq -f "$b-%g" 1000 | chronik produce orders -b $b; done`, published...)

		// The engine assigns the lowest free IP. Another container takes the dead node's IP, so that its name must be
		// resolved again.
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

		// The options that docs/start/docker.md asks for behind the proxy. With its defaults franz-go misses the target here:
		// see docs/operate/reliability.md.
		holdToTheBar(t, "docker-compose restart, through Docker's proxy", published, func() { restartByCompose(t) },
			kgo.AlwaysRetryEOF(), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))
		timeStopOfAll(t, 2*time.Minute, func() { sh(t, `docker-compose stop`) })
		same(t, "exit codes", sh(t, `docker inspect -f '{{.State.ExitCode}}' $(docker-compose ps -aq) | xargs`), "0 0 0")
		sh(t, `for n in 3 2 1; do docker-compose start node$n; done`) // another order, so other IPs
		whole("a stop of all")
	})
}

// TestComposeWithoutProxy lets the kernel forward the ports, so that clients see what the nodes do to their connections.
func TestComposeWithoutProxy(t *testing.T) {
	need(t, "apt-get install iptables", "iptables")
	composed(t, []string{"--userland-proxy=false"}, func() {
		holdToTheBar(t, "docker-compose restart, without the proxy", published, func() { restartByCompose(t) })
	})
}

// composed builds the Dockerfile, runs the compose file in an engine with these flags, and then the test.
func composed(t *testing.T, engineFlags []string, test func()) {
	need(t, "apt-get install docker.io docker-compose", "dockerd", "docker", "docker-compose")
	inLab(t, func(dir string) { prepareDockerfile(t, dir) }, func(dir string) {
		defer showLogs(t, dir)
		prepareCompose(t, dir, engineFlags)
		sh(t, `docker-compose up -d`)
		defer sh(t, `docker-compose logs >"$1"/nodes.log`, dir)
		awaitHealthy(t)
		test()
	})
}

func prepareDockerfile(t *testing.T, dir string) {
	binary, err := fleet.Build(t.Context(), checkout, dir)
	must(t, err)
	sh(t, `mkdir -p "$2"/image/bin/data; cp "$1" "$2"/image/bin/chronik; cp "$3" "$2"/image`, binary, dir, inCheckout(t, "Dockerfile"))
}

func prepareCompose(t *testing.T, dir string, engineFlags []string) {
	startEngine(t, dir, append(engineFlags, "--bridge=none"))
	t.Setenv("PATH", filepath.Join(dir, "image", "bin")+":"+os.Getenv("PATH"))
	t.Setenv("COMPOSE_FILE", inCheckout(t, "deploy/compose/docker-compose.yml"))
	t.Setenv("CHRONIK_BOOTSTRAP_SERVER", strings.Join(published, ","))
	sh(t, `docker build -t chronik:dev "$1"/image`, dir)
}

func awaitHealthy(t *testing.T) {
	t.Helper()
	await(t, `[[ $(docker ps -q --filter label=com.docker.compose.project --filter health=healthy | wc -l) == 3 ]]; chronik status --check --http 127.0.0.1:16092`)
}

func restartByCompose(t *testing.T) {
	sh(t, `docker-compose restart`)
	awaitHealthy(t)
}

// startEngine starts one of the lab's Docker engines. It remounts the cgroups, so that the containers stay under the
// test's cgroups.
func startEngine(t *testing.T, dir string, flags []string) {
	sh(t, `mount -t tmpfs tmpfs /etc/docker; mount -t tmpfs tmpfs /sys/fs/cgroup; cd /sys/fs/cgroup
		first=$(cut -d: -f2 /proc/self/cgroup)
		for c in $first; do mkdir ${c#name=}; mount -t cgroup -o $c cgroup ${c#name=}; done
		[[ $first ]] || mount -t cgroup2 none /sys/fs/cgroup`)
	group := "chronik-test." + filepath.Base(filepath.Dir(dir))
	engine := exec.Command("dockerd", "--data-root", filepath.Join(dir, "docker"), "--storage-driver", "vfs",
		"--exec-opt", "native.cgroupdriver=cgroupfs", "--cgroup-parent", "/"+group)
	engine.Args = append(engine.Args, flags...)
	must(t, start(engine, filepath.Join(dir, "dockerd.log")))
	t.Cleanup(func() {
		sh(t, `docker ps -aq | xargs -r docker rm -f; find /sys/fs/cgroup -maxdepth 2 -name $1 -delete`, group)
	})
	await(t, `docker info`)
}
