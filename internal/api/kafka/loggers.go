package kafka

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/loglevel"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
)

// LevelsForTag is a tagged field on the broker loggers of an IncrementalAlterConfigs. It reverts the change after a
// number of nanoseconds, as a big-endian int64.
const LevelsForTag = 10_000

// levelsFor reads LevelsForTag: 0 without one, below 0 if it is malformed.
func levelsFor(tags *kmsg.Tags) (d time.Duration) {
	tags.Each(func(tag uint32, value []byte) {
		switch {
		case tag != LevelsForTag:
		case len(value) != 8:
			d = -1
		default:
			d = time.Duration(binary.BigEndian.Uint64(value))
		}
	})
	return d
}

// resolveLoggers lists the loggers of this broker with their levels (KIP-412). A tenant has none.
func (a *API) resolveLoggers(tenant, broker string) (values []config.Value, _ error) {
	if err := a.admin.CheckBrokerName(broker); err != nil || tenant != "" {
		return nil, err
	}
	for _, name := range loglevel.Loggers {
		values = append(values, config.Value{Key: &config.Key{Name: name, Type: config.TypeString}, Value: a.logLevels.Of(name), Source: config.SourceLogger})
	}
	return values, nil
}

// alterLoggers changes all log levels of an edit, or none. Levels are local to this process, and not stored in the
// metadata.
func (a *API) alterLoggers(who caller, e *configEdit, validateOnly bool) error {
	if err := who.onConfigs(acl.AlterConfigs, e.target); err != nil {
		return err
	}
	switch {
	case who.tenant != "":
		return errClusterForbidden
	case e.change.Replace:
		return refuse(kerr.InvalidRequest, "broker loggers are altered with IncrementalAlterConfigs")
	case e.lasts < 0:
		return refuse(kerr.InvalidRequest, fmt.Sprintf("tag %d is no duration", LevelsForTag))
	}
	if err := a.admin.CheckBrokerName(e.target.name); err != nil {
		return err
	}
	levels, err := readLevels(e.change.Ops)
	if err != nil || validateOnly {
		return err
	}
	a.logger.Info("log levels changed", "levels", levels, "for", e.lasts) // first: the change may silence this line
	a.logLevels.Set(levels, e.lasts)
	return nil
}

func readLevels(ops []raftmeta.ConfigOp) (map[string]slog.Leveler, error) {
	levels := map[string]slog.Leveler{}
	for _, op := range ops {
		switch level, known := loglevel.Parse(op.Value); {
		case !slices.Contains(loglevel.Loggers, op.Key):
			return nil, refuse(kerr.InvalidConfig, fmt.Sprintf("there is no logger %.100q: choose from %s", op.Key, strings.Join(loglevel.Loggers, ", ")))
		case op.Kind == raftmeta.ConfigDelete:
			levels[op.Key] = nil
		case op.Kind != raftmeta.ConfigSet:
			return nil, refuse(kerr.InvalidRequest, "a log level is no list: set or delete it")
		case !known:
			return nil, refuse(kerr.InvalidConfig, fmt.Sprintf("there is no log level %.100q: choose from %s", op.Value, strings.Join(loglevel.Names, ", ")))
		default:
			levels[op.Key] = level
		}
	}
	return levels, nil
}
