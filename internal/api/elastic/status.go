package elastic

import (
	"context"
	"net/http"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/service/alias"
)

// topicStatus is the response of _chronik/status, with the progress of every replica's index.
type topicStatus struct {
	Topic  string `json:"topic"`
	ID     string `json:"id"`
	Health string `json:"health"`
	Docs   int64  `json:"docs"`  // counted once for each partition
	Bytes  int64  `json:"bytes"` // of one replica's indexes
	// Offsets counts those that the indexes cover, and Rebuilding those among them that are to be indexed again.
	Offsets    int64         `json:"offsets"`
	Rebuilding int64         `json:"rebuilding"`
	Shards     []shardStatus `json:"shards"`
}

type shardStatus struct {
	Partition     int32        `json:"partition"`
	Node          int32        `json:"node"`
	Active        bool         `json:"active"` // it is still indexing
	From          int64        `json:"from"`   // where the index begins
	IndexedTo     int64        `json:"indexed_to"`
	HighWatermark int64        `json:"high_watermark"`
	Lag           int64        `json:"lag"`
	LagMS         int64        `json:"lag_ms"`  // the age of the oldest record that is not indexed
	Missing       []offsetSpan `json:"missing"` // being built again, newest first
	Chunks        int          `json:"chunks"`
	Docs          int64        `json:"docs"`
	IndexBytes    int64        `json:"index_bytes"`
	InputBytes    int64        `json:"input_bytes"`
}

type offsetSpan struct {
	From int64 `json:"from"`
	End  int64 `json:"end"`
}

func (h *handler) status(ctx context.Context, q *request) (reply, error) {
	topics, err := h.topics(ctx, q)
	if err != nil {
		return reply{}, err
	}
	if len(topics) != 1 || alias.IsPattern(q.topics[0]) || q.topics[0][0] == '-' {
		return reply{}, dsl.Errorf(dsl.IllegalArgument, "[%s] is not the name of one topic", q.topics[0])
	}
	t := topics[0]
	state, _ := stateOf(t)
	out := topicStatus{Topic: t.Topic.Name, ID: t.Topic.ID.String(), Health: state, Docs: t.Docs, Bytes: t.Bytes, Shards: []shardStatus{}}
	out.Offsets, out.Rebuilding = rebuildProgress(t.Shards)
	for _, s := range t.Shards {
		line := shardStatus{
			Partition: s.Partition, Node: s.Node, Active: s.Active, From: s.From, IndexedTo: s.IndexedTo, HighWatermark: s.HighWatermark,
			Lag: max(0, s.HighWatermark-s.IndexedTo), LagMS: s.Status.Lag.Milliseconds(), Missing: []offsetSpan{},
			Chunks: s.Chunks, Docs: s.Docs, IndexBytes: s.IndexBytes, InputBytes: s.InputBytes,
		}
		for _, gap := range s.Missing {
			if s.Active || gap.From < s.IndexedTo { // a leader that has left the rest to its followers only lags
				line.Missing = append(line.Missing, offsetSpan(gap))
			}
		}
		out.Shards = append(out.Shards, line)
	}
	return reply{status: http.StatusOK, body: marshal(out)}, nil
}

// rebuildProgress goes by the slowest replica of each partition that is indexing, because a search may ask any of them.
func rebuildProgress(shards []index.ShardStatus) (offsets, rebuilding int64) {
	all, left := map[int32]int64{}, map[int32]int64{}
	for _, s := range shards {
		todo := s.Outdated
		for _, gap := range s.Missing {
			todo += max(0, min(gap.End, s.IndexedTo)-gap.From) // the rest is lag
		}
		if s.Active {
			all[s.Partition] = max(all[s.Partition], s.IndexedTo-s.From)
			left[s.Partition] = max(left[s.Partition], todo)
		}
	}
	for partition := range all {
		offsets += all[partition]
		rebuilding += min(left[partition], all[partition])
	}
	return offsets, rebuilding
}

// rebuild returns when the nodes have started. _chronik/status shows their progress.
func (h *handler) rebuild(ctx context.Context, q *request) (reply, error) {
	if _, err := q.options(); err != nil {
		return reply{}, err
	}
	if err := h.resolveTopic(ctx, q); err != nil {
		return reply{}, err
	}
	if err := h.Searcher.Rebuild(ctx, q.who, q.topics[0]); err != nil {
		return reply{}, err
	}
	return reply{status: http.StatusOK, body: marshal(map[string]bool{"acknowledged": true})}, nil
}
