package serve

import (
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestWatcherDetectsAHang(t *testing.T) {
	const limit = time.Second
	for _, c := range []struct {
		name   string
		live   time.Duration // how long it shows itself
		pause  time.Duration // between two heartbeats
		ends   bool          // instead of stalling
		stands bool
	}{
		{"after a while", 10 * time.Second, limit / beats, false, true},
		{"from the start", 0, limit / beats, false, true},
		{"an end is none", 10 * time.Second, limit / beats, true, false},
		{"slow is not still", 10 * time.Second, limit * 8 / 10, true, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				alive, node := io.Pipe()
				began := time.Now()
				go func() {
					for time.Since(began) < c.live {
						time.Sleep(c.pause)
						if _, err := node.Write([]byte{1}); err != nil {
							t.Error(err)
						}
					}
					if c.ends {
						node.Close()
					}
				}()
				stands := hasStalled(alive, limit)
				if took := time.Since(began) - c.live; stands != c.stands || took > limit+2*limit/beats || stands && took < limit {
					t.Errorf("stands still: %v, %v after its last sign", stands, took)
				}
				node.Close() // lets the reader end
			})
		})
	}
}
