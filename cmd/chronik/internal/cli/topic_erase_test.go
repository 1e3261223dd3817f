package cli

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/broker"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/topics"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// erasing is a cluster of one node with scheduled backups, which a test restarts with other stores.
type erasing struct {
	t         *testing.T
	dir       string
	stop      func()
	clockLead atomic.Int64
}

func (e *erasing) start(store, second, restore string) {
	if e.stop != nil {
		e.stop()
	}
	if e.dir == "" || restore != "" {
		e.dir = e.t.TempDir()
	}
	var flags []string
	flags, e.stop = nodeOn(e.t, e.dir, func(o *broker.Options) {
		o.ObjectStore, o.BackupStore, o.Restore.From = store, second, restore
		o.Config["backup.interval.ms"], o.Config["remote.sweep.interval.ms"] = "86400000", "100"
		o.Now = func() time.Time { return time.Now().Add(time.Duration(e.clockLead.Load())) }
	})
	e.t.Setenv("CHRONIK_BOOTSTRAP_SERVER", flags[1])
}

func newErasing(t *testing.T, store, second string) *erasing {
	e := &erasing{t: t}
	e.start(store, second, "")
	ok(t, "", strings.Fields("topic create people -c cleanup.policy=compact -c max.compaction.lag.ms=604800000 -c search.enable=true")...)
	ok(t, "p:Ada\n", "produce", "people", "--key-separator", ":")
	ok(t, "", "backup", "now")
	return e
}

func (e *erasing) erase() (r result) {
	testutil.Eventually(e.t, time.Minute, "the key cannot be erased", func() bool {
		r = command(e.t, "", "topic", "erase", "people", "p", "--json")
		return r.code == 0
	})
	return r
}

// expectObstacle checks that erase names no date, and that both it and status say why.
func (e *erasing) expectObstacle(want string) {
	e.t.Helper()
	if r := e.erase(); strings.Contains(r.stdout, "gone_from_backups") || !strings.Contains(r.stderr, want) {
		e.t.Errorf("erase prints %+v, want no date, and a warning with %q", r, want)
	}
	testutil.Eventually(e.t, time.Minute, "status does not say "+want, func() bool {
		return strings.Contains(command(e.t, "", "status").stdout, want)
	})
}

func (e *erasing) expectDate() {
	e.t.Helper()
	testutil.Eventually(e.t, time.Minute, "erase names no date for the backups", func() bool {
		return strings.Contains(e.erase().stdout, "gone_from_backups")
	})
}

func TestEraseNamesNoDateWhileAnEarlierStoreHasBackups(t *testing.T) {
	for _, name := range []string{"default store", "object store", "backup store", "source of a restore"} {
		t.Run(name, func(t *testing.T) {
			earlier, store, restore := t.TempDir(), t.TempDir(), ""
			var e *erasing
			switch name {
			case "default store":
				e = newErasing(t, "", "")
				earlier = filepath.Join(e.dir, "objects")
			case "backup store":
				e = newErasing(t, store, earlier)
			case "source of a restore":
				restore = earlier
				fallthrough
			default:
				e = newErasing(t, earlier, "")
			}
			e.expectDate()
			e.start(store, "", restore)
			ok(t, "", "backup", "now")
			e.expectObstacle(earlier + " has backups")
			e.start(store, "", "")
			e.expectObstacle(earlier + " has backups")
			testutil.Must(t, os.RemoveAll(filepath.Join(earlier, "points")))
			e.expectDate()
		})
	}
}

func TestEraseNamesNoDateWhileAnEarlierClusterHasBackups(t *testing.T) {
	store := t.TempDir()
	clusters := func() []fs.DirEntry {
		entries, err := os.ReadDir(filepath.Join(store, "points"))
		testutil.Must(t, err)
		return entries
	}
	e := newErasing(t, store, "")
	origin := clusters()[0].Name()
	e.start(store, "", store)
	ok(t, "", "backup", "now")
	e.expectObstacle("under the cluster id " + origin)

	// The second restore does not know the first cluster by its id.
	points, aside := filepath.Join(store, "points", origin), filepath.Join(t.TempDir(), origin)
	testutil.Must(t, os.Rename(points, aside))
	e.expectDate()
	e.start(store, "", store)
	testutil.Must(t, os.Rename(aside, points))
	e.expectObstacle("under the cluster id " + origin)
	e.stop()

	newErasing(t, store, "").expectDate() // an unrelated cluster may share the store
}

