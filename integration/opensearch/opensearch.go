// Package opensearch installs and runs a real OpenSearch server, the reference for search results and search
// performance. The server listens on loopback only, and is killed if the process that started it dies.
package opensearch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// Version is the release that Install installs.
const Version = "3.5.0"

// unprivileged is the user and group of a server started by root. OpenSearch refuses to run as root.
const unprivileged = 65534

// Install returns the directory of a conda environment with OpenSearch and its JDK: $CHRONIK_OPENSEARCH, or else
// .cache/opensearch in the repository at root. If OpenSearch is not there, micromamba installs it from conda-forge.
// Servers do not write to the directory, so they can share it.
func Install(ctx context.Context, root string) (string, error) {
	prefix, err := filepath.Abs(cmp.Or(os.Getenv("CHRONIK_OPENSEARCH"), filepath.Join(root, ".cache", "opensearch")))
	if err != nil {
		return "", err
	}
	if found, _ := filepath.Glob(filepath.Join(prefix, "conda-meta", "opensearch-"+Version+"-*")); len(found) == 0 {
		if entries, _ := os.ReadDir(prefix); len(entries) > 0 { // micromamba would replace an environment
			return "", fmt.Errorf("%s is not empty and does not contain OpenSearch %s", prefix, Version)
		}
		cmd := exec.CommandContext(ctx, "micromamba", "create", "-y", "-q", "-p", prefix, "-c", "conda-forge",
			"opensearch="+Version)
		if out, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("install OpenSearch with micromamba: %w\n%s", err, out)
		}
	}
	return prefix, os.MkdirAll(filepath.Join(home(prefix), "plugins"), 0o755) // the package omits empty directories
}

func home(prefix string) string { return filepath.Join(prefix, "libexec", "opensearch") }

// Options configures a server. A zero field means its default.
type Options struct {
	// Parent is where the server's directory is created. If the caller is root, other users must be able to reach it.
	// Default os.TempDir.
	Parent string
	// DataDir holds the indexes, and is kept when the server stops. Default a directory that Stop removes.
	DataDir string
	// HeapMiB is the size of the Java heap. Default 512; OpenSearch's own default is 1024.
	HeapMiB int
	// HTTPPort and TransportPort are on 127.0.0.1. Default any free port.
	HTTPPort, TransportPort int
	// JavaOptions are added to the JVM's options.
	JavaOptions []string
}

// Server is a running cluster of one node.
type Server struct {
	URL     string // such as http://127.0.0.1:9200
	DataDir string

	dir  string
	cmd  *exec.Cmd
	done chan struct{} // closed when the process has been reaped
}

// Start starts the installation at prefix, and returns when it accepts requests. The context limits only that wait. The
// caller must call Stop.
func Start(ctx context.Context, prefix string, o Options) (*Server, error) {
	dir, err := os.MkdirTemp(o.Parent, "opensearch-")
	if err != nil {
		return nil, err
	}
	s := &Server{DataDir: cmp.Or(o.DataDir, filepath.Join(dir, "data")), dir: dir, done: make(chan struct{})}
	if err := s.configure(prefix, o); err != nil {
		return nil, errors.Join(fmt.Errorf("configure OpenSearch: %w", err), os.RemoveAll(dir))
	}
	if err := s.launch(prefix); err != nil {
		return nil, errors.Join(fmt.Errorf("start OpenSearch: %w", err), os.RemoveAll(dir))
	}
	if err := s.awaitReady(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("start OpenSearch: %w\n%s", err, s.logTail()), s.Stop())
	}
	return s, nil
}

// PID is the id of the JVM's process.
func (s *Server) PID() int { return s.cmd.Process.Pid }

// Stop kills the server and removes its directory.
func (s *Server) Stop() error {
	if err := s.cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	<-s.done
	return os.RemoveAll(s.dir)
}

const settings = `discovery.type: single-node
network.host: 127.0.0.1
http.port: %s
transport.port: %s
path.data: %q
path.logs: %q
cluster.routing.allocation.disk.threshold_enabled: false
`

