package mirror

import (
	"context"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

// damageOf describes the copied records that a leader knows it cannot read, or returns "". Those at the end of the log do
// not count, because they are copied again. lasting means that no replica can repair the damage.
func (n *Node) damageOf(t *raftmeta.Topic, s stored, h *manager.Partition, lost []manager.Loss) (damage string, lasting bool) {
	for _, l := range lost {
		if l.Hole && l.TopicID == t.ID.String() && l.Partition == h.Key.Number {
			return l.Missing, true
		}
	}
	switch {
	case h.Replica.Log().HasCorruptRecords():
		return "a segment is corrupt", len(t.Partitions[h.Key.Number].Replicas) == 1
	case s.damaged[h.Key.Number]:
		return "records were found missing or corrupt earlier", true
	case state.EncodedLoss(n.o.Meta.Image(), t.ID, h.Key.Number) != "":
		return "objects are missing from tiered storage", false
	}
	return "", false
}

// noteDamage stores lasting damage in the topics' configs. A node forgets it in a restart, and a new replica or a restored
// cluster never learns of it.
func (n *Node) noteDamage(ctx context.Context, topics []*raftmeta.Topic) {
	for _, t := range topics {
		led, _ := n.describeLed(t)
		for _, p := range led.Partitions {
			if !p.lastingDamage || storedIn(t).damaged[p.Partition] {
				continue
			}
			if err := n.apply(ctx, t, markDamaged(p.Partition)); err != nil {
				n.o.Logger.Debug("failed to note that a mirror topic is damaged; will retry", "topic", t.Name, "err", err)
				return
			}
		}
	}
}
