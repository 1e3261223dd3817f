package index

import (
	"context"
	"slices"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/message"
)

// CopySources lists the replicas from which this node may copy the index of a partition. The leader comes last, because
// it is busy with producers.
func (s *Searcher) CopySources(p indexer.Partition) (sources []indexer.Peer) {
	topics := s.o.Cluster.Topics(p.Tenant)
	i := slices.IndexFunc(topics, func(t *Topic) bool { return t.ID == p.ID.Topic })
	if i < 0 || int(p.ID.Partition) >= len(topics[i].Partitions) {
		return nil
	}
	r := topics[i].Partitions[p.ID.Partition]
	for _, node := range r.ISR {
		if node != r.Leader && node != s.o.Cluster.NodeID() {
			sources = append(sources, remoteShard{s, node, p.ID})
		}
	}
	if r.Leader != noNode && r.Leader != s.o.Cluster.NodeID() {
		sources = append(sources, remoteShard{s, r.Leader, p.ID})
	}
	return sources
}

// remoteShard is the index of a partition on another node.
type remoteShard struct {
	s    *Searcher
	node int32
	id   indexer.ID
}

// Offer implements indexer.Peer.
func (r remoteShard) Offer(ctx context.Context, offset int64) ([]byte, error) {
	o, err := send[message.OfferResponse](ctx, r.s, r.node, &message.OfferRequest{ID: r.id, Offset: offset})
	if err != nil {
		return nil, err
	}
	return o.Chunk, nil
}

// Read implements indexer.Peer.
func (r remoteShard) Read(ctx context.Context, p chunk.Piece) ([]byte, error) {
	c, err := send[message.CopyResponse](ctx, r.s, r.node, &message.CopyRequest{ID: r.id, Piece: p})
	if err != nil {
		return nil, err
	}
	return c.Data, nil
}
