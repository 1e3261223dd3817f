package broker

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// TestVirtualDeletionRemovesTheBytes holds three nodes with search and scheduled backups to docs/operate/deleting.md. Each topic is
// one hard case, and has its name in a value and in a key that must vanish.
func TestVirtualDeletionRemovesTheBytes(t *testing.T) {
	const lag, interval, retention = 30 * time.Second, 2 * time.Minute, 4 * time.Minute
	millis := func(d time.Duration) string { return fmt.Sprint(d.Milliseconds()) }
	inBubble(t, func(t *testing.T) {
		store := t.TempDir()
		c := startVirtual(t, 1, map[string]string{"backup.interval.ms": millis(interval), "backup.retention.ms": millis(retention)},
			func(o *Options) { o.ObjectStore = store })
		c.create("ready", 1)
		first := c.node(1).b
		testutil.Must(t, first.tenants.Create(t.Context(), apitypes.TenantChange{Name: "acme"}))
		compacted := map[string]string{
			"search.enable": "true", "cleanup.policy": "compact", "max.compaction.lag.ms": millis(lag), "delete.retention.ms": millis(lag),
		}
		names, ids := []string{"idle", "future", "sealed", "away", "cut", "topic", "tenant"}, map[string]uuid.ID{}
		for i, name := range names {
			ids[name] = uuid.ID{7, byte(i)}
			cmd := &raftmeta.CreateTopic{ID: ids[name], Name: name, Config: compacted, Assignments: [][]int32{{1, 2, 3}}}
			switch name {
			case "cut":
				cmd.Config = map[string]string{"search.enable": "true", "cleanup.policy": "compact,delete", "max.compaction.lag.ms": millis(lag)}
			case "tenant":
				cmd.Tenant = "acme"
				fallthrough
			case "topic":
				cmd.Config = map[string]string{"search.enable": "true"}
			}
			testutil.Must(t, first.propose(t.Context(), "create", cmd))
		}
		time.Sleep(5 * time.Second)
		write := func(topic, key string, value []byte) {
			at := time.Now()
			if topic == "future" {
				at = at.AddDate(1, 0, 0)
			}
			b := record.NewBuilder(record.Spec{})
			testutil.Must(t, b.Add(&record.Record{Timestamp: at.UnixMilli(), Key: []byte(key), Value: value}))
			batch, err := b.Build(nil)
			testutil.Must(t, err)
			_, err = first.host.Get(manager.Key{Topic: ids[topic]}).Replica.Append(batch, partition.AcksNone, nil)
			testutil.Must(t, err)
		}
		for round := range 3 { // the first group commits make the journal
			for _, name := range names {
				write(name, name+"zqkey", []byte(name+"zqvalue")) // at the end, because the index shares the prefixes of terms
			}
			time.Sleep(time.Duration(round+1) * time.Second)
		}
		for _, name := range names {
			for i := range 20 { // enough records that the deleted fraction does not trigger a rebuild of the chunk
				write(name, fmt.Sprint("stays", i), []byte("zqstays"))
			}
		}
		time.Sleep(interval + 3*lag) // the chunks were rebuilt for the overwritten records, which has sealed them
		for _, place := range []string{"/log/", "commit-journal", "/index/", store} {
			if found := c.filesWith(store, "zqvalue"); !slices.ContainsFunc(found, func(path string) bool { return strings.Contains(path, place) }) {
				t.Fatalf("the values are not in %s, so the test would prove nothing: %v", place, found)
			}
		}

		c.node(3).shutDown()
		for _, name := range []string{"idle", "future", "sealed", "away"} {
			write(name, name+"zqkey", nil)
		}
		write("sealed", "later", []byte("zqstays"))
		testutil.Must(t, first.host.Get(manager.Key{Topic: ids["cut"]}).Replica.Log().DeleteBefore(3))
		testutil.Must(t, first.propose(t.Context(), "delete", &raftmeta.DeleteTopic{ID: ids["topic"]}))
		testutil.Must(t, first.tenants.Delete(t.Context(), "acme"))
		deleted := time.Now()
		time.Sleep(4 * lag) // the others purge the tombstones meanwhile
		c.node(3).start()
		c.eventually(time.Until(deleted.Add(2*lag+2*time.Hour)), "a file still has an erased value or key", func() bool {
			time.Sleep(4 * time.Minute)
			found := append(c.filesWith(store, "zqvalue"), c.filesWith(store, "zqkey")...)
			found = slices.DeleteFunc(found, func(path string) bool { // a segment that the log start cuts is not rewritten
				return strings.Contains(path, "/log/cut-0/")
			})
			t.Logf("after %v: %v", time.Since(deleted).Round(time.Minute), found)
			return len(found) == 0
		})
		for _, n := range c.nodes {
			if !slices.ContainsFunc(c.filesWith(store, "zqstays"), func(path string) bool { return strings.HasPrefix(path, n.dir) }) {
				t.Errorf("node %d has lost the other records", n.id)
			}
			if overdue := (&testNode{t: t, b: n.b}).metric("chronik_log_compaction_overdue_seconds"); overdue > 0 {
				t.Errorf("compaction on node %d is overdue by %v s", n.id, overdue)
			}
		}
	})
}

// filesWith returns the files of all nodes and of the store that contain a text.
func (c *virtualCluster) filesWith(store, text string) (paths []string) {
	var search func(fsys vfs.FS, dir string)
	search = func(fsys vfs.FS, dir string) {
		entries, _ := fsys.ReadDir(dir) // files come and go meanwhile
		for _, e := range entries {
			path := filepath.Join(dir, e.Name())
			if e.Type()&fs.ModeDir != 0 {
				search(fsys, path)
			} else if data, _ := vfs.ReadFile(fsys, path, 1<<30); e.Type()&os.ModeSocket == 0 && bytes.Contains(data, []byte(text)) {
				paths = append(paths, path)
			}
		}
	}
	search(vfs.OS{}, store)
	for _, n := range c.nodes {
		search(vfs.OS{}, n.dir)
		search(n.disk, n.dir)
	}
	return paths
}
