package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/cluster/storeowner"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/objstore"
)

const (
	// A sweep lists all objects, so this limits the sweeps in each backup.retention.ms.
	sweepsPerRetention = 24
	// After checkAfter intervals of remote.sweep.interval.ms, the controller looks for lost and stray objects.
	checkAfter = 12
)

// chores is what the controller remembers between two calls of tidy.
type chores struct {
	losses    string    // state.KeyLosses when all points were last checked
	checked   time.Time // when the newest point was last checked
	swept     time.Time
	sweptLast string    // keyLast at that time
	expirable time.Time // start time of the oldest point that can expire; zero if there is none
	failed    time.Time
}

func (n *Node) checkInterval() time.Duration {
	return checkAfter * n.o.Settings.Resolved().Millis("remote.sweep.interval.ms")
}

// ownPoints lists this cluster's points, without those that a copy of the cluster made.
func (n *Node) ownPoints(ctx context.Context, store objstore.Store) ([]Point, error) {
	points, err := listCluster(ctx, store, n.o.Meta.Image().ClusterID())
	index := n.o.Meta.Image().Index()
	return slices.DeleteFunc(points, func(p Point) bool { return p.Index > index }), err
}

// tidy marks the points that have lost objects, and deletes those that have expired. It runs between backups.
func (n *Node) tidy(ctx context.Context) {
	c, now, s := &n.chores, n.o.Now(), state.Of(n.o.Meta.Image(), state.Backups)
	if writes, _ := n.o.Store.Standing(); !n.isController() || !writes {
		*c = chores{}
		return
	}
	if s[keyLast] == "" && !n.o.Store.IsClaimed() || now.Sub(c.failed).Abs() < min(retryAfter, n.checkInterval()) {
		return
	}
	var err error
	if s[state.KeyLosses] != c.losses || now.Sub(c.checked).Abs() >= n.checkInterval() {
		err = n.checkPoints(ctx, s[state.KeyLosses] != c.losses)
		if err == nil {
			c.losses, c.checked = s[state.KeyLosses], now
		}
	}
	since, expiry := now.Sub(c.swept).Abs(), n.expiry()
	due := s[keyLast] != c.sweptLast || !c.expirable.IsZero() && c.expirable.Before(expiry)
	if (due && since >= min(n.retention()/sweepsPerRetention, time.Hour) || since >= n.checkInterval()) && n.o.Store.MayDelete() == nil {
		sweepErr := n.expire(ctx, expiry)
		if sweepErr == nil {
			c.swept, c.sweptLast = now, s[keyLast]
		}
		err = errors.Join(err, sweepErr)
	}
	if err != nil && ctx.Err() == nil && !errors.Is(err, storeowner.ErrNotOwner) {
		c.failed = now
		n.metrics.failures.Inc()
		n.o.Logger.Warn("failed to check or expire backups; will retry", "err", err)
	}
}

// checkPoints looks at all points if objects are known to be lost, or if the newest or the oldest has lost some.
func (n *Node) checkPoints(ctx context.Context, all bool) error {
	points, err := n.ownPoints(ctx, n.o.Store)
	points = slices.DeleteFunc(points, func(p Point) bool { return p.Partial })
	if err != nil || len(points) == 0 {
		return err
	}
	audit, err := listAudit(ctx, n.o.Store, n.suspectKeys(), points[0].prefixes()...)
	if err != nil {
		return err
	}
	for _, p := range slices.Compact([]Point{points[0], points[len(points)-1]}) {
		var lost error
		c, err := p.open(ctx, n.o.Store)
		if err == nil {
			lost, err = c.checkAll(ctx, audit)
		}
		if err != nil && !objstore.IsLost(err) {
			return err
		}
		all = all || lost != nil || err != nil
	}
	if !all {
		return nil
	}
	return n.judgeAll(ctx, n.o.Store, audit, false)
}

