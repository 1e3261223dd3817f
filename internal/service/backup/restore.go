package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/tier"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/batches"
	"github.com/chronik-stream/chronik/wire/record"
)

const (
	progressEvery = 5 * time.Second
	// downloadAttempts is the number of attempts for an object whose download is interrupted.
	downloadAttempts = 4
	takeOverAfter    = 2 * time.Minute
)

// Restore fills the data directory of one initial node of a new cluster.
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
	// SkipBroken restores a partition without the records that the store has lost, instead of failing.
	SkipBroken bool
	Logger     *slog.Logger

	broken sync.Map // of the names of the partitions that lack records
	img    *raftmeta.Image
	loaded atomic.Int64 // bytes
}

// RestoredFrom returns the ID of the point from which a cluster was restored, or "".
func RestoredFrom(img *raftmeta.Image) string {
	return state.Of(img, state.Backups)[keyRestored]
}

// Origin describes a cluster to a node with --restore, which checks it before it joins.
type Origin struct {
	Restored string // see RestoredFrom
	Brokers  []int32
}

func originOf(img *raftmeta.Image) Origin {
	o := Origin{Restored: RestoredFrom(img)}
	for b := range img.Brokers() {
		o.Brokers = append(o.Brokers, b.ID)
	}
	return o
}

// AskOrigin requests the Origin from a member's Node.Serve.
func AskOrigin(call func(body []byte) ([]byte, error)) (Origin, error) {
	body, _ := json.Marshal(message{Origin: true}) // it has only a flag
	body, err := call(body)
	if err != nil {
		return Origin{}, err
	}
	var r reply
	err = json.Unmarshal(body, &r)
	return r.Origin, err
}

