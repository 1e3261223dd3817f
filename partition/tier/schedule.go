package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-stream/chronik/internal/base/fair"
	"github.com/chronik-stream/chronik/internal/base/lowprio"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
)

const (
	parallelUploads = 4
	longestBackoff  = 10 * time.Second
	// stalledAfter is how long the duties of a partition may fail before the cluster's status reports it.
	stalledAfter = 30 * time.Second
)

// scheduler runs the duties of the partitions that this node leads, one duty per turn, fairly between tenants. One
// goroutine owns it. A running job belongs to its worker.
type scheduler struct {
	node    *Node
	jobs    map[*partition.Replica]*job
	queue   fair.Queue[*job] // has each job at most once
	running int
	done    chan *job
}

type job struct {
	replica Replica
	latest  Replica // with the config of the last survey
	busy    bool    // queued or running
	done    done
	err     error // of the last duty

	waiting      int64     // bytes that are due for an upload
	stalledSince time.Time // when a duty became due or the last one succeeded; zero while there is none
	failure      string    // of the last duty, if it failed
	retryAt      time.Time
	backoff      time.Duration
}

func newScheduler(n *Node) *scheduler {
	return &scheduler{node: n, done: make(chan *job, parallelUploads)}
}

func (s *scheduler) run(ctx context.Context) {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			for ; s.running > 0; s.running-- {
				<-s.done
			}
			return
		case <-ticker.C:
			s.survey()
		case j := <-s.done:
			s.running--
			s.finish(ctx, j)
		}
		for ; s.running < parallelUploads && s.queue.Len() > 0; s.running++ {
			go s.work(ctx, s.queue.Pop())
		}
	}
}

// survey applies local retention, queues the partitions that have a duty, and sets the gauges.
func (s *scheduler) survey() {
	n, replicas := s.node, s.node.o.Replicas()
	n.files.expire()
	n.unread.expire()
	if len(replicas) == 0 && len(s.jobs) == 0 {
		return
	}
	n.files.reserve(0) // its limit may have shrunk
	jobs := map[*partition.Replica]*job{}
	var waiting, stored int64
	var stalled time.Duration
	problem := ""
	for _, r := range replicas {
		if err := r.Log().ApplyRetention(); err != nil && !errors.Is(err, log.ErrClosed) {
			n.report("retention", "failed to delete uploaded segments; will retry", r.Log().Ident().String(), err)
		}
		j, l := s.jobs[r.Replica], n.leading(r)
		if l == nil {
			continue
		}
		if j == nil {
			j = &job{done: done{trimmed: -1}}
		}
		jobs[r.Replica], j.latest = j, r
		if j.busy {
			_, j.waiting = l.due(new(done))
		} else {
			j.replica = r
			s.consider(j, l)
		}
		waiting, stored = waiting+j.waiting, stored+l.head.Log.Bytes+l.head.Index.Bytes
		if !j.stalledSince.IsZero() {
			stalled = max(stalled, time.Since(j.stalledSince))
			if time.Since(j.stalledSince) > stalledAfter && (j.failure != "" || time.Since(j.stalledSince) > 20*stalledAfter) {
				problem = fmt.Sprintf("tiered storage of %s is stalled on broker %d: %s", l.id, n.o.NodeID, cmp.Or(j.failure, "uploads are too slow"))
			}
		}
	}
	s.jobs = jobs
	n.stall.Store(&problem)
	n.metrics.waiting.Set(float64(waiting))
	n.metrics.stored.Set(float64(stored))
	n.metrics.stalled.Set(stalled.Seconds())
}

func (s *scheduler) consider(j *job, l *leader) {
	var next duty
	next, j.waiting = l.due(&j.done)
	if next == nil {
		j.stalledSince, j.failure = time.Time{}, ""
		return
	}
	if j.stalledSince.IsZero() {
		j.stalledSince = time.Now()
	}
	j.busy = !time.Now().Before(j.retryAt)
	if j.busy {
		s.queue.Push(l.id.Tenant, max(min(j.waiting, s.node.sizes.object), pieceBytes), j)
	}
}

// work decides again what is due, because the job may have waited.
func (s *scheduler) work(ctx context.Context, j *job) {
	defer func() { s.done <- j }()
	lowprio.Enter()
	j.err = partition.ErrNotLeader
	if l := s.node.leading(j.replica); l != nil {
		if next, _ := l.due(&j.done); next != nil {
			j.err = next(ctx)
		}
	}
}

func (s *scheduler) finish(ctx context.Context, j *job) {
	j.busy, j.replica = false, j.latest
	switch l := s.node.leading(j.replica); {
	case l == nil || ctx.Err() != nil || errors.Is(j.err, partition.ErrNotLeader) || lostRace(j.err):
	case j.err == nil:
		j.stalledSince, j.backoff, j.failure = time.Time{}, 0, ""
		s.consider(j, l)
	default:
		j.backoff = min(max(2*j.backoff, tick/2), longestBackoff)
		j.retryAt, j.failure = time.Now().Add(j.backoff), fmt.Sprintf("%.500s", j.err)
		s.node.report("upload", "failed to upload to tiered storage; the records stay on the local disk",
			l.id.String(), j.err)
	}
}

// Stall describes a partition that this node leads and cannot upload. It is empty if there is none.
func (n *Node) Stall() string {
	if problem := n.stall.Load(); problem != nil {
		return *problem
	}
	return ""
}
