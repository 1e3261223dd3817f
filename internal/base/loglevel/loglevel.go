// Package loglevel changes the log level of each package at run time.
//
// A line belongs to the logger of the package that wrote it, so all packages
// can share one slog.Logger. That logger's level applies, or else its parent's, or else the underlying handler's.
package loglevel

import (
	"context"
	"log/slog"
	"maps"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Root is the logger whose level applies to packages without their own.
const Root = "root"

// Loggers can be given a level. Other packages follow Root.
var Loggers = []string{
	Root, "backup", "broker", "cluster", "groups", "hosting", "httpapi", "index", "internal", "kafkaapi", "partition",
	"raftmeta", "rights", "schemas", "searching", "tenants", "tier", "txn", "wire",
}

// features are the loggers whose parent is "internal". The parent of the others is Root.
var features = []string{"backup", "schemas", "tier"}

// byDirectory gives each package the logger of the innermost directory that is listed, or else Root. The names are documented,
// so they stay when a package moves.
var byDirectory = map[string]string{
	"broker":                          "broker",
	"cluster":                         "cluster",
	"cluster/liveconfig":              Root,
	"cluster/storeowner":              "internal",
	"groups":                          "groups",
	"groups/share":                    "internal",
	"index":                           "index",
	"internal":                        "internal",
	"internal/api":                    "httpapi",
	"internal/api/httpserver":         "internal",
	"internal/api/kafka":              "kafkaapi",
	"internal/security/authn":         Root,
	"internal/security/authz":         "rights",
	"internal/security/quota":         Root,
	"internal/service/admin":          Root,
	"internal/service/backup":         "backup",
	"internal/service/schemaregistry": "schemas",
	"internal/service/search":         "searching",
	"internal/service/status":         "httpapi",
	"internal/service/tenants":        "tenants",
	"partition":                       "partition",
	"partition/manager":               "hosting",
	"partition/tier":                  "tier",
	"partition/txn":                   "txn",
	"raftmeta":                        "raftmeta",
	"wire":                            "wire",
}

// Names are Kafka's level names, most verbose first. They map to slog levels at equal steps.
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

// Levels holds the log levels of one node. Its methods may be called from any goroutine.
type Levels struct {
	base slog.Handler
	now  func() time.Time

	mu  sync.Mutex                         // held to replace set
	set atomic.Pointer[map[string]setting] // by logger; a map never changes
}

// setting is a logger's configured level. A nil level means that it inherits one.
type setting struct {
	lasting, brief slog.Leveler
	until          time.Time // when brief expires
}

func (s setting) at(now time.Time) slog.Leveler {
	if now.Before(s.until) {
		return s.brief
	}
	return s.lasting
}

// New returns Levels that initially defer to base. Lower levels work only if base's Handle does not check Enabled again,
// which holds for slog's text and JSON handlers.
func New(base slog.Handler, now func() time.Time) *Levels {
	l := &Levels{base: base, now: now}
	l.set.Store(&map[string]setting{})
	return l
}

// Set changes the levels of loggers. A nil level makes a logger inherit again. If d is not 0, the change is temporary,
// and each logger returns to its last permanent level after d.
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

// Of returns the name of a logger's effective level.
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
	if slices.Contains(features, logger) {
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

// Handler returns a handler that filters lines by level and passes them to the base handler.
func (l *Levels) Handler() slog.Handler { return handler{l, l.base} }

type handler struct {
	levels *Levels
	next   slog.Handler
}

// Enabled reports whether any logger wants the level, because the logger is known only in Handle.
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
	if !ours {
		return Root
	}
	dir, _, _ := strings.Cut(name, ".")
	for ; dir != "."; dir = path.Dir(dir) {
		if logger, ok := byDirectory[dir]; ok {
			return logger
		}
	}
	return Root
}
