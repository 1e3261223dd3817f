//go:build deployed

package deployed

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/rolling"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

var rounds = flag.Int("rounds", 5, "rolling restarts of each kind")

const (
	checkout = "../.."
	labIP    = "10.77.0.1" // of the test itself
)

// inLab runs prepare, and then test in a second process with its own network, mount, pid and cgroup namespaces. Both
// get the same directory. Whatever test starts or mounts ends with that process.
func inLab(t *testing.T, prepare, test func(dir string)) {
	isolated(t, "unshare --net --pid --cgroup --mount-proc --kill-child", syscall.SIGKILL, prepare, test)
}

// inSandbox is inLab with its own cgroups and read-only kernel settings.
func inSandbox(t *testing.T, prepare, test func(dir string)) {
	isolated(t, "unshare --net lab/sandbox.sh", syscall.SIGTERM, prepare, test)
}

// isolated starts the second process with launcher, which receives the signal stop if this process dies.
func isolated(t *testing.T, launcher string, stop syscall.Signal, prepare, test func(dir string)) {
	if dir := os.Getenv("TEST_LAB"); dir != "" && os.Getpid() == 1 {
		sh(t, `mount -t tmpfs tmpfs /run; ip link set lo up
			ip link add lab address 02:00:00:00:00:01 type bridge; ip address add $1/16 dev lab; ip link set lab up`, labIP)
		test(dir)
		return
	}
	if os.Geteuid() != 0 {
		t.Fatal("this test makes namespaces: run it as root")
	}
	need(t, "apt-get install util-linux iproute2", "unshare", "nsenter", "ip")
	dir := t.TempDir()
	prepare(dir)
	words := append(strings.Fields(launcher), os.Args[0], "-test.v", "-test.run", "^"+t.Name()+"$",
		fmt.Sprint("-rounds=", *rounds), fmt.Sprint("-keep=", *keep), fmt.Sprint("-hosts=", *labHosts))
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Env = []string{"TEST_LAB=" + dir, "HOME=" + dir, "PATH=" + os.Getenv("PATH")}
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = t.Output(), t.Output(), &syscall.SysProcAttr{Pdeathsig: stop}
	must(t, cmd.Run())
}

// host is a network namespace on the lab's bridge, by its number.
type host int

func (h host) name() string  { return fmt.Sprint("host", int(h)) }
func (h host) ip() string    { return fmt.Sprintf("10.77.%d.%d", 1+h/200, 1+h%200) }
func (h host) netns() string { return "/run/netns/" + h.name() }

func (h host) plug() error {
	_, err := try(`ip netns add $1; ip link add $1 master lab up type veth peer name eth0 netns $1
		ip -n $1 address add $2/16 dev eth0; ip -n $1 link set eth0 up; ip -n $1 link set lo up`, h.name(), h.ip())
	return err
}

// try runs a bash script until its first failure, and returns its standard output.
func try(script string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Minute)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "bash", append([]string{"-euo", "pipefail", "-c", script, "bash"}, args...)...)
	cmd.Stderr, cmd.WaitDelay = &stderr, 10*time.Second
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %q: %w\n%s%s", script, args, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

// sh is like try, for a script that must succeed.
func sh(t *testing.T, script string, args ...string) string {
	t.Helper()
	out, err := try(script, args...)
	must(t, err)
	return out
}

// decode is like sh, for a script that prints JSON.
func decode(t *testing.T, script string, into any) {
	t.Helper()
	must(t, json.Unmarshal([]byte(sh(t, script)), into))
}

// await is like sh, but retries for a few minutes.
func await(t *testing.T, script string, args ...string) string {
	t.Helper()
	for end := time.Now().Add(3 * time.Minute); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		if out, err := try(script, args...); err == nil {
			return out
		}
	}
	return sh(t, script, args...)
}

// start starts a process whose output is added to a file.
func start(cmd *exec.Cmd, logPath string) error {
	log, err := os.OpenFile(logPath, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	return cmd.Start()
}

// showLogs prints the ends of the logs in dir if the test has failed.
func showLogs(t *testing.T, dir string) {
	if t.Failed() {
		t.Log(try(`tail -n 30 "$1"/*.log`, dir))
	}
}

// holdToTheBar checks rolling restarts against their targets.
func holdToTheBar(t *testing.T, what string, brokers []string, restart func(), options ...kgo.Opt) {
	t.Helper()
	measure(t, what, brokers, *rounds, restart, options...)
}

// measure is like holdToTheBar, with a number of rounds.
func measure(t *testing.T, what string, brokers []string, rounds int, restart func(), options ...kgo.Opt) {
	t.Helper()
	sh(t, `sync -f "$HOME"`) // otherwise the kernel writes this test's roots and images during the first round, and every sync of a node waits for that
	result, err := rolling.Measure(t.Context(), brokers, rounds, func(int) error {
		restart()
		return nil
	}, options...)
	must(t, err)
	t.Logf("%s: %v", what, result)
	for _, line := range result.Trace {
		t.Log(line)
	}
	if err := result.Check(); err != nil {
		t.Errorf("%s: %v", what, err)
	}
}

// timeStopOfAll checks a stop of three nodes at once. Two of them wait in vain for a shutdown permit, until 30 s of
// stopWait are left.
func timeStopOfAll(t *testing.T, stopWait time.Duration, stop func()) {
	t.Helper()
	began := time.Now()
	stop()
	took := time.Since(began)
	t.Logf("all three stop at once in %v, with --stop-wait %v", took.Round(100*time.Millisecond), stopWait)
	if took > stopWait || took < stopWait-30*time.Second {
		t.Error("the stop should end in the last 30 s of --stop-wait")
	}
}

func need(t *testing.T, remedy string, programs ...string) {
	t.Helper()
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Fatalf("%s is missing: %s", program, remedy)
		}
	}
}

// inCheckout is the absolute path of something in the repository.
func inCheckout(t *testing.T, name string) string {
	path, err := filepath.Abs(filepath.Join(checkout, name))
	must(t, err)
	return path
}

var must = testutil.Must

func same(t *testing.T, what, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}
