package backup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// corrupt flips a bit in the middle of a file.
func corrupt(t *testing.T, path string) {
	t.Helper()
	data, err := os.ReadFile(path)
	testutil.Must(t, err)
	data[len(data)/2] ^= 1
	testutil.Must(t, os.WriteFile(path, data, 0o600))
}

// newest returns the file with a suffix that was written last.
func newest(t *testing.T, dir, suffix string) string {
	t.Helper()
	paths, _ := files(dir, suffix)
	if len(paths) == 0 {
		t.Fatalf("%s has no %s", dir, suffix)
	}
	written := func(path string) int64 {
		info, err := os.Stat(path)
		if err != nil {
			return 0
		}
		return info.ModTime().UnixNano()
	}
	return slices.MaxFunc(paths, func(a, b string) int { return int(written(a) - written(b)) })
}

func (s *site) awaitOutput(line, want string) {
	s.t.Helper()
	s.eventually(func() error {
		if out, _ := s.try(line); !strings.Contains(out, want) {
			return fmt.Errorf("%s prints no %q:\n%s", line, want, out)
		}
		return nil
	})
}

// TestEachKindOfObjectIsRepaired corrupts one object of each kind. The log still has all records, and the scheduled
// verification must bring the store back to where all of it can be read. partition/tier covers pages.
func TestEachKindOfObjectIsRepaired(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	s := newSite(t, store, 1, quickly(store, "--set", "remote.cache.bytes=1048576")...)
	s.run("chronik serve ", "chronik topic create logs -c search.enable=true -c remote.storage.enable=true -c segment.bytes=100000 -c retention.ms=-1")
	client := s.client(kgo.ProducerBatchMaxBytes(8000))
	const records = 5000
	s.produce(client, "logs", 0, records)
	s.awaitCount(1, "logs", records)
	tiered, data := filepath.Join(store, "tier"), filepath.Join(store, "data")
	awaitChunks := func() {
		s.eventually(func() error {
			chunks, _ := files(tiered, ".chunk")
			if catalogs, _ := files(tiered, ".catalog"); len(chunks) == 0 || len(catalogs) != 1 {
				return fmt.Errorf("the store has %v and %v", chunks, catalogs)
			}
			return nil
		})
	}
	awaitChunks()
	s.run("chronik backup now", "chronik cluster config set backup.verify.interval.ms=1")
	for _, kind := range [][2]string{
		{data, ".log"}, {data, ".manifest"}, {data, ".catalog"}, {data, ".metadata"},
		{tiered, ".log"}, {tiered, ".manifest"}, {tiered, ".chunk"}, {tiered, ".catalog"},
	} {
		before := s.points()
		point, victim := before[len(before)-1], newest(t, kind[0], kind[1])
		corrupt(t, victim)
		if strings.Contains(victim, "/index/") {
			s.eventually(func() error { // it is replaced, and then swept
				if _, err := os.Stat(victim); err == nil {
					return fmt.Errorf("%s is still there", victim)
				}
				return nil
			})
			awaitChunks()
			continue
		}
		s.awaitOutput("chronik backup list | grep -F -- "+point+" | tail -n 1", "damaged")
		s.eventually(func() error {
			if now := s.points(); len(now) == 0 || slices.Contains(before, now[len(now)-1]) {
				return fmt.Errorf("no backup has replaced %s, which lost %s", point, victim)
			}
			return nil
		})
		s.run("chronik backup verify", "chronik status --check")
		s.fails("chronik backup verify -- "+point, filepath.Base(victim))
	}
	s.run("chronik topic alter logs --set local.retention.bytes=0")
	s.awaitTiered(client, "logs", records)
	testutil.Must(t, s.Node(1).Kill())
	s.run("chronik serve ")
	s.expectLines("logs", records)
	s.awaitCount(1, "logs", records)
}

