package kafka

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/groups/share"
	"github.com/chronik-stream/chronik/internal/base/finding"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
	"github.com/chronik-stream/chronik/wire/record"
)

// newShares returns the share-partitions of this node. They write dead letters as a Producer does.
func (a *API) newShares(life context.Context, o Options) *share.Node {
	options := share.Options{
		NodeID: o.NodeID, Meta: o.Meta, Host: o.Host, Tier: o.Tier, Settings: o.Settings, MayBeFenced: o.Cluster.MayBeFenced,
		Produce: func(ctx context.Context, t *raftmeta.Topic, partition int32, batch []byte) error {
			_, errs := (&Producer{api: a}).Produce(ctx, t, partition, [][]byte{batch})
			return errs[0]
		},
		Open: func(ctx context.Context, tenant string, size int, open func(record.Limits) error) error {
			return a.withOpenRecords(tenantMemory{ctx, a.memory, tenant}, size, func(limits record.Limits) error {
				limits.MaxRatio = math.MaxInt32 // the records were accepted, so only memory may keep them from their queue
				return open(limits)
			})
		},
		Peers:    fanout.New(o.NodeID, o.Meta.Image, o.Cluster.Call, cluster.MethodShare),
		Sessions: a.sessions.memory, Memory: a.memory,
		Deadlines: o.Deadlines, Tasks: o.Tasks, Now: o.Now, Logger: o.Logger, Registerer: o.Registerer,
	}
	if o.Budget != nil {
		options.Records = o.Budget.NewPool("share_record_bytes", o.Budget.Process.ScalableBytes()/32)
	}
	return share.New(life, options)
}

// ServeShare serves cluster.MethodShare.
func (a *API) ServeShare(ctx context.Context, body []byte) ([]byte, error) {
	return a.shares.ServePeer(ctx, body)
}

// shareOp is a ShareFetch or a ShareAcknowledge. One goroutine uses it at a time.
type shareOp struct {
	api     *API
	r       *wire.Request
	group   raftmeta.GroupKey
	member  string
	session *share.Session
	results map[raftmeta.TopicPartition]*shareResult

	interrupt   chan struct{}
	interrupted sync.Once
}

// shareResult is one partition of the response.
type shareResult struct {
	share.Fetched
	commit *share.Commit
	ackErr error
}

// ackWaitMillis is how long acknowledgments wait for the metadata log. After that, they may still take effect.
const ackWaitMillis = 5000

// newShareOp returns an operation even with an error.
func (a *API) newShareOp(r *wire.Request, group, member *string) (*shareOp, error) {
	op := &shareOp{
		api: a, r: r, group: raftmeta.GroupKey{Tenant: r.Session.Tenant, ID: deref(group)}, member: deref(member),
		results: map[raftmeta.TopicPartition]*shareResult{}, interrupt: make(chan struct{}),
	}
	if op.group.ID == "" || op.member == "" {
		return op, refuse(kerr.InvalidRequest, "the group id and the member id must not be empty")
	}
	return op, nil
}

// Interrupt implements wire.Poll.
func (op *shareOp) Interrupt() { op.interrupted.Do(func() { close(op.interrupt) }) }

func (op *shareOp) result(p raftmeta.TopicPartition) *shareResult {
	if op.results[p] == nil {
		op.results[p] = &shareResult{Fetched: share.Fetched{TopicPartition: p}}
	}
	return op.results[p]
}

// find authorizes each time, because a permission may be revoked while a fetch waits.
func (op *shareOp) find(p raftmeta.TopicPartition) (*manager.Partition, error) {
	a, who := op.api, op.api.caller(op.r)
	topic, err := a.resolve(a.meta.Image(), who, acl.Read, topicRef{id: p.TopicID, byID: true})
	if err == nil {
		err = who.onGroup(acl.Read, op.group.ID)
	}
	switch ended := op.r.Session.Ended; {
	case err != nil:
		return nil, err
	case ended != nil && ended():
		return nil, errTopicForbidden
	case a.lostContact(): // no acknowledgment could be stored
		return nil, errIsolated
	}
	return a.lookup(topic, p.Partition)
}

func (op *shareOp) acknowledge(acks map[raftmeta.TopicPartition][]share.Ack, mayRenew bool) {
	for p, list := range acks {
		result := op.result(p)
		h, err := op.find(p)
		if err == nil {
			result.commit, err = op.session.Acknowledge(h, list, mayRenew)
		}
		result.ackErr = err
	}
}

func (op *shareOp) awaitAcks() {
	if len(op.results) == 0 {
		return
	}
	ctx, cancel := op.api.bounded(op.r, ackWaitMillis)
	defer cancel()
	for _, result := range op.results {
		if result.ackErr == nil {
			result.ackErr = result.commit.Wait(ctx)
		}
	}
}

func (op *shareOp) lockMillis() int32 {
	return int32(op.api.shares.Config(op.group).LockDuration.Milliseconds())
}

func (op *shareOp) resultsByTopic() (topics [][]*shareResult) {
	for _, p := range slices.SortedFunc(maps.Keys(op.results), raftmeta.TopicPartition.Compare) {
		if len(topics) == 0 || topics[len(topics)-1][0].TopicID != p.TopicID {
			topics = append(topics, nil)
		}
		topics[len(topics)-1] = append(topics[len(topics)-1], op.results[p])
	}
	return topics
}

// noLeaderHint is the leader and the epoch in every response, so that a client at the wrong broker asks for metadata.
// These requests have no leader epoch. A new leader that has not applied its election yet would therefore name its
// crashed predecessor, and franz-go follows such a hint and stays there.
const noLeaderHint = -1

// shareAckBytes is the memory for an element of these requests. Most are the types of single acknowledgments.
const shareAckBytes = 128

// shareOpBytes is the memory of a request's goroutine, and of the most reads that it makes.
const shareOpBytes = 64 << 10

func (e *estimate) shareFetch() {
	req := e.r.Body.(*kmsg.ShareFetchRequest)
	partitions := e.api.shares.Partitions(raftmeta.GroupKey{Tenant: e.tenant, ID: deref(req.GroupID)}, deref(req.MemberID))
	for _, t := range req.Topics {
		partitions += len(t.Partitions)
	}
	e.bytes += shareOpBytes + 2*item*int64(partitions)
}

func (e *estimate) shareAcknowledge() {
	e.bytes += shareOpBytes
	for _, t := range e.r.Body.(*kmsg.ShareAcknowledgeRequest).Topics {
		e.bytes += 2 * item * int64(len(t.Partitions))
	}
}

// Inspect adds what is wrong with the share groups in the partitions that this node leads.
func (a *API) Inspect(report finding.Report) { a.shares.Inspect(report) }
