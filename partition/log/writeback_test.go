package log

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWritebackOnlyBesideSyncs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := writeback{queue: make(chan writebackRange, 1)}, new(segment)
		grow := func(size int64) (r writebackRange) {
			s.size.Store(size)
			if w.appendedLocked(s); len(w.queue) > 0 {
				r = <-w.queue
			}
			return writebackRange{from: r.from / writebackBytes, to: r.to / writebackBytes}
		}
		var none writebackRange
		if got := grow(3 * writebackBytes); got != none {
			t.Errorf("without syncs: %+v", got)
		}
		w.committed(new(time.Now()))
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
