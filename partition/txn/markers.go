package txn

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	// markerWait is how long a leader waits for its followers before it reports which markers are committed. It is
	// longer than it takes to fence a dead follower.
	markerWait = 2 * time.Second
	// requestWait is how long a producer's request waits for the markers of its last transaction.
	requestWait = 500 * time.Millisecond
	// maxRounds bounds the transactions whose markers are in flight. The others wait for the coordinator's periodic
	// pass.
	maxRounds = 4096
	// markersPerTurn is how many markers a leader appends for one transaction before it yields to another tenant.
	markersPerTurn = 16
	// pausePerMarker and maxPause bound the pause between the rounds of a transaction that makes no progress.
	pausePerMarker, maxPause = 10 * time.Millisecond, 5 * time.Second
)

// ending tracks the markers of a decided transaction. They are sent in rounds, each to the current leaders.
type ending struct {
	begun             uint64
	missing           []raftmeta.TopicPartition // replaced, never changed
	round             chan struct{}             // closed when the round under way is over; nil between rounds
	progressed, tried time.Time                 // when missing last shrank, and when the last round ended
}

// pauses reports whether the next round should wait. Markers can fail for hours, as on a full disk, and each attempt
// costs CPU for every partition.
func (e *ending) pauses(now time.Time) bool {
	pause := min(e.tried.Sub(e.progressed)/4, time.Duration(len(e.missing))*pausePerMarker, maxPause)
	return now.Sub(e.tried).Abs() < pause
}

// retry calls mark, unless the transaction is backing off.
func (c *Coordinator) retry(t *raftmeta.Transaction, now time.Time) {
	c.mu.Lock()
	e := c.endings[KeyOf(t)]
	pauses := e != nil && e.begun == t.Begun && e.pauses(now)
	c.mu.Unlock()
	if !pauses {
		c.mark(t)
	}
}

// mark starts a round of markers for a decided transaction, unless one is running. It returns a channel that is closed
// when the round ends, or nil if no round is running.
func (c *Coordinator) mark(t *raftmeta.Transaction) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.endings[KeyOf(t)]
	if e == nil || e.begun < t.Begun {
		e = &ending{begun: t.Begun, missing: t.Partitions, progressed: c.o.Now()}
		c.endings[KeyOf(t)] = e
	}
	if e.begun != t.Begun || e.round != nil || len(e.missing) == 0 {
		return e.round
	}
	held, ok := c.rounds.Try(t.Tenant, 1)
	if !ok {
		return nil
	}
	e.round = make(chan struct{})
	partitions := e.missing
	c.o.Tasks.Go(func() {
		missing := c.sendMarkers(t, partitions)
		c.mu.Lock()
		defer c.mu.Unlock()
		close(e.round)
		e.missing, e.round = missing, nil
		e.tried = c.o.Now()
		if len(missing) < len(partitions) {
			e.progressed = e.tried
		}
		held.Release()
	})
	return e.round
}

func (c *Coordinator) isMarked(t *raftmeta.Transaction) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.endings[KeyOf(t)]
	return e != nil && e.begun == t.Begun && len(e.missing) == 0
}

// awaitMarkers waits for at most one round, and reports whether all markers of t are written.
func (c *Coordinator) awaitMarkers(ctx context.Context, t *raftmeta.Transaction) bool {
	if round := c.mark(t); round != nil {
		patience := time.NewTimer(requestWait)
		defer patience.Stop()
		select {
		case <-round:
		case <-patience.C:
		case <-ctx.Done():
		}
	}
	return c.isMarked(t) || c.o.Meta.Image().Transaction(t.Tenant, t.ID).IsPast(t.Begun)
}

// forgetEndings drops the endings that the metadata image now reflects.
func (c *Coordinator) forgetEndings() {
	c.mu.Lock()
	defer c.mu.Unlock()
	img := c.o.Meta.Image() // read under the lock, so that the image has the decision of every tracked ending
	maps.DeleteFunc(c.endings, func(key Key, e *ending) bool { return img.Transaction(key.Tenant, key.ID).IsPast(e.begun) })
}

// sendMarkers is one round. It returns the partitions that need another.
func (c *Coordinator) sendMarkers(t *raftmeta.Transaction, partitions []raftmeta.TopicPartition) (missing []raftmeta.TopicPartition) {
	ctx, cancel := context.WithTimeout(c.life, markerWait+time.Second)
	defer cancel()
	img := c.o.Meta.Image()
	order := Order{KeyOf(t), t.Begun, img.Position()}
	var mu sync.Mutex // guards missing
	var sending sync.WaitGroup
	for leader, led := range ByLeader(img, partitions) {
		sending.Go(func() {
			left := c.orderMarkers(ctx, leader, order, led)
			mu.Lock()
			defer mu.Unlock()
			missing = append(missing, left...)
		})
	}
	sending.Wait()
	return missing
}

func (c *Coordinator) orderMarkers(ctx context.Context, leader int32, order Order, partitions []raftmeta.TopicPartition) (missing []raftmeta.TopicPartition) {
	if leader == c.o.NodeID {
		return c.writeMarkers(ctx, order, partitions)
	}
	answer, err := c.call(ctx, leader, cluster.MethodMarkers, appendOrder(nil, order, partitions))
	if err == nil {
		missing, err = readMissing(answer)
	}
	if err != nil {
		c.o.Logger.Debug("markers have to be sent again", "tenant", order.Tenant, "transaction", order.ID, "leader", leader, "err", err)
		return partitions
	}
	return missing
}

// ServeMarkers handles cluster.MethodMarkers.
func (c *Coordinator) ServeMarkers(ctx context.Context, body []byte) ([]byte, error) {
	order, partitions, err := readOrder(body)
	if err != nil {
		return nil, err
	}
	return appendPartitions(nil, c.writeMarkers(ctx, order, partitions)), nil
}

// writeMarkers carries out an order, and returns the partitions whose marker is not known to be committed.
func (c *Coordinator) writeMarkers(ctx context.Context, order Order, partitions []raftmeta.TopicPartition) (missing []raftmeta.TopicPartition) {
	ctx, cancel := context.WithTimeout(ctx, markerWait)
	defer cancel()
	if c.o.Meta.Reach(ctx, order.Known) != nil {
		return partitions
	}
	outcomes := make([]chan error, len(partitions))
	for from := 0; from < len(partitions) && c.appends.Take(ctx, order.Tenant, 1) == nil; from += markersPerTurn {
		for i := from; i < min(from+markersPerTurn, len(partitions)); i++ {
			p := partitions[i]
			if h := c.o.Host.Get(manager.Key{Topic: p.TopicID, Number: p.Partition}); h != nil {
				outcomes[i] = make(chan error, 1)
				order.Mark(c.o.Meta.Image, p, h.Replica, c.o.Now(), func(err error) { outcomes[i] <- err })
			}
		}
		c.appends.Give(1)
	}
	for i, outcome := range outcomes {
		if outcome == nil || await(ctx, outcome) != nil {
			missing = append(missing, partitions[i])
		}
	}
	return missing
}

// await returns the outcome if it has arrived, even after ctx has ended.
func await(ctx context.Context, outcome <-chan error) error {
	if len(outcome) > 0 {
		return <-outcome
	}
	select {
	case err := <-outcome:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
