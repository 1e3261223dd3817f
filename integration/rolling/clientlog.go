package rolling

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// maxTrace is how many lines a round keeps.
const maxTrace = 200

// traced matches the log lines about errors and new leaders.
var traced = regexp.MustCompile(`^(produce request failed|produced .*\([A-Z_]+:|retrying request|metadata update triggered|moving producing partition)`)

// clientLog is a kgo.Logger, because franz-go reports the errors that it retries only in its log. TestRestartThatHurts
// fails if the messages change.
type clientLog struct {
	mu       sync.Mutex
	refusals int
	trace    []string // since takeTrace
}

func (*clientLog) Level() kgo.LogLevel { return kgo.LogLevelDebug }

func (l *clientLog) Log(_ kgo.LogLevel, message string, fields ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	line := fmt.Sprint(message, " ", fields)
	if message == "produced" {
		l.refusals += strings.Count(line, kerr.NotEnoughReplicas.Message)
	}
	if len(l.trace) < maxTrace && traced.MatchString(line) {
		l.trace = append(l.trace, time.Now().Format(clock)+" "+line)
	}
}

func (l *clientLog) takeTrace() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	trace := l.trace
	l.trace = nil
	return trace
}

func (l *clientLog) refused() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.refusals
}
