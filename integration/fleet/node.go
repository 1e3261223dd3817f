package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"
)

// Node is a member of the fleet: its addresses, its data directory, and its current process, if any.
type Node struct {
	ID      int32
	IP      string // 127.0.0.ID at first
	DataDir string
	Binary  string // of the next start

	Kafka, Peer, Gossip, HTTP string // host:port on which the process listens

	fleet         *Fleet
	dir           string // log files
	peerAdvertise string
	lives         int
	flags         *[]string // see AddFlags; a pointer keeps Node comparable
	process       atomic.Pointer[life]
}

// life is a process and the goroutine that closes the node's proxy when it exits.
type life struct {
	*Process
	watched chan struct{} // closed after the proxy is
	readyIn time.Duration
}

// Start starts the node and returns when it is ready.
func (n *Node) Start(ctx context.Context) error {
	if err := n.Launch(); err != nil {
		return fmt.Errorf("start node %d: %w", n.ID, err)
	}
	return n.AwaitReady(ctx)
}

// Launch starts the process and does not wait for it. The node must be stopped.
func (n *Node) Launch() error {
	if n.Running() {
		return errors.New("it runs already")
	}
	<-n.watched()
	if err := os.MkdirAll(n.DataDir, 0o755); err != nil {
		return err
	}
	if n.fleet.links != nil {
		if err := n.fleet.links.up(n.ID); err != nil {
			return err
		}
	}
	n.lives++
	p, err := Launch(n.spec().command(), filepath.Join(n.dir, fmt.Sprintf("node-%d-life-%03d.log", n.ID, n.lives)))
	if err != nil {
		return err
	}
	l := &life{Process: p, watched: make(chan struct{})}
	n.process.Store(l)
	go func() { // ends with the process; Launch and Fleet.Close wait for it
		defer close(l.watched)
		<-p.Done()
		if n.fleet.links != nil {
			n.fleet.links.down(n.ID)
		}
	}()
	return nil
}

func (n *Node) spec() *Spec {
	o := n.fleet.options
	flags := []string{"--node-id", strconv.Itoa(int(n.ID)), "--peer-advertise", n.peerAdvertise, "--rack", fmt.Sprintf("rack-%d", n.ID)}
	if len(n.fleet.nodes) > 1 {
		flags = append(flags, "--join", n.fleet.gossip(), "--bootstrap-expect", strconv.Itoa(cmp.Or(o.Founders, len(n.fleet.nodes))))
	}
	flags = append(flags, o.Flags...)
	if n.flags != nil {
		flags = append(flags, *n.flags...)
	}
	return &Spec{
		Program: []string{n.Binary}, DataDir: n.DataDir, Kafka: n.Kafka, Peer: n.Peer, Gossip: n.Gossip, HTTP: n.HTTP,
		Settings: o.Settings, Flags: flags,
	}
}

// AddFlags gives this node further arguments, from its next start on.
func (n *Node) AddFlags(flags ...string) {
	if n.flags == nil {
		n.flags = new([]string)
	}
	*n.flags = append(*n.flags, flags...)
}

// AwaitReady waits for the ready line of the process that Launch started.
func (n *Node) AwaitReady(ctx context.Context) error {
	l := n.process.Load()
	began := time.Now()
	if _, err := l.AwaitReady(ctx); err != nil {
		return fmt.Errorf("node %d, life %d: %w\n%s", n.ID, n.lives, err, l.LogTail(20))
	}
	l.readyIn = time.Since(began)
	return nil
}

// Running reports whether the process exists, even if it is starting or paused.
func (n *Node) Running() bool {
	l := n.process.Load()
	if l == nil {
		return false
	}
	select {
	case <-l.Done():
		return false
	default:
		return true
	}
}

// Process returns the current or last process, or nil before the first start.
func (n *Node) Process() *Process {
	if l := n.process.Load(); l != nil {
		return l.Process
	}
	return nil
}

// Lives counts the starts.
func (n *Node) Lives() int { return n.lives }

// watched is closed when the latest process has been cleaned up.
func (n *Node) watched() <-chan struct{} {
	if l := n.process.Load(); l != nil {
		return l.watched
	}
	none := make(chan struct{})
	close(none)
	return none
}

// Kill sends SIGKILL and waits until the node's proxy is closed.
func (n *Node) Kill() error {
	if err := n.process.Load().Kill(); err != nil {
		return fmt.Errorf("kill node %d: %w", n.ID, err)
	}
	<-n.watched()
	return nil
}

// Stop shuts the node down gracefully. It fails unless the exit code is 0.
func (n *Node) Stop(ctx context.Context) error {
	if err := n.process.Load().Terminate(ctx); err != nil {
		return fmt.Errorf("stop node %d: %w\n%s", n.ID, err, n.LogTail(20))
	}
	<-n.watched()
	return nil
}

// Pause stops the process as SIGSTOP does: its sockets stay open, but it does not respond. It returns when every thread
// has stopped.
func (n *Node) Pause() error {
	p := n.process.Load()
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	return Eventually(ctx, p.stopped)
}

// Resume continues a paused process.
func (n *Node) Resume() error { return n.process.Load().Signal(syscall.SIGCONT) }

// Wipe empties the data directory of a stopped node, like a disk replacement. The directory itself stays, because it may
// be a mount point.
func (n *Node) Wipe() error {
	if n.Running() {
		return fmt.Errorf("node %d runs: its data are not to be wiped", n.ID)
	}
	entries, err := os.ReadDir(n.DataDir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(n.DataDir, e.Name())))
	}
	return err
}

// Readdress gives a stopped node new addresses on ip, as on another machine.
func (n *Node) Readdress(ip string) (err error) {
	n.IP = ip
	for _, address := range []*string{&n.Kafka, &n.Peer, &n.Gossip, &n.HTTP} {
		*address, err = FreeAddress(ip)
		if err != nil {
			return err
		}
	}
	n.peerAdvertise = n.Peer
	if links := n.fleet.links; links != nil {
		n.peerAdvertise, err = links.add(n.ID, ip, n.Peer)
	}
	return err
}

// PartitionDir is where the node keeps a replica.
func (n *Node) PartitionDir(topic string, partition int32) string {
	return filepath.Join(n.DataDir, "log", fmt.Sprintf("%s-%d", topic, partition))
}

// LogTail returns the end of the latest process's log, for a failure message.
func (n *Node) LogTail(lines int) string {
	if p := n.Process(); p != nil {
		return fmt.Sprintf("node %d, end of %s:\n%s", n.ID, filepath.Base(p.Log()), p.LogTail(lines))
	}
	return fmt.Sprintf("node %d never ran", n.ID)
}
