package broker

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Releases up to 0.4 did not record their settings. So the first upgraded node, or one that restores their backup, cannot look up
// whether a protection that it was started without had been set. A command line that never had it must keep working, so the
// node refuses to start only if its data proves the omission. Otherwise it warns.

const (
	retentionSetting = "log.retention.ms"
	// retentionSlack is far more than the time between two checks of retention.
	retentionSlack = 24 * time.Hour
)

// noteLastRun must be called before the metadata log is opened. Every start and every graceful shutdown writes to that log.
func (b *Broker) noteLastRun() {
	if info, err := b.options.FS.Stat(filepath.Join(b.raftDir(), "raft.db")); err == nil {
		b.lastRun = info.ModTime()
	}
}

// checkUnrecorded is for a node that has opened its replicas, and has neither registered nor applied retention.
func (b *Broker) checkUnrecorded() error {
	if len(b.settings.Broker().Published) > 0 || (len(b.founders) > 0 && !b.restored) {
		return nil
	}
	given := b.start().Settings
	omitted := slices.DeleteFunc([]string{config.KafkaAuth, config.Security, retentionSetting}, func(name string) bool {
		p, _ := config.ProtectionOf(name)
		_, isGiven := p.In(given)
		return isGiven
	})
	if len(omitted) == 0 {
		return nil
	}
	img := b.meta.Image()
	for _, p := range b.host.All() {
		t, exists := img.TopicByID(p.Key.Topic)
		if exists && slices.Contains(omitted, retentionSetting) && b.outlivedRetention(t, p) {
			return fmt.Errorf("this start would delete records of topic %s that the last one kept, so it seems to lack a setting for retention. "+
				"What to do: add that setting, or confirm the default with --set log.retention.hours=168", t.Name)
		}
	}
	b.logger.Warn("an earlier release did not record the settings of this cluster, and this node uses the defaults of some "+
		"that protect data; if the cluster had other values, stop the node now and add them", "names", strings.Join(omitted, ", "))
	hasUsers := img.DecoyKey() != raftmeta.DecoyKey{}
	b.mayLackAuth = hasUsers && slices.Contains(omitted, config.KafkaAuth)
	return nil
}

// outlivedRetention reports whether the default retention would have deleted a replica's oldest segment during the last run. The
// segment's file must be as old as its records, because a client can write old timestamps just before a shutdown.
func (b *Broker) outlivedRetention(t *raftmeta.Topic, p *manager.Partition) bool {
	c, l := p.Config(), p.Replica.Log()
	if _, own := t.Config["retention.ms"]; own || !c.CleanupDelete || c.Tier.Enabled || c.Retention < 0 {
		return false
	}
	segments, _ := l.SegmentsFrom(0) // a log that cannot be read proves nothing
	files, _ := b.options.FS.ReadDir(l.Path())
	oldest := slices.IndexFunc(files, func(f fs.DirEntry) bool { return filepath.Ext(f.Name()) == ".log" })
	if len(segments) == 0 || segments[0].Next > l.HighWatermark() || oldest < 0 {
		return false
	}
	info, err := files[oldest].Info()
	due := b.lastRun.Add(-c.Retention - retentionSlack)
	return err == nil && info.ModTime().Before(due) && b.now().Add(-segments[0].Age).Before(due)
}
