package hosting

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/deadline"
	"github.com/chronik-stream/chronik/internal/limits/fair"
	"github.com/chronik-stream/chronik/internal/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// creationPatience is how long the creation of a replica is paced. It is below the default replica.lag.time.max.ms,
// because a follower that does not exist yet lags.
const creationPatience = 8 * time.Second

// maxCreations bounds the queue. The limits of the metadata do not, because the replicas of a deleted topic stay in it
// until their turn. Further replicas are created at once, which makes their tenant wait.
const maxCreations = 20_000

// creations queues the new replicas of tenants that share the node with an active one. Creating a log takes several
// syncs. Thousands in one reconciliation would saturate the disk, and delay other tenants' leader changes until the end.
type creations struct {
	added chan struct{} // holds one token

	mu     sync.Mutex // guards the fields below
	queue  fair.Queue[creation]
	topics map[uuid.ID]*pendingTopic
}

type creation struct {
	key    Key
	tenant string
	since  time.Time
}

// pendingTopic has the partitions of a topic that are queued or being created.
type pendingTopic struct {
	numbers map[int32]bool
	done    chan struct{} // closed when none is left
}

func newCreations() *creations {
	return &creations{added: make(chan struct{}, 1), topics: map[uuid.ID]*pendingTopic{}}
}

// add queues a replica at most once. It reports false if the queue is full.
func (c *creations) add(one creation) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.topics[one.key.Topic]
	if t != nil && t.numbers[one.key.Number] {
		return true
	}
	if c.queue.Len() >= maxCreations {
		return false
	}
	if t == nil {
		t = &pendingTopic{numbers: map[int32]bool{}, done: make(chan struct{})}
		c.topics[one.key.Topic] = t
	}
	t.numbers[one.key.Number] = true
	c.queue.Push(one.tenant, 1, one)
	select {
	case c.added <- struct{}{}:
	default:
	}
	return true
}

// take returns the next step, which hurries more the longer the next replica has waited: first one replica and a pause,
// then one without a pause, and after creationPatience as many as are opened together.
func (c *creations) take(now time.Time) (step []creation, pause bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.queue.Len() == 0 {
		return nil, false
	}
	if waited := now.Sub(c.queue.First().since); waited < creationPatience {
		return []creation{c.queue.Pop()}, waited < creationPatience/2
	}
	for c.queue.Len() > 0 && len(step) < parallelOpens {
		step = append(step, c.queue.Pop())
	}
	return step, false
}

// finish ends a step, and reports whether that completed a topic.
func (c *creations) finish(step []creation) (completed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, one := range step {
		t := c.topics[one.key.Topic]
		if delete(t.numbers, one.key.Number); len(t.numbers) == 0 {
			close(t.done)
			delete(c.topics, one.key.Topic)
			completed = true
		}
	}
	return completed
}

func (c *creations) await(ctx context.Context, topic uuid.ID) {
	c.mu.Lock()
	t := c.topics[topic]
	c.mu.Unlock()
	if t != nil {
		select {
		case <-t.done:
		case <-ctx.Done():
		}
	}
}

// queueIfNew queues a replica unless it was opened or tried before, and reports whether it did.
func (r *reconciler) queueIfNew(t *raftmeta.Topic, key Key) bool {
	if h, err := r.replicas.find(key); h != nil || err != nil {
		return false
	}
	return r.creations.add(creation{key, t.Tenant, r.now()})
}

// runCreations works off the queue until ctx ends. A pause lasts as long as the step before it.
func (r *reconciler) runCreations(ctx context.Context) error {
	for ctx.Err() == nil {
		step, pause := r.creations.take(r.now())
		if len(step) == 0 {
			select {
			case <-r.creations.added:
			case <-ctx.Done():
			}
		} else if took := r.create(step); pause && took > 0 {
			_ = deadline.Sleep(ctx, took) // fails only when ctx ends
		}
	}
	return nil
}

// create opens those replicas of a step that the metadata still assigns here, and returns how long that took.
func (r *reconciler) create(step []creation) (took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	img, began := r.meta.Image(), r.now()
	var work sync.WaitGroup
	opened := false
	for _, one := range step {
		key := one.key
		t, ok := img.TopicByID(key.Topic)
		if !ok || !slices.Contains(t.Partitions[key.Number].Replicas, r.id) || r.replicas.get(t.ID, key.Number) != nil {
			continue
		}
		opened = true
		work.Go(func() { r.serve(img, t, key, r.settings.Topic(t)) })
	}
	if work.Wait(); opened {
		took = r.now().Sub(began)
		r.saveLosses()
	}
	if r.creations.finish(step) {
		r.indexes.Look()
	}
	return took
}
