package manager

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/raftmeta"
)

// purgeTag is the tagged field in which a partition of a Fetch response on the peer port carries a core.Purge: two
// big-endian int64.
const (
	purgeTag   = 10_000
	purgeBytes = 16
)

// AppendPurgeTag appends that field, with its number and length.
func AppendPurgeTag(dst []byte, p core.Purge) []byte {
	dst = append(binary.AppendUvarint(dst, purgeTag), purgeBytes)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(p.Below)), uint64(p.Count))
}

func readPurgeTag(tags *kmsg.Tags) (p core.Purge) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == purgeTag && len(value) == purgeBytes {
			p = core.Purge{Below: int64(binary.BigEndian.Uint64(value)), Count: int64(binary.BigEndian.Uint64(value[8:]))}
		}
	})
	return p
}

// mayPurge reports whether compaction may remove the expired tombstones of a partition. It waits for a replica that
// is catching up, which would otherwise be rebuilt after each purge and might never finish. It does not wait for a
// broker that is down.
func mayPurge(img *raftmeta.Image, key Key) bool {
	t, ok := img.TopicByID(key.Topic)
	if !ok || !t.Has(key.Number) {
		return false
	}
	p := &t.Partitions[key.Number]
	return !slices.ContainsFunc(p.Replicas, func(id int32) bool {
		b, registered := img.Broker(id)
		down := !registered || b.State == raftmeta.Fenced
		return !slices.Contains(p.ISR, id) && !down
	})
}

// rebuild replaces an outdated replica by an empty one. It deletes the index first, so that after a crash the old log is
// detected as outdated again.
func (r *reconciler) rebuild(h *Partition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	img := r.meta.Image()
	t, ok := img.TopicByID(h.Key.Topic)
	if !ok || r.replicas.get(h.Key.Topic, h.Key.Number) != h || !h.Replica.Outdated() {
		return
	}
	if p := &t.Partitions[h.Key.Number]; p.Leader == raftmeta.NoLeader || slices.Contains(p.ISR, r.id) {
		return
	}
	r.logger.Warn("rebuilding a replica from its leader: compaction removed tombstones or transaction markers that it had not fetched",
		"topic", t.Name, "partition", h.Key.Number, "log_end", h.Replica.Log().EndOffset())
	r.replicas.remove(h.Key)
	if err := r.discard(h); err != nil {
		r.logger.Error("failed to remove an outdated replica; will retry", "topic", t.Name, "partition", h.Key.Number, "err", err)
	}
	r.topic(img, t)
	r.saveLosses()
	r.indexes.Look()
}
