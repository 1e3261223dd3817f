package records

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
)

type ConsumeCmd struct {
	client.Flags
	Topic     string `arg:"" complete:"topic" help:"Topic to read."`
	From      string `default:"earliest" help:"earliest, latest, an offset, or a time such as 2026-01-31, '2026-01-31 12:00', yesterday or -1h." env:"-"`
	To        string `help:"Stop before this offset, or before the first record of each partition with this time or a later one." env:"-"`
	Tail      int    `help:"Start with the last N records of the topic." placeholder:"N" env:"-"`
	Partition int32  `short:"p" default:"-1" help:"Partition to read; -1: all." env:"-"`
	Max       int    `short:"n" aliases:"max-messages" help:"Stop after this many records; 0: no limit." env:"-"`
	Follow    bool   `short:"f" help:"Wait for new records. Without it, stop at the end the topic has now." env:"-"`
	Group     string `short:"g" complete:"group" help:"Consume as a member of this group and commit what was printed." env:"-"`
	KeyAndAll bool   `name:"verbose" short:"v" help:"Print partition, offset, time and key before each value." env:"-"`
	Headers   bool   `short:"H" help:"Print the headers before each value." env:"-"`
	Format    string `help:"json, which is the same as --json, or a layout for each record, such as '%k %v\\n': %t topic, %p partition, %o offset, %d timestamp, %k key, %v value, %h{%k=%v } headers." placeholder:"LAYOUT" env:"-"`

	Decode bool `xor:"decode" help:"Print Avro, Protobuf and JSON Schema records as JSON. Default on a terminal, except with --json." env:"-"`
	Raw    bool `xor:"decode" help:"Do not decode them." env:"-"`
	externalFlags

	layout  *kgo.RecordFormatter `kong:"-"`
	decoder *recordDecoder       `kong:"-"`

	Uncommitted bool `help:"Print the records of open and aborted transactions, too." env:"-"`
}

