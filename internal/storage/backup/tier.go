package backup

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/chronik-stream/chronik/internal/storage/objstore"
	"github.com/chronik-stream/chronik/internal/storage/tier"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
)

// A point does not copy what tiered storage had when it began. Its metadata refers to those objects, sweeps of tiered
// storage keep them, and the copy of the partition begins where they end.

// Pin tells a sweep of tiered storage what backups need. It waits for a backup that this node is making, and commits a
// fence that fails any other in progress, so a backup is either among the pins or begins after them.
func (n *Node) Pin(ctx context.Context) (pins tier.Pins, err error) {
	select {
	case n.turn <- struct{}{}:
	case <-ctx.Done():
		return pins, ctx.Err()
	}
	fence := strconv.FormatUint(n.o.Meta.Image().Index(), 10)
	err = n.coordinator.change(ctx, raftmeta.ConfigOp{Key: keyFence, Value: fence})
	pins.Now = n.o.Meta.Image()
	<-n.turn
	state := pins.Now.Config(raftmeta.BackupResource, "")
	if err == nil && state[keyFence] != fence {
		err = errors.New("another node is sweeping")
	}
	if err != nil {
		return pins, err
	}
	points, err := listCluster(ctx, n.o.Store, pins.Now.ClusterID())
	if err != nil {
		return pins, err
	}
	last, _ := strconv.ParseUint(state[keyLast], 10, 64) // 0 if there is none
	if last > 0 && (len(points) == 0 || points[len(points)-1].Index < last) {
		points = append(points, Point{Cluster: pins.Now.ClusterID(), Index: last}) // its marker may be on its way
	}
	pins.Oldest, points, err = n.firstImage(ctx, points, 0)
	if err != nil || len(points) <= 1 {
		pins.Newest = pins.Oldest
		return pins, err
	}
	pins.Newest, _, err = n.firstImage(ctx, points, -1)
	return pins, err
}

// firstImage reads the metadata of the first point, or with from = -1 of the last, and passes over those that were
// deleted. It returns the points that are left.
func (n *Node) firstImage(ctx context.Context, points []Point, from int) (*raftmeta.Image, []Point, error) {
	for len(points) > 0 {
		p, rest := points[0], points[1:]
		if from < 0 {
			p, rest = points[len(points)-1], points[:len(points)-1]
		}
		img, err := p.readMetadata(ctx, n.o.Store)
		if !errors.Is(err, objstore.ErrNotFound) {
			return img, points, err
		}
		points = rest
	}
	return nil, nil, nil
}

// read returns batches from an offset on. The log may have deleted records since the point began, because they have
// been tiered.
func (u *uploader) read(ctx context.Context, l *log.Log, from, limit int64) (log.View, error) {
	size := int(min(pieceBytes, u.objectBytes))
	for {
		view, err := l.Read(from, limit, size, true)
		if !errors.Is(err, log.ErrOffsetOutOfRange) || u.tier == nil {
			return view, err
		}
		stored := u.tier.Partition(l.Ident())
		if !stored.Head().HasRecords() || from > l.EndOffset() {
			return view, err
		}
		q := tier.Query{From: from, Limit: limit, MaxBytes: size, AtLeastOne: true, Reader: log.Reader{Markers: true}}
		view, from, err = stored.ReadWait(ctx, q)
		if err != nil || view.Size() > 0 || from >= limit {
			return view, err
		}
	}
}

func (p Point) tiered(store objstore.Store, img *raftmeta.Image, id partitionID) tier.Stored {
	return tier.Stored{Store: store, Cluster: p.Cluster, Head: img.Tier(id.Topic, id.Number)}
}

// tieredBytes is the size of the records that the point has in tiered storage.
func tieredBytes(img *raftmeta.Image, id partitionID) int64 {
	if head := img.Tier(id.Topic, id.Number); head != nil {
		return head.Log.Bytes
	}
	return 0
}

// copyTiered gives the new cluster its own copy of a partition's tiered records.
func (r *Restore) copyTiered(ctx context.Context, id partitionID) error {
	source := r.Point.tiered(r.Store, r.img, id)
	if source.Head.HasRecords() && r.Destination == nil {
		return errors.New("it has records in tiered storage: start all nodes with the same --object-store")
	}
	err := source.CopyTo(ctx, r.Destination, r.Cluster.ClusterID, func(bytes int64) { r.loaded.Add(bytes) })
	if errors.Is(err, tier.ErrCorrupt) {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return err
}
