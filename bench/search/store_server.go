package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/integration/opensearch"
)

// storeServer is Chronik or OpenSearch on a data directory that outlives it.
type storeServer struct {
	logServer
	name          string
	binary, kafka string // of Chronik: its program, and the address of its Kafka port
	foreign       bool   // it is OpenSearch
	nodes         int    // of Chronik; requests go to the first
	shards        int    // of a large index
	settings      string // the others of each index

	launch func(context.Context) error // sets url, pid and halt
	halt   func(context.Context) error // nil while it is stopped
}

// storeTimeout is the timeout of each search. It lets an earlier release finish, so that answers can be compared.
const storeTimeout = "300s"

func (b *bench) chronikStore(name, binary, dataDir string) *storeServer {
	s := &storeServer{logServer: logServer{dataDir: dataDir}, name: name, binary: binary, nodes: 1, shards: 1}
	s.settings = `"number_of_replicas":0`
	s.launch = func(ctx context.Context) error {
		dir, err := os.MkdirTemp(b.dir, "store-")
		if err != nil {
			return err
		}
		dataDir := func(id int32) string {
			if s.nodes == 1 {
				return s.dataDir
			}
			return filepath.Join(s.dataDir, fmt.Sprint(id))
		}
		nodes, err := fleet.New(fleet.Options{
			Binary: binary, Dir: dir, Nodes: s.nodes, Direct: true, DataDir: dataDir,
			Settings: []string{wholeMachine, "search.yield.ms=10000", "search.max.timeout=300000", "log.retention.ms=-1"},
		})
		if err != nil {
			return err
		}
		if err := nodes.Start(ctx); err != nil {
			return errors.Join(err, nodes.Close())
		}
		s.url, s.pid = "http://"+nodes.Node(1).HTTP, nodes.Node(1).Process().PID()
		s.kafka, s.otherPIDs = nodes.Node(1).Kafka, nil
		for _, n := range nodes.Others(1) {
			s.otherPIDs = append(s.otherPIDs, n.Process().PID())
		}
		s.halt = func(ctx context.Context) error { return errors.Join(nodes.Stop(ctx), nodes.Close()) }
		return nil
	}
	return s
}

// clusterStore is this binary on three nodes, whose large topics have twelve partitions with three replicas.
func (b *bench) clusterStore(dataDir string) *storeServer {
	s := b.chronikStore("three nodes", b.Bin, dataDir)
	s.nodes, s.shards, s.settings = 3, 12, `"number_of_replicas":2`
	return s
}

func (b *bench) openSearchStore(dataDir string) *storeServer {
	s := &storeServer{logServer: logServer{dataDir: dataDir}, name: "OpenSearch", foreign: true, shards: 1}
	s.settings = `"number_of_replicas":0,"requests.cache.enable":false`
	s.launch = func(ctx context.Context) error {
		prefix, err := opensearch.Install(ctx, ".")
		if err != nil {
			return err
		}
		server, err := opensearch.Start(ctx, prefix, opensearch.Options{Parent: b.Dir, DataDir: dataDir, HeapMiB: 1024})
		if err != nil {
			return err
		}
		s.url, s.pid = server.URL, server.PID()
		s.halt = func(ctx context.Context) error {
			_, err := s.call(ctx, http.MethodPost, "/_flush", nil) // Stop kills it
			return errors.Join(err, server.Stop())
		}
		return nil
	}
	return s
}

func (s *storeServer) start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, logsTimeout)
	defer cancel()
	return s.launch(ctx)
}

func (s *storeServer) stop(ctx context.Context) error {
	if s.halt == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	halt := s.halt
	s.halt = nil
	return halt(ctx)
}

// restart returns when the indexes are open again. It sends no search. With reboot, the page cache loses the server's
// files.
func (s *storeServer) restart(ctx context.Context, target string, reboot bool) error {
	err := s.stop(ctx)
	if err == nil && reboot {
		err = s.evict()
	}
	if err != nil {
		return err
	}
	if err := s.start(ctx); err != nil {
		return err
	}
	return s.await(ctx, "/_cluster/health/"+target, func(answer map[string]any) bool { return answer["status"] == "green" })
}

// evict drops the files of a stopped server from the page cache, so that what it reads can be counted.
func (s *storeServer) evict() error {
	return filepath.WalkDir(s.dataDir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		return errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
	})
}

func (s *storeServer) create(ctx context.Context, index string, shards int) error {
	_, err := s.call(ctx, http.MethodPut, "/"+index, fmt.Appendf(nil, `{"settings":{"number_of_shards":%d,%s}}`, shards, s.settings))
	return err
}

func (s *storeServer) awaitLines(ctx context.Context, target string, lines int) error {
	return s.await(ctx, "/"+target+"/_count", func(answer map[string]any) bool { return answer["count"] == float64(lines) })
}

// awaitQuiet waits until the server has also stopped reading. Chronik verifies its index after a start, with little CPU.
func (s *storeServer) awaitQuiet(ctx context.Context) error {
	for {
		before, beforeErr := s.counter("io", "rchar")
		idleErr := s.awaitIdle(ctx)
		after, afterErr := s.counter("io", "rchar")
		if err := errors.Join(beforeErr, idleErr, afterErr); err != nil || after-before < 1<<20 {
			return err
		}
	}
}

// await repeats a request until done accepts its response.
func (s *storeServer) await(ctx context.Context, path string, done func(answer map[string]any) bool) error {
	ctx, cancel := context.WithTimeout(ctx, 4*logsTimeout)
	defer cancel()
	return fleet.Eventually(ctx, func() error {
		text, err := s.call(ctx, http.MethodGet, path, nil)
		if err != nil {
			return err
		}
		var answer map[string]any
		if err := json.Unmarshal(text, &answer); err != nil || !done(answer) {
			return errors.Join(err, fmt.Errorf("GET %s: %s", path, text))
		}
		return nil
	})
}

// visit is what a server used to show a screen once, and what it found.
type visit struct {
	cpu, wall time.Duration
	longest   time.Duration // of its requests
	read      int64         // bytes from the disk
	anonymous int64         // bytes of memory afterward

	incomplete bool
	exact      string // what another release of Chronik must return too
	total      any    // of the last search that only counts
	counts     string // what OpenSearch must return too
}

func (s *storeServer) visit(ctx context.Context, sc screen) (v visit, err error) {
	before, err := s.used()
	if err != nil {
		return v, err
	}
	client := &screenClient{ctx: ctx, server: s, visit: &v}
	if err := sc.show(client); err != nil {
		return v, err
	}
	after, err := s.used()
	v.cpu, v.read, v.anonymous = after.cpu-before.cpu, after.read-before.read, after.anonymous
	return v, err
}

// used returns the totals of the process so far.
func (s *storeServer) used() (v visit, err error) {
	cpu, clockErr := s.cpu()
	read, readErr := s.counter("io", "read_bytes")
	anonymous, anonymousErr := s.counter("status", "RssAnon")
	v = visit{cpu: cpu, read: read, anonymous: anonymous << 10}
	return v, errors.Join(clockErr, readErr, anonymousErr)
}

// counter reads a number from a file of the process in /proc.
func (s *storeServer) counter(file, name string) (int64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", s.pid, file))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) > 1 && fields[0] == name+":" {
			return strconv.ParseInt(fields[1], 10, 64)
		}
	}
	return 0, fmt.Errorf("/proc/%d/%s has no %s", s.pid, file, name)
}
