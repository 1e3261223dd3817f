package shard

import (
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// Status returns the progress of a partition's index, if this node has one.
func (s *Server) Status(id indexer.ID) (_ indexer.Status, known bool) {
	shard := s.o.Keeper.Shard(id)
	if shard == nil {
		return indexer.Status{}, false
	}
	return shard.Status(), true
}

// Learned returns the fields that a partition's index has learned from its records, sorted by path.
func (s *Server) Learned(id indexer.ID) []mapping.Field {
	if shard := s.o.Keeper.Shard(id); shard != nil {
		return learnedBy(shard)
	}
	return nil
}

// Commit returns what this node's replica of a partition knows to be committed, if there is a replica.
func (s *Server) Commit(id indexer.ID) (_ indexer.Commit, known bool) {
	c, known := s.o.Keeper.Commit(id)
	return s.ifStillLeader(c), known
}

// report returns the same for the partitions of a topic, or of all topics if that is zero.
func (s *Server) report(topic uuid.ID) *message.StatusResponse {
	wanted := func(id indexer.ID) bool { return topic == uuid.ID{} || id.Topic == topic }
	r := &message.StatusResponse{Commits: s.o.Keeper.Commits(wanted)}
	for i, c := range r.Commits {
		r.Commits[i] = s.ifStillLeader(c)
	}
	learned := map[uuid.ID][]mapping.Field{}
	for _, shard := range s.o.Keeper.Shards() {
		id := shard.Partition().ID
		if !wanted(id) {
			continue
		}
		r.Shards = append(r.Shards, message.ShardReport{ID: id, Status: shard.Status()})
		if fields := learnedBy(shard); len(fields) > 0 {
			learned[id.Topic] = message.UnionFields(learned[id.Topic], fields)
		}
	}
	for topic, fields := range learned {
		r.Learned = append(r.Learned, message.LearnedFields{Topic: topic, Fields: fields})
	}
	return r
}

// ifStillLeader withdraws the confirmation of a local commit while the metadata is stale. A replica that this node does not count
// as in sync, and so does not ask, may have taken over.
func (s *Server) ifStillLeader(c indexer.Commit) indexer.Commit {
	c.Confirmed = c.Confirmed && !s.o.Stale()
	return c
}

// learnedBy returns the fields that a shard has learned from records.
func learnedBy(shard *indexer.Shard) []mapping.Field {
	if c := shard.Partition().Config; !c.Dynamic && !c.Headers {
		return nil // avoids visiting all chunks
	}
	return shard.Mapping().Learned()
}