// TestLossWithoutACopy is reported, leaves the other partitions restorable, and ends by the runbook.
func TestLossWithoutACopy(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	s := newSite(t, store, 1, quickly(store)...)
	s.run("chronik serve ", "chronik topic create logs"+tiering, "chronik topic create intact", "chronik topic create broken",
		"seq 1 9 | chronik produce intact")
	client := s.client()
	s.produce(client, "logs", 0, 100)
	s.awaitTiered(client, "logs", 100)
	victim := newest(t, filepath.Join(store, "tier"), ".log")
	s.produce(client, "logs", 100, 200)
	s.awaitTiered(client, "logs", 200)
	s.run("chronik backup now", "seq 1 9 | chronik produce broken", "chronik backup now")
	testutil.Must(t, s.Stop(s.bounded()))
	corrupt(t, victim)
	corrupt(t, newest(t, filepath.Join(store, "data"), ".log"))

	own := t.TempDir()
	restored := newSite(t, own, 1, quickly(own, "--restore", store)...)
	restored.failsToStart("--restore-skip-broken")
	restored.run("chronik serve --restore-skip-broken", "cmp <(chronik consume intact) <(seq 1 9)", "echo next | chronik produce broken",
		`chronik consume broken --json | grep '"offset":9,'`)
	restored.awaitOutput("chronik consume logs --timeout 2s | wc -l", "100")
	if log := restored.Node(1).LogTail(200); !strings.Contains(log, "broken:0, logs:0") {
		t.Errorf("the restore does not name the partitions:\n%s", log)
	}

	s.run("chronik serve ")
	s.fails("chronik consume logs -n 1 --timeout 1s", "") // the read reports it
	s.awaitOutput("chronik status --check", "logs-0 from offset 0 to before 100")
	s.fails("chronik backup now", "partial")
	s.run("chronik topic delete-records logs --partition 0 --before 100", "chronik backup verify --repair", "chronik status --check",
		"chronik backup now", "chronik backup verify")
}

// TestVerifyNamesANewerDamagedPoint checks the newest complete point, as it always does.
func TestVerifyNamesANewerDamagedPoint(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	s := newSite(t, store, 1, quickly(store)...)
	s.run("chronik serve ", "chronik topic create logs", "chronik backup now", "echo new | chronik produce logs", "chronik backup now")
	points := s.points()
	testutil.Must(t, s.Stop(s.bounded()))
	testutil.Must(t, os.WriteFile(newest(t, filepath.Join(store, "points"), "-complete")+"-damaged", nil, 0o600))
	out := s.run("chronik backup verify --object-store " + store)
	if !strings.Contains(out, points[1]+", is partial or damaged") || !strings.Contains(out, "Backup "+points[0]) {
		t.Errorf("of the points %v, it says: %s", points, out)
	}
}

// TestSecondStore restores without the first store, repairs the first from the second, and expires the copies.
func TestSecondStore(t *testing.T) {
	t.Parallel()
	first, second := t.TempDir(), t.TempDir()
	s := newSite(t, second, 1, quickly(first, "--backup-store", second)...)
	s.run("chronik serve ", "chronik topic create logs"+tiering, "chronik topic create gone"+tiering)
	client := s.client()
	for _, topic := range []string{"gone", "logs"} {
		s.produce(client, topic, 0, 100)
		s.awaitTiered(client, topic, 100)
	}
	s.run("chronik backup now", "chronik backup verify", "test ! -e "+filepath.Join(first, "points"))
	corrupt(t, newest(t, filepath.Join(first, "tier"), ".log"))
	s.run("chronik backup verify --repair", "chronik status --check")
	s.expectLines("logs", 100)
	corrupt(t, newest(t, filepath.Join(second, "tier"), ".log"))
	s.run("chronik backup verify --repair", "chronik status --check", "chronik backup verify", "chronik topic delete gone")
	s.awaitOutput("find "+first+"/tier -name '*.log' | wc -l", "1")
	s.run("chronik backup restore gone --as back")
	s.expectLines("back", 100)
	s.run("chronik topic delete back", "chronik backup now", "chronik cluster config set backup.retention.ms=0")
	s.awaitOutput("find "+second+"/tier -name '*.log' | wc -l", "1")
	testutil.Must(t, s.Stop(s.bounded()))
	testutil.Must(t, os.RemoveAll(first))
	own := t.TempDir()
	restored := newSite(t, own, 1, quickly(own, "--restore", second)...)
	restored.run("chronik serve ")
	restored.expectLines("logs", 100)
}

