package groups

import (
	"context"
	"errors"

	"github.com/chronik-stream/chronik/raftmeta"
)

// errReadAgain is returned to waiting members when the outcome of a write is unknown, so that the group has to be read
// from the Store again.
var errReadAgain = errors.New("the state of the group is to be read again")

// persist performs one operation on the Store and passes the outcome to its group.
func (c *Coordinator) persist(ctx context.Context, j job) {
	e := j.entry
	if e.tenure.over() {
		return // its shard was lost
	}
	ctx, cancel := context.WithTimeout(ctx, c.opts.SaveTimeout)
	defer cancel()
	defer context.AfterFunc(e.tenure.ctx, cancel)()
	err := c.write(ctx, e, j.op)
	if e.tenure.over() {
		return
	}
	if err != nil {
		c.metrics.saveFailures.Inc()
	}
	// The Store logs its limits, at a limited rate.
	if err != nil && !errors.Is(err, raftmeta.ErrLimitExceeded) && !errors.Is(err, raftmeta.ErrDiskFull) {
		c.opts.Logger.Warn("cannot save group", "tenant", e.key.tenant, "group", e.key.id, "err", err)
	}
	switch {
	case deposed(err):
		c.fence(e.shard, e.tenure)
	case j.op.outcomeUnknown(err):
		c.drop(e, errReadAgain)
		if j.op.kind == opAlter && !errors.Is(err, raftmeta.ErrUnknownTenant) {
			c.find(e.key, false) // reload it, so that sessions expire even without requests
		}
	default:
		c.endOperation(e, err)
	}
}

// deposed reports whether a Store error means that the tenure is over: the shard has another owner, or the broker has a
// newer incarnation.
func deposed(err error) bool {
	return errors.Is(err, raftmeta.ErrStaleCoordinator) || errors.Is(err, raftmeta.ErrSuperseded)
}

func (c *Coordinator) write(ctx context.Context, e *entry, op *operation) error {
	key, epoch := e.key, e.tenure.epoch
	switch op.kind {
	case opAlter:
		change := *op.change
		change.CoordEpoch = epoch
		c.metrics.consumerWrites.Inc()
		return c.opts.Store.AlterGroup(ctx, change)
	case opSave, opDowngrade:
		return c.opts.Store.SaveGroup(ctx, raftmeta.PutGroup{CoordEpoch: epoch, Group: *op.group})
	case opDeleteGroup:
		err := c.opts.Store.DeleteGroup(ctx, raftmeta.DeleteGroup{
			CoordEpoch: epoch, Tenant: key.tenant, ID: key.id, IfNoOffsets: op.ifNoOffsets,
		})
		if errors.Is(err, raftmeta.ErrUnknownGroup) {
			return nil
		}
		return err
	default:
		return c.opts.Store.DeleteOffsets(ctx, raftmeta.DeleteOffsets{
			CoordEpoch: epoch, Tenant: key.tenant, Group: key.id, Offsets: op.keys,
		})
	}
}

// endOperation passes an operation's outcome to its group, unless the group has been dropped in the meantime.
func (c *Coordinator) endOperation(e *entry, err error) {
	e.mu.Lock()
	if e.gone {
		e.mu.Unlock()
		return
	}
	var fx effects
	before := e.g.state
	e.g.endOperation(c.opts.Now(), err, &fx)
	c.unlock(e, before, &fx)
}
