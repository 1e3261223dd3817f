package txn

import (
	"context"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	// tendEvery is how often unfinished transactions are checked. It determines how late a timeout fires, and how soon
	// markers are retried.
	tendEvery = 100 * time.Millisecond
	// idleTendEvery replaces it while the cluster has no transactional ids.
	idleTendEvery = time.Second
	// expireEvery is how often all IDs are checked for expiry, unless their expiration time is shorter.
	expireEvery = time.Minute
	// choresAtOnce is how many chores fit into one command, however long their IDs are.
	choresAtOnce = 100
	// expiriesAtOnce limits the expiries of one pass, so that they do not delay timeouts.
	expiriesAtOnce = 10 * choresAtOnce
	choreWait      = 5 * time.Second
)

// Run tends the transactions that this node coordinates, until ctx ends.
func (c *Coordinator) Run(ctx context.Context) error {
	tick := time.NewTicker(tendEvery)
	defer tick.Stop()
	var expiries []raftmeta.Chore
	for looked, orphansAt := c.o.Now(), c.o.Now(); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		c.forgetEndings()
		img, now := c.o.Meta.Image(), c.o.Now()
		if now.Sub(orphansAt) >= orphanCheck {
			orphansAt = now
			c.abortOrphans(ctx, img)
		}
		if img.TransactionCount() == 0 {
			tick.Reset(idleTendEvery)
			continue
		}
		tick.Reset(tendEvery)
		chores, unmarked := Duties(img, c.o.NodeID, now, c.isMarked)
		for _, t := range unmarked {
			c.retry(t, now)
		}
		if after := c.o.Config().IDExpiration; len(expiries) == 0 && now.Sub(looked) >= min(expireEvery, after) {
			expiries = expired(img, c.o.NodeID, deadline.ExpiryTime(now, c.o.ClockAhead), after, c.o.Meta.HasManyTransactionalIDs)
			looked = now
		}
		some := min(len(expiries), expiriesAtOnce)
		c.do(ctx, append(chores, expiries[:some]...))
		expiries = expiries[some:]
	}
}

// do proposes chores. The next pass repeats any that fail.
func (c *Coordinator) do(ctx context.Context, chores []raftmeta.Chore) {
	for some := range slices.Chunk(chores, choresAtOnce) {
		aborted, err := c.proposeChores(ctx, some...)
		if err != nil {
			c.o.Logger.Debug("failed to check transactions for timeouts; will retry", "err", err)
			return
		}
		if aborted > 0 {
			one := some[slices.IndexFunc(some, func(chore raftmeta.Chore) bool { return chore.Act == raftmeta.AbortTxn })]
			c.metrics.timedOut.Add(float64(aborted))
			c.o.Logger.Info("aborted transactions that were open for longer than their transaction.timeout.ms", "count", aborted, "tenant", one.Tenant, "first", one.ID)
		}
	}
}

func (c *Coordinator) proposeChores(ctx context.Context, chores ...raftmeta.Chore) (aborted int, _ error) {
	ctx, cancel := context.WithTimeout(ctx, choreWait)
	defer cancel()
	result, err := c.o.Meta.Propose(ctx, &raftmeta.TendTxns{Now: c.o.Now().UnixMilli(), Chores: chores})
	c.metrics.aborted.Add(float64(result.Aborted))
	return result.Aborted, unlessRefused(err)
}
