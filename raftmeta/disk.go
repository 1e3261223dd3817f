package raftmeta

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/raftmeta/raftstore"
)

// The process ends if a write to the Raft log fails, so clients must not be able to fill the disk through it:
//
//   - The space that the next snapshots need is promised to them. All other writers count it as used.
//   - The entries that no snapshot covers yet, the backlog, may take a part of the free space. Beyond it, the commands
//     of the tenants that have caused it wait for a snapshot, and are rejected if none is written in time.
//   - raft.db takes several times that part, because it also holds the entries that stay after a snapshot and those
//     that other nodes have admitted meanwhile. trimmedStore returns the space that it no longer uses.
//   - The metadata stops growing at half of the reserve, and that of one tenant before it stops the others' producers.
//     Only consumers may add to it then, as much as the backlog may take, so that they can still join and commit.
//   - A snapshot fails before it takes the space that the log needs.
//
// The cluster's own commands, and the deletion of a topic or a tenant, are always admitted.

const (
	// The backlog may take 1/backlogPart of the free space, or of the reserve if that is more. A snapshot starts at half
	// of that.
	backlogPart = 64
	minBacklog  = 64 << 10
	// backlogTimeout is the longest that a command waits for the backlog to shrink.
	backlogTimeout = 2 * time.Second
	// A tenant that has added less than 1/lightPart of the limit to the backlog may continue until the backlog is
	// lightFactor times the limit.
	lightPart, lightFactor = 8, 4
	// maxTextOnFullDisk limits the metadata of an offset commit once half of the disk reserve is used.
	maxTextOnFullDisk = 4 << 10
	// snapshotCopies is how many snapshots are on the disk while a new one is written.
	snapshotCopies = raftstore.SnapshotsKept + 1
	// replicaDiskBytes is about what an empty partition takes, and replicaSnapshotBytes its part of a snapshot.
	replicaDiskBytes, replicaSnapshotBytes = 16 << 10, 128
	// replicaInodes is about what a partition with one segment and a search index takes.
	replicaInodes = 10
)

// diskError is ErrDiskFull on a disk that is not at its reserve yet.
type diskError string

const (
	errTooLargeForDisk diskError = "the change is too large for the free disk space; send it in smaller parts, or free up the disk"
	errBacklogFull     diskError = "the metadata log has used its share of the free disk space; retry, or free up the disk"
	errTenantDiskShare diskError = "the tenant's metadata has used its share of the free disk space; delete some, or free up the disk"
	errTenantInodes    diskError = "the partitions would exceed the tenant's share of the inodes; create fewer, delete topics, or enlarge the disk"
)

func (e diskError) Error() string { return string(e) }
func (diskError) Unwrap() error   { return ErrDiskFull }

// diskSpace accounts for the disk space of the Raft log and its snapshots. A nil diskSpace has no limit.
type diskSpace struct {
	usage    func() (vfs.Usage, error)
	image    func() *Image
	node     *budget.Node
	reporter *budget.Reporter
	// requestSnapshot triggers the compactor, which would otherwise wait for more entries while those are being
	// rejected.
	requestSnapshot func()

	mu       sync.Mutex       // guards the fields below
	applied  int64            // bytes of all entries that this process has applied
	covered  snapshotPoint    // the point that the newest snapshot covers
	queued   int64            // admitted, and not applied yet
	added    map[string]int64 // by tenant: admitted since the newest snapshot ended
	replicas map[string]int64 // by tenant: admitted, and not applied yet
	newest   int64            // size of the newest snapshot
	stored   int64            // bytes of all snapshots, including one that is being written
	ceiling  int64            // the sizeBound up to which consumers may add metadata on a full disk; otherwise 0
	changed  chan struct{}    // closed by the next update; nil unless a command waits
}

// snapshotPoint is diskSpace.applied and the sizeBound of the metadata when a snapshot began.
type snapshotPoint struct{ applied, sizeBound int64 }

func newDiskSpace(usage func() (vfs.Usage, error), image func() *Image, node *budget.Node) *diskSpace {
	if node == nil {
		return nil
	}
	d := &diskSpace{usage: usage, image: image, node: node, added: map[string]int64{}, replicas: map[string]int64{}}
	d.reporter = node.NewReporter("metadata_disk", d.backlogLimit, func() int64 {
		d.mu.Lock()
		defer d.mu.Unlock()
		return d.backlogLocked()
	})
	return d
}

// update changes the accounts under the lock.
func (d *diskSpace) update(change func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change()
	if d.changed != nil {
		close(d.changed)
		d.changed = nil
	}
	d.node.PromiseDisk(max(snapshotCopies*d.nextSnapshotLocked()-d.stored, 0))
}

