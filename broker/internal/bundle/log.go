package bundle

import (
	"io"
	"slices"
	"sync"
)

// The limits of a Log, in lines and bytes.
const (
	maxLines = 10_000
	maxBytes = 2 << 20
)

// Log keeps the last lines of a log in memory. The zero value is empty.
type Log struct {
	mu    sync.Mutex // guards the fields below
	lines []string
	bytes int
}

// Write takes one line, as handlers of slog write them.
func (l *Log) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines, l.bytes = append(l.lines, string(line)), l.bytes+len(line)
	for len(l.lines) > maxLines || l.bytes > maxBytes {
		l.bytes -= len(l.lines[0])
		l.lines[0] = ""
		l.lines = l.lines[1:]
	}
	return len(line), nil
}

func (l *Log) copyTo(w io.Writer) error {
	l.mu.Lock()
	lines := slices.Clone(l.lines)
	l.mu.Unlock()
	for _, line := range lines {
		if _, err := io.WriteString(w, line); err != nil {
			return err
		}
	}
	return nil
}
