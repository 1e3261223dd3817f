package share

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/lograte"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/logread"
	"github.com/chronik-stream/chronik/partition/tier"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/batches"
	"github.com/chronik-stream/chronik/wire/record"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// A dead letter takes three steps: the state stores it as owed, the leader appends it with acks=all, and the state drops
// it. A failure between them repeats the append, so a dead letter can be written twice, but is never lost.

const (
	// One write has at most this many letters, and about this many bytes.
	maxLetters, lettersBytes = 500, 256 << 10
	// maxBatchBytes is below what one node can forward to another.
	maxBatchBytes = 3 << 20
	writeWait     = 30 * time.Second
	warnInterval  = time.Minute
)

// GroupHeader names the share group in a dead letter.
const GroupHeader = "__dlq.errors.group"

var causeMessages = map[raftmeta.DeadLetterCause]string{
	raftmeta.Rejected:           "Offset rejected by client.",
	raftmeta.DeliveriesExceeded: "Offset delivery count exceeded the threshold.",
}

// writeDeadLetters runs until nothing is owed, or q is closed.
func (q *queue) writeDeadLetters() {
	var failureLog lograte.Gate
	var reason string
	for pause := retryPause; ; {
		q.mu.Lock()
		owed, stored := q.owedSpans(maxLetters), q.latest
		q.writing = len(owed) > 0
		q.mu.Unlock()
		if len(owed) == 0 || stored.Wait(q.closed) != nil || !q.enter(q.node.writers) {
			return
		}
		err := q.writeSome(owed)
		<-q.node.writers
		q.lettersFail.Store(err != nil)
		if err == nil {
			pause = retryPause
			continue
		}
		if suppressed, due := failureLog.Allow(q.node.o.Now(), warnInterval); (due || err.Error() != reason) && q.closed.Err() == nil {
			reason = err.Error()
			q.warn("failed to write dead letters; will retry", "err", err, "suppressed", suppressed)
		}
		if deadline.Sleep(q.closed, pause) != nil {
			return
		}
		pause = min(2*pause, maxPause)
	}
}

