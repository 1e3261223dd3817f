package shard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// Options configures a Server.
type Options struct {
	Keeper      *indexer.Keeper
	Quota       indexer.Quota // is charged for the passes over versions that searches need
	Budget      *budget.Node  // for memory and threads; nil means no limit, and all cores
	Settings    func() Settings
	Stale       func() bool // whether this node's metadata may be outdated
	OnQueueFull func()      // is called for each search that the queue rejects
	Now         func() time.Time
	Logger      *slog.Logger
	Registerer  prometheus.Registerer
}

// Settings bounds the resources of the searches on this node's partitions.
type Settings struct {
	Request dsl.Limits
	Chunk   exec.Limits
	Queue   int // search.max.queue: searches that may wait for a core; more are rejected
}

// Server handles the requests of coordinators for this node's partitions. It is safe for concurrent use.
type Server struct {
	o               Options
	memory          *budget.Pool
	limiter         *limiter
	progress        progress
	visited, pruned prometheus.Counter
}

// New returns a Server. The caller must call Run.
func New(o Options) *Server {
	counter := func(name, help string) prometheus.Counter {
		return promauto.With(o.Registerer).NewCounter(prometheus.CounterOpts{Name: "chronik_search_" + name, Help: help})
	}
	s := &Server{
		o:       o,
		visited: counter("chunks_visited", "Index chunks that searches looked at on this node."),
		pruned:  counter("chunks_pruned", "Index chunks that searches left out, as their offsets and times showed that nothing there could match."),
	}
	cores := runtime.NumCPU()
	if o.Budget != nil {
		s.memory, cores = o.Budget.Memory, o.Budget.Process.CPUs
	}
	s.limiter = newLimiter(cores)
	return s
}

// Run stops the threads of s when ctx ends.
func (s *Server) Run(ctx context.Context) {
	<-ctx.Done()
	s.limiter.crew.Close()
}

// Handle executes a request, from this node's coordinator or from another node's.
func (s *Server) Handle(ctx context.Context, request message.Message) (message.Message, error) {
	switch q := request.(type) {
	case *message.SearchRequest:
		return s.search(ctx, q)
	case *message.BilledSearchRequest:
		found, err := s.search(ctx, &q.SearchRequest)
		if err != nil {
			return nil, err
		}
		return &message.BilledSearchResponse{SearchResponse: *found}, nil
	case *message.ProgressRequest:
		return &message.ProgressResponse{Steps: s.progress.of(q.Now)}, nil
	case *message.FetchRequest:
		return s.fetch(ctx, q)
	case *message.WaitRequest:
		return s.wait(ctx, q), nil
	case *message.StatusRequest:
		return s.report(q.Topic), nil
	case *message.HiddenRequest:
		return &message.HiddenResponse{Some: slices.ContainsFunc(q.Partitions, s.o.Keeper.HidesPlainRecords)}, nil
	case *message.RebuildRequest:
		return &message.Empty{}, s.rebuild(ctx, q)
	case *message.OfferRequest:
		return s.offerChunk(ctx, q)
	case *message.CopyRequest:
		return s.readPiece(ctx, q)
	}
	return nil, message.ErrInvalid
}

// wait returns when the indexes have reached the requested offsets, or the time is up.
func (s *Server) wait(ctx context.Context, w *message.WaitRequest) *message.WaitResponse {
	ctx, cancel := context.WithTimeout(ctx, min(w.Left, message.MaxWait))
	defer cancel()
	for _, p := range w.Offsets {
		if shard := s.o.Keeper.Shard(p.ID); shard != nil {
			_ = shard.Wait(ctx, p.Offset) // the search reports how far the index is
		}
	}
	return &message.WaitResponse{All: ctx.Err() == nil}
}

func (s *Server) rebuild(ctx context.Context, q *message.RebuildRequest) error {
	var errs []error
	for _, shard := range s.o.Keeper.Shards() {
		if id := shard.Partition().ID; id.Topic == q.Topic {
			if err := shard.Rebuild(ctx); err != nil {
				errs = append(errs, fmt.Errorf("partition %d: %w", id.Partition, err))
			}
		}
	}
	return errors.Join(errs...)
}

func (s *Server) offerChunk(ctx context.Context, q *message.OfferRequest) (*message.OfferResponse, error) {
	shard := s.o.Keeper.Shard(q.ID)
	if shard == nil {
		return &message.OfferResponse{}, nil
	}
	data, err := shard.Offer(ctx, q.Offset)
	return &message.OfferResponse{Chunk: data}, err
}

func (s *Server) readPiece(ctx context.Context, q *message.CopyRequest) (*message.CopyResponse, error) {
	shard := s.o.Keeper.Shard(q.ID)
	if shard == nil {
		return &message.CopyResponse{}, nil
	}
	data, err := shard.Read(ctx, q.Piece)
	return &message.CopyResponse{Data: data}, err
}
