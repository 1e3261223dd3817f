package integration

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"
)

// TestWatchdog freezes a broker with SIGSTOP, as a stuck kernel would. Its client connections must close soon, and the
// broker must restart as after any kill.
func TestWatchdog(t *testing.T) {
	const limit = 500 * time.Millisecond
	b := startBroker(t)
	b.stop(t)
	b.args = append(b.args, "--watchdog", limit.String())
	b.start(t)
	client, err := net.Dial("tcp", b.kafka)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	// The node stays alive no matter how long it is idle.
	if err := client.SetReadDeadline(time.Now().Add(4 * limit)); err != nil {
		t.Fatal(err)
	}
	var timeout net.Error
	if _, err := client.Read(make([]byte, 1)); !errors.As(err, &timeout) || !timeout.Timeout() {
		t.Fatalf("an idle connection to a living broker ended: %v\n%s", err, b.logTail())
	}

	if err := b.proc.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	stopped := time.Now()
	if err := client.SetReadDeadline(stopped.Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) {
		t.Fatalf("%v after the broker was stopped: %v, want the end of the connection", time.Since(stopped), err)
	}
	t.Logf("the connection ended %v after the broker was stopped", time.Since(stopped).Round(time.Millisecond))
	<-b.proc.Done()
	b.start(t)
	b.stop(t) // gracefully, with exit code 0, and the watchdog exits too
}

// TestWatchdogOfProcessOne runs a node as the first process of a namespace, as a container does.
func TestWatchdogOfProcessOne(t *testing.T) {
	dir := t.TempDir()
	for code, end := range map[int]func(first int) error{
		0: func(first int) error { return syscall.Kill(first, syscall.SIGTERM) },
		128 + int(syscall.SIGKILL): func(first int) error {
			node, err := childOf(first)
			if err != nil {
				return err
			}
			return syscall.Kill(node, syscall.SIGSTOP)
		},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), readyDeadline)
		defer cancel()
		cmd := exec.CommandContext(ctx, brokerBinary(t), "serve", "--watchdog", "1s", "--data-dir", dir,
			"--kafka-listen", "127.0.0.1:0", "--peer-listen", "127.0.0.1:0", "--gossip-listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0")
		cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
		out, err := cmd.StdoutPipe()
		err = errors.Join(err, cmd.Start())
		if errors.Is(err, syscall.EPERM) {
			t.Fatalf("a namespace of processes needs root (CAP_SYS_ADMIN): %v", err)
		} else if err != nil {
			t.Fatal(err)
		}
		if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
			t.Fatalf("no ready line: %v", errors.Join(err, cmd.Wait()))
		}
		if err := end(cmd.Process.Pid); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Wait(); cmd.ProcessState.ExitCode() != code {
			t.Errorf("process 1 ended with %v, want exit code %d", err, code)
		}
	}
}

func childOf(parent int) (int, error) {
	all, err := filepath.Glob("/proc/[0-9]*/status")
	for _, name := range all {
		if status, err := os.ReadFile(name); err == nil && bytes.Contains(status, fmt.Appendf(nil, "\nPPid:\t%d\n", parent)) {
			return strconv.Atoi(filepath.Base(filepath.Dir(name)))
		}
	}
	return 0, errors.Join(fmt.Errorf("process %d has no child", parent), err)
}