// configure writes the installation's configuration, with the settings of this server, into its directory.
func (s *Server) configure(prefix string, o Options) error {
	httpPort, httpErr := port(o.HTTPPort)
	transportPort, transportErr := port(o.TransportPort)
	config, logs := filepath.Join(s.dir, "config"), filepath.Join(s.dir, "logs")
	copyErr := os.CopyFS(config, os.DirFS(filepath.Join(home(prefix), "config")))
	shipped, readErr := os.ReadFile(filepath.Join(config, "jvm.options"))
	if err := errors.Join(httpErr, transportErr, copyErr, readErr); err != nil {
		return err
	}
	s.URL = "http://127.0.0.1:" + httpPort
	heap := cmp.Or(o.HeapMiB, 512)
	java := append([]string{
		strings.ReplaceAll(string(shipped), "logs/", logs+"/"), // relative to the installation
		fmt.Sprintf("-Xms%dm\n-Xmx%[1]dm", heap),
		"-XX:-HeapDumpOnOutOfMemoryError",
		"-Dopensearch.experimental.feature.telemetry.enabled=false",
	}, o.JavaOptions...)
	yaml := fmt.Appendf(nil, settings, httpPort, transportPort, s.DataDir, logs)
	err := errors.Join(
		os.WriteFile(filepath.Join(config, "jvm.options"), []byte(strings.Join(java, "\n")), 0o644),
		os.WriteFile(filepath.Join(config, "opensearch.yml"), yaml, 0o644),
		os.Mkdir(logs, 0o755),
		os.MkdirAll(s.DataDir, 0o755),
		os.Mkdir(filepath.Join(s.dir, "tmp"), 0o755),
	)
	if err != nil || os.Geteuid() != 0 {
		return err
	}
	if err := os.Chown(s.DataDir, unprivileged, unprivileged); err != nil {
		return err
	}
	return filepath.WalkDir(s.dir, func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Chown(path, unprivileged, unprivileged))
	})
}

func port(given int) (string, error) {
	if given != 0 {
		return fmt.Sprint(given), nil
	}
	address, err := fleet.FreeAddress("127.0.0.1")
	if err != nil {
		return "", err
	}
	_, free, err := net.SplitHostPort(address)
	return free, err
}

// launch runs the start script, which replaces itself with the JVM.
func (s *Server) launch(prefix string) error {
	output, err := os.Create(filepath.Join(s.dir, "output"))
	if err != nil {
		return err
	}
	defer output.Close() // the child has its own descriptor
	s.cmd = exec.Command(filepath.Join(home(prefix), "bin", "opensearch"))
	s.cmd.Dir, s.cmd.Stdout, s.cmd.Stderr = s.dir, output, output
	s.cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"),
		"OPENSEARCH_JAVA_HOME=" + filepath.Join(prefix, "lib", "jvm"),
		"OPENSEARCH_PATH_CONF=" + filepath.Join(s.dir, "config"),
		"OPENSEARCH_TMPDIR=" + filepath.Join(s.dir, "tmp"),
	}
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if os.Geteuid() == 0 {
		s.cmd.SysProcAttr.Credential = &syscall.Credential{Uid: unprivileged, Gid: unprivileged}
	}
	if err := s.cmd.Start(); err != nil {
		return fmt.Errorf("%w (if root starts it, all users must be able to read %s and %s)", err, prefix, s.dir)
	}
	go func() { // ends with the process
		defer close(s.done)
		_ = s.cmd.Wait() // it is killed, or awaitReady reports its output
	}()
	return nil
}

func (s *Server) awaitReady(ctx context.Context) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL+"/_cluster/health?wait_for_status=green", nil)
	if err != nil {
		return err
	}
	for {
		if response, err := http.DefaultClient.Do(request); err == nil {
			response.Body.Close()
			if response.StatusCode == http.StatusOK {
				return nil
			}
		}
		select {
		case <-s.done:
			return errors.New("the process exited")
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func (s *Server) logTail() string {
	text, err := os.ReadFile(filepath.Join(s.dir, "output"))
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-4096):])
}
