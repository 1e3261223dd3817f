package sick

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

const promisedStall = 10 * time.Second

// inCI has one row for each way in which the cluster notices a fault.
var inCI = []string{
	"3/controller/peer port, inbound dropped", "3/controller/fsync hangs", "3/other/file system frozen",
	"3/other/link to one node cut", "3/other/packets over 1,400 bytes dropped", "3/other/Kafka port rejected",
}

// TestMatrix strikes a node with each fault, as the controller and as another node. The victim leads one topic and coordinates one
// group, and is a follower of others. CHRONIK_FULL runs all rows, and holds each fault for 30 s.
func TestMatrix(t *testing.T) {
	length := 15 * time.Second
	if testutil.Full() {
		length = 30 * time.Second
	}
	for _, nodes := range []int{3, 5} {
		for role, controller := range map[string]int32{"controller": victimID, "other": 1} {
			for _, f := range faults {
				name := fmt.Sprintf("%d/%s/%s", nodes, role, f.name)
				if !testutil.Full() && !slices.Contains(inCI, name) {
					continue
				}
				l := layout{nodes: nodes, controller: controller}
				if f.disk {
					l.images = []int32{victimID}
				}
				t.Run(name, func(t *testing.T) {
					inNamespaces(t, func(t *testing.T) {
						fmt.Printf("| %s | %d | %s | %s |\n", f.name, nodes, role, newSite(t, l).survive(f, length))
					})
				})
			}
		}
	}
}

// survive applies a fault under load and checks the promise. It returns the longest stall of each kind of client, how often the
// victim was fenced, and what the status said.
func (s *site) survive(f fault, length time.Duration) string {
	s.isolates = f.isolates
	load := s.startLoad()
	before := s.moves()
	ctx, cancel := context.WithTimeout(s.t.Context(), length)
	defer cancel()
	var said string
	var asking sync.WaitGroup
	asking.Go(func() {
		if deadline.Sleep(ctx, length/2) == nil {
			said = s.checkStatus(f)
		}
	})
	f.strike(ctx, s)
	asking.Wait()
	load.awaitService()
	s.awaitHealthy()
	load.awaitService()
	load.end()
	load.checkNothingLost()

	var cells []string
	for _, kind := range kinds {
		c, _ := load.worst(kind)
		cells = append(cells, fmt.Sprintf("%.1f", c.stall.Seconds()))
		if exempt := f.stalls && (kind == "writes" || kind == "groups"); c.stall >= promisedStall && !exempt {
			s.t.Errorf("%s of node %d stalled for %v", kind, c.node, c.stall)
		}
	}
	after := s.moves()
	fenced := 0
	for id, count := range after.fencings {
		count -= before.fencings[id]
		fenced += count
		if count > 0 && !slices.Contains(f.suspects(), id) {
			s.t.Errorf("node %d is healthy, and was fenced %d times", id, count)
		}
	}
	if most := map[shown]int{showsVictim: 1, showsLink: 1, showsAtMost: 4}[f.shows]; fenced > most {
		s.t.Errorf("%d fencings, want at most %d", fenced, most)
	}
	return strings.Join(append(cells, fmt.Sprint(fenced), said), " | ")
}

// suspects are the nodes that may be blamed.
func (f fault) suspects() []int32 {
	switch f.shows {
	case showsNothing:
		return nil
	case showsLink:
		return []int32{victimID, farEnd}
	}
	return []int32{victimID}
}

// checkStatus asks a healthy node and the suspects for the status, and returns the kinds of problems that the healthy one names.
func (s *site) checkStatus(f fault) string {
	var kinds []string
	var asking sync.WaitGroup
	asking.Go(func() {
		problems, err := s.errorsAt(s.Node(1))
		if err != nil {
			s.t.Error(err)
		}
		var named []int32
		for _, p := range problems {
			kinds = append(kinds, p.Kind)
			if ownLink := f.lossy && p.Kind == "link_broken" && slices.Contains(p.Nodes, victimID); !ownLink {
				named = append(named, p.Nodes...)
			}
		}
		slices.Sort(named)
		named = slices.Compact(named)
		if !slices.Equal(named, f.suspects()) && (f.shows != showsAtMost || len(named) > 0) {
			s.t.Errorf("status names nodes %v, want %v: %+v", named, f.suspects(), problems)
		}
	})
	for _, n := range s.Nodes() {
		if slices.Contains(f.suspects(), n.ID) {
			asking.Go(func() { s.checkStatusOfSuspect(f, n) })
		} else if !isReady(s.t.Context(), n) {
			s.t.Errorf("node %d is healthy, and not ready", n.ID)
		}
	}
	asking.Wait()
	return strings.Join(kinds, ", ")
}

// checkStatusOfSuspect checks that a node which hears of the others does not blame them. It may be too sick to respond.
func (s *site) checkStatusOfSuspect(f fault, n *fleet.Node) {
	if f.shows == showsAtMost || f.isolates {
		return // the node cannot tell its own isolation from a failure of all others
	}
	problems, err := s.errorsAt(n)
	if f.shows == showsLink && (err != nil || len(problems) == 0) {
		s.t.Errorf("status at node %d has no problem: %v", n.ID, err)
	}
	for _, p := range problems {
		blamesOther := slices.ContainsFunc(p.Nodes, func(id int32) bool { return !slices.Contains(f.suspects(), id) })
		if blamesOther || strings.Contains(p.Summary, "cluster recover") {
			s.t.Errorf("status at node %d: %+v", n.ID, p)
		}
	}
}