// writeSome finishes the first of the owed records, at least one.
func (q *queue) writeSome(owed []span) error {
	c := q.node.Config(q.group)
	if !q.policy(&c).deadLetters {
		q.tick() // discards them
		return nil
	}
	ctx, cancel := context.WithTimeout(q.closed, writeWait)
	defer cancel()
	l := letters{queue: q, owed: owed, now: q.node.o.Now().UnixMilli()}
	if err := l.write(ctx, &c); err != nil {
		return fmt.Errorf("topic %s: %w", c.DeadLetterTopic, err)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.node.metrics.deadLetters.Add(float64(len(l.done)))
	q.finish(l.done)
	q.changedLocked()
	return nil
}

// letters builds and appends one batch of dead letters.
type letters struct {
	*queue
	owed []span // what the batch does not have yet
	done []run  // what it has, one offset each
	now  int64

	limit       int    // of the batch, in bytes
	compression string // the target's compression.type
	copied      bool   // the records may have the schema ids of another cluster
	builder     *record.Builder
}

func (l *letters) advance() {
	s := &l.owed[0]
	l.done = append(l.done, run{first: s.first, end: s.first + 1})
	s.first++
	if s.size() == 0 {
		l.owed = l.owed[1:]
	}
}

func (l *letters) write(ctx context.Context, c *config.ShareGroup) error {
	o := &l.node.o
	target, ok := o.Meta.Image().Topic(l.group.Tenant, c.DeadLetterTopic)
	if !ok {
		return errors.New("it does not exist")
	}
	rules := o.Settings.Topic(target)
	if err := config.CheckDeadLetterTarget(rules); err != nil {
		return err
	}
	l.limit, l.compression = int(min(rules.MaxMessageBytes, maxBatchBytes)), rules.CompressionType
	l.builder = record.NewBuilder(record.Spec{})
	source, ok := o.Meta.Image().TopicByID(l.id.TopicID)
	l.copied = ok && config.IsCopied(source.Config)
	if !c.CopyRecord {
		l.addUpTo(l.owed[len(l.owed)-1].end, "")
	} else if err := l.addCopies(ctx); err != nil {
		return err
	}
	if len(l.done) == 0 {
		return fmt.Errorf("its max.message.bytes of %d is too small for the headers of a dead letter", l.limit)
	}
	batch, err := l.builder.Build(nil)
	if err != nil {
		return err
	}
	memory, err := o.Memory.Wait(ctx, l.group.Tenant, 2*int64(len(batch))) // Produce copies it
	if err != nil {
		return err
	}
	defer memory.Release()
	return o.Produce(ctx, target, l.id.Partition%int32(len(target.Partitions)), batch)
}

// addUpTo adds letters without a copy for the owed offsets below end. It returns false if the batch is full.
func (l *letters) addUpTo(end int64, omitted string) bool {
	for len(l.owed) > 0 && l.owed[0].first < end {
		if !l.add(&record.Record{}, omitted) {
			return false
		}
	}
	return true
}

// addCopies adds letters with the records that one read of the log returns.
func (l *letters) addCopies(ctx context.Context) error {
	first := l.owed[0].first
	view, next, err := l.readLog(first, lettersBytes, true, partition.ReadUncommitted)
	for pending, ok := errors.AsType[*tier.Pending](err); ok; pending, ok = errors.AsType[*tier.Pending](err) {
		select {
		case <-pending.Done.Done():
		case <-ctx.Done():
			return err
		}
		view, next, err = l.readLog(first, lettersBytes, true, partition.ReadUncommitted)
	}
	if start := l.host.Replica.History().StartOffset(); errors.Is(err, log.ErrOffsetOutOfRange) && first < start {
		next, err = start, nil
	}
	defer view.Release()
	switch {
	case err != nil:
		return err
	case next > first:
		l.addUpTo(next, "deleted")
		return nil
	case view.Size() == 0:
		return errors.New("the record is not replicated yet")
	}
	unreadable := first + 1 // the end of the batch that cannot be decoded
	err = l.node.o.Open(ctx, l.group.Tenant, view.Size(), func(limits record.Limits) error {
		var piece logread.Piece
		err := piece.Load(view)
		more := true
		for b := range piece.All() {
			if !more || err != nil || len(l.owed) == 0 {
				break
			}
			if l.owed[0].first < b.NextOffset() {
				unreadable = b.NextOffset()
				more, err = l.addFrom(b.Batch, limits)
			}
		}
		if len(l.done) > 0 {
			return nil // the next write meets an error again
		}
		return err
	})
	switch {
	case errors.Is(err, log.ErrCorrupt): // the log repairs it from another replica
		return err
	case errors.Is(err, record.ErrTooLarge):
		l.addUpTo(unreadable, "too-large")
	case errors.Is(err, record.ErrCorrupt), errors.Is(err, record.ErrInvalid), errors.Is(err, record.ErrUnsupported):
		l.addUpTo(unreadable, "invalid")
	default:
		return err
	}
	return nil
}

// addFrom adds the letters that are owed below the end of b. more is false if the batch of letters is full.
func (l *letters) addFrom(b record.Batch, limits record.Limits) (more bool, _ error) {
	reader, err := b.Open(limits)
	if err != nil {
		return false, err
	}
	defer reader.Close()
	for more = true; more && len(l.owed) > 0 && l.owed[0].first < b.NextOffset(); {
		r, err := reader.Find(l.owed[0].first)
		switch {
		case err != nil:
			return false, err
		case r == nil:
			more = l.add(&record.Record{}, "deleted")
		case l.add(r, ""):
		case len(l.done) == 0 && !l.addCompressed(r, b.Codec()):
			more = l.add(&record.Record{}, "too-large")
		default:
			return false, nil
		}
	}
	return more, nil
}

// letter returns the dead letter for the first owed offset. It has the contents of r, which may be empty.
func (l *letters) letter(r *record.Record, omitted string) *record.Record {
	s := l.owed[0]
	letter := &record.Record{Offset: int64(len(l.done)), Timestamp: l.now, Key: r.Key, Value: r.Value}
	added := [...][2]string{
		{"__dlq.errors.topic", l.topic}, {"__dlq.errors.partition", strconv.Itoa(int(l.id.Partition))},
		{"__dlq.errors.offset", strconv.FormatInt(s.first, 10)}, {GroupHeader, l.group.ID},
		{"__dlq.errors.delivery.count", strconv.Itoa(int(s.failures))}, {"__dlq.errors.message", causeMessages[s.owed]},
		{"chronik-dlq-omitted", omitted}, // the others are those of KIP-1191
	}
	var named schemaid.Headers
	for _, h := range r.Headers { // the record may be a dead letter itself
		named.Add(h.Key, h.Value)
		if !slices.ContainsFunc(added[:], func(a [2]string) bool { return a[0] == string(h.Key) }) {
			letter.Headers = append(letter.Headers, h)
		}
	}
	if l.copied && !named.Copied && named.Names(r.Key, r.Value) {
		letter.Headers = append(letter.Headers, record.Header{Key: []byte(schemaid.CopiedHeader), Value: []byte("true")})
	}
	for _, h := range added {
		if h[1] != "" {
			letter.Headers = append(letter.Headers, record.Header{Key: []byte(h[0]), Value: []byte(h[1])})
		}
	}
	return letter
}

// add adds the next letter, and reports whether it fitted.
func (l *letters) add(r *record.Record, omitted string) bool {
	const recordOverhead, headerOverhead = 24, 8 // at most, for lengths and deltas
	letter := l.letter(r, omitted)
	size := record.HeaderSize + l.builder.Size() + recordOverhead + len(letter.Key) + len(letter.Value)
	for _, h := range letter.Headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	if size > l.limit || size > lettersBytes && len(l.done) > 0 || l.builder.Add(letter) != nil {
		return false
	}
	l.advance()
	return true
}

// addCompressed makes the batch a single letter in the codec of the target or else of its source, for a record that fits
// only that way.
func (l *letters) addCompressed(r *record.Record, codec record.Codec) bool {
	if own, forced := batches.CodecOf(l.compression); forced {
		codec = own
	}
	if codec == record.None {
		return false
	}
	alone := record.NewBuilder(record.Spec{Codec: codec})
	if alone.Add(l.letter(r, "")) != nil {
		return false
	}
	if batch, err := alone.Build(nil); err != nil || len(batch) > l.limit {
		return false
	}
	l.builder = alone
	l.advance()
	return true
}
