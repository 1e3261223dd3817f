package topics

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/groups/offsetreset"
)

type topicDeleteRecordsCmd struct {
	client.Flags
	client.ConfirmFlags
	Name      string `arg:"" complete:"topic" help:"Name of the topic."`
	Before    string `required:"" help:"Delete the records before this position: latest (all), an offset, or a time such as 2026-01-31 or -7d." env:"-"`
	Partition int32  `short:"p" default:"-1" help:"Partition to delete from; -1: all." env:"-"`
	DryRun    bool   `help:"Show the new start offsets without deleting." env:"-"`
}

func (c *topicDeleteRecordsCmd) Question() string {
	if c.DryRun {
		return ""
	}
	return fmt.Sprintf("Delete the records of topic %s before %s", c.Name, c.Before)
}

func (c *topicDeleteRecordsCmd) Run(a *client.App) error {
	return c.Admin(a, func(ctx context.Context, adm *kadm.Client) error {
		targets, err := resolvePlace(ctx, a, adm, placeRequest{"--before", c.Before, c.Name, c.Partition, time.Now()})
		if err != nil {
			return err
		}
		type line struct {
			Partition int32 `json:"partition"`
			Start     int64 `json:"start_offset"`
		}
		lines, failed := []line{}, error(nil)
		if c.DryRun {
			for _, o := range targets.Sorted() {
				lines = append(lines, line{o.Partition, o.At})
			}
		} else {
			deleted, err := adm.DeleteRecords(ctx, targets)
			failed = err
			for _, r := range deleted.Sorted() {
				if errors.Is(r.Err, kerr.PolicyViolation) {
					r.Err = fmt.Errorf("%w It is a mirror topic, or its cleanup.policy lacks delete", r.Err)
				}
				if r.Err != nil {
					failed = errors.Join(failed, fmt.Errorf("partition %d: %w", r.Partition, r.Err))
					continue
				}
				lines = append(lines, line{r.Partition, r.LowWatermark})
			}
		}
		if a.JSON {
			return errors.Join(a.PrintJSON(map[string]any{"topic": c.Name, "dry_run": c.DryRun, "partitions": lines}), failed)
		}
		t := client.NewTable("PARTITION", "NEW START")
		for _, l := range lines {
			t.Add(l.Partition, l.Start)
		}
		return errors.Join(a.PrintTable(t), failed)
	})
}

// placeRequest is a position in a topic, or in one partition of it, as the text of a flag gives it.
type placeRequest struct {
	flag, text, topic string
	partition         int32 // -1: all
	now               time.Time
}

// resolvePlace returns the offsets of a position, kept within what the partitions hold. It rejects a position that no
// partition has reached: a slip in a year or an offset would otherwise skip or delete every record.
func resolvePlace(ctx context.Context, a *client.App, adm *kadm.Client, q placeRequest) (kadm.Offsets, error) {
	to, err := client.ReadPlace(q.text, q.now)
	if err != nil {
		return nil, cmdline.WrongUse("%s %w", q.flag, err)
	}
	if offsetreset.InFuture(to.At, q.now) {
		return nil, fmt.Errorf("%s %s is in the future. For the end of the topic, write %[1]s latest", q.flag, q.text)
	}
	starts, err := client.ListAll(ctx, adm.ListStartOffsets, q.topic)
	var listed kadm.ListedOffsets
	switch {
	case err != nil:
	case to.Earliest:
		listed = starts
	case !to.At.IsZero():
		listed, err = client.ListAll(ctx, client.OffsetsAfter(adm, to.At), q.topic)
	default:
		listed, err = client.ListAll(ctx, adm.ListEndOffsets, q.topic)
	}
	if err != nil {
		return nil, client.TopicError(q.topic, err)
	}
	if _, ok := listed.Lookup(q.topic, q.partition); !ok && q.partition >= 0 {
		return nil, fmt.Errorf("topic %s has no partition %d, only 0 to %d", q.topic, q.partition, len(listed[q.topic])-1)
	}
	offsets, furthest := kadm.Offsets{}, int64(0)
	for p, o := range listed[q.topic] {
		if q.partition >= 0 && p != q.partition {
			continue
		}
		furthest = max(furthest, o.Offset)
		if to.Offset >= 0 {
			o.Offset = offsetreset.Log{Start: starts[q.topic][p].Offset, End: o.Offset}.Nearest(to.Offset)
		}
		offsets.AddOffset(q.topic, p, o.Offset, -1)
	}
	if to.Offset > furthest {
		return nil, to.Beyond(q.flag, q.topic, furthest, q.now)
	}
	a.Note(q.flag, to.Note)
	return offsets, nil
}
