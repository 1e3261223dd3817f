// Package audit writes the audit log, one JSON line per event.
package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/lograte"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// Entry is one line of the audit log. Note fills in the first two fields.
type Entry struct {
	Time      time.Time  `json:"time"`
	Node      int32      `json:"node"`
	Tenant    string     `json:"tenant,omitempty"`
	Principal string     `json:"principal"`
	Address   netip.Addr `json:"address,omitzero"` // absent for clients of the local socket
	Client    string     `json:"client_id,omitempty"`
	Act       string     `json:"act"`
	Resource  string     `json:"resource,omitempty"`
	Change    string     `json:"change,omitempty"` // what was requested for the resource
	DryRun    bool       `json:"dry_run,omitempty"`
	Outcome   string     `json:"outcome"` // "ok", or the reason for the failure
}

// Stderr in place of a path writes to the standard error.
const Stderr = "stderr"

const (
	// queued is how many lines may wait for the disk. Further lines are dropped and counted, so callers never block.
	queued = 10_000
	// maxClientBytes and maxResourceBytes bound the memory of queued lines.
	maxClientBytes, maxResourceBytes = 255, 2048
	// lookEvery is how often to check whether the file has been renamed.
	lookEvery = time.Second
	// complainEvery is how often audit log failures are reported in the node's log.
	complainEvery = time.Minute
)

// Log writes entries to a file. A nil one writes nothing.
type Log struct {
	path    string
	node    int32
	now     func() time.Time
	logger  *slog.Logger
	usage   func(path string) (vfs.Usage, error)
	entries chan Entry
	missed  atomic.Int64 // dropped lines that the file does not mention yet
	dropped prometheus.Counter

	// These fields belong to Run.
	file       *os.File // nil if it could not be opened yet
	torn       bool     // the file's last line is incomplete
	failureLog lograte.Gate
}

// New returns a node's audit log, after checking that the file is writable. Run opens the file.
func New(path string, node int32, now func() time.Time, logger *slog.Logger, reg prometheus.Registerer) (*Log, error) {
	l := &Log{path: path, node: node, now: now, logger: logger, usage: vfs.OS{}.Usage, entries: make(chan Entry, queued)}
	if path != Stderr {
		file, err := l.open()
		if err == nil {
			err = file.Close()
		}
		if err != nil {
			return nil, fmt.Errorf("open the audit log: %w", err)
		}
	}
	l.dropped = promauto.With(reg).NewCounter(prometheus.CounterOpts{
		Name: "chronik_audit_dropped_total", Help: "Lines that the audit log lacks, because the disk was too slow or refused them.",
	})
	return l, nil
}

func (l *Log) open() (*os.File, error) {
	return os.OpenFile(l.path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
}

// On reports whether entries are written, so that callers can skip building them.
func (l *Log) On() bool { return l != nil }

// Note adds an entry. It does not wait.
func (l *Log) Note(e Entry) {
	if l == nil {
		return
	}
	e.Time, e.Node = l.now(), l.node
	e.Client, e.Resource = shortened(e.Client, maxClientBytes), shortened(e.Resource, maxResourceBytes)
	e.Change = shortened(e.Change, maxResourceBytes)
	select {
	case l.entries <- e:
	default:
		l.drop(1)
	}
}

// shortened cuts a text that a client chose, and marks the cut. The result does not keep the original alive.
func shortened(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return text[:limit] + "..."
}

func (l *Log) drop(n int) {
	l.missed.Add(int64(n))
	l.dropped.Add(float64(n))
}

// Run writes entries until ctx ends, and then writes the remaining ones.
func (l *Log) Run(ctx context.Context) error {
	if l == nil {
		return nil
	}
	l.look()
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for {
		select {
		case e := <-l.entries:
			l.write(e)
		case <-tick.C:
			l.look()
		case <-ctx.Done():
			for len(l.entries) > 0 {
				l.write(<-l.entries)
			}
			if l.file == nil || l.file == os.Stderr {
				return nil
			}
			return l.file.Close()
		}
	}
}

// write writes an entry and all queued entries.
func (l *Log) write(e Entry) {
	var lines bytes.Buffer
	if l.torn {
		lines.WriteByte('\n')
	}
	to, n := json.NewEncoder(&lines), 1
	if missed := l.missed.Swap(0); missed > 0 {
		_ = to.Encode(Entry{Time: e.Time, Node: e.Node, Act: "audit", Outcome: fmt.Sprintf("%d lines are missing here", missed)}) // to a buffer
	}
	for _ = to.Encode(e); len(l.entries) > 0 && lines.Len() < 1<<20; n++ {
		_ = to.Encode(<-l.entries)
	}
	written, err := 0, l.checkSpace(lines.Len())
	if err == nil {
		written, err = l.file.Write(lines.Bytes()) // an error if there is none
	}
	if err != nil {
		l.complain(err)
		l.drop(n)
	}
	l.torn = err != nil && (l.torn || written > 0)
}

// checkSpace keeps the audit log out of the last half of the disk reserve, which the metadata log needs.
func (l *Log) checkSpace(bytes int) error {
	if l.path == Stderr {
		return nil
	}
	usage, err := l.usage(l.path)
	if err == nil && usage.Total > 0 && usage.Free-int64(bytes) < budget.DiskReserve(usage.Total)/2 {
		return budget.ErrDiskReserve
	}
	return nil // a file that was just renamed, or a pipe, has no known free space
}

func (l *Log) complain(err error) {
	if suppressed, ok := l.failureLog.Allow(l.now(), complainEvery); ok {
		l.logger.Error("the audit log cannot be written: see chronik_audit_dropped_total", "path", l.path, "err", err, "suppressed", suppressed)
	}
}

// look opens the file, and reopens it if log rotation has renamed or replaced it. Until that succeeds, lines go to the
// old file.
func (l *Log) look() {
	if l.path == Stderr {
		l.file = os.Stderr
		return
	}
	if l.file != nil {
		mine, err := l.file.Stat()
		there, thereErr := os.Stat(l.path)
		if err == nil && thereErr == nil && os.SameFile(mine, there) {
			return
		}
	}
	file, err := l.open()
	if err != nil {
		l.complain(err)
		return
	}
	if l.file != nil {
		if err := l.file.Close(); err != nil {
			l.complain(err)
		}
	}
	l.file, l.torn = file, false
}
