package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/internal/storage/batches"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// Since Kafka 3.1 (KIP-534), delete.retention.ms counts from the compaction that removes a tombstone's older records.
// Before that, it counts from the time at which the tombstone's segment was written. So during a first copy, two quick
// compactions can remove a record that has been copied, and then its old tombstone, which has not. mayBeStale cannot
// notice that, and covers only tombstones that are written later.
//
// A gap in the offsets proves nothing, because most are older than the copy. Instead, the leader reads such a source
// again when it has caught up. If the source still has every copied record, it has dropped no tombstone of theirs.

// lacksDeleteHorizon reports whether any broker of the source may be older than Kafka 3.1.
func (r remote) lacksDeleteHorizon(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, requestWait)
	defer cancel()
	brokers, err := kadm.NewClient(r.Client).ApiVersions(ctx)
	return err != nil || slices.ContainsFunc(brokers.Sorted(), func(b kadm.BrokerApiVersions) bool {
		newest, _ := b.KeyMaxVersion(kmsg.Fetch.Int16())
		return newest < firstFetchWithIDs // which came with the same release
	})
}

// allPartitions returns the first value of mirror.unchecked.
func allPartitions(count int) string {
	items := make([]string, count)
	for number := range items {
		items[number] = fmt.Sprint(number)
	}
	return strings.Join(items, ",")
}

// isListed reports whether a config that is a list of partitions has this one.
func isListed(t *raftmeta.Topic, key string, number int32) bool {
	list := t.Config[key]
	return list != "" && strings.Contains(","+list+",", fmt.Sprint(",", number, ","))
}

// check compares a response of the second read with the log. At the end of the log, or at the first record that the
// source has removed, it stores the outcome, and copying goes on.
func (c *copier) check(ctx context.Context, t *raftmeta.Topic, got fetched) error {
	c.update(func(r *report) { r.state, r.detail = Starting, "checking the first copy for missed tombstones" })
	ops := []raftmeta.ConfigOp{{Kind: raftmeta.ConfigSubtract, Key: config.MirrorUnchecked, Value: fmt.Sprint(c.led.Number)}}
	if c.host.Config().CleanupCompact {
		until := min(got.next, c.offsets.End)
		err := findRemoved(c.host.Replica.Log(), c.from, until, got.batches)
		switch {
		case errors.Is(err, errRemoved):
			c.stream.node.o.Logger.Warn("a source before Kafka 3.1 compacted a partition during its first copy, which may keep deleted records",
				"log", c.host.Replica.Log().Ident().String())
			ops = append(ops, raftmeta.ConfigOp{Key: config.MirrorStale, Value: "true"})
		case err != nil:
			return stop(Paused, err)
		case max(c.from, until) < c.offsets.End:
			c.checked = max(c.from, until)
			return nil
		}
	}
	c.checking = false
	if err := c.stream.node.changeConfig(ctx, t, ops...); err != nil {
		return stop(Paused, err)
	}
	return nil
}

var errRemoved = errors.New("the source has removed a record")

// findRemoved returns errRemoved if a log has a record in [from, until) that the source's batches lack.
func findRemoved(l *log.Log, from, until int64, source []record.Batch) error {
	for from < until {
		view, err := l.Read(from, l.EndOffset(), minFetchBytes, true)
		if err != nil {
			return err
		}
		data, err := view.Bytes(nil)
		view.Release()
		if err != nil || len(data) == 0 {
			return err
		}
		for sequence := batches.From(0); len(data) > 0; {
			var ours record.Batch
			ours, data, err = sequence.Next(data)
			if err != nil || ours.BaseOffset() >= until {
				return err
			}
			if err := findRemovedIn(ours, source); err != nil {
				return err
			}
			from = ours.NextOffset()
		}
	}
	return nil
}

func findRemovedIn(ours record.Batch, source []record.Batch) error {
	if ours.Count() == 0 || ours.IsControl() { // a marker is removed only after its records
		return nil
	}
	i, found := slices.BinarySearchFunc(source, ours.BaseOffset(), func(b record.Batch, base int64) int { return cmp.Compare(b.BaseOffset(), base) })
	if !found {
		return errRemoved
	}
	if source[i].CRC() == ours.CRC() {
		return nil
	}
	kept := map[int64]bool{}
	err := source[i].Each(record.Limits{}, func(r *record.Record) error {
		kept[r.Offset] = true
		return nil
	})
	if err != nil {
		return err
	}
	return ours.Each(record.Limits{}, func(r *record.Record) error {
		if !kept[r.Offset] {
			return errRemoved
		}
		return nil
	})
}
