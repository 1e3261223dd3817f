package integration

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestREADME runs the README's commands in order, as a new user with two terminals would: the first runs `make run`,
// and the second runs everything else, including `make demo`. It then runs the same commands against the three nodes of
// `make cluster`. It uses its own network, so that the default ports are free, which requires root.
//
// Left out are `make test`, which CI runs first, and docker-compose, which needs a container engine: `make compose-test` runs it. Kafka's
// tools and Python's client are those of setup.sh, not downloaded.
func TestREADME(t *testing.T) {
	if isReference() {
		t.Skip("the README is about chronik")
	}
	home := unpacked(t)
	ownNetwork(t)
	blocks := shellBlocks(t)
	if first := blocks[0]; !regexp.MustCompile(`(?s)^make run .*make cluster .*make test `).MatchString(first.text) {
		t.Fatalf("the README begins with other commands than this test knows:\n%s", first.text)
	}
	node := home.start(t, "make -o build run", "chronik ready")
	for _, b := range blocks[1:] {
		home.enter(t, b)
	}
	home.enter(t, block{"sh", "make -o build demo", "They are the lines of"})
	node.interrupt(t)

	three := home.start(t, "make -o build cluster", "The cluster is up")
	for _, b := range blocks[1:] {
		if strings.Contains(b.text, "bin/chronik") && !strings.Contains(b.text, "--bootstrap-expect") { // other clients and more nodes prove nothing new
			home.enter(t, b)
		}
	}
	home.enter(t, block{"sh", "bin/chronik status --check", "Controller:  broker"})
	three.interrupt(t)
}

// TestImageOfCompose: the compose file runs the image that `make image` makes.
func TestImageOfCompose(t *testing.T) {
	compose, err := os.ReadFile(filepath.Join(repoRoot, "deploy", "compose", "docker-compose.yml"))
	if err != nil {
		t.Fatal(err)
	}
	image := regexp.MustCompile(`image: \$\{CHRONIK_IMAGE:-(\S+)\}`).FindSubmatch(compose)
	recipe, err := exec.Command("make", "-C", repoRoot, "-n", "image").Output()
	if err != nil || image == nil || !strings.Contains(string(recipe), " -t "+string(image[1])+" ") {
		t.Errorf("docker-compose.yml runs %s; make image does\n%s%v", image, recipe, err)
	}
}

// block is a code block of the README, and the output that it must print.
type block struct{ language, text, prints string }

func shellBlocks(t *testing.T) (blocks []block) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repoRoot, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	prints := map[string]string{ // by a word of the block
		"kcat": "hello", "kafka-console-consumer": "an order", "KafkaConsumer": "b'hello'", "chronik search": "payment timeout", "--bootstrap-expect": "Controller:  broker",
	}
	for _, found := range regexp.MustCompile("(?ms)^```(sh|python)\n(.*?)^```$").FindAllStringSubmatch(string(text), -1) {
		b := block{language: found[1], text: found[2]}
		if strings.Contains(b.text, "--mirror-sources") {
			continue // TestMigrationPage runs it, beside Kafka
		}
		for word, want := range prints {
			if strings.Contains(b.text, word) {
				b.prints = want
				delete(prints, word)
			}
		}
		blocks = append(blocks, b)
	}
	if len(prints) > 0 {
		t.Fatalf("no block of the README has %v", prints)
	}
	return blocks
}

// ownNetwork moves the test's thread, and its child processes, to a network namespace with only loopback. The thread
// ends with the test.
func ownNetwork(t *testing.T) {
	t.Helper()
	runtime.LockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatalf("a network of one's own needs root (CAP_SYS_ADMIN): %v", err)
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(socket)
	loopback, err := unix.NewIfreq("lo")
	if err != nil {
		t.Fatal(err)
	}
	loopback.SetUint16(unix.IFF_UP)
	if err := unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, loopback); err != nil {
		t.Fatal(err)
	}
}

// checkout is a directory that looks like a clone in which `make build` has run, with Kafka's tools beside the binary.
type checkout string

func unpacked(t *testing.T) checkout {
	t.Helper()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "bin"), 0o700); err != nil {
		t.Fatal(err)
	}
	links := map[string]string{"bin/chronik": brokerBinary(t)}
	for _, name := range []string{"Makefile", "deploy", "docs", "go.sum", ".cache"} {
		links[name] = filepath.Join(repoRoot, name)
	}
	for name, target := range links {
		if err := os.Symlink(target, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	home := checkout(dir)
	for name, class := range map[string]string{"topics": kafkaTopics, "console-producer": kafkaConsoleProducer, "console-consumer": kafkaConsoleConsumer} {
		home.tool(t, name, class)
	}
	return home
}

// enter runs a block in the second terminal. It then stops the block's background processes, the way the README
// describes.
func (c checkout) enter(t *testing.T, b block) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-ec", b.text+"\nif [[ $(jobs -p) ]]; then kill $(jobs -p); wait; fi")
	if b.language == "python" {
		cmd = exec.CommandContext(ctx, filepath.Join(cacheDir, "venv", "bin", "python"), "-c", b.text)
	}
	cmd.Dir = string(c)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	began := time.Now()
	out, err := cmd.CombinedOutput()
	t.Logf("%.1f s: %.60q", time.Since(began).Seconds(), b.text)
	if err != nil || !strings.Contains(string(out), b.prints) {
		t.Errorf("%v, want %q from\n%s\nIt printed\n%s", err, b.prints, b.text, tail(string(out)))
	}
}

// firstTerminal is a command that runs until Ctrl-C.
type firstTerminal struct {
	*exec.Cmd
	out  string
	done chan struct{}
}

func (c checkout) start(t *testing.T, command, ready string) *firstTerminal {
	t.Helper()
	out, err := os.CreateTemp(t.TempDir(), "terminal")
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close() // the command has its own descriptor
	f := &firstTerminal{Cmd: exec.Command("bash", "-c", command), out: out.Name(), done: make(chan struct{})}
	f.Dir, f.Stdout, f.Stderr = string(c), out, out
	f.Env = append(os.Environ(), "CHRONIK_SET=group.initial.rebalance.delay.ms=0") // a single consumer does not need to wait for others to join
	f.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	began := time.Now()
	if err := f.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { // ends with the command
		defer close(f.done)
		_ = f.Wait() // make reports Ctrl-C as an error
	}()
	t.Cleanup(func() {
		if err := syscall.Kill(-f.Process.Pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
			t.Error(err)
		}
		<-f.done
	})
	if !eventually(t.Context(), readyDeadline, func() bool { return bytes.Contains(f.printed(t), []byte(ready)) }) {
		t.Fatalf("%s is not ready:\n%s", command, f.printed(t))
	}
	t.Logf("%s was ready after %.1f s", command, time.Since(began).Seconds())
	return f
}

func (f *firstTerminal) printed(t *testing.T) []byte {
	t.Helper()
	text, err := os.ReadFile(f.out)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func (f *firstTerminal) interrupt(t *testing.T) {
	t.Helper()
	if err := syscall.Kill(-f.Process.Pid, syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	defer func() { t.Logf("%s ended %.1f s after Ctrl-C", f.Args[2], time.Since(began).Seconds()) }()
	select {
	case <-f.done:
	case <-time.After(ctrlCDeadline):
		t.Fatalf("%s runs on after Ctrl-C:\n%s", f.Args[2], f.printed(t))
	}
}
