// Package offsetreset decides where a reset moves a group's offset in one partition. The CLI and the console both use it, and it
// gives the results of kafka-consumer-groups.sh.
package offsetreset

import (
	"time"

	"github.com/chronik-stream/chronik/partition/lag"
)

// Log is the range of offsets that a group can be given. End is the offset of the next record.
type Log struct{ Start, End int64 }

// Nearest returns the offset itself if the log has it, and otherwise the log's start or end.
func (l Log) Nearest(offset int64) int64 { return min(max(offset, l.Start), l.End) }

// Shift moves a committed offset, which is not negative. It counts from that offset even if retention has deleted it.
func (l Log) Shift(committed, by int64) int64 {
	return l.Nearest(committed + min(by, l.End-committed)) // which cannot overflow
}

// Skipped returns how much a group's lag falls if it moves from a committed offset, which is -1 if it has none, to another. If that
// is negative, the group reads so many offsets again.
func (l Log) Skipped(committed, to int64) int64 {
	return lag.Records(committed, l.Start, l.End) - lag.Records(to, l.Start, l.End)
}

// InFuture reports whether a time is too late to be a target. Clocks differ a little.
func InFuture(at, now time.Time) bool { return at.After(now.Add(time.Minute)) }
