package log

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/wire/record"
)

func filesWith(m *memfs.FS, dir, text string) (paths []string) {
	entries, _ := m.ReadDir(dir)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if e.IsDir() {
			paths = append(paths, filesWith(m, path, text)...)
		} else if data, _ := vfs.ReadFile(m, path, 1<<30); bytes.Contains(data, []byte(text)) {
			paths = append(paths, path)
		}
	}
	return paths
}

// Nothing is appended after the tombstones, whose timestamps are right, in the future, or missing.
func TestIdleLogsLoseTheirDeletedValues(t *testing.T) {
	const lag, deleteRetention = 10 * time.Minute, 20 * time.Minute
	synctest.Test(t, func(t *testing.T) {
		m := testMem(t)
		d, err := OpenDir(DirOptions{Path: "/data/log", FS: m, SoftFreeBytes: -1, JournalBytes: testJournalBytes, CleanerDedupeBytes: 4 << 10})
		must(t, err)
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _ = d.Run(ctx) })
		defer func() { stop(); running.Wait(); must(t, d.Close()) }()
		must(t, d.journal.create())
		var logs []*Log
		timestamps := []int64{time.Now().UnixMilli(), time.Now().AddDate(1, 0, 0).UnixMilli(), record.NoTimestamp, time.Now().UnixMilli()}
		for i := range timestamps {
			l, err := d.Open(compactIdent(fmt.Sprint(i)), Config{Compact: true, MaxCompactionLag: lag, DeleteRetention: deleteRetention})
			must(t, err)
			logs = append(logs, l)
		}
		for _, value := range [][]byte{[]byte("first"), []byte("the value"), nil} {
			for i, l := range logs {
				b := record.NewBuilder(record.Spec{})
				must(t, b.Add(&record.Record{Timestamp: timestamps[i], Key: []byte("the key"), Value: value}))
				batch, err := b.Build(nil)
				must(t, err)
				_, err = l.Append(batch, AppendOptions{LeaderEpoch: 1})
				must(t, err)
			}
			d.journal.commit(append([]*Log{}, logs...))
			time.Sleep(time.Second)
		}
		expect := func(text string, files int, overdue bool) {
			t.Helper()
			if found := filesWith(m, "/data", text); len(found) != files || (d.compactionOverdue.Load() > 0) != overdue {
				t.Errorf("%v have %q, want %d files; overdue by %v", found, text, files, time.Duration(d.compactionOverdue.Load()))
			}
		}
		for _, l := range logs[:3] { // the records of the last one are not committed
			l.SetHighWatermark(l.EndOffset())
		}
		time.Sleep(lag - time.Minute)
		expect("the value", len(logs)+1, false)
		time.Sleep(4 * time.Minute)
		expect("the value", 2, true) // that log, and the journal
		logs[3].SetHighWatermark(logs[3].EndOffset())
		time.Sleep(deleteRetention + 3*time.Minute)
		expect("the key", 1, false)
		time.Sleep(wipeAfter - lag - deleteRetention)
		expect("the key", 0, false)
	})
}
