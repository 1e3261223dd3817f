package cluster

import (
	"log"
	"log/slog"
	"strings"
	"sync"
	"time"
)

// gossipLog forwards memberlist's log lines to slog. gossip itself logs what an operator needs to know about members.
// Of the library's lines only errors matter, and at most one per errorPause, because it writes one for every lost
// packet.
type gossipLog struct {
	to *slog.Logger

	mu   sync.Mutex // guards last
	last time.Time  // when an error was last logged
}

const errorPause = 10 * time.Second

func newGossipLogger(to *slog.Logger) *log.Logger {
	return log.New(&gossipLog{to: to.With("component", "gossip")}, "", 0)
}

// Write takes one line.
func (g *gossipLog) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	level, rest, ok := strings.Cut(strings.TrimPrefix(text, "["), "] ")
	if !ok {
		level, rest = "DEBUG", text
	}
	rest = strings.TrimPrefix(rest, "memberlist: ")
	if (level == "ERR" || level == "ERROR") && g.due() {
		g.to.Warn(rest)
	} else {
		g.to.Debug(rest)
	}
	return len(line), nil
}

func (g *gossipLog) due() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	if !g.last.IsZero() && now.Sub(g.last) < errorPause {
		return false
	}
	g.last = now
	return true
}
