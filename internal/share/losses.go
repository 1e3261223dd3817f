package share

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// Loss counts the records that a share group has given up on this node since it started.
type Loss struct {
	Tenant    string    `json:"tenant"`
	Group     string    `json:"group"`
	Discarded int64     `json:"discarded"` // rejected or out of deliveries, without a dead letter topic
	Expired   int64     `json:"expired"`   // removed by retention, a deletion or compaction
	Last      time.Time `json:"last"`
}

// losses outlive the queues, so that a change of leader does not hide them. Those of deleted groups are dropped whenever
// another group is added, so there are no more than there have been groups at one time.
type losses struct {
	image func() *raftmeta.Image

	mu sync.Mutex // guards of
	of map[raftmeta.GroupKey]Loss
}

func (l *losses) add(g raftmeta.GroupKey, c counts, now time.Time) {
	if c.discarded+c.expired == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	old, known := l.of[g]
	if !known {
		l.dropDeletedLocked()
	}
	l.of[g] = Loss{g.Tenant, g.ID, old.Discarded + c.discarded, old.Expired + c.expired, now}
}

func (l *losses) dropDeletedLocked() {
	img := l.image()
	maps.DeleteFunc(l.of, func(g raftmeta.GroupKey, _ Loss) bool {
		stored, _ := img.Group(g.Tenant, g.ID)
		return !stored.IsShare()
	})
}

// Losses returns the groups that have given up records on this node, in no order.
func (n *Node) Losses() []Loss {
	n.losses.mu.Lock()
	defer n.losses.mu.Unlock()
	n.losses.dropDeletedLocked()
	return slices.Collect(maps.Values(n.losses.of))
}
