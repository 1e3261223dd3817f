package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// Point is a committed backup, as described by its marker in the store.
type Point struct {
	Cluster uuid.ID   `json:"cluster"`
	Index   uint64    `json:"index"`   // of the Raft entry that began it
	Time    time.Time `json:"time"`    // when it began
	Bytes   int64     `json:"bytes"`   // of the records that a restore reads
	Partial bool      `json:"partial"` // it cannot be restored whole
	// Damaged means that it was complete, but has lost objects since. Partial is then set too.
	Damaged bool `json:"damaged,omitempty"`
}

// ID returns the name by which users refer to a point.
func (p Point) ID() string { return fmt.Sprintf("%s/%d", p.Cluster, p.Index) }

// State is complete, partial or corrupt.
func (p Point) State() string {
	switch {
	case p.Damaged:
		return "damaged"
	case p.Partial:
		return Partial
	}
	return Complete
}

func markerPrefix(cluster uuid.ID) string { return fmt.Sprintf("points/%s/", cluster) }

// marker returns the key of the empty object that makes a point visible. The key holds everything that a listing shows.
func (p Point) marker() string {
	p.Partial, p.Damaged = p.Partial && !p.Damaged, false
	return fmt.Sprintf("%s%020d-%d-%d-%s", markerPrefix(p.Cluster), p.Index, p.Time.UnixMilli(), p.Bytes, p.State())
}

// damageMarker is the key of another empty object, beside the marker of a point that is corrupt.
func (p Point) damageMarker() string { return p.marker() + "-damaged" }

var markerPattern = regexp.MustCompile(`^points/([\w-]{22})/(\d{20})-(\d{1,18})-(\d{1,18})-(complete|partial)$`)

func parseMarker(key string) (p Point, ok bool) {
	m := markerPattern.FindStringSubmatch(key)
	if m == nil {
		return p, false
	}
	cluster, clusterErr := uuid.Parse(m[1])
	index, indexErr := strconv.ParseUint(m[2], 10, 64)
	millis, _ := strconv.ParseInt(m[3], 10, 64) // 18 digits fit
	size, _ := strconv.ParseInt(m[4], 10, 64)
	return Point{cluster, index, time.UnixMilli(millis).UTC(), size, m[5] == Partial, false}, clusterErr == nil && indexErr == nil
}

func (p Point) dataPrefix() string  { return fmt.Sprintf("data/%s/", p.Cluster) }
func (p Point) metadataKey() string { return fmt.Sprintf("%s%d.metadata", p.dataPrefix(), p.Index) }
func (p Point) catalogKey() string  { return fmt.Sprintf("%s%d.catalog", p.dataPrefix(), p.Index) }

// newKey returns a key for an object of a partition. It is random, because an abandoned request may still take effect.
func (p Point) newKey(of partitionID, kind string) string {
	return fmt.Sprintf("%s%s/%d/%d.%s.%s", p.dataPrefix(), of.Topic, of.Number, p.Index, rand.Text()[:12], kind)
}

// writerOf returns the index of the point that wrote an object below dataPrefix, or 0 if it has another name.
func writerOf(key string) uint64 {
	number, _, found := strings.Cut(path.Base(key), ".")
	index, err := strconv.ParseUint(number, 10, 64)
	if !found || err != nil {
		return 0
	}
	return index
}

// List returns the points of all clusters in a store, by cluster, oldest first.
func List(ctx context.Context, store objstore.Store) ([]Point, error) {
	return listBelow(ctx, store, "points/")
}

func listCluster(ctx context.Context, store objstore.Store, cluster uuid.ID) ([]Point, error) {
	return listBelow(ctx, store, markerPrefix(cluster))
}

func listBelow(ctx context.Context, store objstore.Store, prefix string) ([]Point, error) {
	var keys []string
	for o, err := range store.List(ctx, prefix) {
		if err != nil {
			return nil, err
		}
		keys = append(keys, o.Key)
	}
	return parseMarkers(keys), nil
}

func parseMarkers(keys []string) []Point {
	slices.Sort(keys)
	points := []Point{}
	for _, key := range keys {
		if p, ok := parseMarker(key); ok {
			_, p.Damaged = slices.BinarySearch(keys, p.damageMarker())
			p.Partial = p.Partial || p.Damaged
			points = append(points, p)
		}
	}
	slices.SortFunc(points, func(a, b Point) int {
		return cmp.Or(slices.Compare(a.Cluster[:], b.Cluster[:]), cmp.Compare(a.Index, b.Index))
	})
	return points
}

// Choice selects a point. The zero value is the newest complete point of the only cluster in the store.
type Choice struct {
	ID     string    // of a point, which may be partial, or of a cluster
	At     time.Time // unless it is zero, the point must not have begun later
	Broken bool      // the point may also be partial or corrupt
}

// Find returns the point that the choice selects.
func (c Choice) Find(ctx context.Context, store objstore.Store) (Point, error) {
	points, err := List(ctx, store)
	if err != nil {
		return Point{}, err
	}
	p, err := c.among(points)
	if err != nil {
		return p, fmt.Errorf("%s: %w", store, err)
	}
	return p, nil
}

func (c Choice) among(points []Point) (Point, error) {
	const hint = "`chronik backup list --object-store LOCATION` shows the points"
	if len(points) == 0 {
		return Point{}, errors.New("there is no backup; check the location, including its prefix")
	}
	if at := slices.IndexFunc(points, func(p Point) bool { return p.ID() == c.ID }); at >= 0 {
		return points[at], nil
	}
	points = slices.DeleteFunc(slices.Clone(points), func(p Point) bool { return c.ID != "" && p.Cluster.String() != c.ID })
	switch {
	case len(points) == 0:
		return Point{}, fmt.Errorf("there is no point or cluster %q; %s", c.ID, hint)
	case points[0].Cluster != points[len(points)-1].Cluster:
		return Point{}, fmt.Errorf("there are backups of several clusters: name a cluster or a point; %s", hint)
	}
	// By time, because a recovered copy of a cluster has higher indexes than the original ever will.
	if points[len(points)-1].Index > points[0].Index+otherEra {
		slices.SortStableFunc(points, func(a, b Point) int { return a.Time.Compare(b.Time) })
	}
	for _, p := range slices.Backward(points) {
		if (!p.Partial || c.Broken) && (c.At.IsZero() || !p.Time.After(c.At)) {
			return p, nil
		}
	}
	if !c.At.IsZero() {
		return Point{}, fmt.Errorf("no complete point began at or before %s; %s", c.At.UTC().Format(time.RFC3339), hint)
	}
	return Point{}, fmt.Errorf("all points are partial or damaged: name one, or start the nodes with --restore-skip-broken; %s", hint)
}
