package log

import "github.com/chronik-stream/chronik/wire/record"

// Holds reports whether b is a retry of a batch in the log, which Append would acknowledge without writing it.
func (l *Log) Holds(b record.Batch) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	dup, _ := l.producers.check(b)
	return dup != nil
}