func (d *diskSpace) backlogLocked() int64 { return d.applied - d.covered.applied + d.queued }

// nextSnapshotLocked estimates the size of the next snapshot. A command adds about its own size at most.
func (d *diskSpace) nextSnapshotLocked() int64 {
	grown := max(d.image().usage.sizeBound()-d.covered.sizeBound, 0)
	return d.newest + min(grown, d.applied-d.covered.applied)
}

// sizeBound is an upper bound for the size of these objects in a snapshot.
func (u usage) sizeBound() int64 {
	return u[partitionReplicas]*replicaSnapshotBytes + u.heapBytes() - u[heapOnly]
}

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

// admit checks a command that encodes to size bytes and adds growth. The caller must call done when the proposal has
// finished.
func (d *diskSpace) admit(ctx context.Context, tenant string, cmd Command, size int64, growth usage) (done func(), err error) {
	if d == nil || classOf(cmd) == unlimited {
		return func() {}, nil
	}
	exceeded, changed, err := d.reserve(tenant, cmd, size, growth)
	if changed != nil {
		ctx, cancel := context.WithTimeout(ctx, backlogTimeout)
		defer cancel()
		for changed != nil && ctx.Err() == nil {
			select {
			case <-changed:
				exceeded, changed, err = d.reserve(tenant, cmd, size, growth)
			case <-ctx.Done():
			}
		}
	}
	if err != nil {
		if _, _, split := splitRemoval(cmd); !split || !errors.Is(err, errTooLargeForDisk) { // its parts may still fit
			d.reporter.Report(new(exceeded))
		}
		return nil, err
	}
	return func() { d.update(func() { d.queueLocked(tenant, -size, -growth[partitionReplicas]) }) }, nil
}

func (d *diskSpace) queueLocked(tenant string, size, replicas int64) {
	d.queued += size
	d.replicas[tenant] += replicas
	if d.replicas[tenant] == 0 {
		delete(d.replicas, tenant)
	}
}

// admitCatchUp is admit for an entry without commands. Any client can cause one by naming a missing topic. These entries
// are charged to a separate account, whose name is not a valid tenant.
func (d *diskSpace) admitCatchUp(ctx context.Context) (done func(), err error) {
	return d.admit(ctx, "(catch-up)", nil, raftstore.EntryOverhead, usage{})
}