// Run loads this node's replicas, and then writes the first snapshot of the metadata log. So a node with a metadata log
// has all its records. After an error or a crash, another Run continues.
func (r *Restore) Run(ctx context.Context) error {
	ctx = objstore.Persistent(ctx)
	c, err := r.Point.open(ctx, r.Store)
	if err != nil {
		return err
	}
	r.Cluster.State = map[string]string{keyRestored: r.Point.ID()}
	r.Cluster.Starts = map[raftmeta.TopicPartition]int64{}
	for _, e := range c.entries {
		r.Cluster.Starts[raftmeta.TopicPartition{TopicID: e.Topic, Partition: e.Number}] = e.Start
	}
	r.img = r.Cluster.Image(c.img)
	r.warnOfLosses(ctx, c.img)
	own := slices.DeleteFunc(c.entries, func(e entry) bool {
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
	var broken []string
	for name := range r.broken.Range {
		broken = append(broken, name.(string))
	}
	if len(broken) > 0 {
		slices.Sort(broken)
		r.Logger.Error("these partitions were restored without some or all of their records", "partitions", strings.Join(broken, ", "))
	}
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
	first := slices.DeleteFunc(slices.Clone(entries), func(e entry) bool { return !r.isFirstReplica(e) })
	err := r.each(ctx, first, r.copyTiered)
	if err == nil {
		err = r.each(ctx, entries, func(ctx context.Context, e entry) error { return r.loadOrSkip(ctx, dir, e) })
	}
	if err == nil {
		err = r.awaitTiered(ctx, slices.DeleteFunc(entries, r.isFirstReplica))
	}
	stop()
	return errors.Join(err, background.Wait())
}

// each stops at the first error.
func (r *Restore) each(ctx context.Context, entries []entry, do func(context.Context, entry) error) error {
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(parallelRequests)
	for _, e := range entries {
		work.Go(func() error {
			if err := do(ctx, e); err != nil {
				return fmt.Errorf("%s: %w", e.nameIn(r.img), err)
			}
			return nil
		})
	}
	return work.Wait()
}

func (r *Restore) isFirstReplica(e entry) bool {
	t, _ := r.img.TopicByID(e.Topic)
	return t.Partitions[e.Number].Replicas[0] == r.NodeID
}

// tiered returns the source and the destination of a partition's tiered records.
func (r *Restore) tiered(e entry) (from, to tier.Stored) {
	head := r.img.Tier(e.Topic, e.Number)
	return tier.Stored{Store: r.Store, Cluster: r.Point.Cluster, Head: head},
		tier.Stored{Store: r.Destination, Cluster: r.Cluster.ClusterID, Head: head}
}

var errNoDestination = errors.New("it has records in tiered storage: start all nodes with the same --object-store")

// copyTiered gives the new cluster its own copy of a partition's tiered records.
func (r *Restore) copyTiered(ctx context.Context, e entry) error {
	from, to := r.tiered(e)
	if from.Head.HasRecords() && r.Destination == nil {
		return errNoDestination
	}
	c := tier.Copy{Store: to.Store, Cluster: to.Cluster, Topic: e.Topic, Copied: func(bytes int64) { r.loaded.Add(bytes) }}
	if r.SkipBroken {
		c.Skip = func(err error) { r.skip(e, err) }
	}
	return from.CopyTo(ctx, c)
}

// awaitTiered waits until each partition's first replica has copied its tiered records, so that they are copied only
// once. If no node makes progress for takeOverAfter, this node copies them.
func (r *Restore) awaitTiered(ctx context.Context, entries []entry) error {
	entries = slices.DeleteFunc(entries, func(e entry) bool { return !r.img.Tier(e.Topic, e.Number).HasRecords() })
	if len(entries) > 0 && r.Destination == nil {
		return errNoDestination
	}
	for known, moved, pause := 0, time.Now(), time.Second/4; len(entries) > 0; pause = min(2*pause, progressEvery) {
		manifests, objects := map[string]bool{}, 0
		for o, err := range r.Destination.List(ctx, tier.Prefix(r.Cluster.ClusterID)) {
			if err != nil {
				return err
			}
			objects++
			if strings.HasSuffix(o.Key, ".manifest") {
				manifests[path.Dir(o.Key)] = true // a leader may have replaced the one that was copied
			}
		}
		entries = slices.DeleteFunc(entries, func(e entry) bool {
			_, to := r.tiered(e)
			copied := manifests[path.Dir(to.ManifestKey())]
			if copied {
				r.loaded.Add(to.Head.Log.Bytes)
			}
			return copied
		})
		if objects != known {
			known, moved = objects, time.Now()
		}
		if time.Since(moved) > takeOverAfter {
			r.Logger.Warn("no other node copies the tiered records, so this one does", "partitions", len(entries))
			return r.each(ctx, entries, r.copyTiered)
		}
		if len(entries) > 0 && deadline.Sleep(ctx, pause) != nil {
			return ctx.Err()
		}
	}
	return nil
}

func (r *Restore) skip(e entry, reason error) {
	if _, known := r.broken.LoadOrStore(e.nameIn(r.img), true); !known {
		r.Logger.Error("leaving out records that the backup has lost", "partition", e.nameIn(r.img), "err", reason)
	}
}

// loadOrSkip leaves the log of a broken partition empty, at the offset where its copy ends. All replicas find the same
// objects to be lost, so their logs agree.
func (r *Restore) loadOrSkip(ctx context.Context, dir *log.Dir, e entry) error {
	l, err := r.load(ctx, dir, e)
	if !r.SkipBroken || l == nil || !objstore.IsLost(err) {
		return err
	}
	r.skip(e, err)
	return l.Reset(e.End)
}

// warnOfLosses logs what the operator may expect of a restore and does not get. old is the metadata of the point.
func (r *Restore) warnOfLosses(ctx context.Context, old *raftmeta.Image) {
	for b := range old.Brokers() {
		name := strconv.Itoa(int(b.ID))
		if configs := old.Config(raftmeta.BrokerResource, name); len(configs) > 0 && r.img.Config(raftmeta.BrokerResource, name) == nil {
			r.Logger.Warn("no new node has the id of this broker, so its own configs are not restored; set those that you need at once",
				"broker", b.ID, "configs", strings.Join(slices.Sorted(maps.Keys(configs)), ", "))
		}
	}
	points, _ := List(ctx, r.Store) // the restore does not depend on the list
	seen := map[uuid.ID]bool{r.Point.Cluster: true}
	for _, p := range slices.Backward(points) {
		if seen[p.Cluster] || p.Partial || !p.Time.After(r.Point.Time) {
			continue
		}
		seen[p.Cluster] = true
		if img, err := p.readMetadata(ctx, r.Store); err == nil && strings.HasPrefix(RestoredFrom(img), r.Point.Cluster.String()+"/") {
			r.Logger.Warn("a cluster that was restored from this one has a newer backup; if this node replaces that cluster, stop it, "+
				"and restore that point into an empty directory", "restoring", r.Point.ID(), "newer", p.ID())
			return
		}
	}
}

// load makes the log of a partition equal to its copy. A partition that never had a record needs no log.
func (r *Restore) load(ctx context.Context, dir *log.Dir, e entry) (*log.Log, error) {
	if e.Failure != "" {
		r.Logger.Warn("the point is partial: this partition may lack records", "partition", e.nameIn(r.img), "reason", e.Failure)
	}
	if e.End == 0 || ctx.Err() != nil {
		return nil, ctx.Err()
	}
	t, _ := r.img.TopicByID(e.Topic)
	cfg := config.ResolveTopic(t.Config, config.Layers{Static: r.Configs, DynamicDefault: r.img.Config(raftmeta.BrokerResource, "")}).Topic()
	l, err := dir.Open(log.Ident{Tenant: t.Tenant, Topic: t.Name, Partition: e.Number, TopicID: t.ID},
		log.Config{SegmentBytes: cfg.SegmentBytes, SegmentMs: cfg.SegmentMs, FlushMode: log.OS})
	if err != nil {
		return nil, err
	}
	objects, err := e.readWhole(ctx, r.Store)
	if err != nil {
		return l, err
	}
	if len(objects) == 0 {
		return l, l.Reset(e.End)
	}
	wasEmpty := l.StartOffset() == l.EndOffset()
	for i, o := range objects {
		// An earlier run has verified every object but the last that it wrote to.
		if wasEmpty || o.Next >= l.EndOffset() {
			if err := r.loadObject(ctx, l, o, i == 0); err != nil {
				return l, err
			}
		}
		r.loaded.Add(o.Size)
	}
	l.SetHighWatermark(l.EndOffset())
	return l, errors.Join(l.DeleteBefore(e.Start), l.SetPurged(min(e.Purged, e.End)))
}

// loadObject replaces the log's batches in the range of an object, and retries an interrupted download.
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
		if err == nil || logErr != nil || attempt == downloadAttempts || objstore.IsLost(err) || deadline.Sleep(ctx, time.Second) != nil {
			return err
		}
		r.Logger.Warn("a download failed; retrying", "err", err)
	}
}

// rewind truncates the log to the start of an object. The first object can start inside a batch, and then holds that
// whole batch.
func rewind(l *log.Log, o object, firstBatch int64, first bool) error {
	if !first {
		return l.TruncateTo(o.From)
	}
	if from := min(o.From, firstBatch); from != l.StartOffset() || from != l.EndOffset() {
		return l.Reset(from)
	}
	return nil
}
