package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/chronik-stream/chronik/bench/load"
	"github.com/chronik-stream/chronik/integration/fleet"
)

const (
	stopDeadline = 5 * time.Minute // Kafka with 10,000 partitions takes more than 30 s to stop
	troubleBytes = 4 << 10
)

// product is a broker that can be measured: a program with the command line of `chronik serve`.
type product struct {
	name     string
	bin      string
	env      []string
	settings []string // Kafka broker configs, KEY=VALUE
	modes    map[flushMode]string
	cluster  func(member, []member) []string // returns the arguments for one node of a cluster
	// replicates returns the address from which a cluster node serves replication.
	replicates func(member) string
	// idlePartitions is the size of a topic that stays empty beside every workload.
	idlePartitions int
}

func chronik(bin string) product {
	return product{name: "Chronik", bin: bin, modes: map[flushMode]string{flushOS: "log.flush.mode=os", flushSync: "log.flush.mode=sync"},
		cluster: chronikCluster, replicates: func(m member) string { return m.peer }}
}

// with returns the product with more settings. Names in capitals are environment variables, and the others are broker
// configs.
func (p product) with(settings []string) product {
	for _, s := range settings {
		if key, _, _ := strings.Cut(s, "="); key == strings.ToUpper(key) {
			p.env = append(slices.Clip(p.env), s)
		} else {
			p.settings = append(slices.Clip(p.settings), s)
		}
	}
	if len(settings) > 0 {
		p.name += " with " + strings.Join(settings, ", ")
	}
	return p
}

// broker is a broker process with free ports and a new directory.
type broker struct {
	product
	dir  string // holds data/ and the log
	spec fleet.Spec
	pin  bool // pin it to the first core

	addr    string
	process *fleet.Process // nil before the first start
}

// newBroker creates the broker's directory below parent. more holds additional arguments.
func newBroker(p product, mode flushMode, parent string, pin bool, at member, more ...string) (*broker, error) {
	dir, err := os.MkdirTemp(parent, "chronik-bench-")
	if err != nil {
		return nil, fmt.Errorf("make the broker's directory: %w", err)
	}
	b := &broker{product: p, dir: dir, pin: pin}
	b.spec = fleet.Spec{
		Program: []string{p.bin}, DataDir: filepath.Join(dir, "data"), Kafka: at.kafka, Peer: at.peer, Gossip: at.gossip,
		Settings: append([]string{"log.segment.delete.delay.ms=100"}, p.settings...), // so one run's data is gone before the next
		Flags:    append([]string{"--log-level", "warn"}, more...),
	}
	if mode != flushDefault {
		b.spec.Settings = slices.Insert(b.spec.Settings, 0, p.modes[mode])
	}
	return b, nil
}

func (b *broker) logPath() string { return filepath.Join(b.dir, "broker.log") }

// Start implements Target.
func (b *broker) Start(ctx context.Context) (time.Duration, error) {
	b.spec.Env = b.env
	began := time.Now()
	err := startPinned(b.pin, func() (err error) {
		b.process, err = b.spec.Start(ctx, b.logPath())
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("start the broker: %w", err)
	}
	took := time.Since(began)
	b.addr = b.spec.Kafka
	if slices.ContainsFunc(b.env, func(v string) bool { return strings.HasPrefix(v, "CHRONIK_TLS_CERT=") }) {
		b.addr = load.TLS + b.addr
	}
	return took, nil
}

// Addr implements Target.
func (b *broker) Addr() string { return b.addr }

// PIDs implements Target.
func (b *broker) PIDs() []int { return []int{b.process.PID()} }

// Kill implements Target.
func (b *broker) Kill() error {
	if !b.running() {
		return nil
	}
	return b.process.Kill()
}

// Stop implements Target.
func (b *broker) Stop() error {
	if !b.running() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), stopDeadline)
	defer cancel()
	err := b.process.Terminate(ctx)
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.ExitCode() == 128+int(syscall.SIGTERM) {
		return nil // a JVM exits with this code after SIGTERM
	}
	if err != nil {
		return fmt.Errorf("the broker stopped with: %w", err)
	}
	return nil
}

func (b *broker) running() bool {
	if b.process == nil {
		return false
	}
	select {
	case <-b.process.Done():
		return false
	default:
		return true
	}
}

// Close implements Target.
func (b *broker) Close() error {
	err := b.Stop()
	parent := filepath.Dir(b.dir)
	err = errors.Join(err, os.RemoveAll(b.dir))
	// Sync now, or this run's dirty pages would be written back during the next one.
	return errors.Join(err, settleDisk(parent))
}

// Chill implements Target. Pages must be written to disk before they can be dropped.
func (b *broker) Chill() error {
	if err := settleDisk(b.dir); err != nil {
		return err
	}
	return filepath.WalkDir(b.dir, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) || err == nil && !d.Type().IsRegular() {
			return nil // the broker may delete a file meanwhile
		}
		if err != nil {
			return err
		}
		return dropFromCache(path)
	})
}

// Trouble implements Target.
func (b *broker) Trouble() string {
	log, err := os.ReadFile(b.logPath())
	if err != nil {
		return err.Error()
	}
	return string(log[max(0, len(log)-troubleBytes):])
}
