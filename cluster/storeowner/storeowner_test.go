package storeowner

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/platform"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/simstore"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

// node is a cluster of one.
type node struct {
	*Guard
	stop func()

	mu  sync.Mutex
	img *raftmeta.Image
}

func (n *node) Image() *raftmeta.Image {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.img
}

func (n *node) Propose(_ context.Context, cmd raftmeta.Command) (result raftmeta.Result, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.img, result, err = raftmeta.Apply(n.img, n.img.Index()+1, 1, cmd)
	return result, err
}

func start(t *testing.T, store objstore.Store, img *raftmeta.Image, place string, changes ...func(*Options)) *node {
	n := &node{img: img}
	id, inode, _ := strings.Cut(place, ":")
	o := Options{
		Name: "store", Store: store, LogID: id, Origin: platform.Origin{Inode: inode, Birth: inode}, Meta: n, Logger: slog.New(slog.DiscardHandler),
		Controller: func() bool { return true }, InUse: func(*raftmeta.Image) bool { return true },
		SweepInterval: func() time.Duration { return 5 * time.Minute },
	}
	for _, change := range changes {
		change(&o)
	}
	n.Guard = New(o)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = n.Run(ctx) })
	n.stop = func() { cancel(); running.Wait() }
	t.Cleanup(n.stop)
	return n
}

func newCluster(t *testing.T, store objstore.Store) *node {
	img, _, err := raftmeta.Apply(raftmeta.NewImage(), 1, 1, &raftmeta.InitCluster{ClusterID: uuid.ID{9}})
	testutil.Must(t, err)
	n := start(t, store, img, "disk:1")
	testutil.Must(t, state.Change(t.Context(), n, state.Backups, state.Set("last", "1")))
	time.Sleep(time.Minute)
	return n
}

// standing tries a write and a deletion.
func (n *node) standing(t *testing.T) string {
	t.Helper()
	wrote, deleted := n.Put(t.Context(), time.Now().String(), objstore.Bytes(nil)), n.Delete(t.Context(), "none")
	switch {
	case deleted == nil:
		return "owner"
	case wrote == nil || errors.Is(wrote, objstore.ErrLocked):
		return guest
	}
	return fenced
}

// Each kind of copy is started beside its original, and while that is stopped, in a plain and in a locked bucket.
func TestACopyNeverDeletes(t *testing.T) {
	recovered := func(img *raftmeta.Image) *raftmeta.Image { return raftmeta.AfterRollback(img, time.Now()) }
	same := func(img *raftmeta.Image) *raftmeta.Image { return img }
	for name, c := range map[string]struct {
		image   func(*raftmeta.Image) *raftmeta.Image
		place   string
		age     time.Duration
		stopped bool
	}{
		"recovered":                             {recovered, "disk:1", 0, false},
		"recovered, the original stopped":       {recovered, "disk:1", 0, true},
		"copied files":                          {same, "disk:2", 0, false},
		"copied files, the original stopped":    {same, "disk:2", 0, true},
		"a new disk snapshot":                   {same, "disk:1", 0, false},
		"an old disk snapshot":                  {same, "disk:1", 2 * time.Hour, false},
		"an old snapshot, the original stopped": {same, "disk:1", 2 * time.Hour, true},
	} {
		for _, retention := range []time.Duration{0, 24 * time.Hour} {
			synctest.Test(t, func(t *testing.T) {
				store := simstore.New(nil)
				store.Retain(retention)
				original := newCluster(t, store)
				img := c.image(original.Image())
				time.Sleep(c.age)
				if c.stopped {
					original.stop()
				}
				duplicate := start(t, store, img, c.place)
				for range 120 {
					time.Sleep(time.Second)
					if duplicate.MayDelete() == nil {
						t.Fatalf("%s: the copy deletes", name)
					}
				}
				if c.stopped {
					if got := duplicate.standing(t); got != guest {
						t.Errorf("%s: the copy alone is %s", name, got)
					}
					original = start(t, store, original.Image(), "disk:1")
					time.Sleep(time.Minute)
				}
				if got := [2]string{original.standing(t), duplicate.standing(t)}; got != [2]string{"owner", fenced} {
					t.Errorf("%s: the original and the copy are %v", name, got)
				}

				testutil.Must(t, duplicate.Adopt(t.Context()))
				for range 120 {
					if duplicate.MayDelete() == nil && original.MayDelete() == nil {
						t.Fatalf("%s: both delete after an adoption", name)
					}
					time.Sleep(time.Second)
				}
				if got := [2]string{original.standing(t), duplicate.standing(t)}; got != [2]string{fenced, "owner"} {
					t.Errorf("%s: after an adoption, the original and the copy are %v", name, got)
				}
				if key := store.WrittenTwice(); len(key) > 6 && key[:6] == "owners" {
					t.Errorf("%s: %s was written twice", name, key)
				}
			})
		}
	}
}