// reserve makes one attempt for admit. If only the backlog prevents it, changed signals when to retry.
func (d *diskSpace) reserve(
	tenant string, cmd Command, size int64, growth usage,
) (exceeded budget.ExceededError, changed <-chan struct{}, err error) {
	free, reserve := d.free()
	limit := backlogLimit(free, reserve)
	// A tenant may take half of the space that is left before indexing stops. A small tenant always gets a minimum
	// share.
	tenantShare := max((free-reserve-reserve/4)/2, reserve/16)
	exceeded = budget.ExceededError{Tenant: tenant, Requested: size, Share: limit, Limit: limit}
	replicas, inodes := growth[partitionReplicas], int64(0)
	if replicas > 0 {
		u, _ := d.usage() // a disk that cannot be measured has no limit
		inodes = u.Inodes
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	im := d.image() // read under the lock, so that the image includes the replicas that have left the queue
	if replicas > 0 {
		growth[partitionReplicas] += d.replicas[tenant]
	}
	if inodes > 0 && im.tenants.Len() > 0 {
		if use := im.inodesOf(tenant, growth[partitionReplicas], inodes); use.Held+use.Requested > use.Share {
			return use, nil, errTenantInodes
		}
	}
	if classOf(cmd) == freeing {
		growth, exceeded.Share = usage{}, 2*limit
	}
	if put, ok := cmd.(interface{ diskGrowth(*Image) usage }); ok {
		growth = put.diskGrowth(im)
	}
	full := free < reserve/2
	if !full {
		d.ceiling = 0
	} else if d.ceiling == 0 {
		d.ceiling = im.usage.sizeBound() + limit
	}
	mayGrow := isOfConsumer(cmd) && im.usage.plus(growth).sizeBound() <= d.ceiling
	light := d.added[tenant]+size < limit/lightPart
	if light {
		exceeded.Share = lightFactor * limit
	}
	exceeded.Held = d.backlogLocked()
	held := im.diskBytesOf(tenant, growth, d.nextSnapshotLocked()+d.queued+size)
	switch {
	case full && (growth != usage{} && !mayGrow || offsetMetadataBytes(cmd) > maxTextOnFullDisk):
		return exceeded, nil, ErrDiskFull
	case size > limit:
		return exceeded, nil, errTooLargeForDisk
	case exceeded.Held > exceeded.Share:
		d.requestSnapshot()
		fallthrough
	case !light && d.queued+size > limit: // the other nodes do not see what is queued here
		if d.changed == nil {
			d.changed = make(chan struct{})
		}
		return exceeded, d.changed, errBacklogFull
	case held > tenantShare && im.tenants.Len() > 0:
		exceeded.Held, exceeded.Share = held, tenantShare
		return exceeded, nil, errTenantDiskShare
	}
	d.queueLocked(tenant, size, replicas)
	d.added[tenant] += size + raftstore.EntryOverhead
	return exceeded, nil, nil
}

// inodesOf estimates the inodes that a tenant's replicas use on a node, and how many the additional replicas would use.
func (im *Image) inodesOf(tenant string, more, limit int64) budget.ExceededError {
	inodes := func(replicas int64) int64 { return replicas * replicaInodes / int64(max(im.brokers.Len(), 1)) }
	held := im.usageOf(tenant)[partitionReplicas]
	others := inodes(im.usage[partitionReplicas] - held)
	return budget.ExceededError{
		Tenant: tenant, Requested: inodes(more), Held: inodes(held), Limit: limit,
		Share: shareOf(partitionReplicas, limit, others, im.tenants.Len(), false),
	}
}

// diskBytesOf estimates the disk space of a tenant's partitions or of its other metadata, whichever growth adds to.
func (im *Image) diskBytesOf(tenant string, growth usage, snapshotBytes int64) int64 {
	if growth == (usage{}) {
		return 0
	}
	u := im.usageOf(tenant).plus(growth)
	if growth[partitionReplicas] > 0 {
		return u[partitionReplicas] * replicaDiskBytes / int64(max(im.brokers.Len(), 1))
	}
	u[partitionReplicas] = 0
	return snapshotCopies * min(u.sizeBound(), snapshotBytes)
}

// diskClass determines how full the disk may be for a command to be admitted.
type diskClass int

const (
	unlimited diskClass = iota // the cluster's own commands, and those whose size an earlier command was admitted for
	freeing                    // adds no metadata, but clients can repeat it without limit
	adding
)

// classOf returns a command's diskClass. nil stands for the empty entry of a catch-up.
func classOf(cmd Command) diskClass {
	addsIf := func(adds bool) diskClass {
		if adds {
			return adding
		}
		return freeing
	}
	switch x := cmd.(type) {
	case *CreateTopic, *CreatePartitions, *CommitOffsets, *StageOffsets, *InitTxn, *EnrolTxn, *PutToken, *PutTenant,
		*RegisterSchema, *SetSubjectSettings, *Reassign, *RestoreTopic:
		return adding
	case *DeleteGroup, *DeleteOffsets, *RemoveTokens, *DeleteSchemas, *EndTxn, *ElectLeader, *PutShare, *PatchShare, nil:
		return freeing
	case *SetTopicConfig:
		return addsIf(slices.ContainsFunc(x.Change.Ops, func(op ConfigOp) bool { return op.adds() && !op.setsRetention() }))
	case *SetConfig:
		if x.Type != BrokerResource && x.Type != BackupResource {
			return addsIf(slices.ContainsFunc(x.Change.Ops, ConfigOp.adds))
		}
	case *PutGroup:
		return addsIf(len(x.Group.Members) > 0)
	case *AlterConsumerGroup:
		return addsIf(len(x.Put) > 0)
	case *ResetShares:
		return addsIf(x.Step != ShareDelete)
	case *AlterUser:
		return addsIf(len(x.Put) > 0)
	case *AlterACLs:
		return addsIf(len(x.Add) > 0)
	case *AlterQuotas:
		return addsIf(slices.ContainsFunc(x.Changes, Quota.setsLimit))
	}
	return unlimited
}

// isOfConsumer reports whether cmd is one without which a consumer cannot join its group or commit.
func isOfConsumer(cmd Command) bool {
	switch cmd.(type) {
	case *PutGroup, *AlterConsumerGroup, *CommitOffsets:
		return true
	}
	return false
}

func (op ConfigOp) adds() bool { return op.Kind != ConfigDelete }

// setsRetention reports whether op sets one of the numbers that decide when a topic's segments are deleted.
func (op ConfigOp) setsRetention() bool {
	const maxNumberBytes = 32
	return op.Kind == ConfigSet && len(op.Value) <= maxNumberBytes &&
		(strings.Contains(op.Key, "retention.") || strings.HasPrefix(op.Key, "segment."))
}

func offsetMetadataBytes(cmd Command) (bytes int) {
	if commit, ok := cmd.(*CommitOffsets); ok {
		for i := range commit.Offsets {
			bytes += len(commit.Offsets[i].Metadata)
		}
	}
	return bytes
}