func (c *ConsumeCmd) check(a *client.App) (err error) {
	if strings.EqualFold(c.Format, "json") {
		a.JSON, c.Format = true, ""
	}
	switch {
	case c.Tail < 0:
		return cmdline.WrongUse("--tail %d: the number of records must be positive", c.Tail)
	case c.Tail > 0 && (c.Group != "" || a.Given["from"]):
		return cmdline.WrongUse("--tail cannot be combined with --from or --group")
	case c.To != "" && c.Follow:
		return cmdline.WrongUse("--to cannot be combined with --follow")
	case c.Format == "":
		return nil
	case a.JSON || c.KeyAndAll || c.Headers:
		return cmdline.WrongUse("--format cannot be combined with --json, --verbose or --headers")
	}
	if !strings.ContainsAny(c.Format, `%\`) {
		a.Note("--format", fmt.Sprintf("%q is printed literally for each record; give json, or a layout such as '%%v\\n'", c.Format))
	}
	c.layout, err = kgo.NewRecordFormatter(c.Format)
	if err != nil {
		return cmdline.WrongUse("--format: %w", err)
	}
	return nil
}

// plan determines the offsets to read. With --tail it also returns where each partition begins.
func (c *ConsumeCmd) plan(a *client.App, from client.Place) (rest *Unread, begins map[int32]kgo.Offset, _ error) {
	to, err := client.ReadPlace(cmp.Or(c.To, "latest"), time.Now())
	if err != nil {
		return nil, nil, cmdline.WrongUse("--to %w", err)
	}
	if span, err := client.ReadTime(c.To, time.Now()); err == nil && !to.At.IsZero() {
		to.At = span.End // --to 2026-12-20 includes that day, as it does for search
		a.Note("--to", span.Note(to.At))
	}
	if to.At.IsZero() {
		a.Note("--to", to.Note)
	}
	rest = &Unread{Topic: c.Topic, group: c.Group, uncommitted: c.Uncommitted}
	err = c.InTime(a, func(ctx context.Context, cl *kgo.Client) error {
		adm := kadm.NewClient(cl)
		if c.Group != "" && client.HasShareConfigs(ctx, cl, c.Group) && client.IsMissingGroup(ctx, adm, c.Group) {
			return fmt.Errorf("group %s is a share group, or has the configs of one; read without --group", c.Group)
		}
		if err := rest.Begin(ctx, cl, c.Partition, from); err != nil {
			return err
		}
		if err := rest.endAt(ctx, adm, to); err != nil || c.Tail == 0 {
			return err
		}
		tails, err := rest.keepLast(ctx, cl, c.Tail)
		begins = map[int32]kgo.Offset{}
		for p, end := range rest.ends {
			if begin, ok := tails[p]; ok {
				end = begin
			}
			begins[p] = kgo.NewOffset().At(end)
		}
		return err
	})
	return rest, begins, err
}

func (c *ConsumeCmd) Run(a *client.App) error {
	from, err := client.ReadPlace(c.From, time.Now())
	if err != nil {
		return cmdline.WrongUse("--from %w", err)
	}
	if err := c.check(a); err != nil {
		return err
	}
	if c.Decode || a.Terminal != nil && !a.JSON && !c.Raw {
		c.decoder = newRecordDecoder(c.Topic, func() (*confluent.Client, error) { return c.registryFor(a, &c.Flags) }, c.Decode)
	}
	start := from.KgoOffset()
	rest, begins, err := c.plan(a, from)
	if err != nil {
		return err
	}
	a.Note("--from", from.Note)
	for _, warning := range slices.Sorted(slices.Values(rest.missed)) {
		a.Note("warning", warning)
	}
	if a.Given["from"] && len(rest.stood) > 0 {
		a.Note("warning", fmt.Sprintf("--from does not apply where group %s has an offset; `chronik group reset` moves it", c.Group))
	}
	options := []kgo.Opt{kgo.ConsumeResetOffset(start), kgo.KeepControlRecords()} // the last record before the end may be a transaction marker
	if !c.Uncommitted {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	var mine share
	switch {
	case c.Group != "":
		options = append(options, kgo.ConsumerGroup(c.Group), kgo.ConsumeTopics(c.Topic), kgo.DisableAutoCommit(),
			kgo.OnPartitionsAssigned(mine.gain), kgo.OnPartitionsRevoked(mine.lose), kgo.OnPartitionsLost(mine.loseAll))
	case begins != nil:
		options = append(options, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{c.Topic: begins}))
	case c.Partition >= 0:
		options = append(options, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{c.Topic: {c.Partition: start}}))
	default:
		options = append(options, kgo.ConsumeTopics(c.Topic))
	}
	life, cut := context.WithCancel(context.Background())
	defer cut()
	revoked := newRevocation(a.Ctx)
	defer revoked.cancel(nil)
	cl, err := c.Connect(a, append(options, kgo.WithContext(life), kgo.WithHooks(revoked))...)
	if err != nil {
		return err
	}
	revoked.connected.Store(true)
	defer func() {
		defer time.AfterFunc(c.Timeout, cut).Stop() // to leave a group, Close waits for the end of its rebalance
		cl.Close()
	}()
	if c.Group != "" { // a closed pipe must not end the process before it has left the group
		closed := make(chan os.Signal, 1)
		signal.Notify(closed, syscall.SIGPIPE)
		defer signal.Stop(closed)
	}
	out := bufio.NewWriter(a.Stdout)
	err = c.consume(revoked.ctx, a, cl, out, rest, &mine)
	err = errors.Join(err, out.Flush())
	if errors.Is(err, syscall.EPIPE) {
		return cmdline.Exit{Code: 128 + int(syscall.SIGPIPE)}
	}
	return err
}

// Quiet is how long a bounded read waits without records before it checks whether any are left.
const Quiet = time.Second

// gapCheck is the least time between two checks of why offsets were skipped.
const gapCheck = 10 * time.Second

func (c *ConsumeCmd) consume(
	ctx context.Context, a *client.App, cl *kgo.Client, out *bufio.Writer, rest *Unread, mine *share,
) error {
	printed := 0
	last := map[int32]*kgo.Record{}   // the last printed and uncommitted record of each partition
	heard, asked := time.Now(), false // asked: the leaders have answered in this silence
	next, gaps, checked := map[int32]int64{}, map[int32]Stretch{}, time.Time{}
	defer c.warnOfDeleted(a, gaps)
	for c.Follow || len(rest.Left) > 0 {
		fetches := c.poll(ctx, cl)
		if a.Ctx.Err() != nil && c.Follow {
			return nil // an unbounded read ends only this way
		} else if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		switch err := fetches.Err(); {
		case errors.Is(err, kerr.InconsistentGroupProtocol):
			return fmt.Errorf("group %s is a share group, or its members use another protocol; read without --group: %w", c.Group, err)
		case c.rejoinsAfter(err):
			a.Note("warning", fmt.Sprintf("joining group %s again: %v", c.Group, err))
		case err != nil && !errors.Is(err, context.DeadlineExceeded):
			return client.TopicError(c.Topic, err)
		}
		took := false // records past the end do not count, because a busy partition must not hide a stalled one
		for r := range fetches.RecordsAll() {
			if !c.Follow && !rest.take(r) {
				continue
			}
			if from, ok := next[r.Partition]; ok && r.Offset > from && gaps[r.Partition].End == 0 {
				gaps[r.Partition] = Stretch{from, r.Offset}
			}
			next[r.Partition] = r.Offset + 1
			last[r.Partition], took = r, true
			if r.Attrs.IsControl() {
				continue
			}
			if err := c.print(a, out, r); err != nil {
				return err
			}
			printed++
			if printed == c.Max {
				return c.commit(a.Ctx, cl, out, last)
			}
		}
		if err := c.commit(a.Ctx, cl, out, last); c.rejoinsAfter(err) {
			a.Note("warning", fmt.Sprintf("group %s may get the last records again, because their offsets were not committed: %v", c.Group, err))
		} else if err != nil {
			return err
		}
		if len(gaps) > 0 && time.Since(checked) > gapCheck {
			c.warnOfDeleted(a, gaps)
			checked = time.Now()
		}
		switch silence := time.Since(heard); {
		case took || c.Follow:
			heard, asked = time.Now(), false // only now, because the reader of the output may be slow
		case silence < Quiet:
		case silence > c.Timeout:
			return c.giveUp(a, rest, mine)
		case !asked:
			asked = c.dropEmpty(a, rest) == nil
			cl.ForceMetadataRefresh() // there may be new leaders
		}
	}
	return nil
}

// rejoinsAfter reports whether --follow goes on after an error of its group. franz-go then joins the group again by itself.
func (c *ConsumeCmd) rejoinsAfter(err error) bool {
	lost := []error{kerr.UnknownMemberID, kerr.IllegalGeneration, kerr.RebalanceInProgress, kerr.FencedMemberEpoch, kerr.StaleMemberEpoch}
	ofGroup := errors.As(err, new(*kgo.ErrGroupSession)) || errors.As(err, new(commitError))
	return c.Follow && ofGroup && (client.IsUnreachable(err) || slices.ContainsFunc(lost, func(e error) bool { return errors.Is(err, e) }))
}

// commitError tells a failed commit from a failed write of the output.
type commitError struct{ error }

func (e commitError) Unwrap() error { return e.error }

// warnOfDeleted warns of the gaps in the offsets that retention has caused, and forgets all. Compaction and aborted
// transactions leave gaps too, but not below the start of a partition.
func (c *ConsumeCmd) warnOfDeleted(a *client.App, gaps map[int32]Stretch) {
	if len(gaps) == 0 {
		return
	}
	_ = c.Admin(a, func(ctx context.Context, adm *kadm.Client) error { // without the starts, there is nothing to say
		starts, err := adm.ListStartOffsets(ctx, c.Topic)
		for p, gap := range gaps {
			if end := min(client.OffsetOf(starts, c.Topic, p), gap.End); end > gap.next {
				a.Note("warning", fmt.Sprintf("offsets %d to %d of %s:%d were deleted before this command read them", gap.next, end-1, c.Topic, p))
			}
		}
		return err
	})
	clear(gaps)
}

func (c *ConsumeCmd) poll(ctx context.Context, cl *kgo.Client) kgo.Fetches {
	if !c.Follow {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, Quiet)
		defer cancel()
	}
	return cl.PollFetches(ctx)
}

// giveUp is called after --timeout without records. It returns an error unless nothing is left for this reader.
func (c *ConsumeCmd) giveUp(a *client.App, rest *Unread, mine *share) error {
	err := c.dropEmpty(a, rest)
	if len(rest.Left) == 0 || mine.hasNoneOf(maps.Keys(rest.Left)) {
		return nil
	}
	if errors.Is(err, kerr.KafkaStorageError) { // its text names only the disk
		err = fmt.Errorf("%w\nThe leader cannot read these records from its disk or from tiered storage. `chronik status` shows the cause", err)
	}
	return fmt.Errorf("topic %s was not read to its end: %w", c.Topic, cmp.Or(err, fmt.Errorf("%w for %v. Try a longer --timeout", client.ErrNoRecords, c.Timeout)))
}

// DropEmpty uses its own client, because the consumer's long-polling fetches would delay its requests.
func (c *ConsumeCmd) dropEmpty(a *client.App, rest *Unread) error {
	return c.InTime(a, rest.DropEmpty)
}

// commit flushes the output and then commits the offsets of the printed records.
func (c *ConsumeCmd) commit(ctx context.Context, cl *kgo.Client, out *bufio.Writer, last map[int32]*kgo.Record) error {
	if err := out.Flush(); err != nil || c.Group == "" || len(last) == 0 {
		return err
	}
	err := cl.CommitRecords(ctx, slices.Collect(maps.Values(last))...)
	clear(last)
	if err != nil {
		return commitError{err}
	}
	return nil
}

func (c *ConsumeCmd) print(a *client.App, out *bufio.Writer, r *kgo.Record) error {
	r.Timestamp = time.UnixMilli(timestampOf(r))
	r, err := c.decoder.decode(a, r)
	if err != nil {
		return err
	}
	if a.JSON {
		return json.NewEncoder(out).Encode(printable(r))
	}
	if a.Terminal != nil {
		r = inlineRecord(a, *r)
	}
	if c.layout != nil {
		_, err := out.Write(c.layout.AppendRecord(out.AvailableBuffer(), r))
		return err
	}
	if c.KeyAndAll { // out keeps an error until the last write
		fmt.Fprintf(out, "%d:%d %s %s\t", r.Partition, r.Offset, r.Timestamp.UTC().Format(time.RFC3339Nano), r.Key)
	}
	if c.Headers {
		pairs := make([]string, len(r.Headers))
		for i, h := range r.Headers {
			pairs[i] = h.Key + "=" + string(h.Value)
		}
		fmt.Fprintf(out, "%s\t", strings.Join(pairs, ","))
	}
	_, err = fmt.Fprintf(out, "%s\n", r.Value)
	return err
}

// inlineRecord returns a copy of a record whose texts cannot forge the lines of other records.
func inlineRecord(a *client.App, r kgo.Record) *kgo.Record {
	r.Key, r.Value, r.Headers = []byte(a.Inline(string(r.Key))), []byte(a.Inline(string(r.Value))), slices.Clone(r.Headers)
	for i, h := range r.Headers {
		r.Headers[i] = kgo.RecordHeader{Key: a.Inline(h.Key), Value: []byte(a.Inline(string(h.Value)))}
	}
	return &r
}
