package manager

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
)

// storeState is what the metadata says about a partition and the object store.
type storeState struct {
	head             *raftmeta.Tier
	loss             string // see state.EncodedLoss
	doubt, restoring bool
}

func storeStateOf(img *raftmeta.Image, key Key) storeState {
	s := storeState{head: img.Tier(key.Topic, key.Number), restoring: state.IsRestoring(img, key.Topic)}
	if s.head != nil {
		s.loss, s.doubt = state.EncodedLoss(img, key.Topic, key.Number), state.InDoubt(img)
	}
	return s
}

// logConfig gives the log of a tiered partition the local retention. Its leader applies retention.* to the whole
// partition. Nothing is removed from a log that is being restored.
func (s storeState) logConfig(c *config.TopicConfig, broker *config.BrokerConfig) log.Config {
	cfg := logConfig(c, broker)
	if c.Tier.Enabled || s.head.HasRecords() {
		cfg.Tiered, cfg.Delete, cfg.Compact = true, true, false
		cfg.Retention, cfg.RetentionBytes = config.NoLimit, -1
	}
	if c.Tier.Enabled {
		cfg.Retention, cfg.RetentionBytes = c.Tier.LocalRetention, c.Tier.LocalRetentionBytes
	}
	if s.restoring {
		cfg.Delete, cfg.Compact = false, false
	}
	return cfg
}

// mayJoin keeps a reassignment from bringing a broker into the ISR of a tiered partition before it has proved that it
// sees the same object store. Replicas that were there before do not wait for the store.
func (k *isrKeeper) mayJoin(img *raftmeta.Image, h *Partition, broker *raftmeta.Broker) bool {
	t, ok := img.TopicByID(h.Key.Topic)
	if !ok || k.sharesStore == nil {
		return true
	}
	if p := &t.Partitions[h.Key.Number]; !slices.Contains(p.Adding, broker.ID) || slices.Contains(p.ISR, broker.ID) {
		return true
	}
	return !h.Config().Tier.Enabled && !img.Tier(t.ID, h.Key.Number).HasRecords() || k.sharesStore(broker)
}

// setTier gives a replica the range of its partition that is in the object store.
func (r *reconciler) setTier(h *Partition, head *raftmeta.Tier) {
	switch {
	case head != nil:
		h.Replica.SetTier(&partition.Tier{Start: head.Start, End: head.End, Epochs: head.Epochs})
	case h.Config().Tier.Enabled:
		h.Replica.SetTier(&partition.Tier{})
	default:
		h.Replica.SetTier(nil)
	}
	r.replicas.markTiered(h, h.Config().Tier.Enabled || head.HasRecords())
}

func (s *replicaSet) markTiered(h *Partition, tiered bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if tiered {
		s.tiered[h.Key] = h
	} else {
		delete(s.tiered, h.Key)
	}
}

// Tiered returns the replicas that use tiered storage, in no order.
func (h *Host) Tiered() []*Partition {
	h.replicas.mu.RLock()
	defer h.replicas.mu.RUnlock()
	return slices.Collect(maps.Values(h.replicas.tiered))
}

// DeleteBefore raises the log start offset of a partition that this node leads in an epoch, in tiered storage too.
func (h *Host) DeleteBefore(ctx context.Context, p *Partition, offset int64, leaderEpoch int32) error {
	if head := h.meta.Image().Tier(p.Key.Topic, p.Key.Number); head != nil && head.Start >= offset {
		h.CatchUp() // the command below has no rate limit, so avoid proposing it with stale metadata
	} else if p.Config().Tier.Enabled || head.HasRecords() {
		_, err := h.meta.Propose(ctx, &raftmeta.AlterTier{
			TopicID: p.Key.Topic, Partition: p.Key.Number, Step: raftmeta.TierRaiseStart, LeaderEpoch: leaderEpoch, Start: offset,
		})
		if errors.Is(err, raftmeta.ErrFencedLeaderEpoch) {
			err = partition.ErrNotLeader
		}
		if err != nil {
			return err
		}
		h.CatchUp()
	}
	return p.Replica.Log().DeleteBefore(offset)
}

// StoredBytes is the size of the partition's records and of their index files, in the log and in the store. Records that
// are in both count once.
func (h *Partition) StoredBytes(head *raftmeta.Tier) int64 {
	l := h.Replica.Log()
	if !head.HasRecords() {
		return l.Size() + l.IndexSize()
	}
	bytes := head.Log.Bytes + head.Index.Bytes + l.IndexSize()
	segments, err := l.SegmentsFrom(head.End)
	if err != nil {
		return bytes + l.Size()
	}
	for _, s := range segments {
		bytes += s.Bytes
	}
	return bytes
}

// producersTag is the tagged field in which a partition of a Fetch response on the peer port carries
// partition.Answer.Producers.
const producersTag = purgeTag + 1

// AppendProducersTag appends that field, with its number and length.
func AppendProducersTag(dst, snapshot []byte) []byte {
	return append(binary.AppendUvarint(binary.AppendUvarint(dst, producersTag), uint64(len(snapshot))), snapshot...)
}

func readProducersTag(tags *kmsg.Tags) (snapshot []byte) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == producersTag {
			snapshot = value
		}
	})
	return snapshot
}
