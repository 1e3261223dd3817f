package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/internal/deadline"
	"github.com/chronik-stream/chronik/internal/storage/batches"
	"github.com/chronik-stream/chronik/internal/storage/objstore"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

const (
	progressEvery = 5 * time.Second
	// downloadAttempts is how often an object is tried whose download breaks off.
	downloadAttempts = 4
)

// Restore fills the data directory of one founder of a new cluster.
type Restore struct {
	Store objstore.Store
	Point Point
	// Destination is the object store of the new cluster, for tiered records. It is nil if the nodes share none.
	Destination objstore.Store
	Cluster     raftmeta.Restoration // without its State and Starts
	NodeID      int32
	Logs        log.DirOptions // of a directory that is not open
	RaftDir     string
	Configs     map[string]string // that the node was started with
	Logger      *slog.Logger

	img    *raftmeta.Image
	loaded atomic.Int64 // bytes
}

// RestoredFrom returns the ID of the point from which a cluster was restored, or "".
func RestoredFrom(img *raftmeta.Image) string {
	return img.Config(raftmeta.BackupResource, "")[keyRestored]
}

// Run loads this node's replicas, and then writes the first snapshot of the metadata log. So a node with a metadata log
// has all its records. After an error or a crash, another Run continues.
func (r *Restore) Run(ctx context.Context) error {
	ctx = objstore.Persistent(ctx)
	old, err := r.Point.readMetadata(ctx, r.Store)
	if err != nil {
		return err
	}
	c, err := r.Point.readCatalog(ctx, r.Store)
	if err != nil {
		return err
	}
	r.Cluster.State = map[string]string{keyRestored: r.Point.ID()}
	r.Cluster.Starts = map[raftmeta.TopicPartition]int64{}
	for _, e := range c.Partitions {
		r.Cluster.Starts[raftmeta.TopicPartition{TopicID: e.Topic, Partition: e.Number}] = e.Start
	}
	r.img = r.Cluster.Image(old)
	own := slices.DeleteFunc(c.Partitions, func(e entry) bool {
		t, ok := r.img.TopicByID(e.Topic)
		return !ok || !t.Has(e.Number) || !slices.Contains(t.Partitions[e.Number].Replicas, r.NodeID)
	})
	dir, err := log.OpenDir(r.Logs)
	if err != nil {
		return err
	}
	if err := errors.Join(r.loadAll(ctx, dir, own), dir.Close()); err != nil {
		return err
	}
	r.Logger.Info("restored the records of this node", "partitions", len(own), "bytes", r.loaded.Load())
	return r.Cluster.Seed(r.RaftDir, r.img)
}

func (r *Restore) loadAll(ctx context.Context, dir *log.Dir, entries []entry) error {
	total := int64(0)
	for _, e := range entries {
		total += e.Bytes
	}
	if usage, err := dir.Usage(); err == nil && len(dir.Logs()) == 0 && usage.Free < total {
		return fmt.Errorf("the replicas of this node need %d MiB, and its disk has %d MiB free", total>>20, usage.Free>>20)
	}
	for _, e := range entries {
		total += tieredBytes(r.img, e.partitionID)
	}
	slices.SortStableFunc(entries, func(a, b entry) int { return r.rank(a) - r.rank(b) })
	r.Logger.Info("restoring", "point", r.Point.ID(), "time", r.Point.Time, "partitions", len(entries), "bytes", total)
	running, stop := context.WithCancel(ctx)
	var background errgroup.Group
	background.Go(func() error { return dir.Run(running) })
	background.Go(func() error {
		for deadline.Sleep(running, progressEvery) == nil {
			r.Logger.Info("restoring", "percent", 100*r.loaded.Load()/max(total, 1), "bytes", r.loaded.Load(), "of", total)
		}
		return nil
	})
	loads, loading := errgroup.WithContext(ctx)
	loads.SetLimit(parallelRequests)
	for _, e := range entries {
		loads.Go(func() error {
			_, err := r.load(loading, dir, e)
			if err == nil {
				err = r.copyTiered(loading, e.partitionID)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", e.nameIn(r.img), err)
			}
			return nil
		})
	}
	err := loads.Wait()
	stop()
	return errors.Join(err, background.Wait())
}

// rank is this node's place among the replicas of a partition. Each node begins with those that it is first for, so
// that the others find their tiered records copied.
func (r *Restore) rank(e entry) int {
	t, _ := r.img.TopicByID(e.Topic)
	return slices.Index(t.Partitions[e.Number].Replicas, r.NodeID)
}

// load makes the log of a partition equal to its copy. A partition that has never had a record needs none.
func (r *Restore) load(ctx context.Context, dir *log.Dir, e entry) (*log.Log, error) {
	if e.Failure != "" {
		r.Logger.Warn("the point is partial: this partition ends at an earlier one", "partition", e.nameIn(r.img), "reason", e.Failure)
	}
	if e.End == 0 || ctx.Err() != nil {
		return nil, ctx.Err()
	}
	objects, err := e.readWhole(ctx, r.Store)
	if err != nil {
		return nil, err
	}
	t, _ := r.img.TopicByID(e.Topic)
	cfg := config.ResolveTopic(t.Config, config.Layers{Static: r.Configs, DynamicDefault: r.img.Config(raftmeta.BrokerResource, "")}).Topic()
	l, err := dir.Open(log.Ident{Tenant: t.Tenant, Topic: t.Name, Partition: e.Number, TopicID: t.ID},
		log.Config{SegmentBytes: cfg.SegmentBytes, SegmentMs: cfg.SegmentMs, FlushMode: log.OS})
	if err != nil {
		return nil, err
	}
	if len(objects) == 0 {
		return l, l.Reset(e.End)
	}
	for i, o := range objects {
		// An earlier run has verified every object but the last that it wrote to.
		if o.Next >= l.EndOffset() {
			if err := r.loadObject(ctx, l, o, i == 0); err != nil {
				return nil, err
			}
		}
		r.loaded.Add(o.Size)
	}
	l.SetHighWatermark(l.EndOffset())
	return l, errors.Join(l.DeleteBefore(e.Start), l.SetPurged(min(e.Purged, e.End)))
}

// loadObject replaces whatever the log has of an object, and repeats a download that breaks off.
func (r *Restore) loadObject(ctx context.Context, l *log.Log, o object, first bool) (err error) {
	for attempt := 1; ; attempt++ {
		begun := false
		var logErr error
		err = o.read(ctx, r.Store, new(batches.From(0)), func(piece []byte) error {
			if !begun {
				begun, logErr = true, rewind(l, o, record.Batch(piece).BaseOffset(), first)
			}
			if logErr == nil {
				_, logErr = l.Append(piece, log.AppendOptions{Replicated: true})
			}
			return logErr
		})
		if err == nil || logErr != nil || attempt == downloadAttempts || errors.Is(err, ErrCorrupt) ||
			errors.Is(err, objstore.ErrNotFound) || deadline.Sleep(ctx, time.Second) != nil {
			return err
		}
		r.Logger.Warn("a download failed; retrying", "err", err)
	}
}

// rewind makes the log end where an object begins. The first object can begin inside a batch, which it holds whole.
func rewind(l *log.Log, o object, firstBatch int64, first bool) error {
	if !first {
		return l.TruncateTo(o.From)
	}
	if from := min(o.From, firstBatch); from != l.StartOffset() || from != l.EndOffset() {
		return l.Reset(from)
	}
	return nil
}
