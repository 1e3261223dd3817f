package fleet

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sync/errgroup"
)

// Options configures a fleet.
type Options struct {
	Binary string // the broker
	Dir    string // for data and logs; the caller removes it
	Nodes  int    // default 3
	// Founders is how many nodes form the cluster. The caller starts the others afterward. Default: all.
	Founders int
	// Settings are broker configs of every node, each "key=value".
	Settings []string
	// Flags are further arguments of every node.
	Flags []string
	// Direct omits the proxy, which gives full speed but no network faults.
	Direct bool
	// DataDir returns a node's data directory. Default: node-N/data in Dir.
	DataDir func(id int32) string
}

// Fleet is a cluster of processes. Its methods are safe for concurrent use, but those of one Node are not.
type Fleet struct {
	options Options
	links   *Links // nil if Direct
	nodes   []*Node
}

// New chooses the addresses of all nodes, which they keep across restarts. It starts nothing.
func New(o Options) (*Fleet, error) {
	if o.Nodes == 0 {
		o.Nodes = 3
	}
	f := &Fleet{options: o}
	if !o.Direct {
		f.links = newLinks()
	}
	for i := range o.Nodes {
		n, err := f.newNode(int32(i + 1))
		if err != nil {
			return nil, errors.Join(err, f.Close())
		}
		f.nodes = append(f.nodes, n)
	}
	return f, nil
}

func (f *Fleet) newNode(id int32) (*Node, error) {
	n := &Node{ID: id, Binary: f.options.Binary, fleet: f, dir: filepath.Join(f.options.Dir, fmt.Sprintf("node-%d", id))}
	n.DataDir = filepath.Join(n.dir, "data")
	if f.options.DataDir != nil {
		n.DataDir = f.options.DataDir(id)
	}
	if err := os.MkdirAll(n.dir, 0o755); err != nil {
		return nil, err
	}
	return n, n.Readdress(fmt.Sprintf("127.0.0.%d", id))
}

// Start starts all stopped nodes and waits until they are ready. It starts them together, because a new cluster serves
// only after enough nodes have met.
func (f *Fleet) Start(ctx context.Context) error {
	var all errgroup.Group
	for _, n := range f.nodes {
		if !n.Running() {
			all.Go(func() error { return n.Start(ctx) })
		}
	}
	return all.Wait()
}

// Stop shuts down all running nodes gracefully and waits for them. A node that has to be killed is an error.
func (f *Fleet) Stop(ctx context.Context) error {
	var all errgroup.Group
	for _, n := range f.nodes {
		if n.Running() {
			all.Go(func() error { return n.Stop(ctx) })
		}
	}
	return all.Wait()
}

// Close kills what still runs and ends the proxy.
func (f *Fleet) Close() error {
	var errs []error
	for _, n := range f.nodes {
		if n.Running() {
			errs = append(errs, n.Kill())
		}
		<-n.watched()
	}
	if f.links != nil {
		errs = append(errs, f.links.Close())
	}
	return errors.Join(errs...)
}

// Nodes returns all nodes, by id.
func (f *Fleet) Nodes() []*Node { return f.nodes }

// Node returns a node by its id, which starts at 1.
func (f *Fleet) Node(id int32) *Node { return f.nodes[id-1] }

// Others returns all nodes except one.
func (f *Fleet) Others(id int32) []*Node {
	var others []*Node
	for _, n := range f.nodes {
		if n.ID != id {
			others = append(others, n)
		}
	}
	return others
}

// Links is the network between the nodes; nil if Direct.
func (f *Fleet) Links() *Links { return f.links }

// Bootstrap returns the bootstrap addresses for clients.
func (f *Fleet) Bootstrap() []string {
	var addresses []string
	for _, n := range f.nodes {
		addresses = append(addresses, n.Kafka)
	}
	return addresses
}

// gossip returns the value of --join.
func (f *Fleet) gossip() string {
	var addresses []string
	for _, n := range f.nodes {
		addresses = append(addresses, n.Gossip)
	}
	return strings.Join(addresses, ",")
}
