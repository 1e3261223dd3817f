package chaos

import (
	"sync"
	"time"
)

// Ledger collects a History while the workload runs. It may be used from any goroutine.
type Ledger struct {
	began time.Time

	mu      sync.Mutex // guards the fields below
	history History
	seen    map[Partition]map[int64]Read // the first read of each offset
	acked   map[Partition]int            // acknowledgments so far
}

// NewLedger begins a history now.
func NewLedger() *Ledger {
	return &Ledger{began: time.Now(), seen: map[Partition]map[int64]Read{}, acked: map[Partition]int{}, history: History{
		Reads: map[Partition][]Read{}, Ends: map[Partition][]EndSeen{}, Commits: map[string][]Commit{},
		Committed: map[string][]CommittedSeen{}, Assigned: map[string][]Assigned{}, Final: map[Partition][]Read{},
	}}
}

// Now is the time since the ledger began, by the monotonic clock.
func (l *Ledger) Now() time.Duration { return time.Since(l.began) }

// Open begins a stream and returns its number.
func (l *Ledger) Open(kind Kind, p Partition) int32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history.Streams = append(l.history.Streams, Stream{Kind: kind, Partition: p})
	return int32(len(l.history.Streams) - 1)
}

// Begin records an attempt to write the stream's next record.
func (l *Ledger) Begin(stream int32) ID {
	now := l.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.history.Streams[stream]
	s.Attempts = append(s.Attempts, Attempt{Start: now})
	return ID{stream, int32(len(s.Attempts) - 1)}
}

// Settle records the outcome of an attempt.
func (l *Ledger) Settle(id ID, outcome Outcome, offset int64, code int16) {
	now := l.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.history.Streams[id.Stream]
	a := &s.Attempts[id.Seq]
	a.End, a.Outcome, a.Offset, a.Code = now, outcome, offset, code
	if outcome == Acked {
		l.acked[s.Partition]++
	}
}

// SawRecord records a consumed record. Of equal reads of an offset, the first is kept.
func (l *Ledger) SawRecord(p Partition, r Read) {
	r.At = l.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.seen[p] == nil {
		l.seen[p] = map[int64]Read{}
	}
	first, known := l.seen[p][r.Offset]
	if known && first.ID == r.ID && first.Epoch == r.Epoch {
		return
	}
	if !known {
		l.seen[p][r.Offset] = r
	}
	l.history.Reads[p] = append(l.history.Reads[p], r)
}

// SawEnd records a response with the end offset.
func (l *Ledger) SawEnd(p Partition, e EndSeen) {
	e.End = l.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history.Ends[p] = append(l.history.Ends[p], e)
}

// SawCommit records a commit attempt that began at c.Start and ended now.
func (l *Ledger) SawCommit(group string, c Commit) {
	c.End = l.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history.Commits[group] = append(l.history.Commits[group], c)
}

// SawCommitted records a response with a committed offset.
func (l *Ledger) SawCommitted(group string, s CommittedSeen) {
	s.End = l.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history.Committed[group] = append(l.history.Committed[group], s)
}

// SawAssigned records a member's assignment.
func (l *Ledger) SawAssigned(group string, a Assigned) {
	a.At = l.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history.Assigned[group] = append(l.history.Assigned[group], a)
}

// SawAdmin records an admin operation that began at o.Start and ended now.
func (l *Ledger) SawAdmin(o AdminOp) {
	o.End = l.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history.Admin = append(l.history.Admin, o)
}

// adminChanges counts the admin operations that changed something and were acknowledged.
func (l *Ledger) adminChanges() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for _, o := range l.history.Admin {
		if o.Result == Done && !o.Kind.reads() {
			n++
		}
	}
	return n
}

// Complain records an error that violates an invariant by itself.
func (l *Ledger) Complain(invariant string, p Partition, text string) {
	now := l.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history.Complaints = append(l.history.Complaints, Complaint{invariant, p, text, now})
}

// Acked counts the acknowledgments in a partition.
func (l *Ledger) Acked(p Partition) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.acked[p]
}

// History closes the ledger and returns its content.
func (l *Ledger) History() *History {
	l.mu.Lock()
	defer l.mu.Unlock()
	return &l.history
}

// longestWait returns how long a partition was unavailable to idempotent producers within a window: the longest wait of
// an acknowledged or pending record.
func (l *Ledger) longestWait(from, to time.Duration) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	var longest time.Duration
	for _, s := range l.history.Streams {
		if s.Kind != Idempotent {
			continue
		}
		for i := len(s.Attempts) - 1; i >= 0; i-- {
			a := s.Attempts[i]
			end := a.End
			if a.Outcome == Pending {
				end = to
			}
			if end < from {
				break // records of a producer are acknowledged in their order
			}
			if a.Start <= to {
				longest = max(longest, end-a.Start)
			}
		}
	}
	return longest
}
