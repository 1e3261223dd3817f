package mirror

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/partition"
)

// State is what the leader of a mirrored partition is doing. Copying resumes by itself when the cause of a stop has gone,
// except after Diverged.
type State string

// The states.
const (
	Copying        State = "copying"
	Starting       State = "starting"       // the log has not been compared with the source's yet
	Paused         State = "paused"         // this cluster cannot take records
	Unreachable    State = "unreachable"    // the source, or the partition's leader there, does not respond or withholds records
	SourceFile     State = "source-file"    // the leader lacks a valid file for the source
	Authentication State = "authentication" // the source rejects the credentials
	Permission     State = "permission"     // the source's user lacks one
	SourceGone     State = "source-gone"    // the source has another cluster id or topic id
	Diverged       State = "diverged"       // the source's log differs from the copy
	OldFormat      State = "old-format"     // the next batch has magic 0 or 1
	Corrupt        State = "corrupt"        // the next batch is invalid
	Unknown        State = "unknown"        // the partition has no leader here that responds
)

// Stopped reports whether the partition is not being copied.
func (s State) Stopped() bool { return s != Copying && s != Starting }

// stopError is an error with the state that it leads to.
type stopError struct {
	state State
	error
}

func (e stopError) Unwrap() error { return e.error }

// stop gives an error a state. It returns nil for nil.
func stop(state State, err error) error {
	if err == nil {
		return nil
	}
	return stopError{state, err}
}

// stateOf classifies an error. One that names no state comes from the source.
func stateOf(err error) State {
	if stopped, ok := errors.AsType[stopError](err); ok {
		return stopped.state
	}
	switch code, _ := errors.AsType[*kerr.Error](err); code {
	case kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism, kerr.IllegalSaslState:
		return Authentication
	case kerr.CorruptMessage:
		return Corrupt
	}
	return Unreachable
}

// progress is what a leader remembers about a partition from one connection to the next.
type progress struct {
	mu sync.Mutex // guards report
	report
}

// report is the part of a progress that the status shows.
type report struct {
	state      State
	detail     string
	sourceEnd  int64     // the source's high watermark in the last response
	heard      time.Time // when that was requested
	caughtUp   time.Time // when the log last had all that the source had; zero if it has not in this leader epoch
	since      time.Time // when this leader epoch began
	syncError  string    // of partition 0: why the topic's configs or partition count do not follow the source
	checkError error     // why the source has not sent the last piece of a check

	sourcePartitions int // of the topic

	// Open transactions have hidden the record before hiddenEnd since that time. 0 means that they hide none.
	hiddenEnd   int64
	hiddenSince time.Time
}

// noteHidden watches one hidden record at a time. The age of the oldest open transaction would not do, because the source's
// timestamps need not be the time of writing.
func (r *report) noteHidden(o partition.Offsets, now time.Time) {
	switch {
	case o.LastStable >= o.HighWatermark:
		r.hiddenEnd = 0
	case o.LastStable >= r.hiddenEnd:
		r.hiddenEnd, r.hiddenSince = o.HighWatermark, now
	}
}

func newProgress(now time.Time) *progress {
	return &progress{report: report{state: Starting, since: now}}
}

func (p *progress) update(change func(*report)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.report)
}

func (p *progress) snapshot() report {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.report
}

// fail records why the partition is not copied, and reports whether its state has changed.
func (p *progress) fail(err error) (changed bool) {
	p.update(func(r *report) {
		changed = r.state != stateOf(err)
		r.state, r.detail = stateOf(err), fmt.Sprintf("%.400s", err)
	})
	return changed
}
