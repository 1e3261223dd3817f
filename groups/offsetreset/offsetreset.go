// Package offsetreset decides where a reset moves a group's offset in one partition. The CLI and the console both use it, and it
// gives the results of kafka-consumer-groups.sh.
package offsetreset

// Log is the range of offsets that a group can be given. End is the offset of the next record.
type Log struct{ Start, End int64 }

// Nearest returns the offset itself if the log has it, and otherwise the log's start or end.
func (l Log) Nearest(offset int64) int64 { return min(max(offset, l.Start), l.End) }

// Shift moves a committed offset, which is not negative. It counts from that offset even if retention has deleted it.
func (l Log) Shift(committed, by int64) int64 {
	return l.Nearest(committed + min(by, l.End-committed)) // which cannot overflow
}
