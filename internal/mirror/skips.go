package mirror

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

// itemsOf splits a list of PARTITION or PARTITION:VALUE, and returns its whole items by partition.
func itemsOf(list string) map[int32]string {
	items := map[int32]string{}
	for item := range strings.SplitSeq(list, ",") {
		prefix, _, _ := strings.Cut(item, ":")
		if number, err := strconv.ParseInt(prefix, 10, 32); err == nil {
			items[int32(number)] = item
		}
	}
	return items
}

// encodeOffsets returns a list of PARTITION:OFFSET, which omits the offsets that are 0.
func encodeOffsets(listed kadm.ListedOffsets, topic string, partitions int) (string, error) {
	var items []string
	for number := range int32(partitions) {
		offset, known := offsetOf(listed, topic, number)
		if !known {
			return "", fmt.Errorf("the source does not list the offsets of partition %d, which may have no leader", number)
		}
		if offset > 0 {
			items = append(items, fmt.Sprint(number, ":", offset))
		}
	}
	return strings.Join(items, ","), nil
}

// offsetIn returns the offset in an item of encodeOffsets.
func offsetIn(item string) (offset int64) {
	_, _ = fmt.Sscanf(item, "%d:%d", new(int32), &offset) // no item means 0
	return offset
}

// skip is a partition's item in mirror.skipped: the offsets that the source deleted before they were copied.
type skip struct {
	item             string
	total, until, ms int64 // how many, where the last gap ends, and when it was found
}

func skipOf(item string) skip {
	s := skip{item: item}
	_, _ = fmt.Sscanf(item, "%d:%d:%d:%d", new(int32), &s.total, &s.until, &s.ms) // no item means none
	return s
}

// skippedOffsets returns the total while the last gap matters: for a day, or with mirror.keep until retention passes it.
func (n *Node) skippedOffsets(t *raftmeta.Topic, s skip) int64 {
	shown := 24 * time.Hour
	if s.total > 0 && keeps(t) {
		shown = n.o.Settings.Topic(t).Retention
	}
	if shown != config.NoLimit && n.o.Now().Sub(time.UnixMilli(s.ms)) > shown {
		return 0
	}
	return s.total
}

// lastSkip returns when the latest gap of any partition was found.
func lastSkip(t *raftmeta.Topic) time.Time {
	var ms int64
	for _, item := range itemsOf(t.Config[config.MirrorSkipped]) {
		ms = max(ms, skipOf(item).ms)
	}
	return time.UnixMilli(ms)
}

// noteSkip records a gap before the log passes it. A gap that it has recorded already does not count again.
func (c *copier) noteSkip(ctx context.Context, t *raftmeta.Topic, from, until int64) error {
	n, old := c.stream.node, skipOf(itemsOf(t.Config[config.MirrorSkipped])[c.led.Number])
	from = max(from, old.until)
	if until <= from {
		return nil
	}
	item := fmt.Sprintf("%d:%d:%d:%d", c.led.Number, n.skippedOffsets(t, old)+until-from, until, n.o.Now().UnixMilli())
	err := n.changeConfig(ctx, t,
		raftmeta.ConfigOp{Kind: raftmeta.ConfigSubtract, Key: config.MirrorSkipped, Value: old.item},
		raftmeta.ConfigOp{Kind: raftmeta.ConfigAppend, Key: config.MirrorSkipped, Value: item})
	if err != nil {
		return err
	}
	n.metrics.skipped.Add(float64(until - from))
	n.o.Logger.Warn("the source deleted records before they were mirrored", "log", c.host.Replica.Log().Ident().String(), "from", from, "until", until)
	return nil
}
