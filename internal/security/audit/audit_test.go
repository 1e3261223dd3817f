package audit

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

func entriesOf(t *testing.T, path string) (acts []string) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		var e Entry
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		if strings.Contains(line, "address") {
			t.Errorf("%q has an address, which nobody gave", line)
		}
		if e.Node != 7 || e.Time.IsZero() {
			t.Errorf("%q is of node %d at %v", line, e.Node, e.Time)
		}
		acts = append(acts, e.Act+" "+e.Outcome)
	}
	return acts
}

// Dropped events are counted. After the file is renamed, a new one is opened, or the old one is used if that fails. No
// event recorded before the shutdown is lost.
func TestLinesOfALog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "audit.log")
		var complaints strings.Builder
		l, err := New(path, 7, time.Now, slog.New(slog.NewTextHandler(&complaints, nil)), prometheus.NewRegistry())
		if err != nil {
			t.Fatal(err)
		}
		for range queued + 3 {
			l.Note(Entry{Act: "first", Outcome: "ok"})
		}
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- l.Run(ctx) }()
		note := func(act string) {
			l.Note(Entry{Act: act, Outcome: "ok"})
			synctest.Wait()
		}
		synctest.Wait()
		note("second")
		if err := os.Rename(path, path+".1"); err != nil {
			t.Fatal(err)
		}
		if err := os.Mkdir(path, 0o700); err != nil { // stands in the way
			t.Fatal(err)
		}
		time.Sleep(10 * lookEvery)
		note("third")
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * lookEvery)
		note("fourth")
		l.Note(Entry{Act: "last", Outcome: "ok"})
		stop()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		first := entriesOf(t, path+".1")
		if len(first) != queued+3 || first[0] != "audit 3 lines are missing here" || first[len(first)-1] != "third ok" {
			t.Errorf("%d lines, from %q to %q", len(first), first[0], first[len(first)-1])
		}
		if second := strings.Join(entriesOf(t, path), ", "); second != "fourth ok, last ok" {
			t.Errorf("%q", second)
		}
		if n := strings.Count(complaints.String(), "\n"); n != 1 {
			t.Errorf("%d complaints in 10 seconds:\n%s", n, &complaints)
		}
	})
	var none *Log
	none.Note(Entry{})
}

func TestStopsAtTheDiskReserve(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.log")
	l, err := New(path, 7, time.Now, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	l.look()
	defer l.file.Close()
	for _, free := range []int64{2 << 20, 3 << 20} { // half of the reserve is 2.5 MiB
		l.usage = func(string) (vfs.Usage, error) { return vfs.Usage{Total: 100 << 20, Free: free}, nil }
		l.write(Entry{Time: time.Now(), Node: 7, Act: "change", Outcome: "ok"})
	}
	if got, want := entriesOf(t, path), []string{"audit 1 lines are missing here", "change ok"}; !slices.Equal(got, want) {
		t.Errorf("the log has %q, want %q", got, want)
	}
}
