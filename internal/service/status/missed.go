package status

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/partition/lag"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

// A commit that jumps over deleted records erases the only sign of their loss. So the leader of a partition compares the
// commits of two metadata images, and stores such jumps in the metadata, where they outlast a restart and a change of leader.
const (
	skipsResource = "skipped"
	skipShown     = 24 * time.Hour
	maxSkips      = 1000 // groups and partitions
)

// skip is what a group has passed unread in a partition, in jumps that were less than skipShown apart.
type skip struct {
	records int64
	at      time.Time // of the last jump
}

// skipKey needs no tenant, which the topic's id implies.
func skipKey(group string, topic manager.Key) string {
	return fmt.Sprintf("%s/%d/%s", topic.Topic, topic.Number, groupLabel(group))
}

func (k skip) String() string { return fmt.Sprint(k.records, " ", k.at.UnixMilli()) }

// parseSkip returns the zero value for "" and for a skip that is no longer shown.
func parseSkip(text string, now time.Time) skip {
	var records, ms int64
	if text == "" {
		return skip{}
	}
	if _, err := fmt.Sscan(text, &records, &ms); err != nil || now.Sub(time.UnixMilli(ms)).Abs() > skipShown {
		return skip{}
	}
	return skip{records, time.UnixMilli(ms)}
}

// skips finds the jumps in the partitions that this node leads.
type skips struct {
	total prometheus.Counter

	mu       sync.Mutex // guards the fields below
	seen     *raftmeta.Image
	starts   map[manager.Key]int64 // the DeletedEnd of the logs that began above 0 when seen was current
	unstored map[string]string     // changes of skipsResource
}

// recentSkips brings the skips up to date, and returns them by skipKey, with the image that they are current for.
func (s *Node) recentSkips() (map[string]string, *raftmeta.Image) {
	k := s.skips
	k.mu.Lock()
	defer k.mu.Unlock()
	starts := map[manager.Key]int64{} // before the image: a commit that precedes a deletion is then no jump
	for _, p := range s.host.All() {
		if _, leads := p.Replica.Leading(); leads && p.Replica.Offsets().Start > 0 {
			starts[p.Key] = p.Replica.Log().DeletedEnd(p.Replica.Offsets().Start)
		}
	}
	img, now := s.meta.Image(), s.now()
	all := map[string]string{}
	maps.Copy(all, state.Of(img, skipsResource))
	maps.Copy(all, k.unstored)
	if k.seen != nil && k.seen != img && len(starts) > 0 {
		for g := range k.seen.AllGroups() {
			for old := range k.seen.Offsets(g.Tenant, g.ID) {
				key := manager.Key{Topic: old.TopicID, Number: old.Partition}
				if old.Offset >= starts[key] {
					continue
				}
				p := s.host.Get(key)
				next, exists := img.Offset(g.Tenant, g.ID, old.TopicID, old.Partition)
				if p == nil || !exists {
					continue
				}
				gaps := p.Gaps()
				if !g.HasMembers() && old.Offset < k.starts[key] {
					gaps = append(gaps, lag.Gap{From: old.Offset, Start: k.starts[key]})
				}
				records := lag.Skipped(old.Offset, next.Offset, gaps)
				if records == 0 {
					continue
				}
				k.total.Add(float64(records))
				s.logger.Warn("a group has skipped records that were deleted before it read them", "tenant", g.Tenant, "group", g.ID,
					"log", p.Replica.Log().Ident().String(), "records", records)
				if name := skipKey(g.ID, key); all[name] != "" || len(all) < maxSkips {
					all[name] = skip{parseSkip(all[name], now).records + records, now}.String()
					k.unstored[name] = all[name]
				}
			}
		}
	}
	k.seen = img
	k.starts = starts
	return all, img
}

// storeSkips writes the new skips to the metadata. The controller also removes the old ones.
func (s *Node) storeSkips(ctx context.Context) {
	all, _ := s.recentSkips()
	k := s.skips
	k.mu.Lock()
	changes := maps.Clone(k.unstored)
	k.mu.Unlock()
	var ops []raftmeta.ConfigOp
	for name, value := range all {
		if changes[name] != "" {
			ops = append(ops, state.Set(name, value))
		} else if parseSkip(value, s.now()) == (skip{}) && s.cluster.Controller() == s.nodeID {
			ops = append(ops, state.Expect(name, value), state.Set(name, ""))
		}
	}
	if len(ops) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, reportWait)
	defer cancel()
	if state.Change(ctx, s.meta, skipsResource, ops...) != nil {
		return // the next call tries again
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	stored := state.Of(s.meta.Image(), skipsResource)
	maps.DeleteFunc(k.unstored, func(name, value string) bool { return stored[name] == value })
}
