package manager

import (
	"slices"

	"github.com/chronik-stream/chronik/partition/lag"
)

// maxGaps bounds the gaps that a partition remembers. A consumer commits within seconds after its gap.
const maxGaps = 16

// NoteGap records that a consumer has fetched below the start of the log.
func (h *Partition) NoteGap(gap lag.Gap) {
	for {
		old := h.gaps.Load()
		var next []lag.Gap
		if old != nil {
			next = (*old)[max(len(*old)-maxGaps+1, 0):]
		}
		if slices.Contains(next, gap) {
			return
		}
		next = append(slices.Clip(next), gap)
		if h.gaps.CompareAndSwap(old, &next) {
			return
		}
	}
}

// Gaps returns the latest gaps. The caller must not change them.
func (h *Partition) Gaps() []lag.Gap {
	if gaps := h.gaps.Load(); gaps != nil {
		return slices.Clip(*gaps)
	}
	return nil
}
