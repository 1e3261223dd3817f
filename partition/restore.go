package partition

import (
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

// SetRestoring closes the partition to clients while it is filled from a backup, or opens it. Clients get ErrNotLeader,
// which they retry. Replication goes on as usual.
func (r *Replica) SetRestoring(restoring bool) { r.restoring.Store(restoring) }

// AppendRestored appends batches at the offsets that they have, in the epoch in which this replica leads. It stamps
// that epoch into data.
func (r *Replica) AppendRestored(data []byte, leaderEpoch int32) error {
	for rest := data; len(rest) > 0; {
		b, after, err := record.Next(rest)
		if err != nil {
			return err
		}
		b.Stamp(b.BaseOffset(), leaderEpoch)
		rest = after
	}
	r.log.AwaitRoom()
	r.mu.Lock()
	err := r.core.MayAppend(true)
	if err == nil && (int32(r.core.Epoch()) != leaderEpoch || !r.restoring.Load()) {
		err = ErrNotLeader
	}
	if err == nil {
		_, err = r.log.Append(data, log.AppendOptions{Replicated: true, HasRoom: true})
	}
	woken := append(r.advanceLocked(), r.tails.take()...)
	r.mu.Unlock()
	wake(woken)
	return err
}