// TestCopyOfADataDirectory deletes the topic on a copy while the original is stopped, with and without a recovery.
func TestCopyOfADataDirectory(t *testing.T) {
	t.Parallel()
	for _, step := range []string{"true", "chronik cluster recover --yes --data-dir"} {
		store := t.TempDir()
		s, duplicate := newSite(t, store, 1, quickly(store)...), newSite(t, store, 1, quickly(store)...)
		s.run("chronik serve ", "chronik topic create logs"+tiering)
		client := s.client()
		s.produce(client, "logs", 0, 100)
		s.awaitTiered(client, "logs", 100)
		s.run("chronik backup now")
		testutil.Must(t, s.Stop(s.bounded()))
		dir := duplicate.Node(1).DataDir
		duplicate.run(fmt.Sprintf("rm -rf %s && cp -a %s %[1]s", dir, s.Node(1).DataDir), step+" "+dir, "chronik serve ",
			"chronik topic delete logs", "chronik cluster config set backup.retention.ms=0", "chronik backup now")
		duplicate.awaitOutput("chronik status", "adopt-store")
		s.run("chronik serve ")
		duplicate.awaitOutput("chronik status --check", "another cluster with the same id")
		duplicate.fails("chronik backup now", "another cluster with the same id")
		s.expectLines("logs", 100)
		s.run("chronik backup verify -- "+s.points()[0], "chronik status --check")

		testutil.Must(t, s.Stop(s.bounded()))
		duplicate.run("chronik cluster adopt-store", "chronik status --check")
		duplicate.awaitOutput("find "+store+" -name '*.log' | wc -l", "0")
	}
}

// TestRestoreFlagAndRunningClusters: a rehearsal stays out of production, and a replaced node gets back in.
func TestRestoreFlagAndRunningClusters(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	old := newSite(t, store, 1, quickly(store)...)
	old.run("chronik serve ", "chronik topic create t", "echo a | chronik produce t", "chronik backup now")
	s := newSite(t, store, 3, quickly(store, "--restore", store)...)
	s.run("chronik serve ", "chronik status --check", "chronik backup now") // the store now has two clusters
	rehearse := func(production *site, point string) {
		production.fails(fmt.Sprintf(`chronik serve --data-dir %s --node-id 9 --join %s --restore "$STORE" --restore-point=%s `+
			"--kafka-listen 127.0.0.1:0 --peer-listen 127.0.0.1:0 --gossip-listen 127.0.0.1:0 --http-listen 127.0.0.1:0",
			t.TempDir(), production.Node(1).Gossip, point), "give a restore its own --join")
		raft, err := production.Node(1).Raft(production.bounded())
		if err != nil || len(raft.Servers) != len(production.Nodes()) {
			t.Errorf("production's Raft group is %+v: %v", raft.Servers, err)
		}
	}
	for _, production := range []*site{old, s} {
		rehearse(production, strings.TrimSpace(production.run(`chronik status | sed -n 's/^Cluster: *//p'`)))
	}
	testutil.Must(t, s.Node(3).Kill())
	testutil.Must(t, s.Node(3).Wipe())
	testutil.Must(t, s.Node(3).Start(s.bounded()))
	s.run("chronik status --check")
}

// TestEmptiedStore: the log keeps its records until the operator has decided, and then they are uploaded again.
func TestEmptiedStore(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	s := newSite(t, store, 1, quickly(store)...)
	s.run("chronik serve ", "chronik topic create logs -c remote.storage.enable=true -c segment.bytes=10000 -c retention.ms=-1")
	client := s.client(kgo.ProducerBatchMaxBytes(8000))
	s.produce(client, "logs", 0, 500)
	s.awaitOutput(`find "$STORE" -name '*.manifest'`, "manifest")
	s.run("chronik backup now", `rm -rf "$STORE"/*`)
	s.awaitOutput("chronik status --check", "not the object store that the cluster has used")
	s.run("chronik topic alter logs --set local.retention.bytes=0 --set file.delete.delay.ms=0")
	s.fails("chronik backup now", "partial")
	s.run("chronik cluster config set remote.sweep.interval.ms=3600000", "sleep 0.5") // so that retention runs before any sweep
	s.run("chronik cluster adopt-store")
	s.awaitTiered(client, "logs", 500)
	s.run("chronik cluster config set remote.sweep.interval.ms=200")
	s.run("chronik status --check", "chronik backup now", "chronik backup verify")
	s.expectLines("logs", 500)
}

