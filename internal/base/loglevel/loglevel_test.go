package loglevel

import (
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestLevels logs through the logger "internal".
func TestLevels(t *testing.T) {
	var out strings.Builder
	now := time.Unix(1e9, 0)
	levels := New(slog.NewTextHandler(&out, nil), func() time.Time { return now })
	logger := slog.New(levels.Handler()).With("node", 1)
	type to = map[string]slog.Leveler
	for _, s := range []struct {
		what      string
		set       to
		d, passed time.Duration
		want      string
		lines     int
	}{
		{"at first", nil, 0, 0, "INFO", 2},
		{"another package", to{"wire": slog.LevelDebug}, time.Minute, 0, "INFO", 2},
		{"root", to{Root: slog.LevelError}, 0, 0, "ERROR", 0},
		{"its own", to{"internal": slog.LevelWarn}, 0, 0, "WARN", 1},
		{"for a minute", to{"internal": slog.LevelInfo}, time.Minute, 59 * time.Second, "INFO", 2},
		{"for another", to{"internal": slog.LevelDebug}, time.Minute, 59 * time.Second, "DEBUG", 3},
		{"after it", nil, 0, time.Second, "WARN", 1},
		{"taken away", to{"internal": nil, Root: nil}, 0, 0, "INFO", 2},
	} {
		levels.Set(s.set, s.d)
		now = now.Add(s.passed)
		out.Reset()
		logger.Debug("a")
		logger.Info("b")
		logger.Warn("c")
		if got := levels.Of("internal"); got != s.want || strings.Count(out.String(), "node=1\n") != s.lines {
			t.Errorf("%s: %s, want %s and %d lines:\n%s", s.what, got, s.want, s.lines, &out)
		}
	}
	if n := testing.AllocsPerRun(10, func() { logger.Debug("unwanted") }); n != 0 {
		t.Errorf("a line that nobody wants allocates %v times", n)
	}
}

func TestFeatureLoggersInheritFromInternal(t *testing.T) {
	for function, want := range map[string]string{
		"internal/service/backup.(*Node).Run":           "backup",
		"partition/tier.(*Node).Run":                    "tier",
		"internal/service/schemaregistry/confluent.Get": "schemas",
		"internal/base/vfs.Open":                        "internal",
		"partition/log.(*Log).Roll":                     "partition",
		"cmd/chronik.main":                              Root,
	} {
		if got := loggerOf("github.com/chronik-stream/chronik/" + function); got != want {
			t.Errorf("%s writes to the logger %q, want %q", function, got, want)
		}
	}
	levels := New(slog.DiscardHandler, time.Now)
	levels.Set(map[string]slog.Leveler{Root: slog.LevelError, "internal": slog.LevelDebug, "tier": slog.LevelWarn}, 0)
	for logger, want := range map[string]string{"backup": "DEBUG", "tier": "WARN", "wire": "ERROR"} {
		if got := levels.Of(logger); got != want {
			t.Errorf("%s has the level %s, want %s", logger, got, want)
		}
	}
}

// A package that moves must not leave a documented logger without lines.
func TestEveryLoggerHasAPackage(t *testing.T) {
	for dir := range byDirectory {
		if _, err := os.Stat(filepath.Join("../../..", dir)); err != nil {
			t.Error(err)
		}
	}
	used := slices.Compact(slices.Sorted(maps.Values(byDirectory)))
	if !slices.Equal(used, slices.Sorted(slices.Values(Loggers))) {
		t.Errorf("packages write to %v, but the loggers are %v", used, Loggers)
	}
}
