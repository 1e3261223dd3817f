package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/finding"
	"github.com/chronik-stream/chronik/internal/base/trailer"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// Data expires by a time that ignores a clock which is ahead (I34). A node cannot tell a wrong clock from a long stop, so
// it accepts a jump only after it has run with it for a while. Until then, data expires as if no time had passed in the jump.
const (
	// maxClockLead is how far a clock may be ahead of the controller's, or jump while the node runs, without a correction.
	maxClockLead = time.Minute
	// minHold is the shortest stop that counts as a jump. A jump is held for its own length, between minHold and maxHold.
	minHold, maxHold = time.Hour, 24 * time.Hour
	maxJumps         = 64

	clockFile      = "clock"
	clockSaveEvery = 10 * time.Minute
)

// expiryTime is the time by which data expires, and the jumps by which the clock is ahead of it, oldest first.
type expiryTime struct {
	Time  time.Time `json:"time"`
	Jumps []jump    `json:"jumps,omitempty"`
}

type jump struct {
	Size time.Duration `json:"size_ns"`
	Held time.Duration `json:"held_ns"` // the running time until it is accepted
}

// advanced returns the state when the clock shows now, after the node has run for some more time. It accepts a jump below
// least at once. A clock that goes back cancels the latest jumps, and never lowers Time: correcting it is then no jump.
func (e expiryTime) advanced(now time.Time, ran, least time.Duration) expiryTime {
	next := expiryTime{Time: e.Time.Add(ran)}
	ahead := max(now.Sub(next.Time), 0)
	take := func(j jump) {
		ahead -= j.Size
		if j.Held <= 0 || j.Size < maxClockLead {
			next.Time = next.Time.Add(j.Size)
		} else {
			next.Jumps = append(next.Jumps, j)
		}
	}
	for _, j := range e.Jumps {
		if ahead < j.Size && ahead < least { // the clock was corrected, and the rest is the length of a restart
			break
		}
		take(jump{min(j.Size, ahead), min(j.Held-ran, holdOf(ahead))})
	}
	switch last := len(next.Jumps) - 1; {
	case ahead < least:
		take(jump{Size: ahead})
	case last+1 == maxJumps:
		next.Jumps[last] = jump{next.Jumps[last].Size + ahead, maxHold}
	default:
		take(jump{ahead, holdOf(ahead)})
	}
	return next
}

func holdOf(size time.Duration) time.Duration { return min(max(size, minHold), maxHold) }

func (e expiryTime) lead() (lead time.Duration) {
	for _, j := range e.Jumps {
		lead += j.Size
	}
	return lead
}

// expiryClock keeps an expiryTime up to date. It is safe for concurrent use.
type expiryClock struct {
	mu    sync.Mutex // guards the fields below
	state expiryTime
	at    time.Time // when state was current, with a monotonic reading
}

func (c *expiryClock) read(clock func() time.Time) expiryTime {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := clock()
	c.state = c.state.advanced(now.Round(0), now.Sub(c.at), maxClockLead)
	c.at = now
	return c.state
}

// openClock continues the time of the last run. Without a valid file, that ended with its last write of metadata.
func (b *Broker) openClock() {
	now := b.now()
	last, err := b.loadClock()
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			b.logger.Warn("the time of the last run cannot be read", "file", clockFile, "err", err)
		}
		last = expiryTime{Time: now.Round(0)}
		if info, err := b.options.FS.Stat(filepath.Join(b.raftDir(), "raft.db")); err == nil && !info.ModTime().IsZero() {
			last.Time = info.ModTime()
		}
	}
	b.clock.state = last.advanced(now.Round(0), 0, minHold)
	b.clock.at = now
	if why := b.explainClock(); why != "" {
		b.logger.Warn("retention ignores a part of the time on this node's clock", "reason", why)
		b.saveClock() // before the metadata is written
	}
}

func (b *Broker) loadClock() (last expiryTime, _ error) {
	file, err := vfs.ReadFile(b.options.FS, filepath.Join(b.options.DataDir, clockFile), 1<<16)
	if err != nil {
		return last, err
	}
	content, _, err := trailer.Comment.Verify(file)
	if err != nil {
		return last, err
	}
	err = json.Unmarshal(content, &last)
	return last, err
}

// saveClock only logs an error, because an older time deletes nothing early.
func (b *Broker) saveClock() {
	content, err := json.Marshal(b.clock.read(b.now))
	if err == nil {
		err = vfs.WriteFileAtomic(b.options.FS, filepath.Join(b.options.DataDir, clockFile), trailer.Comment.Append(append(content, '\n')))
	}
	if err != nil {
		b.logger.Warn("failed to save the time; retention may be late after the next start", "err", err)
	}
}

// runClock saves the time until ctx ends, and once more then.
func (b *Broker) runClock(ctx context.Context) error {
	for ctx.Err() == nil {
		_ = deadline.Sleep(ctx, clockSaveEvery) // the loop ends with ctx
		b.saveClock()
	}
	return nil
}

// explainClock says why data expires late, or returns "".
func (b *Broker) explainClock() string {
	if ahead := b.leadOverCluster(); ahead > 0 {
		return fmt.Sprintf("the clock is %v ahead of the other nodes; synchronize the clocks, and restart the node", ahead.Round(time.Second))
	}
	e := b.clock.read(b.now)
	if len(e.Jumps) == 0 {
		return ""
	}
	held := slices.MaxFunc(e.Jumps, func(a, b jump) int { return cmp.Compare(a.Held, b.Held) }).Held
	return fmt.Sprintf("the clock has jumped ahead by %v, or the node was off for that long. If it is not %s now, correct the clock. "+
		"Otherwise, retention catches up in %v", e.lead().Round(time.Minute), b.now().UTC().Format("2006-01-02 15:04 UTC"), held.Round(time.Minute))
}

func (b *Broker) inspectClock(report finding.Report) {
	if why := b.explainClock(); why != "" {
		report.Explain(finding.ClockAhead, why)
	}
}

// checkClock compares this node's clock with the controller's, which has just appended the registration. That also finds
// the wrong clock of a new node.
func (b *Broker) checkClock() {
	appended := b.meta.LastAppended()
	ahead := b.now().Sub(appended)
	if appended.IsZero() || b.meta.IsLeader() || ahead < maxClockLead {
		return
	}
	b.clockAhead.Store(int64(ahead))
	b.logger.Error("this node's clock is ahead of the controller's; retention uses the earlier one until a restart: synchronize the clocks",
		"ahead", ahead.Round(time.Second))
}

// clockExcess is how far this node's clock is ahead of the time by which data expires.
func (b *Broker) clockExcess() time.Duration {
	return max(b.clock.read(b.now).lead(), b.leadOverCluster()).Round(time.Second)
}

// clockLead is clockExcess for the logs and tiered storage, which subtract it from their start plus the monotonic time since.
func (b *Broker) clockLead() time.Duration { return b.clockExcess() - b.jumped() }

// jumped is how far the clock has been set ahead in this run.
func (b *Broker) jumped() time.Duration {
	now := b.now()
	return now.Round(0).Sub(b.started.Round(0)) - now.Sub(b.started)
}

// leadOverCluster is how far a clock that was ahead at the start is ahead now. checkClock cannot judge the controller, so
// that compares its clock with the others'.
func (b *Broker) leadOverCluster() time.Duration {
	ahead := time.Duration(b.clockAhead.Load())
	if b.cluster != nil { // the logs open first
		ahead = max(ahead, b.cluster.ClockLead())
	}
	if ahead > 0 && ahead+b.jumped() >= maxClockLead {
		return ahead + b.jumped()
	}
	return 0
}
