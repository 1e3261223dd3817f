package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	// maxUnackedBytes is how far a log may be ahead of its high watermark. Each append counts as at least appendBytes,
	// which bounds their number too.
	maxUnackedBytes = 8 << 20
	appendBytes     = 4 << 10
)

// copier copies one partition while its leaders on both sides stay the same.
type copier struct {
	stream *stream
	led    leadership
	route
	*progress
	unacked atomic.Int64

	continuity
	retryAt time.Time
	pause   time.Duration

	current    time.Time // when it last had caught up; zero after an error
	hadRoom    bool      // the current response is far below its size limit
	emptySince time.Time // see checkWithheld
	served     time.Time // when the last fetch that had records for it was sent

	// unchanged is the partition's part of the last response that had one, without records. A session omits it until it changes.
	unchanged *kmsg.FetchResponseTopicPartition

	// take sets these for each response.
	here   *raftmeta.Topic
	stored stored

	// prepare sets these for each fetch.
	host    *manager.Partition
	offsets partition.Offsets
	from    int64
}

// continuity is what a copier has found out, since its last error, about how the source's log continues the copy.
type continuity struct {
	verified bool  // it does
	lastEnd  int64 // until then: where the last batch with records ends, which is compared
	probing  bool  // the source showed nothing at that batch, so the next fetch asks whether its log reaches ours
	skipTo   int64 // the source has deleted what is before this offset
}

// prepare chooses the offset to fetch from.
func (c *copier) prepare() (err error) {
	c.host = c.stream.node.o.Host.Get(c.led.Key)
	if c.host == nil {
		return partition.ErrNotLeader
	}
	c.offsets, err = c.host.Replica.LeaderOffsets(c.led.epoch)
	if err == nil && !c.verified && c.lastEnd == 0 {
		c.lastEnd, err = lastRecordsEnd(c.host.Replica.Log())
		c.verified = err == nil && c.lastEnd == 0
	}
	c.from = max(c.offsets.End, c.skipTo)
	if !c.verified && !c.probing {
		c.from = c.lastEnd - 1
	}
	return err
}

// unprepared classifies an error of prepare. A replica takes its role a moment after the metadata has named it the leader.
func unprepared(err error) error {
	if errors.Is(err, partition.ErrNotLeader) || errors.Is(err, partition.ErrUnknownEpoch) {
		return stop(Starting, err)
	}
	return stop(Paused, err)
}

// fail pauses the partition after an error, and has its log compared again.
func (c *copier) fail(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	c.continuity = continuity{}
	c.current = time.Time{}
	c.endCheck()
	c.pause = longer(c.pause)
	c.retryAt = c.stream.node.o.Now().Add(c.pause)
	state := stateOf(err)
	if state != Paused && state != Starting {
		c.stream.link.wake.Wake()
	}
	// Leaders move routinely on both sides, and the link logs when the source is down.
	routine := state == Unreachable || errors.Is(err, partition.ErrNotLeader) ||
		errors.Is(err, partition.ErrFencedEpoch) || errors.Is(err, partition.ErrUnknownEpoch)
	if changed := c.progress.fail(err); changed && !routine {
		c.stream.link.logStop(c.topic, fmt.Sprint(c.led.Number), err)
	}
}

// take applies the partition's part of the response to a fetch that was sent at a time. origins is empty if the response
// has topic ids.
func (c *copier) take(ctx context.Context, p *kmsg.FetchResponseTopicPartition, sent time.Time, origins catalog) error {
	t, ok := c.stream.node.o.Meta.Image().TopicByID(c.led.Topic)
	if !ok || !config.IsMirror(t.Config) {
		return stop(Paused, partition.ErrNotLeader) // the link is about to drop the partition
	}
	if t != c.here {
		c.here = t
		c.stored = storedIn(t)
	}
	isStored := c.stored.diverged[c.led.Number]
	err := errorOf(p)
	if origins.topics != nil && p != c.unchanged {
		err = cmp.Or(origins.checkOrigin(t), err)
	}
	switch last := c.snapshot(); {
	case isStored || last.state == Diverged: // that is final, also before the link drops the partition, or if storing it has failed
		err = stop(Diverged, errors.New(last.detail))
	case errors.Is(err, kerr.OffsetOutOfRange):
		err = c.outOfRange(ctx)
	case err == nil:
		err = c.copy(ctx, t, p, sent)
	}
	if stateOf(err) == Diverged && !isStored { // durably, because the source may delete the batch that shows it
		return errors.Join(err, c.stream.node.apply(ctx, t, markDiverged(c.led.Number)))
	}
	return err
}

