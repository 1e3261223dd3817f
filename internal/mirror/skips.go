package mirror

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

// itemOf returns a partition's item in a list of PARTITION:VALUE, or "".
func itemOf(list string, number int32) string {
	_, rest, found := strings.Cut(","+list, fmt.Sprint(",", number, ":"))
	if !found {
		return ""
	}
	value, _, _ := strings.Cut(rest, ",")
	return fmt.Sprint(number, ":", value)
}

// encodeStarts returns mirror.source.start.offsets, which omits the partitions that start at 0.
func encodeStarts(starts kadm.ListedOffsets, topic string, partitions int) (string, error) {
	var items []string
	for number := range int32(partitions) {
		start, known := offsetOf(starts, topic, number)
		if !known {
			return "", fmt.Errorf("the source does not list the start offset of partition %d, which may have no leader", number)
		}
		if start > 0 {
			items = append(items, fmt.Sprint(number, ":", start))
		}
	}
	return strings.Join(items, ","), nil
}

// firstStart returns a partition's log start offset at the source when the topic was added.
func firstStart(t *raftmeta.Topic, number int32) (start int64) {
	_, _ = fmt.Sscanf(itemOf(t.Config[config.MirrorStarts], number), "%d:%d", &number, &start) // no item means 0
	return start
}

// skip is a partition's item in mirror.skipped: the offsets that the source deleted before they were copied.
type skip struct {
	item             string
	total, until, ms int64 // how many, where the last gap ends, and when it was found
}

func skipOf(t *raftmeta.Topic, number int32) skip {
	s := skip{item: itemOf(t.Config[config.MirrorSkipped], number)}
	_, _ = fmt.Sscanf(s.item, "%d:%d:%d:%d", &number, &s.total, &s.until, &s.ms) // no item means none
	return s
}

// skippedOffsets returns the total while the last gap matters: for a day, or with mirror.keep until retention passes it.
func (n *Node) skippedOffsets(t *raftmeta.Topic, number int32) int64 {
	s, shown := skipOf(t, number), 24*time.Hour
	if s.total > 0 && t.Config[config.MirrorKeep] == "true" {
		shown = n.o.Settings.Topic(t).Retention
	}
	if shown != config.NoLimit && n.o.Now().Sub(time.UnixMilli(s.ms)) > shown {
		return 0
	}
	return s.total
}

// noteSkip records a gap before the log passes it. A gap that it has recorded already does not count again.
func (c *copier) noteSkip(ctx context.Context, t *raftmeta.Topic, from, until int64) error {
	n, old := c.stream.node, skipOf(t, c.led.Number)
	from = max(from, old.until)
	if until <= from {
		return nil
	}
	item := fmt.Sprintf("%d:%d:%d:%d", c.led.Number, n.skippedOffsets(t, c.led.Number)+until-from, until, n.o.Now().UnixMilli())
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
