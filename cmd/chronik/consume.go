package main

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

type consumeCmd struct {
	clientFlags
	Topic     string `arg:"" complete:"topic" help:"Topic to read."`
	From      string `default:"earliest" help:"earliest, latest, an offset, or a time such as 2026-01-31, '2026-01-31 12:00', yesterday or -1h." env:"-"`
	Partition int32  `default:"-1" help:"Partition to read; -1: all." env:"-"`
	Max       int    `short:"n" aliases:"max-messages" help:"Stop after so many records; 0: no limit." env:"-"`
	Follow    bool   `short:"f" help:"Wait for new records. Without it, stop at the end the topic has now." env:"-"`
	Group     string `complete:"group" help:"Consume as a member of this group and commit what was printed." env:"-"`
	KeyAndAll bool   `name:"verbose" short:"v" help:"Print partition, offset, time and key before each value." env:"-"`

	Uncommitted bool `help:"Print the records of open and aborted transactions, too." env:"-"`
}

// printedRecord is a record in JSON. Bytes that are no UTF-8 are base64, and say so.
type printedRecord struct {
	Topic     string            `json:"topic"`
	Partition int32             `json:"partition"`
	Offset    int64             `json:"offset"`
	Timestamp time.Time         `json:"timestamp"`
	Key       *string           `json:"key"`
	Value     *string           `json:"value"`
	Base64    bool              `json:"base64,omitempty"`
	Headers   map[string]string `json:"headers,omitempty"`
}

func (c *consumeCmd) Run(a *app) error {
	from, err := readPlace(c.From, time.Now())
	if err != nil {
		return wrongUse("--from %w", err)
	}
	start := from.kgo()
	ends, err := c.ends(a, from)
	if err != nil {
		return err
	}
	a.note("--from", from.note)
	options := []kgo.Opt{kgo.ConsumeResetOffset(start), kgo.KeepControlRecords()} // a marker may be the last before the end
	if !c.Uncommitted {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	switch {
	case c.Group != "":
		options = append(options, kgo.ConsumerGroup(c.Group), kgo.ConsumeTopics(c.Topic), kgo.DisableAutoCommit())
	case c.Partition >= 0:
		options = append(options, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{c.Topic: {c.Partition: start}}))
	default:
		options = append(options, kgo.ConsumeTopics(c.Topic))
	}
	client, err := c.connect(a, options...)
	if err != nil {
		return err
	}
	defer client.Close()
	out := bufio.NewWriter(a.stdout)
	err = c.consume(a, client, out, ends)
	return errors.Join(err, out.Flush())
}

// ends are the offsets at which to stop, nil to go on for ever. It refuses to begin where no partition is yet.
func (c *consumeCmd) ends(a *app, from place) (map[int32]int64, error) {
	var ends map[int32]int64
	err := c.admin(a, func(ctx context.Context, adm *kadm.Client) error {
		listed, err := adm.ListEndOffsets(ctx, c.Topic)
		if err != nil {
			return err
		}
		if err := listed.Error(); err != nil {
			return fmt.Errorf("topic %s: %w", c.Topic, err)
		}
		starts, err := adm.ListStartOffsets(ctx, c.Topic)
		if err != nil {
			return err
		}
		ends = map[int32]int64{}
		furthest := int64(0)
		listed.Each(func(o kadm.ListedOffset) {
			if c.Partition >= 0 && c.Partition != o.Partition {
				return
			}
			furthest = max(furthest, o.Offset)
			if start, _ := starts.Lookup(c.Topic, o.Partition); o.Offset > max(start.Offset, from.offset) {
				ends[o.Partition] = o.Offset
			}
		})
		if _, ok := listed.Lookup(c.Topic, c.Partition); !ok && c.Partition >= 0 {
			return fmt.Errorf("topic %s has no partition %d, only 0 to %d", c.Topic, c.Partition, len(listed[c.Topic])-1)
		}
		if from.offset > furthest {
			return from.beyond("--from", c.Topic, furthest, time.Now())
		}
		return nil
	})
	if c.Follow {
		return nil, err
	}
	return ends, err
}

