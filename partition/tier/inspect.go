package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Sweeps, backups, the scheduled verification and failed reads all report lost objects through inspect, which records
// them in the metadata. The replicas then keep their segments, and the leader repairs the objects.

const (
	// maxNames bounds the names in a state.Loss. The next verification finds the others again.
	maxNames = 1000
	// suspectPause is the shortest time between two inspections that failed reads cause.
	suspectPause = 5 * time.Second
)

// Inspect checks the objects of a partition's current head in store. It repairs what it can without the log, and records
// the rest.
func (n *Node) Inspect(ctx context.Context, store objstore.Store, audit *objstore.Audit, of raftmeta.TopicPartition) error {
	p := n.Partition(log.Ident{TopicID: of.TopicID, Partition: of.Partition})
	p.folder.store = store
	return p.inspect(ctx, p.folder.manifests(ctx), audit)
}

// InspectAll lists the objects of all partitions, and records those that are lost.
func (n *Node) InspectAll(ctx context.Context) error {
	var inspections errgroup.Group
	inspections.SetLimit(parallelSweeps)
	for head := range n.o.Meta.Image().Tiers() {
		inspections.Go(func() error {
			return n.Partition(log.Ident{TopicID: head.TopicID, Partition: head.Partition}).inspectListed(ctx)
		})
	}
	return inspections.Wait()
}

// inspectListed lists the partition's folder, and reads only the objects that are suspect.
func (p Partition) inspectListed(ctx context.Context, suspects ...string) error {
	audit := new(objstore.Audit)
	if _, err := audit.List(ctx, p.folder.store, p.folder.prefix); err != nil {
		return err
	}
	for _, name := range suspects {
		audit.Suspect(p.folder.prefix + name)
	}
	return p.inspect(ctx, p.folder.manifests(ctx), audit)
}

func (p Partition) inspect(ctx context.Context, read manifests, audit *objstore.Audit) error {
	for {
		img := p.node.o.Meta.Image()
		old, next := state.EncodedLoss(img, p.id.TopicID, p.id.Partition), state.Loss{}
		p.head = p.node.partitionIn(img, p.id).head // the recorded loss may be of a newer one
		var err error
		if _, alive := img.TopicByID(p.id.TopicID); alive && p.head.Verified {
			for _, key := range LostKeys(img.ClusterID(), state.DecodeLoss(old)) {
				audit.Suspect(key)
			}
			next, err = p.findLoss(ctx, read, audit, map[string]bool{})
			err = errors.Join(err, p.dropLostChunks(ctx, audit))
		}
		if err != nil {
			return err
		}
		next.Topic, next.Partition = p.id.TopicID, p.id.Partition
		err = state.ReplaceLoss(ctx, p.node.o.Meta, old, next)
		if err == nil && next.Objects > 0 && next.Objects != state.DecodeLoss(old).Objects {
			p.node.o.Logger.Error("tiered objects are lost; the leader uploads again what its log still has", "partition",
				partitionName(img, next), "objects", next.Objects, "from", next.From, "to", next.Next, "first", next.Reason)
		}
		if !errors.Is(err, raftmeta.ErrConfigChanged) {
			return err
		}
	}
}

// findLoss returns the lost objects that the second store cannot replace. copied has the lists that it has put back.
func (p Partition) findLoss(ctx context.Context, read manifests, audit *objstore.Audit, copied map[string]bool) (loss state.Loss, _ error) {
	lost, err := p.folder.losses(ctx, read, audit, p.head, func(int64) {})
	if err != nil || len(lost) == 0 {
		return loss, err
	}
	if now := p.node.Partition(p.id).head; now != p.head { // a sweep may have deleted what only the older head had
		still, err := p.folder.losses(ctx, read, audit, now, func(int64) {})
		if err != nil {
			return loss, err
		}
		names := map[string]bool{}
		for _, e := range lost {
			names[e.Name] = true
		}
		lost = slices.DeleteFunc(still, func(e lostExtent) bool { return !names[e.Name] })
	}
	if err := p.node.o.Store.Check(ctx); err != nil {
		return loss, err
	}
	lists := len(copied)
	for _, e := range lost {
		if !copied[e.Name] && p.copyFromBackup(ctx, e.extent) == nil {
			audit.Note(p.folder.prefix+e.Name, nil)
			if e.isPage() {
				copied[e.Name] = true
			}
			continue
		}
		if loss.Objects == 0 {
			loss.From, loss.Reason = e.From, fmt.Sprintf("%.500s", e.err)
		}
		loss.Objects, loss.From, loss.Next = loss.Objects+1, min(loss.From, e.From), max(loss.Next, e.Next)
		if len(loss.Names) < maxNames {
			loss.Names = append(loss.Names, e.Name)
		}
	}
	if len(copied) > lists { // the objects of those lists have not been checked
		return p.findLoss(ctx, read, audit, copied)
	}
	return loss, nil
}

