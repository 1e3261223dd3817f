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

	"github.com/chronik-stream/chronik/internal/storage/objstore"
	"github.com/chronik-stream/chronik/internal/uuid"
)

// Point is a committed backup, as a list of the store shows it.
type Point struct {
	Cluster uuid.ID   `json:"cluster"`
	Index   uint64    `json:"index"` // of the Raft entry that began it
	Time    time.Time `json:"time"`  // when it began
	Bytes   int64     `json:"bytes"` // of the records that a restore reads
	Partial bool      `json:"partial"`
}

// ID names a point for people.
func (p Point) ID() string { return fmt.Sprintf("%s/%d", p.Cluster, p.Index) }

// marker is the key of the empty object that makes a point visible. It says all that a list needs.
func (p Point) marker() string {
	state := "complete"
	if p.Partial {
		state = "partial"
	}
	return fmt.Sprintf("points/%s/%020d-%d-%d-%s", p.Cluster, p.Index, p.Time.UnixMilli(), p.Bytes, state)
}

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
	return Point{cluster, index, time.UnixMilli(millis).UTC(), size, m[5] == "partial"}, clusterErr == nil && indexErr == nil
}

func (p Point) dataPrefix() string  { return fmt.Sprintf("data/%s/", p.Cluster) }
func (p Point) metadataKey() string { return fmt.Sprintf("%s%d.metadata", p.dataPrefix(), p.Index) }
func (p Point) catalogKey() string  { return fmt.Sprintf("%s%d.catalog", p.dataPrefix(), p.Index) }

// newKey names an object of a partition. It is random, because a request that was given up may still arrive.
func (p Point) newKey(of partitionID, kind string) string {
	return fmt.Sprintf("%s%s/%d/%d.%s.%s", p.dataPrefix(), of.Topic, of.Number, p.Index, rand.Text()[:12], kind)
}

// writerOf returns the index of the point that wrote an object below dataPrefix.
func writerOf(key string) (index uint64, ok bool) {
	number, _, found := strings.Cut(path.Base(key), ".")
	index, err := strconv.ParseUint(number, 10, 64)
	return index, found && err == nil
}

// List returns the points of all clusters in a store, by cluster, oldest first.
func List(ctx context.Context, store objstore.Store) ([]Point, error) {
	return listBelow(ctx, store, "points/")
}

func listCluster(ctx context.Context, store objstore.Store, cluster uuid.ID) ([]Point, error) {
	return listBelow(ctx, store, fmt.Sprintf("points/%s/", cluster))
}

func listBelow(ctx context.Context, store objstore.Store, prefix string) ([]Point, error) {
	points := []Point{}
	for o, err := range store.List(ctx, prefix) {
		if err != nil {
			return nil, err
		}
		if p, ok := parseMarker(o.Key); ok {
			points = append(points, p)
		}
	}
	slices.SortFunc(points, func(a, b Point) int {
		return cmp.Or(slices.Compare(a.Cluster[:], b.Cluster[:]), cmp.Compare(a.Index, b.Index))
	})
	return points, nil
}

// Choice selects a point. The zero value is the newest complete point of the only cluster in the store.
type Choice struct {
	ID string    // of a point, which may be partial, or of a cluster
	At time.Time // unless it is zero, the point must not have begun later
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
	for _, p := range slices.Backward(points) {
		if !p.Partial && (c.At.IsZero() || !p.Time.After(c.At)) {
			return p, nil
		}
	}
	if !c.At.IsZero() {
		return Point{}, fmt.Errorf("no complete point began at or before %s; %s", c.At.UTC().Format(time.RFC3339), hint)
	}
	return Point{}, fmt.Errorf("all points are partial: name one to use it anyway; %s", hint)
}
