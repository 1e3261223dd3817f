package mirror

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// stored is the durable state of a topic's mirroring. It is kept among the topic's configs, in the keys of config.Mirror, and
// only this file reads or writes their text; see docs/internals/format/mirror.md. A topic passes through these phases:
//
//	mirror    source is set. The leaders copy, and note what they find
//	promoted  promotedFrom is set. The topic is writable, and its source has still to be checked for late writes
//	copied    only clusterID is left
//
// A forced promotion skips the second. Each transition is a pure function that returns the ops of one metadata command. Those on
// a partition append to a list or subtract from it, so that the leaders of different partitions never undo each other's.
type stored struct {
	source    string
	clusterID string
	topicID   uuid.ID
	keep      bool
	starts    map[int32]int64 // the source's log start offsets when the topic was added

	skipped   map[int32]skip
	diverged  map[int32]bool
	damaged   map[int32]bool
	unchecked map[int32]bool // see check
	stale     string         // why the topic may keep keys that the source has deleted
	presumed  bool           // see presumedStale
	moved     []string       // see moveHash

	promotedFrom string
	promotedEnds map[int32]int64

	err error // a value is malformed, so nothing may rely on the others
}

// skip counts the offsets of a partition that the source deleted before they were copied.
type skip struct {
	total, until, ms int64 // how many, where the last gap ends, and when it was found
}

// presumedStale is the reason with which release 0.4 marked a topic as stale, without checking it. It is read as a check that
// every partition still needs.
const presumedStale = "it was behind for longer than delete.retention.ms"

func storedIn(t *raftmeta.Topic) stored {
	c := t.Config
	s := stored{
		source: c[config.MirrorSource], clusterID: c[config.MirrorClusterID], keep: c[config.MirrorKeep] == "true",
		stale: c[config.MirrorStale], moved: config.SplitList(c[config.MirrorMoved]), promotedFrom: c[config.MirrorPromotedFrom],
	}
	if id := c[config.MirrorTopicID]; id != "" {
		s.topicID, s.err = uuid.Parse(id)
	}
	listed := func([]int64) bool { return true }
	offset := func(fields []int64) int64 { return fields[0] }
	s.starts = parseList(c, config.MirrorStarts, 1, offset, &s.err)
	s.promotedEnds = parseList(c, config.MirrorPromotedEnds, 1, offset, &s.err)
	s.skipped = parseList(c, config.MirrorSkipped, 3, func(f []int64) skip { return skip{f[0], f[1], f[2]} }, &s.err)
	s.diverged = parseList(c, config.MirrorDiverged, 0, listed, &s.err)
	s.damaged = parseList(c, config.MirrorDamaged, 0, listed, &s.err)
	s.unchecked = parseList(c, config.MirrorUnchecked, 0, listed, &s.err)
	if s.stale == presumedStale {
		s.stale = ""
		s.presumed = true
		for number := range int32(len(t.Partitions)) {
			s.unchecked[number] = true
		}
	}
	return s
}

// parseList parses items that have a partition and so many other numbers, with colons between them.
func parseList[V any](configs map[string]string, key string, width int, value func([]int64) V, failure *error) map[int32]V {
	items := map[int32]V{}
	for _, text := range config.SplitList(configs[key]) {
		var fields []int64
		for field := range strings.SplitSeq(text, ":") {
			n, _ := strconv.ParseInt(field, 10, 64) // a failure shows below
			fields = append(fields, n)
		}
		if len(fields) != 1+width || item(int32(fields[0]), fields[1:]...) != text {
			*failure = fmt.Errorf("the config %s has the malformed item %.100q; delete the topic here, and add it again", key, text)
			continue
		}
		items[int32(fields[0])] = value(fields[1:])
	}
	return items
}

func item(partition int32, fields ...int64) string {
	text := fmt.Sprint(partition)
	for _, n := range fields {
		text += fmt.Sprint(":", n)
	}
	return text
}

// offsetList omits the offsets that are 0.
func offsetList(offsets map[int32]int64) string {
	var items []string
	for _, number := range slices.Sorted(maps.Keys(offsets)) {
		if offsets[number] > 0 {
			items = append(items, item(number, offsets[number]))
		}
	}
	return strings.Join(items, ",")
}

