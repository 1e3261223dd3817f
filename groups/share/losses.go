package share

import (
	"maps"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// recentLoss is how long a lost record keeps an alert firing.
const recentLoss = time.Hour

// loss counts the records that a group has given up.
type loss struct{ discarded, expired raftmeta.ShareLoss }

func (l *loss) add(c counts, now time.Time) {
	if c.discarded > 0 {
		l.discarded = raftmeta.ShareLoss{Records: l.discarded.Records + c.discarded, LastMS: now.UnixMilli()}
	}
	if c.expired > 0 {
		l.expired = raftmeta.ShareLoss{Records: l.expired.Records + c.expired, LastMS: now.UnixMilli()}
	}
}

// isRecent reports whether the group needs attention. One that has got a dead letter topic meanwhile discards no more.
func (l loss) isRecent(now time.Time, hasDeadLetterTopic bool) bool {
	since := now.Add(-recentLoss).UnixMilli()
	return l.expired.LastMS > since || (l.discarded.LastMS > since && !hasDeadLetterTopic)
}

// losses are those on this node since it started. They outlive the queues, so that their counters never fall. Those of deleted
// groups are dropped whenever another group is added, so there are never more than there have been groups at one time.
type losses struct {
	image func() *raftmeta.Image

	mu sync.Mutex // guards of
	of map[raftmeta.GroupKey]loss
}

func (all *losses) add(g raftmeta.GroupKey, c counts, now time.Time) {
	all.mu.Lock()
	defer all.mu.Unlock()
	l, known := all.of[g]
	if !known {
		all.dropDeletedLocked()
	}
	l.add(c, now)
	all.of[g] = l
}

func (all *losses) dropDeletedLocked() {
	img := all.image()
	maps.DeleteFunc(all.of, func(g raftmeta.GroupKey, _ loss) bool {
		stored, _ := img.Group(g.Tenant, g.ID)
		return !stored.IsShare()
	})
}

func (all *losses) snapshot() map[raftmeta.GroupKey]loss {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.dropDeletedLocked()
	return maps.Clone(all.of)
}
