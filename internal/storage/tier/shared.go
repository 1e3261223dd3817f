package tier

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/chronik-stream/chronik/internal/storage/objstore"
	"github.com/chronik-stream/chronik/raftmeta"
)

// If the replicas of a partition had different stores, such as a directory on each node, the leader's would hold the
// only copy of a record. So before its first upload, a leader writes a probe and has the other replicas read it.

// sharing remembers who has read this node's probe.
type sharing struct {
	mu     sync.Mutex // guards the fields below
	probed int64      // the broker epoch for which the probe was written
	seenBy map[int32]int64
}

func (n *Node) probes(img *raftmeta.Image) folder {
	return folder{n.o.Store, fmt.Sprintf("tier/%s/nodes/", img.ClusterID())}
}

// CheckStore returns why topics cannot be tiered, if that is known without a request.
func (n *Node) CheckStore(img *raftmeta.Image) error {
	for b := range img.Brokers() {
		if n.o.PrivateStore && b.ID != n.o.NodeID {
			return errors.New("tiered storage in a cluster needs an object store that all nodes share: " +
				"start them with --object-store")
		}
	}
	return nil
}

// checkShared fails unless the active brokers among replicas see this node's store.
func (n *Node) checkShared(ctx context.Context, img *raftmeta.Image, replicas []int32) error {
	self, ok := img.Broker(n.o.NodeID)
	if !ok {
		return raftmeta.ErrUnknownBroker
	}
	s := &n.sharing
	for _, id := range replicas {
		other, ok := img.Broker(id)
		s.mu.Lock()
		probed, seen := s.probed == self.Epoch, ok && s.seenBy[id] == other.Epoch
		s.mu.Unlock()
		if !ok || seen || id == self.ID || other.State != raftmeta.Active {
			continue
		}
		probe := fmt.Appendf(nil, "%d %d", self.ID, self.Epoch)
		if !probed {
			if err := n.o.Store.Put(ctx, n.probes(img).prefix+fmt.Sprint(self.ID), objstore.Bytes(probe)); err != nil {
				return err
			}
		}
		bounded, cancel := context.WithTimeout(ctx, proposalWait)
		_, err := n.o.Call(bounded, other, probe)
		cancel()
		if err != nil {
			return fmt.Errorf("broker %d cannot read what this node writes to %s; all nodes need the same "+
				"--object-store and working credentials: %w", id, n.o.Store, err)
		}
		s.mu.Lock()
		s.probed, s.seenBy[id] = self.Epoch, other.Epoch
		s.mu.Unlock()
	}
	return nil
}

// Serve answers cluster.MethodTier: it fails unless this node's store has the probe in body.
func (n *Node) Serve(ctx context.Context, body []byte) ([]byte, error) {
	var broker int32
	if _, err := fmt.Sscan(string(body), &broker); err != nil {
		return nil, err
	}
	probe, err := n.probes(n.o.Meta.Image()).getSmall(ctx, fmt.Sprint(broker))
	if err == nil && string(probe) != string(body) {
		err = fmt.Errorf("%s has an old probe", n.o.Store)
	}
	return nil, err
}
