package cli

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// restartedBySystemd applies the Restart=on-failure rules of the shipped unit to the end of a process.
func restartedBySystemd(t *testing.T, status syscall.WaitStatus) bool {
	t.Helper()
	unit, err := os.ReadFile("../../../../deploy/systemd/chronik.service")
	if err != nil || !strings.Contains(string(unit), "\nRestart=on-failure\n") {
		t.Fatalf("the unit does not restart on failure: %v", err)
	}
	if status.Signaled() {
		return !slices.Contains([]syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM, syscall.SIGPIPE}, status.Signal())
	}
	final := []string{"0"}
	for _, m := range regexp.MustCompile(`(?m)^(?:SuccessExitStatus|RestartPreventExitStatus)=(.*)$`).FindAllSubmatch(unit, -1) {
		final = append(final, strings.Fields(string(m[1]))...)
	}
	return !slices.Contains(final, strconv.Itoa(status.ExitStatus()))
}

// TestSystemdRestartsWhatHasCrashed ends a real node in each way, and evaluates its exit as the unit does.
func TestSystemdRestartsWhatHasCrashed(t *testing.T) {
	if args := os.Getenv("TEST_NODE_ARGS"); args != "" {
		os.Args = append(os.Args[:1], strings.Fields(args)...)
		os.Exit(Main(version))
	}
	for name, c := range map[string]struct {
		flag    string
		signal  syscall.Signal
		restart bool
	}{
		"wrong configuration": {flag: "--set=no.such.config=1"},
		"unusable directory":  {flag: "--data-dir=/dev/null/data", restart: true},
		"graceful shutdown":   {signal: syscall.SIGTERM},
		"fatal fault":         {signal: syscall.SIGSEGV, restart: true}, // the runtime ends as it does after a panic
		"stack dump":          {signal: syscall.SIGQUIT, restart: true},
		"killed":              {signal: syscall.SIGKILL, restart: true},
	} {
		node := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		node.Env = append(os.Environ(), "GOTRACEBACK=", fmt.Sprintf(
			"TEST_NODE_ARGS=serve --data-dir=%s --kafka-listen=%[2]s --peer-listen=%[2]s --gossip-listen=%[2]s --http-listen=%[2]s %s",
			t.TempDir(), "127.0.0.1:0", c.flag))
		out, _ := node.StdoutPipe()
		if err := node.Start(); err != nil {
			t.Fatal(err)
		}
		if line, _ := bufio.NewReader(out).ReadString('\n'); strings.HasPrefix(line, "chronik ready") != (c.signal != 0) {
			t.Fatalf("%s: the node printed %q", name, line)
		}
		_ = node.Process.Signal(c.signal)
		_ = node.Wait()
		if got := restartedBySystemd(t, node.ProcessState.Sys().(syscall.WaitStatus)); got != c.restart {
			t.Errorf("%s: %v, which systemd restarts: %v, want %v", name, node.ProcessState, got, c.restart)
		}
	}
}

func TestWrongSettingsOfANodeExitWith2AndShowNoSecret(t *testing.T) {
	for _, flag := range []string{
		"--kafka-advertise=0.0.0.0:9092", "--peer-advertise=[::]:9093", "--gossip-advertise=0.0.0.0:7946",
		"--set=schema.registry.url=http://u:secret@host", "--set=schema.registry.url=u:secret@host", "--object-store=s3://u:secret@bucket",
		"--set=schema.registry.basic.auth.user.info:secret", "--set=schema.registry.basic.auth.user.info:secret=",
		"--set=sasl.oauthbearer.jwks.endpoint.url=http://u:secret@host",
	} {
		if r := command(t, "", "serve", "--data-dir", t.TempDir(), flag); r.code != 2 || strings.Contains(r.stderr, "secret") {
			t.Errorf("%s: %+v", flag, r)
		}
	}
}