// TestUnmountedBackupStore replaces the store by an empty directory, while the node runs and while it is stopped.
func TestUnmountedBackupStore(t *testing.T) {
	t.Parallel()
	for _, flag := range []string{"--object-store", "--backup-store"} {
		first := t.TempDir()
		store, flags := first, quickly(first)
		if flag == "--backup-store" {
			store = t.TempDir()
			flags = quickly(first, flag, store)
		}
		s := newSite(t, first, 1, flags...)
		s.run("chronik serve ", "echo x | chronik produce t", "chronik backup now")
		testutil.Must(t, errors.Join(os.Rename(store, store+".away"), os.MkdirAll(store, 0o700)))
		for range 2 {
			s.fails("chronik backup now", "not the object store")
			s.fails("chronik status --check", "not the object store")
			testutil.Must(t, s.Stop(s.bounded()))
			s.run("chronik serve ")
		}
		s.run("chronik cluster adopt-store --yes", "chronik backup now", "chronik backup verify")
	}
}

// TestTwoKindsOfCorruptObjects corrupts a tiered object and a local one of the same partition in the second store. One
// verification must find both, or the next point would build on the second.
func TestTwoKindsOfCorruptObjects(t *testing.T) {
	t.Parallel()
	first, second := t.TempDir(), t.TempDir()
	s := newSite(t, first, 1, quickly(first, "--backup-store", second)...)
	s.run("chronik serve ", "chronik topic create logs"+tiering)
	client := s.client()
	s.produce(client, "logs", 0, 100)
	s.awaitTiered(client, "logs", 100)
	s.run("chronik topic alter logs --set local.retention.bytes=1GB", "echo local | chronik produce logs", "chronik backup now")
	s.fails("chronik backup restore logs --as flat -c remote.storage.enable=false", "must be restored with")
	corrupt(t, newest(t, filepath.Join(second, "tier"), ".log"))
	corrupt(t, newest(t, filepath.Join(second, "data"), ".log"))
	s.run("chronik backup verify --repair | grep '2 objects'", "chronik backup now", "chronik backup verify")
}

// TestLostBucketIsRepairedFromAllCopies loses the first store after uploads that no backup has, so no store has the
// newest manifest. The second store has the oldest records and the log the newest, with or without a gap between them.
func TestLostBucketIsRepairedFromAllCopies(t *testing.T) {
	t.Parallel()
	for name, gap := range map[string]bool{"without a gap": false, "with a gap": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			first, second := filepath.Join(t.TempDir(), "first"), t.TempDir()
			testutil.Must(t, os.Mkdir(first, 0o700))
			s := newSite(t, first, 1, quickly(first, "--backup-store", second)...)
			s.run("chronik serve ", "chronik topic create logs"+tiering)
			client := s.client()
			s.produce(client, "logs", 0, 100)
			s.awaitTiered(client, "logs", 100)
			s.run("chronik backup now")
			local := 100
			if gap {
				local = 200
				s.produce(client, "logs", 100, local)
				s.awaitTiered(client, "logs", int64(local))
			}
			s.run("chronik topic alter logs --set local.retention.bytes=1GB --set segment.bytes=10000")
			s.produce(s.client(kgo.ProducerBatchMaxBytes(4000)), "logs", local, 400)
			s.eventually(func() error {
				if uploaded := listOffset(s, client, "logs", -5).Offset; uploaded <= int64(local) {
					return fmt.Errorf("the store has the records up to %d", uploaded)
				}
				return nil
			})
			testutil.Must(t, s.Stop(s.bounded()))
			s.run(`mv "$STORE" "$STORE.lost" && mkdir "$STORE"`, "chronik serve ", "chronik cluster adopt-store")
			if gap {
				s.awaitOutput("chronik status --check", "logs-0 from offset 100 to before 200")
				s.expectLines("logs", 100)
				s.run("chronik consume logs --from 200 | wc -l | grep -x 200", `cp -r "$STORE.lost"/tier "$STORE"`, "chronik backup verify --repair")
			}
			s.run("chronik status --check", "chronik topic alter logs --set local.retention.bytes=0")
			s.awaitTiered(client, "logs", 400)
			s.expectLines("logs", 400)
			s.run("chronik backup now", "chronik backup verify")
		})
	}
}
