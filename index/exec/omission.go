package exec

import (
	"math"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index/mapping"
)

// Needs reports whether the result may depend on what the index lacks of the records in the offsets of c.
func (p *Plan) Needs(c Info, lacks mapping.Omission) bool {
	c.EventTimes, c.HasIDs = lacks.EventTimes, true
	c.MinTimestamp, c.MaxTimestamp = 0, math.MaxInt64
	c.Untimed = !lacks.Timestamps.Known
	if lacks.Timestamps.Known {
		c.MinTimestamp, c.MaxTimestamp = lacks.Timestamps.Min, lacks.Timestamps.Max
	}
	if p.Prune(c) {
		return false
	}
	return lacks.Paths == nil || !excludes(p.program.query, &c) && p.readsAny(lacks.Paths)
}

// readsAny reports whether the search may read a value at or below one of the paths.
func (p *Plan) readsAny(paths []string) bool {
	related := func(name string) bool {
		return slices.ContainsFunc(paths, func(path string) bool {
			return path == mapping.AnyPath || name == path || strings.HasPrefix(name, path+".") || strings.HasPrefix(path, name+".")
		})
	}
	asked := p.program.asked
	return len(asked.patterns) > 0 || slices.ContainsFunc(asked.names, func(name string) bool {
		f, _ := p.mapping.Resolve(name) // the name may be an alias
		if f.Kind == mapping.Timestamp || f.IsEventTime() {
			return false
		}
		return name == mapping.ValueField || name == mapping.FieldsField || name == mapping.IgnoredField || related(name) || related(f.Path)
	})
}
