package status

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/partition/txn"
	"github.com/chronik-stream/chronik/raftmeta"
)

// MethodHolds asks another node for the transactions that are open in the partitions that it leads. The answer is their list in JSON.
const MethodHolds = cluster.MethodHolds

// maxHolds limits a response, so that it fits into one peer message.
const maxHolds = 10_000

// PeerHolds answers MethodHolds, with the oldest if there are too many.
func (s *Node) PeerHolds(context.Context, []byte) ([]byte, error) {
	holds := s.txns.Holds()
	slices.SortFunc(holds, func(a, b txn.Hold) int { return cmp.Compare(b.Age, a.Age) })
	return json.Marshal(holds[:min(len(holds), maxHolds)])
}

// holdKey names a transaction in a partition.
type holdKey struct {
	producer  int64
	partition raftmeta.TopicPartition
}

// allHolds returns the open transactions of all nodes that respond.
func (s *Node) allHolds() map[holdKey]txn.Hold {
	ctx, cancel := context.WithTimeout(context.Background(), incompleteWait)
	defer cancel()
	list := s.txns.Holds()
	fanout.Collect(ctx, s.peers(MethodHolds), func(_ int32, theirs []txn.Hold) { list = append(list, theirs...) })
	holds := map[holdKey]txn.Hold{}
	for _, h := range list {
		holds[holdKey{h.Producer.ID, h.Partition}] = h
	}
	return holds
}

// Transactions lists the transactions that block consumers. Hanging and mirrored ones come first, once for each
// partition. Each kind is sorted oldest first.
func (s *Node) Transactions() []apitypes.Transaction {
	holds, img := s.allHolds(), s.meta.Image()
	var hanging, open []apitypes.Transaction
	for _, h := range holds {
		if topic, ok := img.TopicByID(h.Partition.TopicID); ok && topic.Tenant == s.tenant && (h.Hanging || h.Mirrored) {
			state := apitypes.Hanging
			if h.Mirrored {
				state = "Mirrored"
			}
			hanging = append(hanging, apitypes.Transaction{
				State: state, ProducerID: h.Producer.ID, ProducerEpoch: h.Producer.Epoch, Coordinator: raftmeta.NoLeader, OpenMS: h.Age.Milliseconds(), Groups: []string{},
				Partitions: []apitypes.TransactionPartition{{Topic: topic.Name, Partition: h.Partition.Partition, FirstOffset: h.From, HeldRecords: h.Records}},
			})
		}
	}
	for t := range img.UnfinishedTransactions() {
		t = s.txns.Current(t)
		if t.Tenant == s.tenant && t.Unfinished() {
			open = append(open, transaction(img, t, holds, s.now()))
		}
	}
	older := func(a, b apitypes.Transaction) int { return cmp.Compare(b.OpenMS, a.OpenMS) }
	slices.SortFunc(hanging, older)
	slices.SortFunc(open, older)
	return append(hanging, open...)
}

// Transaction describes a transactional id in any state.
func (s *Node) Transaction(id string) (apitypes.Transaction, bool) {
	img := s.meta.Image()
	t := img.Transaction(s.tenant, id)
	if t == nil {
		return apitypes.Transaction{}, false
	}
	return transaction(img, s.txns.Current(t), s.allHolds(), s.now()), true
}

func transaction(img *raftmeta.Image, t *raftmeta.Transaction, holds map[holdKey]txn.Hold, now time.Time) apitypes.Transaction {
	out := apitypes.Transaction{
		ID: t.ID, State: t.State.String(), ProducerID: t.Producer.ID, ProducerEpoch: t.Producer.Epoch, Coordinator: txn.KeyOf(t).Shard(img).Owner,
		TimeoutMS: t.Timeout, Partitions: []apitypes.TransactionPartition{}, Groups: append([]string{}, t.Groups...),
	}
	if t.Unfinished() {
		out.OpenMS = max(now.UnixMilli()-t.BegunAt, 0)
	}
	for _, p := range t.Partitions {
		topic, ok := img.TopicByID(p.TopicID)
		if !ok {
			continue
		}
		line := apitypes.TransactionPartition{Topic: topic.Name, Partition: p.Partition, FirstOffset: -1}
		if h, ok := holds[holdKey{t.Marker.ID, p}]; ok {
			line.FirstOffset, line.HeldRecords = h.From, h.Records
		}
		out.Partitions = append(out.Partitions, line)
	}
	return out
}
