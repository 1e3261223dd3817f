package indexer

import (
	"cmp"
	"errors"
	"math"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// limits holds the node resources that indexing may use. Batches and merges reserve from the memory pool. Data that
// stays in memory between them gets fixed fractions of the process's memory.
type limits struct {
	chunk.Limits
	unpersistedBytes int64 // the upper limit for Settings.MemoryBytes
	chunkBytes       int64 // see chunk.Options.MaxBytes
}

const (
	unpersistedPart = 16
	// One unsealed chunk may be open for each bytesPerOpenChunk of the process's memory. It uses about a tenth of that.
	bytesPerOpenChunk = 2 << 20
	// maxChunkBytes of input end a chunk on any node. Sealing reads its whole index, which is the peak of memory use.
	maxChunkBytes = 256 << 20
)

func newLimits(o *Options) limits {
	l := limits{unpersistedBytes: math.MaxInt64}
	l.Sealed, l.Unsealed = o.Settings().MaxOpen, o.MaxUnsealed
	if o.Budget == nil {
		return l
	}
	usage, dir, memory := o.usage, o.Dir, o.Budget.Process.MemoryBytes
	if usage == nil {
		usage = func() (vfs.Usage, error) { return vfs.OS{}.Usage(dir) }
	}
	l.Memory, l.Disk = o.Budget.Memory, o.Budget.NewDisk("disk", usage)
	l.Unsealed = min(cmp.Or(l.Unsealed, math.MaxInt), int(min(memory/bytesPerOpenChunk, math.MaxInt32))+1)
	l.unpersistedBytes = memory / unpersistedPart
	l.chunkBytes = min(l.Memory.Most()/2, maxChunkBytes)
	return l
}

// checkDisk fails with budget.ErrDiskReserve unless n more bytes fit into the tenant's share of the disk and into the
// disk. Both count the unpersisted bytes of all tenants, so that a heavy tenant stops before the others.
func (s *Shard) checkDisk(n, unpersisted int64) error {
	disk := s.keeper.limits.Disk
	if err := disk.Check(n + unpersisted); err != nil {
		return err
	}
	if p := s.Partition(); !p.Replica.Log().AdmitIndex(n, unpersisted) { // checked last, because an admission is counted
		return disk.Reject(p.Tenant, n)
	}
	return nil
}

// atLimit reports whether err only means that a budget is exhausted. The budget has already logged that for all
// partitions.
func atLimit(err error) bool {
	var exceeded *budget.ExceededError
	return errors.Is(err, budget.ErrDiskReserve) || errors.As(err, &exceeded)
}
