package tier

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/raftmeta"
)

// An empty mount point or a wrong bucket accepts uploads just like the real store. Local records are deleted after a
// commit, so a leader first checks that the store has the earlier objects. It also writes a probe and has the other
// replicas read it, because with a local directory on each node it would hold the only copy.

const (
	// maxWitnesses is how many partitions are asked to identify a store.
	maxWitnesses = 4
	// probeLife is how long a probe is used. A sweep may delete it at any time, which only fails one attempt.
	probeLife = 15 * time.Second
)

// sharing records which brokers have read a probe of this node.
type sharing struct {
	mu       sync.Mutex // guards the fields below
	probe    []byte
	probedAt time.Time
	seenBy   map[int32]int64 // broker epochs
}

func probesOf(store objstore.Store, img *raftmeta.Image) folder {
	return folder{store, Prefix(img.ClusterID()) + "nodes/"}
}

// CheckStore returns why topics cannot be tiered, if that is known without a request to the store.
func (n *Node) CheckStore(img *raftmeta.Image) error {
	for b := range img.Brokers() {
		if n.o.PrivateStore && b.ID != n.o.NodeID {
			return errors.New("tiered storage in a cluster needs an object store that all nodes share: " +
				"start them with --object-store")
		}
	}
	return nil
}

// witnesses returns some heads whose manifests the store should have, including those of deleted topics.
func witnesses(img *raftmeta.Image) (heads []*raftmeta.Tier) {
	for head := range img.Tiers() {
		if head.Log.Name != "" && !state.IsRestoring(img, head.TopicID) {
			heads = append(heads, head)
		}
		if len(heads) == maxWitnesses {
			break
		}
	}
	return heads
}

// HasData is storeowner.Options.HasData for the store of tiered topics.
func HasData(ctx context.Context, store objstore.Store, img *raftmeta.Image, wasHere bool) (err error) {
	if wasHere && img.HasTiers() {
		err = objstore.ErrNotFound // only a restart can change the store on purpose
	}
	for _, head := range witnesses(img) {
		f := folderOf(store, img.ClusterID(), head.TopicID, head.Partition)
		err = f.checkExists(ctx, head.Log.Name)
		if errors.Is(err, objstore.ErrNotFound) && !head.Verified { // after a rollback, its manifest may have been replaced
			for _, err := range store.List(ctx, f.prefix) {
				return err
			}
		}
		if !errors.Is(err, objstore.ErrNotFound) {
			break
		}
	}
	return err
}

// checkExists asks the store directly, bypassing the cache.
func (f folder) checkExists(ctx context.Context, name string) error {
	content, err := f.store.GetRange(ctx, f.prefix+name, 0, 1)
	if err != nil {
		return err
	}
	return content.Close()
}

// checkSameStore accepts a store that has the partition's manifest.
func (l *leader) checkSameStore(ctx context.Context) error {
	if l.head.Log.Name != "" {
		if err := l.folder.checkExists(ctx, l.head.Log.Name); !objstore.IsLost(err) {
			return err
		}
	}
	return l.node.o.Store.Check(ctx)
}

// checkStore fails unless this node and the other active replicas see the cluster's store. The cluster's first upload
// decides which store that is, so the controller must see it too.
func (l *leader) checkStore(ctx context.Context) error {
	if err := l.checkSameStore(ctx); err != nil {
		return err
	}
	brokers := l.topic.Partitions[l.id.Partition].Replicas
	if l.head.Log.Name == "" && len(witnesses(l.img)) == 0 {
		brokers = append(slices.Clip(brokers), l.node.o.Controller())
	}
	for _, b := range l.unproven(brokers) {
		if err := l.node.probe(ctx, l.img, b); err != nil {
			return fmt.Errorf("broker %d cannot read what this node writes to %s; all nodes need the same "+
				"--object-store and working credentials: %w", b.ID, l.folder.store, err)
		}
	}
	return nil
}

// unproven returns the active brokers among ids that have not read a probe of this node since they started.
func (l *leader) unproven(ids []int32) (brokers []*raftmeta.Broker) {
	for _, id := range ids {
		if b, ok := l.img.Broker(id); ok && b.State == raftmeta.Active && !l.node.SharesStore(b) {
			brokers = append(brokers, b)
		}
	}
	return brokers
}

// SharesStore reports whether a broker has proved that it sees this node's store.
func (n *Node) SharesStore(b *raftmeta.Broker) bool {
	n.sharing.mu.Lock()
	defer n.sharing.mu.Unlock()
	epoch, seen := n.sharing.seenBy[b.ID]
	return b.ID == n.o.NodeID || seen && epoch == b.Epoch
}

// probe has a broker read an object that this node has written. Its name is a random number, because a bucket may not
// let a key be written twice. Release 0.3 takes the number for a node id, so it finds the object too.
func (n *Node) probe(ctx context.Context, img *raftmeta.Image, b *raftmeta.Broker) error {
	s := &n.sharing
	s.mu.Lock()
	probe, fresh := s.probe, time.Since(s.probedAt) < probeLife
	s.mu.Unlock()
	if !fresh {
		name := rand.Int32()
		if mutant.On(mutant.TierReusesProbe) {
			name = n.o.NodeID
		}
		probe = fmt.Appendf(nil, "%d %d", name, rand.Uint64())
		if err := n.o.Store.Put(ctx, probesOf(n.o.Store, img).prefix+fmt.Sprint(name), objstore.Bytes(probe)); err != nil {
			return err
		}
	}
	bounded, cancel := context.WithTimeout(ctx, proposalWait)
	defer cancel()
	_, err := n.o.Call(bounded, b, probe)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !fresh {
		s.probe, s.probedAt = probe, time.Now()
	}
	if err == nil {
		s.seenBy[b.ID] = b.Epoch
	}
	return err
}

// Serve answers cluster.MethodTier: it fails unless this node's store has the probe in body.
func (n *Node) Serve(ctx context.Context, body []byte) ([]byte, error) {
	var name int32
	if _, err := fmt.Sscan(string(body), &name); err != nil {
		return nil, err
	}
	probe, err := probesOf(n.o.Store, n.o.Meta.Image()).getSmall(ctx, fmt.Sprint(name))
	if err == nil && string(probe) != string(body) {
		err = fmt.Errorf("%s has another probe under that name", n.o.Store)
	}
	return nil, err
}
