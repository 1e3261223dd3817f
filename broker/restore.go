package broker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/service/backup"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/raftmeta/raftstore"
)

// Restore makes new nodes form their cluster from a backup. With the zero value they form an empty cluster.
type Restore struct {
	// From is the object store with the backup, like Options.ObjectStore. It is only read.
	From string
	// Point is the ID of a point or of a cluster. Default the newest complete point of the only cluster in the store.
	Point string
	// At, unless it is zero, excludes points that began later.
	At time.Time
	// SkipBroken restores the partitions whose objects are missing or corrupt without those records, and logs their
	// names. The default point is then the newest, even if it is partial or corrupt.
	SkipBroken bool
}

// restoreSource is the backup that this node offers to form a cluster from.
type restoreSource struct {
	store objstore.Store
	point string
	// err is why there is no point. The node can still join a cluster that has been restored, as a replaced node does.
	err error
}

// joinPatience is how long a node without a point looks for such a cluster.
const joinPatience = 20 * time.Second

// findRestoreSource returns the zero value unless this node is asked to restore and belongs to no cluster yet.
func (b *Broker) findRestoreSource(ctx context.Context, id identity) (source restoreSource, err error) {
	o := b.options.Restore
	if o.From == "" || !id.clusterID.IsZero() {
		return source, nil
	}
	// If the node has a pledge, the partitions come from an earlier attempt at this restore, which now continues.
	entries, _ := b.options.FS.ReadDir(b.logDirPath) // opening the logs reports an error
	if slices.ContainsFunc(entries, fs.DirEntry.IsDir) && vfs.Missing(b.options.FS, filepath.Join(b.options.DataDir, "pledge")) {
		return source, fmt.Errorf("restore: %s has partitions: use an empty data directory", b.logDirPath)
	}
	source.store, err = objstore.Open(o.From)
	if err != nil {
		return source, fmt.Errorf("restore: %w", err)
	}
	point, err := backup.Choice{ID: o.Point, At: o.At, Broken: o.SkipBroken}.Find(ctx, source.store)
	if err == nil {
		source.point = point.ID()
	}
	source.err = wrap("restore", err)
	return source, nil
}

// form is cluster.Node.Form. A node that was asked to restore joins a running cluster only if it can belong there.
func (b *Broker) form(ctx context.Context, source restoreSource) (cluster.Formation, error) {
	forming := ctx
	if source.err != nil {
		b.logger.Warn("there is no backup to restore; looking for a cluster that has been restored", "err", source.err)
		var cancel context.CancelFunc
		forming, cancel = context.WithTimeout(ctx, joinPatience)
		defer cancel()
	}
	f, err := b.cluster.Form(forming)
	if err != nil && source.err != nil && ctx.Err() == nil {
		return f, source.err
	}
	if hasState, _ := raftstore.HasState(b.raftDir()); err != nil || source.store == nil || len(f.Founders) > 0 || hasState {
		return f, err
	}
	for {
		origin, err := backup.AskOrigin(func(body []byte) ([]byte, error) { return b.cluster.AskMember(ctx, cluster.MethodBackup, body) })
		if err == nil {
			return f, b.checkOrigin(origin, f, source)
		}
		b.logger.Info("waiting for the cluster that --join names to say whether it was restored", "err", err)
		if err := deadline.Sleep(ctx, time.Second); err != nil {
			return f, err
		}
	}
}

// checkOrigin keeps a rehearsal that has production's --join out of production's Raft group.
func (b *Broker) checkOrigin(origin backup.Origin, f cluster.Formation, source restoreSource) error {
	rehearses := strings.HasPrefix(source.point, f.ClusterID.String()) && !slices.Contains(origin.Brokers, b.nodeID)
	if origin.Restored == "" || rehearses {
		return fmt.Errorf("nothing was restored, because --join leads to the running cluster %s, which this node has not "+
			"joined: give a restore its own --join, or leave out --restore to add the node to that cluster", f.ClusterID)
	}
	return nil
}

// restore loads the backup that the founders have agreed on. The logs must not be open.
func (b *Broker) restore(ctx context.Context, source restoreSource, f cluster.Formation) error {
	if source.store == nil {
		return fmt.Errorf("the restore of %s is not finished: start the node with --restore again, or empty the data "+
			"directories of all nodes", f.Restore.Point)
	}
	point, err := backup.Choice{ID: f.Restore.Point}.Find(ctx, source.store)
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	if wanted := b.options.Restore; source.err == nil && point.ID() != source.point && (wanted.Point != "" || !wanted.At.IsZero()) {
		return fmt.Errorf("this data directory has begun to restore %s, not %s: to change the point, empty the data "+
			"directories of all nodes", point.ID(), source.point)
	}
	r := &backup.Restore{
		Store: source.store, Point: point, NodeID: b.nodeID, RaftDir: b.raftDir(), Configs: b.options.Config, Logger: b.logger,
		SkipBroken: b.options.Restore.SkipBroken,
		Cluster: raftmeta.Restoration{
			ClusterID: f.ClusterID, Founders: f.Founders, Brokers: f.Brokers(), Now: time.UnixMilli(f.Restore.At),
		},
		Logs: log.DirOptions{
			Path: b.logDirPath, FS: b.options.FS, Now: b.now, Logger: b.logger, BootID: b.options.bootID,
			MaxOpenFiles: b.files.segments,
		},
	}
	if b.options.ObjectStore != "" || len(f.Founders) == 1 {
		r.Destination = b.store
	}
	err = r.Run(ctx)
	if objstore.IsLost(err) {
		err = fmt.Errorf("%w; the point may have expired meanwhile. Put the object back, or add --restore-skip-broken to go on "+
			"without that partition's records, or find an intact point with `chronik backup verify ID` and restore that into empty data "+
			"directories", err)
	}
	return wrap("restore "+point.ID(), err)
}

// checkRestored stops a node that was asked to restore but is in a cluster that did not start from the backup. It also
// stops one whose cluster waits for records that the node's previous directory should have loaded.
func (b *Broker) checkRestored(id *identity) error {
	if b.options.Restore.From == "" {
		return nil
	}
	img := b.meta.Image()
	point := backup.RestoredFrom(img)
	if point == "" {
		return errors.New("nothing was restored, because this node belongs to an existing cluster: start all nodes with " +
			"--restore and empty data directories, or leave out --restore")
	}
	founder, ok := img.Broker(b.nodeID)
	if ok && founder.Incarnation.IsZero() && !slices.Contains(founder.StorageIDs, id.directoryID) {
		if n := partitionsOnlyOn(img, b.nodeID); n > 0 {
			return fmt.Errorf("this node was emptied during the restore, and no other node has %d of its partitions: empty the "+
				"data directories of all nodes and restore again, or leave out --restore to give up those records", n)
		}
	}
	b.logger.Info("the cluster was restored from a backup; --restore has no further effect and can be removed", "point", point)
	return nil
}

// partitionsOnlyOn counts the partitions that no other node is eligible to lead.
func partitionsOnlyOn(img *raftmeta.Image, node int32) (n int) {
	for t := range img.AllTopics() {
		for _, p := range t.Partitions {
			if len(p.ISR) == 0 && slices.Equal(p.ELR, []int32{node}) {
				n++
			}
		}
	}
	return n
}
