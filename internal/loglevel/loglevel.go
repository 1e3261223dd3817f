// Package loglevel changes the log level of each package at run time.
//
// A line belongs to the logger named after the feature or the top-level directory of the code that wrote it, so all
// packages can share one slog.Logger. That logger's level applies, or else its parent's, or else the underlying handler's.
package loglevel

import (
	"context"
	"log/slog"
	"maps"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Root is the logger whose level counts where a package has none.
const Root = "root"

// Loggers can be given a level. Other packages follow Root.
var Loggers = []string{
	Root, "backup", "broker", "cluster", "groups", "hosting", "httpapi", "index", "internal", "kafkaapi", "partition",
	"raftmeta", "rights", "schemas", "searching", "tenants", "tier", "txn", "wire",
}

// features has the directories of the loggers whose parent is "internal". The parent of the others is Root.
var features = map[string]string{
	"backup":  "internal/storage/backup",
	"schemas": "internal/schemas",
	"tier":    "internal/storage/tier",
}

// Names are Kafka's names of levels, from the most talkative on. They lie a step apart, as those of slog do.
var Names = []string{"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL", "OFF"}

const step = slog.LevelInfo - slog.LevelDebug

func levelAt(i int) slog.Level { return slog.LevelDebug + slog.Level(i-1)*step }

// Parse reads one of Names, in any case.
func Parse(name string) (slog.Level, bool) {
	for i, known := range Names {
		if strings.EqualFold(name, known) {
			return levelAt(i), true
		}
	}
	return 0, false
}

// Levels are those of one node. Its methods may be called from any goroutine.
type Levels struct {
	base slog.Handler
	now  func() time.Time

	mu  sync.Mutex                         // held to replace set
	set atomic.Pointer[map[string]setting] // by logger; a map never changes
}

// setting is what a logger was told. A nil level is none of its own.
type setting struct {
	lasting, brief slog.Leveler
	until          time.Time // the end of brief
}

func (s setting) at(now time.Time) slog.Leveler {
	if now.Before(s.until) {
		return s.brief
	}
	return s.lasting
}

// New makes Levels that leave everything to base. Lower levels work if base handles what it is given without asking
// its own Enabled again, as slog's text and JSON handlers do.
func New(base slog.Handler, now func() time.Time) *Levels {
	l := &Levels{base: base, now: now}
	l.set.Store(&map[string]setting{})
	return l
}

// Set gives loggers their levels; nil takes a logger's own level away. If d is not 0, each goes back after d to what it was last given with 0.
func (l *Levels) Set(levels map[string]slog.Leveler, d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	set := maps.Clone(*l.set.Load())
	for logger, level := range levels {
		if d == 0 {
			set[logger] = setting{lasting: level}
		} else {
			set[logger] = setting{lasting: set[logger].lasting, brief: level, until: l.now().Add(d)}
		}
	}
	l.set.Store(&set)
}

// Of names the level that is in force for a logger.
func (l *Levels) Of(logger string) string {
	i := 0
	for i < len(Names)-1 && !l.passes(context.Background(), logger, levelAt(i)) {
		i++
	}
	return Names[i]
}

func (l *Levels) passes(ctx context.Context, logger string, level slog.Level) bool {
	set := *l.set.Load()
	parent := Root
	if features[logger] != "" {
		parent = "internal"
	}
	for _, name := range [...]string{logger, parent, Root} {
		if s, ok := set[name]; ok {
			if least := s.at(l.now()); least != nil {
				return level >= least.Level()
			}
		}
	}
	return l.base.Enabled(ctx, level)
}

// Handler hands the lines that pass to the handler that New was given.
func (l *Levels) Handler() slog.Handler { return handler{l, l.base} }

type handler struct {
	levels *Levels
	next   slog.Handler
}

// Enabled tells whether any logger wants the level: only Handle learns who writes.
func (h handler) Enabled(ctx context.Context, level slog.Level) bool {
	for logger := range *h.levels.set.Load() {
		if h.levels.passes(ctx, logger, level) {
			return true
		}
	}
	return h.levels.passes(ctx, Root, level)
}

func (h handler) Handle(ctx context.Context, r slog.Record) error {
	frame, _ := runtime.CallersFrames([]uintptr{r.PC}).Next()
	if !h.levels.passes(ctx, loggerOf(frame.Function), r.Level) {
		return nil
	}
	return h.next.Handle(ctx, r)
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.levels, h.next.WithAttrs(attrs)}
}

func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.levels, h.next.WithGroup(name)}
}

// loggerOf returns "partition" for the function github.com/chronik-stream/chronik/partition/log.(*Log).Roll.
func loggerOf(function string) string {
	name, ours := strings.CutPrefix(function, "github.com/chronik-stream/chronik/")
	end := strings.IndexAny(name, "/.")
	if !ours || end <= 0 {
		return Root
	}
	for logger, dir := range features {
		if strings.HasPrefix(name, dir) {
			return logger
		}
	}
	return name[:end]
}
