package console

import (
	"context"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/service/mirror"
	"github.com/chronik-stream/chronik/raftmeta"
)

// mirrorLine is the status of a mirror topic.
type mirrorLine struct {
	Source         string       `json:"source"`
	State          mirror.State `json:"state"`
	Lag            *int64       `json:"lag"` // null unless all partitions are being copied
	Stops          []mirrorStop `json:"stops"`
	Stale          bool         `json:"stale"`
	Damaged        bool         `json:"damaged"`
	SkippedOffsets int64        `json:"skipped_offsets"`
	SyncFailed     bool         `json:"sync_failed"`
	SyncDetail     string       `json:"sync_detail"`
}

// mirrorStop counts the partitions that have stopped in one state.
type mirrorStop struct {
	State      mirror.State `json:"state"`
	Partitions int          `json:"partitions"`
	Detail     string       `json:"detail"` // of the first of them
}

// mirrorPartitionBytes is the memory of one partition's status, as JSON and decoded.
const mirrorPartitionBytes = 1 << 10

// describeMirrors returns the status of those topics that are mirror topics, by name.
func (c *Console) describeMirrors(ctx context.Context, q *request, topics ...*raftmeta.Topic) (map[string]*mirrorLine, error) {
	var mirrors []*raftmeta.Topic
	var partitions int64
	for _, t := range topics {
		if config.IsMirror(t.Config) {
			mirrors, partitions = append(mirrors, t), partitions+int64(len(t.Partitions))
		}
	}
	if len(mirrors) == 0 || c.o.Mirrors == nil {
		return nil, nil
	}
	if err := q.memory.Add(partitions * mirrorPartitionBytes); err != nil {
		return nil, err
	}
	lines, super := map[string]*mirrorLine{}, c.isSuperUser(q)
	for _, status := range c.o.Mirrors(ctx, mirrors) {
		lines[status.Name] = mirrorLineOf(status, super)
	}
	return lines, nil
}

// mirrorLineOf includes the details only for super users, because they can have addresses and paths of the source.
func mirrorLineOf(t mirror.Topic, super bool) *mirrorLine {
	shown := func(detail string) string {
		if !super {
			return ""
		}
		return detail
	}
	line := &mirrorLine{
		Source: t.Source, State: t.State, Stops: []mirrorStop{}, Stale: t.Stale,
		SyncFailed: t.SyncError != "", SyncDetail: shown(t.SyncError),
	}
	if t.Lag >= 0 {
		line.Lag = &t.Lag
	}
	for _, p := range t.Partitions {
		line.SkippedOffsets += p.SkippedOffsets
		line.Damaged = line.Damaged || p.Damage != ""
		switch i := slices.IndexFunc(line.Stops, func(s mirrorStop) bool { return s.State == p.State }); {
		case i >= 0:
			line.Stops[i].Partitions++
		case p.State.Stopped():
			line.Stops = append(line.Stops, mirrorStop{p.State, 1, shown(p.Detail)})
		}
	}
	return line
}