func TestTheOwnerSurvivesRestartsAndAFlakyStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := simstore.NewNetwork(testutil.Seed(t), 5, 4)
		store := simstore.New(net)
		n := newCluster(t, store)
		for i := range 100 {
			time.Sleep(time.Duration(i) * 700 * time.Millisecond)
			n.stop()
			n = start(t, store, n.Image(), "disk:1")
		}
		net.Heal()
		time.Sleep(2 * time.Hour)
		if keys := store.Keys(); len(keys) != 1 || n.standing(t) != "owner" {
			t.Errorf("the cluster is %s, and the store has %v", n.standing(t), keys)
		}
		n.stop()
		net.Late.Wait()
	})
}

func TestRemountAndChownMakeNoCopy(t *testing.T) {
	for _, origin := range []platform.Origin{{Inode: "2", Birth: "1"}, {Inode: "1", Birth: "2"}} {
		synctest.Test(t, func(t *testing.T) {
			store := simstore.New(nil)
			before := newCluster(t, store)
			before.stop()
			after := start(t, store, before.Image(), "disk:1", func(o *Options) { o.Origin = origin })
			time.Sleep(time.Minute)
			if got := after.standing(t); got != "owner" {
				t.Errorf("%+v: %s", origin, got)
			}
		})
	}
}

func TestACopyNeverWritesToARememberedStore(t *testing.T) {
	for _, place := range []string{"disk:2", "another disk:2"} { // the latter has not made the claim
		synctest.Test(t, func(t *testing.T) {
			store := simstore.New(nil)
			original := newCluster(t, store)
			original.stop()
			before, err := original.list(t.Context(), original.Image())
			testutil.Must(t, err)
			duplicate := start(t, store, original.Image(), place, func(o *Options) { o.Remembered = true })
			if place != "disk:2" {
				testutil.Must(t, duplicate.NoteCopy(t.Context()))
			}
			time.Sleep(time.Minute)
			after, err := original.list(t.Context(), original.Image())
			testutil.Must(t, err)
			if duplicate.standing(t) != fenced || !errors.Is(duplicate.Problem(), errRemembered) || !slices.Equal(before, after) {
				t.Errorf("%s: problem %v, claims %v", place, duplicate.Problem(), after)
			}
			testutil.Must(t, duplicate.Adopt(t.Context()))
			time.Sleep(time.Minute)
			if got := duplicate.standing(t); got != "owner" {
				t.Errorf("%s, after the adoption: %s", place, got)
			}
		})
	}
}

func TestAMovedDirectoryKeepsWritingOnceItWasGivenTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := simstore.New(nil)
		n := newCluster(t, store)
		for i, c := range []struct {
			place      string
			remembered bool
			want       error
		}{
			{"disk:2", false, errGuest},
			{"disk:2", true, errGuest},
			{"disk:3", true, errRemembered},
			{"disk:3", false, errRemembered},
		} {
			n.stop()
			n = start(t, store, n.Image(), c.place, func(o *Options) { o.Remembered = c.remembered })
			time.Sleep(time.Minute)
			if _, err := n.Standing(); !errors.Is(err, c.want) {
				t.Errorf("start %d: %v", i, err)
			}
		}
	})
}
