package cli

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
)

// TestMain lets a test start this program as a process of its own.
func TestMain(m *testing.M) {
	answerTab = 5 * time.Second
	if os.Getenv("TEST_AS_CHRONIK") != "" {
		os.Exit(Main(version))
	}
	os.Setenv("XDG_CONFIG_HOME", filepath.Join(os.TempDir(), rand.Text())) // keeps the user's own profiles out
	os.Exit(m.Run())
}

// promptBack is how long the prompt may take to return, on a machine that is running other tests.
const promptBack = 10 * time.Second

// process is a command that runs, with its standard error.
type process struct {
	*exec.Cmd
	stderr strings.Builder
	done   chan struct{}
}

func start(t *testing.T, stdin *os.File, args ...string) *process {
	t.Helper()
	p := &process{Cmd: exec.Command(os.Args[0], args...), done: make(chan struct{})}
	p.Env = append(os.Environ(), "TEST_AS_CHRONIK=1")
	p.Stdin, p.Stderr = stdin, &p.stderr
	p.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: stdin != nil}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(p.done)
		_ = p.Wait() // the state says it
	}()
	t.Cleanup(func() {
		_ = p.Process.Kill() // if it has not ended
		<-p.done
	})
	return p
}

func (p *process) endsWith(t *testing.T, code int) {
	t.Helper()
	select {
	case <-p.done:
		if p.ProcessState.ExitCode() != code {
			t.Errorf("%v ended with %v, want exit code %d: %s", p.Args[1:], p.ProcessState, code, p.stderr.String())
		}
	case <-time.After(promptBack):
		t.Fatalf("%v runs on", p.Args[1:])
	}
}

// terminal opens a new pseudo-terminal. Bytes written to keyboard arrive as typed input.
func terminal(t *testing.T) (keyboard, screen *os.File) {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { keyboard.Close() })
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	screen, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { screen.Close() })
	return keyboard, screen
}

func TestCtrlCEndsProduceOnATerminal(t *testing.T) {
	_, flags := node(t)
	keyboard, screen := terminal(t)
	p := start(t, screen, append([]string{"produce", "t"}, flags...)...)
	fmt.Fprint(keyboard, "typed\n")
	eventually(t, "typed\n", append([]string{"consume", "t"}, flags...)...)
	fmt.Fprint(keyboard, "\x03")
	p.endsWith(t, 130)
	if got := p.stderr.String(); !strings.Contains(got, "Line 1 is stored. Go on from line 2.") {
		t.Errorf("after Ctrl-C it says %q", got)
	}
}

// TestSignalsEndWhatWaits checks that a signal ends each command, although its node accepts the connection and never
// responds.
func TestSignalsEndWhatWaits(t *testing.T) {
	for i, args := range [][]string{
		{"produce", "t"}, {"consume", "t"}, {"topic", "list"}, {"group", "reset", "g", "--topic", "t", "--to", "latest"}, {"cluster", "reassign", "--list"},
		{"status"}, {"search", "t"}, {"health", "--timeout", "1m"},
	} {
		t.Run(args[0], func(t *testing.T) {
			silent, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer silent.Close()
			t.Setenv("CHRONIK_BOOTSTRAP_SERVER", silent.Addr().String())
			t.Setenv("CHRONIK_HTTP", silent.Addr().String())
			p := start(t, nil, args...)
			conn, err := silent.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			signal := []syscall.Signal{syscall.SIGINT, syscall.SIGTERM}[i%2]
			if err := p.Process.Signal(signal); err != nil {
				t.Fatal(err)
			}
			p.endsWith(t, 128+int(signal))
		})
	}
}

// TestANodeThatFailsInItsStopReportsIt matters because a service manager treats exit code 143 as success. That code is only
// for a start that a signal has interrupted.
func TestANodeThatFailsInItsStopReportsIt(t *testing.T) {
	dir := t.TempDir()
	args := []string{"serve", "--data-dir", dir}
	for _, port := range []string{"kafka", "peer", "gossip", "http"} {
		args = append(args, "--"+port+"-listen", "127.0.0.1:0")
	}
	said, stdout := io.Pipe()
	ctx, interrupt := context.WithCancelCause(t.Context())
	code := make(chan int)
	go func() {
		ended := run(ctx, args, nil, stdout, t.Output())
		stdout.Close()
		code <- ended
	}()
	_, unready := bufio.NewReader(said).ReadString('\n')
	if err := errors.Join(unready, os.Rename(filepath.Join(dir, "log"), filepath.Join(dir, "gone"))); err != nil {
		t.Error(err)
	}
	interrupt(cmdline.Interruption{Signal: syscall.SIGTERM})
	if got := <-code; got != 1 {
		t.Errorf("exit code %d, want 1", got)
	}
}