// copyFromBackup puts an object back from the second store. Without one, it returns objstore.ErrNotFound.
func (p Partition) copyFromBackup(ctx context.Context, e extent) error {
	backups := p.node.o.BackupStore
	if backups == nil {
		return objstore.ErrNotFound
	}
	if err := (folder{backups, p.folder.prefix}).copyTo(ctx, e, p.folder); err != nil {
		return err
	}
	p.node.o.Logger.Warn("copied a lost tiered object back from the backup store", "object", p.folder.prefix+e.Name)
	return nil
}

// dropLostChunks removes them from the catalog. The replicas then index their records again.
func (p Partition) dropLostChunks(ctx context.Context, audit *objstore.Audit) error {
	if p.head.Index.Name == "" {
		return nil
	}
	var old, next Catalog
	_, reason := p.folder.getList(ctx, p.head.Index.Name, &old)
	if reason != nil && !objstore.IsLost(reason) {
		return reason
	}
	next.Fields = old.Fields
	for _, c := range old.Chunks {
		if c.End <= p.node.Partition(p.id).head.Start {
			continue
		}
		switch err := audit.Check(p.folder.prefix+c.Name, c.Bytes, func() error { return p.folder.verify(ctx, c.Name, c.Bytes, c.MD5) }); {
		case err == nil:
			next.Chunks = append(next.Chunks, c)
		case objstore.IsLost(err):
			reason = err
		default:
			return err
		}
	}
	if reason == nil {
		return nil
	}
	err := p.node.o.Store.Check(ctx)
	if err == nil {
		err = p.CommitCatalog(ctx, &next)
	}
	if err == nil {
		p.node.report("index", "a part of a search index in tiered storage is lost, and is built again", "", reason)
	}
	if lostRace(err) {
		return nil
	}
	return err
}

// suspect is an object that a read has failed on.
type suspect struct {
	id   log.Ident
	name string
}

// suspect queues an object for inspection. If the queue is full, the next failed read tries again.
func (p Partition) suspect(cacheName string) {
	name, _, _ := strings.Cut(cacheName, ":")
	if strings.HasPrefix(name, logFolder) && state.EncodedLoss(p.node.o.Meta.Image(), p.id.TopicID, p.id.Partition) != "" {
		return
	}
	select {
	case p.node.suspects <- suspect{p.id, name}:
	default:
	}
}

func (n *Node) inspectSuspects(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case s := <-n.suspects:
			_ = n.Partition(s.id).inspectListed(ctx, s.name) // the read has reported that the store fails
			_ = deadline.Sleep(ctx, suspectPause)            // the loop ends with ctx
		}
	}
}

func partitionName(img *raftmeta.Image, loss state.Loss) string {
	id := log.Ident{Topic: loss.Topic.String(), Partition: loss.Partition}
	if t, ok := img.TopicByID(loss.Topic); ok {
		id.Tenant, id.Topic = t.Tenant, t.Name
	}
	return id.String()
}

// LossProblem describes the lost objects of the whole cluster. It is empty if there are none.
func LossProblem(img *raftmeta.Image) string {
	all := state.Losses(img)
	if len(all) == 0 {
		return ""
	}
	first := all[0]
	return fmt.Sprintf("partitions with lost tiered objects: %d, such as %s from offset %d to before %d: %s", len(all),
		partitionName(img, first), first.From, first.Next, first.Reason)
}

// LostKeys returns the keys of the objects that a Loss names.
func LostKeys(cluster uuid.ID, loss state.Loss) (keys []string) {
	for _, name := range loss.Names {
		keys = append(keys, folderOf(nil, cluster, loss.Topic, loss.Partition).prefix+name)
	}
	return keys
}