// transition is the change from one state to the next.
type transition []raftmeta.ConfigOp

// create makes a new topic a mirror with the source, ids, keep and starts of s.
func (s stored) create() transition {
	all := transition{
		{Key: config.MirrorSource, Value: s.source},
		{Key: config.MirrorClusterID, Value: s.clusterID},
		{Key: config.MirrorTopicID, Value: s.topicID.String()},
		{Key: config.MirrorStarts, Value: offsetList(s.starts)},
	}
	if s.keep {
		all = append(all, raftmeta.ConfigOp{Key: config.MirrorKeep, Value: "true"})
	}
	return slices.DeleteFunc(all, func(op raftmeta.ConfigOp) bool { return op.Value == "" })
}

func markDiverged(partition int32) transition {
	return appendTo(config.MirrorDiverged, item(partition))
}
func markDamaged(partition int32) transition { return appendTo(config.MirrorDamaged, item(partition)) }
func markUnchecked(partition int32) transition {
	return appendTo(config.MirrorUnchecked, item(partition))
}
func markMoved(hashes ...string) transition { return appendTo(config.MirrorMoved, hashes...) }

func appendTo(key string, items ...string) transition {
	return transition{{Kind: raftmeta.ConfigAppend, Key: key, Value: strings.Join(items, ",")}}
}

func markStale(reason string) transition {
	return transition{{Key: config.MirrorStale, Value: fmt.Sprintf("%.400s", reason)}}
}

func (s stored) markSkipped(partition int32, next skip) transition {
	old := s.skipped[partition]
	remove := raftmeta.ConfigOp{Kind: raftmeta.ConfigSubtract, Key: config.MirrorSkipped, Value: item(partition, old.total, old.until, old.ms)}
	return append(appendTo(config.MirrorSkipped, item(partition, next.total, next.until, next.ms)), remove)
}

// markChecked ends the check of a partition. The first one also stores how presumedStale is read, unless another leader has done
// so meanwhile. It changes nothing then, and the partition is checked again.
func (s stored) markChecked(partition int32) (ops transition) {
	if s.presumed {
		ops = transition{{Kind: raftmeta.ConfigExpect, Key: config.MirrorStale, Value: presumedStale}, {Kind: raftmeta.ConfigDelete, Key: config.MirrorStale}}
		for _, number := range slices.Sorted(maps.Keys(s.unchecked)) {
			ops = append(ops, markUnchecked(number)...)
		}
	}
	return append(ops, raftmeta.ConfigOp{Kind: raftmeta.ConfigSubtract, Key: config.MirrorUnchecked, Value: item(partition)})
}

// promote keeps what a repeated command needs to look for late writes: the source's end offsets, and the hashes of its groups.
func (s stored) promote(ends map[int32]int64, hashes []string) transition {
	return append(markCopied(), transition{
		{Key: config.MirrorPromotedFrom, Value: s.source},
		{Key: config.MirrorPromotedEnds, Value: offsetList(ends)},
		{Key: config.MirrorTopicID, Value: s.topicID.String()},
		{Key: config.MirrorMoved, Value: strings.Join(hashes, ",")},
	}...)
}

// markCopied leaves only the source's cluster id. That tells a later promotion that the topic was copied, and does not just have
// the same name.
func markCopied() (ops transition) {
	for _, key := range config.Mirror.Keys() {
		if key.Name != config.MirrorClusterID {
			ops = append(ops, raftmeta.ConfigOp{Kind: raftmeta.ConfigDelete, Key: key.Name})
		}
	}
	return ops
}

// guarded makes a transition do nothing if the topic has been promoted since s was read.
func (s stored) guarded(ops transition) raftmeta.ConfigChange {
	return raftmeta.ConfigChange{Ops: append(slices.Clip(ops), raftmeta.ConfigOp{Kind: raftmeta.ConfigExpect, Key: config.MirrorSource, Value: s.source})}
}

// follows reports whether a mirror topic takes a config from its source.
func follows(name string, keep bool) bool {
	return config.FollowsSource(map[string]string{config.MirrorKeep: fmt.Sprint(keep)}, name)
}
