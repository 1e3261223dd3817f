package chunk

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"path/filepath"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
)

// A release reads and writes chunks of one Layout. Of a chunk with another one, older or newer, Open keeps only the
// extent. It puts an empty chunk in its place, which is a gap like any other: Pending lists it, and a search that needs
// it is incomplete. A release that ignores the kept extent still finds the gap.

// Layout identifies how a release turns records into the bytes of a chunk, whatever the topic's configs are.
type Layout struct {
	Documents int    `json:"documents"` // mapping.Layout
	Segments  uint32 `json:"segments"`  // segment.Version
}

// ownLayout is the Layout of this release.
var ownLayout = Layout{Documents: mapping.Layout, Segments: segment.Version}

// Gap is a range that no readable chunk covers, with what is known about the times of its records.
type Gap struct {
	Range
	Timestamps mapping.TimeSpan // if it is known, every record has a timestamp
	EventTimes mapping.TimeSpan // of @timestamp
}

// Gap returns what is known about the records of a chunk in tiered storage that cannot be read.
func (s *Set) Gap(c *Summary) Gap {
	e := extent{
		MinTimestamp: c.MinTimestamp, MaxTimestamp: c.MaxTimestamp, Untimed: c.Untimed, EventTimes: c.EventTimes,
		Omitted: c.Omitted, Omission: c.Omission, TimeForm: c.TimeForm,
	}
	if !c.Readable() {
		e.doubtEventTimes()
	}
	s.mu.Lock()
	config := s.opt.Config
	s.mu.Unlock()
	return e.gap(Range{c.Base, c.End}, config, s.StaleSchemas(c))
}

// doubtEventTimes is for an extent of another layout. That may have failed to read a record's @timestamp, and used the time of its
// arrival, which is later. So only the upper bound holds, which is the one that alerts need.
func (e *extent) doubtEventTimes() {
	if e.EventTimes.Known {
		e.EventTimes.Min = math.MinInt64
	}
}

// gapLocked describes a range of c that is not indexed.
func (c *chunk) gapLocked(r Range) Gap {
	if c.kept == nil {
		return Gap{Range: r}
	}
	return c.kept.gap(r, c.set.opt.Config, c.decodedOtherwise(c.kept))
}

// gap describes a range within e. With staleSchemas or another config, its records may get any value of @timestamp.
func (e *extent) gap(r Range, config mapping.Config, staleSchemas bool) Gap {
	g := Gap{Range: r}
	if e.Omitted.From < e.Omitted.End && e.Omission.Paths == nil { // the bounds lack the records without a document
		return g
	}
	if !e.Untimed {
		g.Timestamps = mapping.TimeSpan{Known: true, Min: e.MinTimestamp, Max: e.MaxTimestamp}
	}
	if !staleSchemas && e.TimeForm == config.TimeForm() {
		g.EventTimes = e.EventTimes
	}
	return g
}

// extentLocked returns what is known about all records of c, whether or not they are indexed, or nil.
func (c *chunk) extentLocked() *extent {
	switch {
	case c.old != nil:
		return c.old.extentLocked()
	case c.completeLocked():
		return new(c.state.extent)
	}
	return c.kept
}

// discardOtherLayout returns c, or an empty chunk in its place if c or its old chunk has another layout. The empty chunk
// is on disk first, so that a crash cannot lose the range.
func (s *Set) discardOtherLayout(c *chunk) (*chunk, error) {
	if !c.otherLayout && (c.old == nil || !c.old.otherLayout) {
		return c, nil
	}
	kept := c.extentLocked() // c is not shared yet
	if kept == nil {
		var err error
		kept, err = readExtent(filepath.Join(c.dir, indexName))
		if err != nil {
			return nil, err
		}
	}
	fresh := s.newChunk(c.base, c.end)
	if kept != nil && kept.Next > c.base {
		fresh.end = min(c.end, kept.Next)
		fresh.kept = kept
		kept.doubtEventTimes()
		if kept.Low < fresh.end {
			fresh.state = newState(max(c.base, kept.Low)) // the log has no records below
		}
	}
	if err := fresh.create(); err != nil {
		return nil, errors.Join(err, removeAll(fresh))
	}
	s.opt.AtStep("layout: empty one made")
	s.opt.Logger.Info("rebuilding an index chunk of another release", "dir", c.dir)
	return fresh, s.dropWithOld(c)
}

// readExtent returns the extent of an unsealed index without opening its segments. It is nil if the index is empty or
// corrupt. root.bolt has one for each of its snapshots, and the one that reaches furthest covers the others.
func readExtent(dir string) (furthest *extent, err error) {
	found, err := checkBolt(dir)
	if err != nil && isDamaged(damaged(dir, err)) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, raw := range found.states {
		e := new(extent)
		if json.Unmarshal(raw[4:], e) == nil && (furthest == nil || e.Next > furthest.Next) {
			furthest = e
		}
	}
	return furthest, nil
}

// noteEpoch stores the leader epoch in an empty last chunk that follows a gap. Otherwise Checkpoint would take it from
// the part of the gap that is filled so far, and the owner would conclude that the log has diverged.
func (s *Set) noteEpoch(ctx context.Context) error {
	row := s.chunks(false)
	last := row[len(row)-1]
	if len(row) < 2 || last.state.Epoch >= 0 || last.state.Next > last.base {
		return nil
	}
	kept := row[len(row)-2].kept
	if kept == nil || kept.Next != last.base {
		return nil
	}
	if _, err := s.Index(ctx, Batch{From: kept.Next, To: kept.Next, Epoch: kept.Epoch, LastStable: kept.LastStable}); err != nil {
		return err
	}
	return s.Flush(ctx)
}