func (c *consumeCmd) consume(a *app, client *kgo.Client, out *bufio.Writer, ends map[int32]int64) error {
	printed := 0
	last := map[int32]*kgo.Record{} // printed of each partition, and not committed yet
	answered := false               // the leaders have, after the last records came
	for ends == nil || len(ends) > 0 {
		ctx, cancel := c.pollContext(a.ctx, answered)
		fetches := client.PollFetches(ctx)
		cancel()
		if a.ctx.Err() != nil && c.Follow {
			return nil // there is no other end
		} else if a.ctx.Err() != nil {
			return context.Cause(a.ctx)
		}
		switch err := fetches.Err(); {
		case errors.Is(err, context.DeadlineExceeded) && answered:
			return nil // nothing more came: the rest was compacted away, deleted, before --from, or behind an open transaction
		case errors.Is(err, context.DeadlineExceeded):
			if err := c.awaitLeaders(a); err != nil {
				return fmt.Errorf("topic %s was not read to its end: %w", c.Topic, err)
			}
			client.ForceMetadataRefresh() // they may be new ones
			answered = true
			continue
		case err != nil:
			return err
		}
		answered = false
		for it := fetches.RecordIter(); !it.Done(); {
			r := it.Next()
			if end, bounded := ends[r.Partition]; ends != nil && (!bounded || r.Offset >= end) {
				continue
			}
			last[r.Partition] = r
			if end := ends[r.Partition]; ends != nil && r.Offset >= end-1 {
				delete(ends, r.Partition)
			}
			if r.Attrs.IsControl() {
				continue
			}
			if err := c.print(a, out, r); err != nil {
				return err
			}
			if printed++; printed == c.Max {
				return c.commit(a.ctx, client, out, last)
			}
		}
		if err := c.commit(a.ctx, client, out, last); err != nil {
			return err
		}
	}
	return nil
}

// awaitLeaders returns when each partition has a leader that answers: while one is away or changes, silence says nothing about the end.
func (c *consumeCmd) awaitLeaders(a *app) error {
	return c.admin(a, func(ctx context.Context, adm *kadm.Client) error {
		listed, err := adm.ListEndOffsets(ctx, c.Topic)
		return errors.Join(err, listed.Error())
	})
}

// A bounded read that gets no record for quietDoubt asks whether the leaders are there. If they are, it waits quietEnd more before it takes
// what came for all.
const (
	quietDoubt = time.Second
	quietEnd   = 3 * time.Second
)

func (c *consumeCmd) pollContext(ctx context.Context, answered bool) (context.Context, context.CancelFunc) {
	switch {
	case c.Follow:
		return context.WithCancel(ctx)
	case !answered:
		return context.WithTimeout(ctx, quietDoubt)
	case c.Group != "":
		return context.WithTimeout(ctx, max(quietEnd, c.Timeout)) // joining takes as long as the group's other members need
	}
	return context.WithTimeout(ctx, quietEnd)
}

// commit makes what was printed the group's position, once it has left this process.
func (c *consumeCmd) commit(ctx context.Context, client *kgo.Client, out *bufio.Writer, last map[int32]*kgo.Record) error {
	if err := out.Flush(); err != nil || c.Group == "" || len(last) == 0 {
		return err
	}
	err := client.CommitRecords(ctx, slices.Collect(maps.Values(last))...)
	clear(last)
	return err
}

func (c *consumeCmd) print(a *app, out *bufio.Writer, r *kgo.Record) error {
	if a.json {
		return json.NewEncoder(out).Encode(printable(r))
	}
	if c.KeyAndAll {
		if _, err := fmt.Fprintf(out, "%d:%d %s %s\t", r.Partition, r.Offset, r.Timestamp.UTC().Format(time.RFC3339Nano), r.Key); err != nil {
			return err
		}
	}
	_, err := fmt.Fprintf(out, "%s\n", r.Value)
	return err
}

func printable(r *kgo.Record) printedRecord {
	p := printedRecord{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Timestamp: r.Timestamp.UTC()}
	p.Base64 = !utf8.Valid(r.Key) || !utf8.Valid(r.Value)
	text := func(b []byte) *string {
		if b == nil {
			return nil
		}
		s := string(b)
		if p.Base64 {
			s = base64.StdEncoding.EncodeToString(b)
		}
		return &s
	}
	p.Key, p.Value = text(r.Key), text(r.Value)
	for _, h := range r.Headers {
		if p.Headers == nil {
			p.Headers = map[string]string{}
		}
		p.Headers[h.Key] = string(h.Value)
	}
	return p
}
