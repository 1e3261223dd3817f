package partition

import (
	"errors"

	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/partition/core"
)

// cut is where the log ends for one backup point.
type cut struct {
	point uint64
	end   int64
}

var errCutSuperseded = errors.New("a later backup has begun")

// Cut returns the offset at which a backup of this partition ends. This replica must lead in the epoch that the
// metadata had at the point. The records below the offset may not be committed yet.
//
// A backup pairs the metadata at the point with these records, so they must include no transactional batch or marker
// that was validated against later metadata. The first such append therefore fixes the cut. If none has come, it is the
// end of the log now.
func (r *Replica) Cut(point uint64, leaderEpoch int32) (int64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.core.Leader() == nil || r.core.Epoch() != core.LeaderEpoch(leaderEpoch) {
		return 0, ErrNotLeader
	}
	if mutant.On(mutant.CutWhenAsked) {
		return r.log.EndOffset(), nil
	}
	r.cutLocked(point)
	if r.cut.point != point {
		return 0, errCutSuperseded
	}
	return r.cut.end, nil
}

func (r *Replica) cutLocked(point uint64) {
	if point > r.cut.point {
		r.cut = cut{point, r.log.EndOffset()}
	}
}
