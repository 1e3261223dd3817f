package raftmeta

import (
	"fmt"
	"slices"
	"sync"

	"github.com/chronik-stream/chronik/internal/budget"
	"github.com/chronik-stream/chronik/internal/vfs"
)

// The process ends if a write to the Raft log fails, so clients must not be able to fill the disk through it:
//
//   - The space that the next snapshots need is promised to them. All other writers count it as used.
//   - The entries that no snapshot covers yet, the backlog, may take a part of the free space. Beyond it, client commands
//     wait for a snapshot, large ones first.
//   - The metadata stops growing at half of the reserve, and that of one tenant before it stops the others' producers.
//   - A snapshot fails before it takes the space that the log needs.
//
// Deletions and the cluster's own commands are always admitted.

const (
	// backlogPart of the free space, or of the reserve if that is more, is the backlog at which large commands are
	// rejected. Small ones have twice as much, and a snapshot is due at half.
	backlogPart = 16
	minBacklog  = 512 << 10
	// smallCommand is the most bytes of a small command, and of the metadata of a commit on a full disk.
	smallCommand = 4 << 10
	// snapshotCopies are on the disk while one is written.
	snapshotCopies = snapshotsKept + 1
	// replicaDiskBytes is about what an empty partition takes.
	replicaDiskBytes = 16 << 10
)

// diskSpace accounts for the disk space of the Raft log and its snapshots. A nil diskSpace has no limit.
type diskSpace struct {
	usage    func() (vfs.Usage, error)
	node     *budget.Node
	reporter *budget.Reporter
	// requestSnapshot is the compactor's, which would otherwise wait for the entries that are being rejected.
	requestSnapshot func()

	mu      sync.Mutex // guards the fields below
	applied int64      // bytes of all entries that this process has applied
	covered int64      // the part of applied that is in a snapshot
	queued  int64      // admitted, and not applied yet
	newest  int64      // size of the newest snapshot
	stored  int64      // bytes of all snapshots, including one that is being written
}

func newDiskSpace(usage func() (vfs.Usage, error), node *budget.Node) *diskSpace {
	if node == nil {
		return nil
	}
	d := &diskSpace{usage: usage, node: node}
	d.reporter = node.NewReporter("metadata_disk", d.backlogLimit, func() int64 {
		d.mu.Lock()
		defer d.mu.Unlock()
		return d.applied - d.covered
	})
	return d
}

// update changes the accounts under the lock.
func (d *diskSpace) update(change func()) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	change()
	d.node.PromiseDisk(max(snapshotCopies*d.nextSnapshotLocked()-d.stored, 0))
}

// nextSnapshotLocked estimates the size of the next snapshot: a command adds about its own size at most.
func (d *diskSpace) nextSnapshotLocked() int64 { return d.newest + d.applied - d.covered }

// free returns the free space that is not promised. A disk that cannot be measured counts as large and empty.
func (d *diskSpace) free() (free, reserve int64) {
	u, err := d.usage()
	if err != nil || u.Total == 0 {
		return 1 << 50, 0
	}
	return u.Free - d.node.PromisedDisk(), budget.DiskReserve(u.Total)
}

func (d *diskSpace) backlogLimit() int64 { return backlogLimit(d.free()) }

func backlogLimit(free, reserve int64) int64 { return max(max(free, reserve)/backlogPart, minBacklog) }

// admit checks a command that encodes to size bytes and adds growth. The caller calls done when it has its answer.
func (d *diskSpace) admit(im *Image, tenant string, cmd Command, size int64, growth usage) (done func(), err error) {
	if d == nil || !usesDisk(cmd) {
		return func() {}, nil
	}
	free, reserve := d.free()
	backlogShare := backlogLimit(free, reserve)
	if size <= smallCommand {
		backlogShare *= 2
		switch cmd.(type) {
		case *SetTopicConfig, *SetConfig: // a shorter retention frees space
			growth = usage{}
		}
	}
	// A tenant leaves half of what remains before indexing stops, but a small one goes on as long as any can.
	tenantShare := max((free-reserve-reserve/4)/2, reserve/16)

	d.mu.Lock()
	backlog := d.applied - d.covered + d.queued
	held := im.diskBytesOf(tenant, growth, d.nextSnapshotLocked()+d.queued+size)
	exceeded := budget.ExceededError{Tenant: tenant, Requested: size, Held: backlog, Share: backlogShare, Limit: backlogShare}
	switch {
	case free < reserve/2 && (growth != usage{} || offsetMetadataBytes(cmd) > smallCommand):
		err = ErrDiskFull
	case backlog > backlogShare:
		d.requestSnapshot()
		err = fmt.Errorf("%w: the metadata log waits for a snapshot", ErrDiskFull)
	case held > tenantShare && im.tenants.Len() > 0:
		exceeded.Held, exceeded.Share = held, tenantShare
		err = fmt.Errorf("%w: the rest is kept for tenants with less metadata", ErrDiskFull)
	default:
		d.queued += size
	}
	d.mu.Unlock()
	if err != nil {
		d.reporter.Report(&exceeded)
		return nil, err
	}
	return func() { d.update(func() { d.queued -= size }) }, nil
}

// diskBytesOf estimates the disk space of a tenant's partitions or of its other metadata, whichever growth adds to.
// Usage counts heap, which can be ten times the encoded size, so the size of a whole snapshot caps it.
func (im *Image) diskBytesOf(tenant string, growth usage, snapshotBytes int64) int64 {
	if growth == (usage{}) {
		return 0
	}
	u := im.usageOf(tenant).plus(growth)
	if growth[partitionReplicas] > 0 {
		return u[partitionReplicas] * replicaDiskBytes / int64(max(im.brokers.Len(), 1))
	}
	var heap int64
	for r := groupBytes; r <= schemaBytes; r++ {
		heap += u[r]
	}
	return snapshotCopies * min(heap, snapshotBytes)
}

// usesDisk reports whether a client can repeat cmd at will without removing anything.
func usesDisk(cmd Command) bool {
	switch x := cmd.(type) {
	case *CreateTopic, *CreatePartitions, *SetTopicConfig, *CommitOffsets, *StageOffsets, *InitTxn, *EnrolTxn,
		*PutToken, *PutTenant, *RegisterSchema, *SetSubjectSettings, *Reassign:
		return true
	case *SetConfig:
		return x.Type != BrokerResource && (!x.Change.Replace || len(x.Change.Ops) > 0)
	case *PutGroup:
		return len(x.Group.Members) > 0
	case *AlterConsumerGroup:
		return len(x.Put) > 0
	case *AlterUser:
		return len(x.Put) > 0
	case *AlterACLs:
		return len(x.Add) > 0
	case *AlterQuotas:
		return slices.ContainsFunc(x.Changes, Quota.setsLimit)
	}
	return false
}

func offsetMetadataBytes(cmd Command) (bytes int) {
	if commit, ok := cmd.(*CommitOffsets); ok {
		for i := range commit.Offsets {
			bytes += len(commit.Offsets[i].Metadata)
		}
	}
	return bytes
}