func TestEraseNamesNoDateWhileBackupsDoNotExpire(t *testing.T) {
	t.Run("the store is not mounted", func(t *testing.T) {
		store := t.TempDir()
		e := newErasing(t, store, "")
		testutil.Must(t, errors.Join(os.Rename(store, store+".away"), os.Mkdir(store, 0o700)))
		fails(t, 1, "not the object store", "backup", "now")
		e.expectObstacle("not the object store")
	})
	t.Run("a recovered cluster deletes nothing", func(t *testing.T) {
		store := t.TempDir()
		e := newErasing(t, store, "")
		e.stop()
		ok(t, "", "cluster", "recover", "--yes", "--data-dir", e.dir)
		e.start(store, "", "")
		ok(t, "", "backup", "now")
		e.expectObstacle("does not own the object store")
		e.clockLead.Store(int64(3 * time.Hour))
		ok(t, "", "cluster", "config", "set", "backup.retention.ms=1000")
		e.expectObstacle("has expired, but is still in")
		ok(t, "", "cluster", "adopt-store", "--yes")
		e.expectDate()
	})
	t.Run("an earlier store cannot be listed", func(t *testing.T) {
		earlier := t.TempDir()
		e := newErasing(t, earlier, "")
		e.start(t.TempDir(), "", "")
		ok(t, "", "backup", "now")
		testutil.Must(t, errors.Join(os.RemoveAll(earlier), os.WriteFile(earlier, nil, 0o600)))
		e.expectObstacle("cannot be listed")
		ok(t, "", "cluster", "adopt-store", "--yes")
		e.expectDate()
	})
}

func TestEraseRefusesAnIndexWithoutOlderRecords(t *testing.T) {
	dir, flags := node(t)
	with := func(line string) []string { return append(strings.Fields(line), flags...) }
	ok(t, "", with("topic create people -p 2 -c cleanup.policy=compact -c max.compaction.lag.ms=604800000")...)
	ok(t, "k:old\n", with("produce people -p 0 --key-separator :")...)
	ok(t, "", with("topic alter people -c search.enable=true -c search.start=latest")...)
	testutil.Eventually(t, time.Minute, "erase does not refuse", func() bool {
		ok(t, "k:new\n", with("produce people -p 1 --key-separator :")...) // until one comes after the index's start
		r := command(t, "", with("topic erase people k")...)
		if r.code == 0 {
			t.Fatalf("erase succeeds: %+v", r)
		}
		return strings.Contains(r.stderr, "search.start=earliest")
	})
	ok(t, "", with("topic alter people -c search.start=earliest")...) // which indexes no older records
	fails(t, 1, "leaves out the oldest records of partition 0", with("topic erase people k")...)
	ok(t, "", with("topic alter people -c search.enable=false")...)
	testutil.Eventually(t, time.Minute, "the index is not deleted", func() bool {
		left, _ := filepath.Glob(filepath.Join(dir, "index", "*-0"))
		return len(left) == 0
	})
	ok(t, "", with("topic alter people -c search.enable=true")...)
	testutil.Eventually(t, time.Minute, "erase does not find both partitions", func() bool {
		r := command(t, "", with("topic erase people k")...)
		if r.code == 0 && !strings.Contains(r.stdout, "2 partitions") {
			t.Fatalf("erase prints %+v", r)
		}
		return r.code == 0
	})
}

func TestEraseDateIncludesTheHoldAfterALongStop(t *testing.T) {
	store := t.TempDir()
	e := newErasing(t, store, "")
	days := func() int {
		var said topics.Erasure
		testutil.Must(t, json.Unmarshal([]byte(e.erase().stdout), &said))
		return int(time.Until(said.Nodes).Hours() / 24)
	}
	if got := days(); got != 14 {
		t.Errorf("the date is %d days ahead, want twice the lag", got)
	}
	e.stop()
	e.clockLead.Store(int64(72 * time.Hour))
	e.start(store, "", "")
	if got := days(); got != 15 {
		t.Errorf("after a long stop, the date is %d days ahead, want 15", got)
	}
}
