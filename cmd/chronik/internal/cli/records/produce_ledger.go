package records

import (
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ledger tracks which lines are stored, so that the user can resume if producing a file fails partway.
type ledger struct {
	read    int           // the last line that was given to the client or skipped
	records int           // that were given to the client
	odd     string        // why the first suspicious record does not look like text, or ""
	failed  chan struct{} // closed with the first failure

	mu   sync.Mutex
	open map[int]bool // lines that are read but not stored, and whether a response is pending; bounded by the client's buffer
	err  error        // the first failure
	size int          // of the longest line in a batch that was too large
}

func newLedger() *ledger { return &ledger{failed: make(chan struct{}), open: map[int]bool{}} }

// add registers the next line and returns its produce callback.
func (l *ledger) add(line int, value []byte) func(*kgo.Record, error) {
	l.read = line
	l.records++
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open[line] = true
	return func(_ *kgo.Record, err error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if err == nil {
			delete(l.open, line)
			return
		}
		l.open[line] = !errors.As(err, new(*kerr.Error)) && !errors.Is(err, kgo.ErrAborting) // a rejection is definite, but a timeout is not
		if l.err == nil {
			close(l.failed)
		}
		tooLarge := errors.Is(err, kerr.MessageTooLarge) && len(value) > l.size // lines in one batch are rejected together
		if l.err == nil || tooLarge {
			l.err = fmt.Errorf("line %d: %w", line, err)
		}
		if tooLarge {
			l.size = len(value)
		}
	}
}

func (l *ledger) failure() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// state describes which lines are stored.
func (l *ledger) state(unanswered bool) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	first, due := l.read+1, 0
	for line, waits := range l.open {
		first = min(first, line)
		if waits {
			due++
		}
	}
	stored := "stored"
	if unanswered {
		stored = "sent, which with --acks 0 is all that is known"
	}
	text := fmt.Sprintf("Lines 1 to %d are %s. Go on from line %d.", first-1, stored, first)
	switch {
	case first == 1:
		text = "No line is known to be stored. Go on from line 1."
	case l.records == 0: // the earlier lines were a header, or blank
		text = "No record is stored."
	case first == 2:
		text = fmt.Sprintf("Line 1 is %s. Go on from line 2.", stored)
	}
	if after := l.read - (first - 1) - len(l.open); after > 0 {
		text += fmt.Sprintf(" Of the lines after it %d are stored, too, and would be there twice.", after)
	}
	if due > 0 {
		text += fmt.Sprintf(" %d more may be: the node has not answered yet.", due)
	}
	return text
}
