package mirror

import (
	"context"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

// skippedOffsets returns the total while the last gap matters: for a day, or with mirror.keep until retention passes it.
func (n *Node) skippedOffsets(t *raftmeta.Topic, s skip) int64 {
	shown := 24 * time.Hour
	if s.total > 0 && storedIn(t).keep {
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
	for _, s := range storedIn(t).skipped {
		ms = max(ms, s.ms)
	}
	return time.UnixMilli(ms)
}

// noteSkip records a gap before the log passes it. A gap that it has recorded already does not count again.
func (c *copier) noteSkip(ctx context.Context, t *raftmeta.Topic, from, until int64) error {
	n, old := c.stream.node, c.stored.skipped[c.led.Number]
	from = max(from, old.until)
	if until <= from {
		return nil
	}
	next := skip{n.skippedOffsets(t, old) + until - from, until, n.o.Now().UnixMilli()}
	if err := n.apply(ctx, t, c.stored.markSkipped(c.led.Number, next)); err != nil {
		return err
	}
	n.metrics.skipped.Add(until - from)
	n.o.Logger.Warn("the source deleted records before they were mirrored", "log", c.host.Replica.Log().Ident().String(), "from", from, "until", until)
	return nil
}
