package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/cluster/storeowner"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/objstore"
)

// A cluster expires only its own points, and only in the stores that it uses. Any other backup of its topics is a
// leftover, which keeps deleted records forever. It may be the only copy of something, or belong to a cluster that still
// runs, so the cluster warns of it and leaves the deletion to the operator.

const (
	leftoverCheck = time.Minute
	leftoverWait  = 5 * time.Second // for each store
	// overdueAfter is how long an expired point may wait for its deletion. A sweep can be an hour after the last one.
	overdueAfter = 2 * time.Hour
)

// watchLeftovers keeps the warnings of this node up to date.
func (n *Node) watchLeftovers(ctx context.Context) {
	var checked time.Time
	for wasController := false; deadline.Sleep(ctx, scheduleCheck) == nil; {
		controller := n.isController()
		if controller == wasController && time.Since(checked) < min(leftoverCheck, n.checkInterval()) {
			continue
		}
		if controller && n.usesBackups() {
			_ = n.rememberStores(ctx) // the next check tries again
		}
		warnings := n.findLeftovers(ctx, controller)
		checked, wasController = time.Now(), controller
		n.mu.Lock()
		n.leftovers = warnings
		n.mu.Unlock()
	}
}

// usesBackups reports whether the cluster has made a backup, or comes from one.
func (n *Node) usesBackups() bool {
	img := n.o.Meta.Image()
	return InUse(img) || RestoredFrom(img) != ""
}

// findLeftovers returns a warning for each leftover in this node's data directory and, with shared, in all other stores.
func (n *Node) findLeftovers(ctx context.Context, shared bool) (warnings []string) {
	if !n.usesBackups() {
		return nil
	}
	locations := []string{n.o.DefaultStore}
	if shared {
		locations = append(locations, n.rememberedStores()...)
		for _, store := range n.stores() {
			found, err := n.leftoversIn(ctx, store)
			if err != nil {
				found = []string{fmt.Sprintf("cannot check that the backups in %s expire: %v", store, err)}
			}
			warnings = append(warnings, found...)
		}
	}
	for _, location := range locations {
		found, err := n.leftoversAt(ctx, location)
		if err != nil {
			found = []string{fmt.Sprintf("the earlier store %s may keep deleted records in backups that never expire, and cannot be "+
				"listed (%v). If it is gone permanently, run `chronik cluster adopt-store`", location, err)}
		}
		warnings = append(warnings, found...)
	}
	return warnings
}

// leftoversAt is leftoversIn for an earlier store. It finds none in a store that the cluster still uses.
func (n *Node) leftoversAt(ctx context.Context, location string) ([]string, error) {
	store, err := objstore.Open(location)
	if err != nil || n.uses(store) {
		return nil, err
	}
	return n.leftoversIn(ctx, store)
}

func (n *Node) uses(store objstore.Store) bool {
	return slices.ContainsFunc(n.stores(), func(g *storeowner.Guard) bool { return store == g || objstore.Same(store, g.Store) })
}

// leftoversIn returns a warning for each cluster id under which a store has leftovers.
func (n *Node) leftoversIn(ctx context.Context, store objstore.Store) (warnings []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, leftoverWait)
	defer cancel()
	points, err := List(ctx, store)
	if err != nil {
		return nil, err
	}
	for len(points) > 0 {
		cluster, count := points[0].Cluster, 1
		for count < len(points) && points[count].Cluster == cluster {
			count++
		}
		own := cluster == n.o.Meta.Image().ClusterID()
		switch {
		case own && n.uses(store):
			warnings = append(warnings, n.overdue(store, points[:count])...)
		case own:
			warnings = append(warnings, fmt.Sprintf("the earlier store %s has backups that never expire, so they keep deleted records. "+
				"When you no longer need them, delete its folders points/%s and data/%[2]s", store, cluster))
		default:
			related, err := n.isRelated(ctx, store, points[count-1])
			if err != nil {
				return nil, err
			}
			if related {
				warnings = append(warnings, fmt.Sprintf("the store %s has backups of this cluster's topics under the cluster id %s. This "+
					"cluster never expires them, so they keep deleted records. If that cluster is gone and you no longer need them, "+
					"delete the folder with its id below points/, data/, tier/ and owners/", store, cluster))
			}
		}
		points = points[count:]
	}
	return warnings, nil
}

// isRelated reports whether a point of another cluster has this cluster's data. A restore keeps the ids of topics, so they
// also identify the origin of an earlier restore, and a rehearsal.
func (n *Node) isRelated(ctx context.Context, store objstore.Store, p Point) (bool, error) {
	img := n.o.Meta.Image()
	if strings.HasPrefix(RestoredFrom(img), p.Cluster.String()+"/") {
		return true, nil
	}
	topics, err := p.Topics(ctx, store)
	if objstore.IsLost(err) { // its cluster may have just deleted it
		return false, nil
	}
	return slices.ContainsFunc(topics, func(t Topic) bool {
		_, ok := img.TopicByID(t.ID)
		return ok
	}), err
}

// overdue warns if one of this cluster's points should have been deleted hours ago.
func (n *Node) overdue(store objstore.Store, points []Point) []string {
	before := n.o.Now().Add(-overdueAfter)
	points = slices.DeleteFunc(slices.Clone(points), func(p Point) bool { return p.Time.After(before) })
	if at, ok := oldestKept(points, n.expiry().Add(-overdueAfter)); !ok || at == 0 {
		return nil
	}
	return []string{fmt.Sprintf("backup %s has expired, but is still in %s, so it keeps deleted records. Check the controller's log, "+
		"and that the bucket's retention policy is not longer than backup.retention.ms", points[0].ID(), store)}
}

// rememberedStores returns the locations that have had backups of this cluster, or of its origin.
func (n *Node) rememberedStores() []string {
	return strings.FieldsFunc(state.Of(n.o.Meta.Image(), state.Backups)[keyStores], func(c rune) bool { return c == '\n' })
}

// rememberStores records the store of backups. The first call also records the source of a restore: --restore often stays
// on the command line after that store is gone.
func (n *Node) rememberStores(ctx context.Context) error {
	locations := append(n.rememberedStores(), n.o.Store.String())
	source, err := objstore.Open(n.o.RestoreSource)
	if err == nil && n.o.RestoreSource != "" && len(locations) == 1 && RestoredFrom(n.o.Meta.Image()) != "" {
		locations = append(locations, source.String())
	}
	return n.setStores(ctx, locations)
}

// forgetStores drops the earlier stores that have no leftovers, or cannot be listed.
func (n *Node) forgetStores(ctx context.Context) error {
	return n.setStores(ctx, slices.DeleteFunc(n.rememberedStores(), func(location string) bool {
		found, _ := n.leftoversAt(ctx, location)
		return len(found) == 0 && location != n.o.Store.String()
	}))
}

func (n *Node) setStores(ctx context.Context, locations []string) error {
	next := strings.Join(slices.Compact(slices.Sorted(slices.Values(locations))), "\n")
	if next == state.Of(n.o.Meta.Image(), state.Backups)[keyStores] {
		return nil
	}
	return n.coordinator.change(ctx, state.Set(keyStores, next))
}