// errorOf returns why a partition's part of a response is unusable, or nil.
func errorOf(p *kmsg.FetchResponseTopicPartition) error {
	err := kerr.ErrorForCode(p.ErrorCode)
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return stop(Permission, errors.New("the source's user needs the permission Read on the topic"))
	case err == nil && p.PreferredReadReplica >= 0:
		return errors.New("the source's replica.selector.class sends the mirror to a follower, but it reads only from leaders")
	}
	return err
}

// outOfRange finds out whether the source's log begins after the fetch offset, or ends before it. The response does not say.
func (c *copier) outOfRange(ctx context.Context) error {
	leader := kmsg.MetadataResponseTopicPartition{Partition: c.led.Number, LeaderEpoch: c.epoch}
	only := catalog{topics: map[string]kmsg.MetadataResponseTopic{c.topic: {Partitions: []kmsg.MetadataResponseTopicPartition{leader}}}}
	starts, err := only.list(ctx, c.stream.broker, logStart)
	if err != nil {
		return err
	}
	if start := starts[c.topic][c.led.Number]; start > c.from {
		c.continuity = continuity{verified: true, skipTo: start} // nothing is left to compare
		return nil
	}
	ends, err := only.list(ctx, c.stream.broker, highWatermark)
	if end, known := ends[c.topic][c.led.Number]; !known || end >= c.from { // as when its tiered storage lacks a segment
		return errors.Join(fmt.Errorf("the source does not serve offset %d", c.from), err)
	}
	return stop(Diverged, fmt.Errorf("the source's log ends before offset %d, which was copied from it", c.offsets.End-1))
}

func (c *copier) copy(ctx context.Context, t *raftmeta.Topic, p *kmsg.FetchResponseTopicPartition, sent time.Time) error {
	got, err := parseFetched(p, c.from)
	if err == nil {
		err = c.checkWithheld(got, sent)
	}
	if err == nil && !c.verified {
		err = c.verify(got)
	}
	if err != nil {
		return err
	}
	if !c.verified {
		c.update(func(r *report) { r.state, r.detail = Starting, "" })
		return nil
	}
	appendError := c.append(ctx, t, got)
	if appendError != nil && stateOf(appendError) != Paused {
		return appendError
	}
	// A partition that is paused for lack of space still deletes, which may end the pause.
	if err := cmp.Or(appendError, c.followStart(ctx, got.start)); err != nil {
		return stop(Paused, err)
	}
	if c.pause > 0 && got.next <= c.offsets.End && got.end > c.offsets.End {
		return nil // only an append shows that the cause of the last error has gone
	}
	caughtUp := max(got.next, c.offsets.End) >= got.end
	c.pause = 0
	c.update(func(r *report) {
		r.state, r.detail, r.sourceEnd, r.heard = Copying, "", got.end, sent
		r.noteHidden(c.offsets, sent)
		if caughtUp {
			r.caughtUp = sent
		}
	})
	if !caughtUp {
		return nil
	}
	c.current = sent
	if c.stored.unchecked[c.led.Number] {
		return c.advanceCheck(ctx, t, got.start)
	}
	c.endCheck() // the last leader may have completed it
	return nil
}

// checkWithheld fails if the source keeps sending nothing below its high watermark. Waiting may not end that, and skipping
// the offsets would lose records that are only slow to come.
func (c *copier) checkWithheld(got fetched, sent time.Time) error {
	switch {
	case got.next > c.from || got.end <= c.from:
		c.emptySince = time.Time{}
	case !c.hadRoom:
	case c.emptySince.IsZero():
		c.emptySince = sent
	case sent.Sub(c.emptySince) > emptyWait:
		return fmt.Errorf("the source sends nothing from offset %d, although its log ends at %d; if compaction has removed "+
			"its last batch (KAFKA-17076), produce one record to that partition, and otherwise check its tiered storage", c.from, got.end)
	}
	return nil
}

