package backup

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/tier"
	"github.com/chronik-stream/chronik/raftmeta"
)

// A point does not upload what tiered storage had when it began. Its metadata refers to those objects, and the copy of
// the partition begins where they end. In the same store, sweeps of tiered storage keep them. A second store gets a copy
// of each under the same key.

// hasOwnStore reports whether backups and tiered storage use different stores.
func (n *Node) hasOwnStore() bool { return n.o.Store != n.o.Tiered }

// fence waits for a backup that this node is making, and fails any other in progress. So a backup is either committed
// in the image that it returns, or begins after it.
func (n *Node) fence(ctx context.Context) (*raftmeta.Image, error) {
	select {
	case n.turn <- struct{}{}:
		defer func() { <-n.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	fence := strconv.FormatUint(n.o.Meta.Image().Index(), 10)
	err := n.coordinator.change(ctx, state.Set(keyFence, fence))
	img := n.o.Meta.Image()
	if err == nil && state.Of(img, state.Backups)[keyFence] != fence {
		err = errors.New("another node is sweeping")
	}
	return img, err
}

// Pin returns the metadata images whose objects a sweep of tiered storage must keep for backups.
func (n *Node) Pin(ctx context.Context) (pins tier.Pins, err error) {
	pins.Now, err = n.fence(ctx)
	if err != nil {
		return pins, err
	}
	points, err := n.ownPoints(ctx, n.o.Tiered)
	if err != nil {
		return pins, err
	}
	last, _ := strconv.ParseUint(state.Of(pins.Now, state.Backups)[keyLast], 10, 64) // 0 if there is none
	if last > 0 && (len(points) == 0 || points[len(points)-1].Index < last) {
		points = append(points, Point{Cluster: pins.Now.ClusterID(), Index: last}) // its marker may be on its way
	}
	pins.Oldest, points, err = firstImage(ctx, n.o.Tiered, points)
	if err != nil || len(points) <= 1 {
		pins.Newest = pins.Oldest
		return pins, err
	}
	slices.Reverse(points)
	pins.Newest, _, err = firstImage(ctx, n.o.Tiered, points)
	return pins, err
}

// firstImage returns the metadata of the first point that still has its metadata, and the points from that one on. A
// point without metadata cannot be restored.
func firstImage(ctx context.Context, store objstore.Store, points []Point) (*raftmeta.Image, []Point, error) {
	for ; len(points) > 0; points = points[1:] {
		img, err := points[0].readMetadata(ctx, store)
		if !errors.Is(err, objstore.ErrNotFound) {
			return img, points, err
		}
	}
	return nil, nil, nil
}

// secureTiered ensures that the backup store has the tiered records of a new point, and returns the partitions for which
// that failed. Without check, it relies on the recorded losses.
func (n *Node) secureTiered(ctx context.Context, c *contents, check bool) (map[partitionID]error, error) {
	if !c.img.HasTiers() {
		return nil, nil
	}
	var audit *objstore.Audit
	if check || len(state.Losses(c.img)) > 0 {
		suspects := n.suspectKeys()
		for _, loss := range state.Losses(c.img) {
			suspects = append(suspects, tier.LostKeys(c.img.ClusterID(), loss)...)
		}
		var err error
		audit, err = listAudit(ctx, n.o.Store, suspects, tier.Prefix(c.img.ClusterID()))
		if err != nil {
			return nil, err
		}
	}
	failed := eachEntry(c.entries, parallelUploads, func(e *entry) error {
		err := n.secure(ctx, c.tiered(e.partitionID), e.TieredCopy, audit)
		e.TieredCopy = ""
		if head := c.img.Tier(e.Topic, e.Number); err == nil && head.HasRecords() && n.hasOwnStore() {
			e.TieredCopy = head.Log.Name
		}
		return err
	})
	return failed, nil
}

// secure does the work of secureTiered for one partition. copied names the manifest that was last copied.
func (n *Node) secure(ctx context.Context, stored tier.Stored, copied string, audit *objstore.Audit) (err error) {
	head := stored.Head
	switch {
	case !head.HasRecords():
		return nil
	case !head.Verified:
		return errors.New("its leader has not checked tiered storage since the cluster was recovered or restored")
	case n.hasOwnStore() && copied != head.Log.Name:
		source := tier.Stored{Store: n.o.Tiered, Cluster: stored.Cluster, Head: head}
		err = source.CopyTo(ctx, tier.Copy{Store: n.o.Store, Cluster: stored.Cluster, Topic: head.TopicID, Copied: ignoreBytes})
		if objstore.IsLost(err) { // which of its objects is not known, so all are read
			_ = n.o.Tier.Inspect(ctx, n.o.Tiered, new(objstore.Audit), partitionOf(head)) // the backup fails either way
		}
		if err != nil || audit == nil {
			return err
		}
		audit, err = listAudit(ctx, n.o.Store, n.suspectKeys(), stored.FolderKey())
	}
	if err != nil || audit == nil {
		return err
	}
	err = stored.Check(ctx, audit, ignoreBytes)
	if !objstore.IsLost(err) {
		return err
	}
	if !n.hasOwnStore() {
		return errors.Join(err, n.o.Tier.Inspect(ctx, n.o.Tiered, audit, partitionOf(head)))
	}
	// The next round copies the deleted objects again. If the deletion fails, so does that round.
	_, _ = objstore.DeleteAll(ctx, n.o.Store, slices.Collect(maps.Keys(audit.Lost())))
	return err
}

func partitionOf(head *raftmeta.Tier) raftmeta.TopicPartition {
	return raftmeta.TopicPartition{TopicID: head.TopicID, Partition: head.Partition}
}

// deleteTieredCopies deletes the copies in the second store that none of its points refers to.
func (n *Node) deleteTieredCopies(ctx context.Context, points []Point) error {
	prefix := tier.Prefix(points[0].Cluster)
	folders := map[raftmeta.TopicPartition][]string{}
	for o, err := range n.o.Store.List(ctx, prefix) {
		if err != nil {
			return err
		}
		of, _ := tier.ParseKey(strings.TrimPrefix(o.Key, prefix))
		folders[of] = append(folders[of], o.Key)
	}
	if len(folders) == 0 {
		return nil
	}
	now, err := n.fence(ctx)
	if err != nil {
		return err
	}
	oldest, err := points[0].open(ctx, n.o.Store)
	if err != nil {
		return err
	}
	var later map[uuid.ID]bool // the topics of all points
	for of, keys := range folders {
		_, inOldest := oldest.img.TopicByID(of.TopicID)
		_, alive := now.TopicByID(of.TopicID)
		if !inOldest && !alive && later == nil {
			later, err = n.topicsOfAll(ctx, now)
		}
		if err == nil && inOldest {
			keys, err = oldest.tiered(partitionID{of.TopicID, of.Partition}).Garbage(ctx, keys)
		}
		if err == nil && (inOldest || !alive && !later[of.TopicID]) {
			_, err = objstore.DeleteAll(ctx, n.o.Store, keys)
		}
		err = withoutLock(err)
		if err != nil {
			return err
		}
	}
	return nil
}

// topicsOfAll includes the last committed point, whose marker may be on its way.
func (n *Node) topicsOfAll(ctx context.Context, now *raftmeta.Image) (map[uuid.ID]bool, error) {
	points, err := listCluster(ctx, n.o.Store, now.ClusterID())
	if err != nil {
		return nil, err
	}
	last, _ := strconv.ParseUint(state.Of(now, state.Backups)[keyLast], 10, 64) // there is one
	topics := map[uuid.ID]bool{}
	for _, p := range append(points, Point{Cluster: now.ClusterID(), Index: last}) {
		c, err := p.readCatalog(ctx, n.o.Store)
		if err != nil {
			return nil, err
		}
		for _, e := range c.Partitions {
			topics[e.Topic] = true
		}
	}
	return topics, nil
}

// read returns batches from an offset on. The log may have deleted records since the point began, because they have
// been tiered.
func (u *uploader) read(ctx context.Context, l *log.Log, from, limit int64) (log.View, error) {
	source := tier.Log{Local: l, Node: u.tier, End: limit}
	for {
		view, next, err := source.ReadWait(ctx, tier.Query{
			From: from, Limit: limit, MaxBytes: int(min(pieceBytes, u.objectBytes)), AtLeastOne: true, Reader: log.Reader{Markers: true},
		})
		if err != nil || view.Size() > 0 || next == from || next >= limit {
			return view, err
		}
		from = next
	}
}

func (c *contents) tiered(id partitionID) tier.Stored {
	return tier.Stored{Store: c.store, Cluster: c.Cluster, Head: c.img.Tier(id.Topic, id.Number)}
}

// tieredBytes is the size of the records that the point has in tiered storage.
func tieredBytes(img *raftmeta.Image, id partitionID) int64 {
	if head := img.Tier(id.Topic, id.Number); head != nil {
		return head.Log.Bytes
	}
	return 0
}
