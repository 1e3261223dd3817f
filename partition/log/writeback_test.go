package log

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/wire/record"
)

func TestWritebackOnlyBesideSyncs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := writeback{queue: make(chan writebackRange, 1)}, new(segment)
		grow := func(size int64) (r writebackRange) {
			s.size.Store(size)
			w.appendedLocked(s)
			if len(w.queue) > 0 {
				r = <-w.queue
			}
			return writebackRange{from: r.from / writebackBytes, to: r.to / writebackBytes}
		}
		var none writebackRange
		if got := grow(3 * writebackBytes); got != none {
			t.Errorf("without syncs: %+v", got)
		}
		w.committed(new(time.Now()), nil)
		if got := grow(4*writebackBytes - 1); got != none {
			t.Errorf("within a step: %+v", got)
		}
		if got := grow(5*writebackBytes + 1); got != (writebackRange{from: 3, to: 5}) {
			t.Errorf("after two steps: %+v", got)
		}
		grow(writebackBytes) // truncated
		if got := grow(2 * writebackBytes); got != (writebackRange{from: 1, to: 2}) {
			t.Errorf("after a truncation: %+v", got)
		}
		time.Sleep(writebackLinger + time.Second)
		w.expire()
		if got := grow(9 * writebackBytes); got != none {
			t.Errorf("long after the last sync: %+v", got)
		}
	})
}

func TestPaceOnlyBesideAnotherTenantsSyncs(t *testing.T) {
	for name, c := range map[string]struct {
		tenant  string
		mode    FlushMode
		syncers []string // in the order of their commits; "-" lets a period pass
		bytes   int
		synced  bool
	}{
		"mode os":                  {"bulk", OS, []string{"quiet"}, writebackBytes, true},
		"mode interval":            {"bulk", Interval, []string{"quiet"}, writebackBytes, true},
		"beside the default":       {"bulk", OS, []string{""}, writebackBytes, true},
		"with syncs of its own":    {"bulk", OS, []string{"bulk", "quiet", "bulk"}, writebackBytes, true},
		"less than a step":         {"bulk", OS, []string{"quiet"}, writebackBytes / 2, false},
		"mode sync":                {"bulk", Sync, []string{"quiet"}, writebackBytes, false},
		"the default tenant":       {"", OS, []string{"quiet"}, writebackBytes, false},
		"without syncs":            {"bulk", OS, nil, writebackBytes, false},
		"only syncs of its own":    {"bulk", OS, []string{"bulk"}, writebackBytes, false},
		"the other has stopped":    {"bulk", OS, []string{"quiet", "-"}, writebackBytes, false},
		"only its own syncs go on": {"bulk", OS, []string{"quiet", "bulk", "-", "bulk"}, writebackBytes, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, err := newLogWorld(Config{})
				must(t, err)
				l, err := w.d.Open(Ident{Tenant: c.tenant, Topic: "bulk", TopicID: uuid.ID{9}}, Config{FlushMode: c.mode})
				must(t, err)
				for _, tenant := range c.syncers {
					if tenant == "-" {
						time.Sleep(writebackLinger + time.Second)
						w.d.writeback.expire()
					} else {
						w.d.writeback.committed(new(time.Now()), []*Log{{id: Ident{Tenant: tenant}}})
					}
				}
				builder := record.NewBuilder(record.Spec{})
				must(t, builder.Add(&record.Record{Value: make([]byte, c.bytes)}))
				batch, err := builder.Build(nil)
				must(t, err)
				_, err = l.Append(batch, AppendOptions{LeaderEpoch: 1})
				must(t, err)
				l.Pace()
				if (l.synced.Load() == 1) != c.synced {
					t.Errorf("synced up to offset %d, want a sync: %v", l.synced.Load(), c.synced)
				}
			})
		})
	}
}
