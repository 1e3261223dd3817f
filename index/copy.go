package index

import (
	"context"
	"slices"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/indexer"
)

// copySources lists the replicas from which this node may copy the index of a partition. The leader comes last, because
// it is busy with producers.
func (s *Searcher) copySources(p indexer.Partition) (sources []indexer.Peer) {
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
	o, err := ask[offered](ctx, r.s, r.node, &offering{r.id, offset})
	if err != nil {
		return nil, err
	}
	return o.Chunk, nil
}

// Read implements indexer.Peer.
func (r remoteShard) Read(ctx context.Context, p chunk.Piece) ([]byte, error) {
	c, err := ask[copied](ctx, r.s, r.node, &copying{r.id, p})
	if err != nil {
		return nil, err
	}
	return c.Data, nil
}

func (s *Searcher) offerHere(ctx context.Context, q *offering) (*offered, error) {
	shard := s.o.Keeper.Shard(q.ID)
	if shard == nil {
		return &offered{}, nil
	}
	data, err := shard.Offer(ctx, q.Offset)
	return &offered{data}, err
}

func (s *Searcher) copyHere(ctx context.Context, q *copying) (*copied, error) {
	shard := s.o.Keeper.Shard(q.ID)
	if shard == nil {
		return &copied{}, nil
	}
	data, err := shard.Read(ctx, q.Piece)
	return &copied{data}, err
}
