package admin

import (
	"maps"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

// localChange reduces a change of a mirror topic's overrides to the configs that belong to this cluster. It rejects a
// new value for any other. A replacement keeps them, and becomes an incremental change, so that it cannot undo a
// concurrent promotion.
func localChange(old map[string]string, change raftmeta.ConfigChange) (raftmeta.ConfigChange, error) {
	isLocal := func(name string) bool {
		_, isState := config.Mirror.Lookup(name)
		return !isState && !config.FollowsSource(old, name)
	}
	var local raftmeta.ConfigChange
	for _, name := range slices.Sorted(maps.Keys(old)) {
		if change.Replace && isLocal(name) {
			local.Ops = append(local.Ops, raftmeta.ConfigOp{Kind: raftmeta.ConfigDelete, Key: name})
		}
	}
	next := change.Applied(old)
	for _, op := range change.Ops {
		switch {
		case isLocal(op.Key) || op.Kind == raftmeta.ConfigExpect:
			local.Ops = append(local.Ops, op)
		case next[op.Key] != old[op.Key]:
			return local, reject(ErrInvalidConfig, "config %s of a mirror topic follows source %s: change it there, "+
				"or promote the topic first", op.Key, old[config.MirrorSource])
		}
	}
	return local, nil
}

// keepHidden makes a replacement keep the configs that a client cannot read and send back: a large mapping, and what a
// promoted topic needs for its check for late writes.
func keepHidden(old map[string]string, change raftmeta.ConfigChange) raftmeta.ConfigChange {
	if value, set := old[config.SearchMapping]; set && change.Replace {
		change.Ops = append(slices.Clip(change.Ops), raftmeta.ConfigOp{Key: config.SearchMapping, Value: value})
	}
	if value, set := old[config.SearchIDPartitions]; set && change.Replace { // Chronik has set it, so the client does not know it
		change.Ops = slices.Insert(slices.Clone(change.Ops), 0, raftmeta.ConfigOp{Key: config.SearchIDPartitions, Value: value})
	}
	for _, key := range config.Mirror.Keys() {
		if value, set := old[key.Name]; set && change.Replace {
			change.Ops = append(slices.Clip(change.Ops), raftmeta.ConfigOp{Key: key.Name, Value: value})
		}
	}
	return change
}