func (c *copier) verify(got fetched) error {
	if c.probing || got.next <= c.from {
		c.probing = !c.probing && got.end < c.offsets.End
		return nil
	}
	ours, err := batchAt(c.host.Replica.Log(), c.lastEnd-1)
	if err != nil {
		return stop(Paused, err)
	}
	err = compare(ours, got.batches, c.stream.unpacking)
	c.verified = err == nil
	return err
}

// append adds what the response has beyond the end of the log.
func (c *copier) append(ctx context.Context, t *raftmeta.Topic, got fetched) error {
	end := c.offsets.End
	got, err := got.after(end)
	if err := cmp.Or(err, stop(Paused, c.stream.node.o.MayStore(t.Tenant))); err != nil || got.next <= end {
		return err
	}
	lost, err := c.lostTransactions(ctx, got)
	if err != nil {
		return err
	}
	deleted := min(got.start, got.firstOffset()) // the source has nothing before it
	switch {
	case end <= c.floor: // there is no record yet that a tombstone could delete
	case c.stored.keep && c.host.Config().CleanupCompact && max(deleted, c.skipTo) > end:
		err = c.markStale(ctx, t, "the source deleted records before they were copied, which may have been tombstones")
	case (end > got.start || c.stored.keep) && !got.isDense(max(end, deleted)):
		err = c.noteGap(ctx, t)
	}
	if err == nil {
		got, err = got.without(c.skipTo, c.stream.unpacking)
	}
	deleted = max(deleted, c.skipTo)
	if err == nil && deleted > max(end, c.floor) {
		err = c.noteSkip(ctx, t, max(end, c.floor), deleted)
	}
	if err == nil {
		err = c.followCompaction(ctx, t)
	}
	if err != nil {
		return err
	}
	w := writer{buf: c.stream.buf[:0], base: end, end: end, put: c.put, lost: lost}
	w.write(got)
	c.stream.buf = w.buf
	return w.err
}

func (c *copier) put(batches []byte) error {
	ack := &appendAck{c, max(int64(len(batches)), appendBytes)}
	c.unacked.Add(ack.bytes)
	_, err := c.host.Replica.AppendIf(batches, partition.AcksAll, ack, func(leaderEpoch int32) (log.AppendOptions, error) {
		if leaderEpoch != c.led.epoch {
			return log.AppendOptions{}, partition.ErrNotLeader
		}
		return log.AppendOptions{Mirrored: true}, nil
	})
	if err != nil {
		c.unacked.Add(-ack.bytes)
		return stop(Paused, err)
	}
	c.stream.node.metrics.bytes.Add(float64(len(batches)))
	c.host.Replica.Log().Pace()
	return nil
}

// appendAck is a partition.AckWaiter. It ignores the outcome, because the next leader continues at its own log end.
type appendAck struct {
	c     *copier
	bytes int64
}

func (a *appendAck) Acked(log.Appended, error) {
	a.c.unacked.Add(-a.bytes)
	a.c.stream.acked.Wake()
}

// followCompaction takes the source's configs before records are appended, if it now compacts less than this cluster. The
// next sync could come after compaction here has removed records that the source keeps.
func (c *copier) followCompaction(ctx context.Context, t *raftmeta.Topic) error {
	here := c.host.Config()
	if !here.CleanupCompact {
		return nil
	}
	source, err := c.stream.sourceConfig(ctx, t)
	if err != nil || source.CleanupCompact && source.MinCompactionLag <= here.MinCompactionLag && source.DeleteRetention <= here.DeleteRetention {
		return err
	}
	if err := c.stream.node.takeConfigs(ctx, c.stream.remote, t, c.stream.configs[t.Name]); err != nil {
		return stop(Paused, err)
	}
	c.stream.node.o.Host.CatchUp()
	return nil
}

// followStart deletes what the source has deleted. With mirror.keep, that is only what it had deleted before the copy
// began.
func (c *copier) followStart(ctx context.Context, start int64) error {
	if c.stored.keep {
		start = c.floor
	}
	start = min(start, c.offsets.HighWatermark)
	if start <= c.offsets.Start {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, proposalWait)
	defer cancel()
	return c.stream.node.o.Host.DeleteBefore(ctx, c.host, start, c.led.epoch)
}