// expiry returns the time before which points are expired. A point from which a topic is being restored does not expire.
func (n *Node) expiry() time.Time {
	expiry := deadline.ExpiryTime(n.o.Now(), n.o.ClockAhead).Add(-n.retention())
	for _, j := range restoreJobs(n.o.Meta.Image()) {
		if j.Point.Time.Before(expiry) {
			expiry = j.Point.Time
		}
	}
	return expiry
}

func (n *Node) expire(ctx context.Context, expiry time.Time) error {
	img := n.o.Meta.Image()
	if err := deleteStrays(ctx, n.o.Store, Point{Cluster: img.ClusterID(), Index: img.Index()}); err != nil {
		return err
	}
	points, err := n.ownPoints(ctx, n.o.Store)
	keep, ok := oldestKept(points, expiry)
	n.chores.expirable = time.Time{}
	if err != nil || !ok {
		return err
	}
	left, deleted, err := sweep(ctx, n.o.Store, points, keep)
	if next, _ := oldestKept(points[keep:], n.o.Now().AddDate(100, 0, 0)); next > 0 {
		n.chores.expirable = points[keep].Time
	}
	if deleted > 0 {
		n.o.Logger.Info("deleted expired backup objects", "objects", deleted)
	}
	if err != nil || !n.hasOwnStore() {
		return err
	}
	return errors.Join(n.deleteTieredCopies(ctx, left), n.expireFormer(ctx, expiry))
}

// expireFormer deletes the points that were made before backups had a store of their own.
func (n *Node) expireFormer(ctx context.Context, expiry time.Time) error {
	points, err := n.ownPoints(ctx, n.o.Tiered)
	if err != nil {
		return err
	}
	keep := slices.IndexFunc(points, func(p Point) bool { return !p.Time.Before(expiry) })
	if len(points) == 0 { // a retention policy may have kept objects for longer than their points
		_, err = Point{Cluster: n.o.Meta.Image().ClusterID()}.deleteData(ctx, n.o.Tiered, func(string, uint64) bool { return true })
		return withoutLock(err)
	} else if keep < 0 {
		keep = len(points)
	}
	_, _, err = sweep(ctx, n.o.Tiered, points, keep)
	return err
}

// deletePoint deletes a point before its time, and the objects that only it needs.
func (n *Node) deletePoint(ctx context.Context, id string) error {
	img := n.o.Meta.Image()
	points, err := listCluster(ctx, n.o.Store, img.ClusterID())
	if err != nil {
		return err
	}
	at := slices.IndexFunc(points, func(p Point) bool { return p.ID() == id })
	if at < 0 {
		return reject("this cluster, %s, has no point %q; `chronik backup list` shows its points", img.ClusterID(), id)
	}
	p, own := points[at], func(p Point) bool { return p.Index <= img.Index() }
	if own(p) && !slices.ContainsFunc(points[at+1:], func(later Point) bool { return own(later) && !later.Partial }) {
		return reject("no complete backup is newer than %s, and the next one builds on it: run `chronik backup now` first", id)
	}
	if slices.ContainsFunc(restoreJobs(img), func(j restoreJob) bool { return j.Point.ID() == id }) {
		return reject("a topic is being restored from %s: wait for that, or delete the topic", id)
	}
	for err := n.o.Store.MayDelete(); err != nil; err = n.o.Store.MayDelete() {
		if _, other := n.o.Store.Standing(); other != nil || deadline.Sleep(ctx, scheduleCheck/4) != nil {
			return reject("%v", err)
		}
	}
	if err := p.deleteMarkers(ctx, n.o.Store); errors.Is(err, objstore.ErrLocked) {
		return reject("%v", err)
	} else if err != nil || !own(p) {
		return err
	}
	before := uint64(0)
	if at > 0 {
		before = points[at-1].Index
	}
	if _, err := points[at+1].deleteUnneeded(ctx, n.o.Store, before); err != nil {
		return fmt.Errorf("the point is deleted, but some of its objects stay until it would have expired: %w", err)
	}
	return nil
}
