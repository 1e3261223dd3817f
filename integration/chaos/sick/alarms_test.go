package sick

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// TestTimingsOfFalseAlarms counts what a slow but healthy cluster moves, for the time in CHRONIK_SICK_TIME. It is a measurement: a
// stall of the machine can exceed a session timeout in any release, so compare the counts with those of another CHRONIK_BIN.
func TestTimingsOfFalseAlarms(t *testing.T) {
	length, err := time.ParseDuration(os.Getenv("CHRONIK_SICK_TIME"))
	if err != nil {
		t.Skip("a measurement: make sick-nodes ONLY=FalseAlarms CHRONIK_SICK_TIME=20m")
	}
	three := layout{nodes: 3, controller: 1}
	for _, c := range []struct {
		name   string
		layout layout
		strike strike
	}{
		{"saturated cores", three, saturate},
		{"syncs of 1 s on one node", layout{nodes: 3, controller: victimID, images: []int32{victimID}}, slowly(hangSyncs)},
		{"syncs of 1 s on all nodes", layout{nodes: 3, controller: 1, images: []int32{1, 2, 3}}, slowDisks},
		{"all nodes pause for 5 s every 20 s", three, repeated(5*time.Second, 15*time.Second, pauseAll)},
		{"100 ms between nodes", layout{nodes: 3, controller: 1, proxy: true}, delayLinks},
	} {
		t.Run(c.name, func(t *testing.T) {
			inNamespaces(t, func(t *testing.T) {
				s := newSite(t, c.layout)
				load, before := s.startLoad(), s.moves()
				ctx, cancel := context.WithTimeout(t.Context(), length)
				defer cancel()
				longest := make(chan time.Duration)
				go func() { longest <- longestSync(ctx, s) }()
				c.strike(ctx, s)
				load.awaitService()
				load.end()
				load.checkNothingLost()
				after := s.moves()
				_, failed := load.worst("writes")
				fmt.Printf("| %s | %d leader changes | %d ISR shrinks | %d failed writes | longest sync %.1f s |\n",
					c.name, after.leaders-before.leaders, after.shrinks-before.shrinks, failed, (<-longest).Seconds())
			})
		})
	}
}

// longestSync times syncs beside the victim's data directory until ctx ends. It shows whether the disk was only as slow as intended.
func longestSync(ctx context.Context, s *site) (longest time.Duration) {
	for deadline.Sleep(ctx, 100*time.Millisecond) == nil {
		began := time.Now()
		s.sync(s.victim)
		longest = max(longest, time.Since(began))
	}
	return longest
}

// saturate keeps four threads busy for each core.
func saturate(ctx context.Context, _ *site) {
	threads := 4 * runtime.NumCPU()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(threads + runtime.NumCPU())) // the clients keep theirs
	var spinning sync.WaitGroup
	for range threads {
		spinning.Go(func() {
			for ctx.Err() == nil {
			}
		})
	}
	spinning.Wait()
}

func slowDisks(ctx context.Context, s *site) {
	var freezing sync.WaitGroup
	for _, device := range s.devices {
		freezing.Go(func() { slowly(func(ctx context.Context, s *site) { freeze(ctx, s, device) })(ctx, s) })
	}
	freezing.Wait()
}

func pauseAll(ctx context.Context, s *site) { pause(ctx, s, s.Nodes()...) }

// delayLinks makes each round trip take 100 ms.
func delayLinks(ctx context.Context, s *site) {
	for _, from := range s.Nodes() {
		for _, to := range s.Others(from.ID) {
			s.Links().Set(from.ID, to.ID, fleet.Condition{Delay: 50 * time.Millisecond})
		}
	}
	<-ctx.Done()
	s.Links().Heal()
}
