package status

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/internal/base/finding"
	"github.com/chronik-stream/chronik/partition/lag"
	"github.com/chronik-stream/chronik/partition/manager"
)

// lagMetrics exports consumer lag for the partitions that this node leads. It computes the lag at each scrape without
// other nodes, because every node has all committed offsets and the leader has the log.
//
// Rejected: the whole lag of a group from its coordinator, which would have to ask all leaders all the time.
type lagMetrics struct {
	node *Node
	most func() int // the maximum number of labeled group and topic pairs
}

const (
	// lagReading bounds how long one scrape reads timestamps. After that, the smallest lags are reported without their
	// age.
	lagReading = time.Second
	// maxGroupLabel bounds a group's name in a label, in bytes: clients choose it.
	maxGroupLabel = 255
)

var (
	lagLabels  = []string{"tenant", "group", "topic"}
	lagRecords = prometheus.NewDesc("chronik_group_lag_records",
		"Records behind a group's committed offsets in the partitions that this node leads: sum over the nodes. Without a topic: all beyond metrics.max.groups.", lagLabels, nil)
	lagSeconds = prometheus.NewDesc("chronik_group_lag_seconds",
		"Age of the oldest record behind a group's committed offsets in the partitions that this node leads: take the largest of the nodes. Rising: its consumers are too slow, or gone.", lagLabels, nil)
	missedRecords = prometheus.NewDesc("chronik_group_missed_records",
		"Records that were deleted before a group read them, in the partitions that this node leads, until a day after the group has committed past them. Absent while there are none.", lagLabels, nil)
)

type lagKey struct{ tenant, group, topic string }

// topicLag is the lag of one group in one topic.
type topicLag struct {
	lagKey
	records int64
	missed  int64
	unknown bool // in some partition
	unread  []stretch
}

// stretch is the offsets [from, limit) of a partition.
type stretch struct {
	of          *manager.Partition
	from, limit int64
}

// Describe implements prometheus.Collector.
func (lagMetrics) Describe(out chan<- *prometheus.Desc) {
	out <- lagRecords
	out <- lagSeconds
	out <- missedRecords
}

// Collect implements prometheus.Collector.
func (m lagMetrics) Collect(out chan<- prometheus.Metric) {
	most := m.most()
	if most == 0 {
		return
	}
	lags := m.node.groupLags()
	began, rest := m.node.now(), int64(0)
	for i, l := range lags {
		if i >= most {
			rest += l.records
			continue
		}
		out <- prometheus.MustNewConstMetric(lagRecords, prometheus.GaugeValue, float64(l.records), l.tenant, l.group, l.topic)
		if l.missed > 0 {
			out <- prometheus.MustNewConstMetric(missedRecords, prometheus.GaugeValue, float64(l.missed), l.tenant, l.group, l.topic)
		}
		if age, known := m.node.age(l.unread, began); known {
			out <- prometheus.MustNewConstMetric(lagSeconds, prometheus.GaugeValue, age.Seconds(), l.tenant, l.group, l.topic)
		}
	}
	if len(lags) > most {
		out <- prometheus.MustNewConstMetric(lagRecords, prometheus.GaugeValue, float64(rest), "", "", "")
	}
}

// inspectGroups looks at all groups, because metrics.max.groups bounds only the number of series.
func (s *Node) inspectGroups(report finding.Report) {
	began := s.now()
	for _, l := range s.groupLags() {
		if l.missed > 0 {
			report.Add(finding.RecordsMissed, l.tenant, l.topic, l.group)
		}
		if age, _ := s.age(l.unread, began); age > time.Minute {
			report.Add(finding.GroupBehind, l.tenant, l.topic, l.group)
		}
	}
}

// groupLags returns the lags in the partitions that this node leads, the largest first.
func (s *Node) groupLags() []*topicLag {
	if s.cluster.OutOfTouch() { // other nodes have probably taken over its partitions, and report them
		return nil
	}
	skipped, img := s.recentSkips()
	lags := map[lagKey]*topicLag{}
	for g := range img.AllGroups() {
		label := groupLabel(g.ID)
		for t, o := range lag.Partitions(img, g) {
			key := lagKey{g.Tenant, label, t.Name}
			if t.Partitions[o.Partition].Leader < 0 { // no node reports it, so the sum would be too low
				lags[key] = &topicLag{unknown: true}
				continue
			}
			p := s.host.Get(manager.Key{Topic: o.TopicID, Number: o.Partition})
			if p == nil {
				continue
			}
			if _, leads := p.Replica.Leading(); !leads {
				continue
			}
			if lags[key] == nil {
				lags[key] = &topicLag{lagKey: key}
			}
			lags[key].add(p, o)
			if len(skipped) > 0 {
				lags[key].missed += parseSkip(skipped[skipKey(g.ID, p.Key)], s.now()).records
			}
		}
	}
	maps.DeleteFunc(lags, func(_ lagKey, l *topicLag) bool { return l.unknown })
	return slices.SortedFunc(maps.Values(lags), func(a, b *topicLag) int {
		return cmp.Or(cmp.Compare(b.records+b.missed, a.records+a.missed), cmp.Compare(a.tenant, b.tenant), cmp.Compare(a.group, b.group), cmp.Compare(a.topic, b.topic))
	})
}

// groupLabel merges some groups, because a label that is invalid UTF-8 or duplicated would fail the whole scrape.
func groupLabel(id string) string {
	return strings.ToValidUTF8(id[:min(len(id), maxGroupLabel)], "\uFFFD")
}

// add counts what a group has not finished in a partition.
func (l *topicLag) add(p *manager.Partition, at lag.Position) {
	has := p.Replica.Offsets()
	from, records := at.Oldest(has.Start), at.Lag(has.Start, has.HighWatermark)
	if records == lag.Unknown {
		l.unknown = true
		return
	}
	l.records += records
	if at.Missed(has.Start) > 0 {
		l.missed += at.Missed(p.Replica.Log().DeletedEnd(has.Start))
	}
	if from < has.LastStable {
		l.unread = append(l.unread, stretch{p, from, has.LastStable})
	}
}

// age returns the age of the oldest unread record when the scrape began.
func (s *Node) age(unread []stretch, began time.Time) (age time.Duration, known bool) {
	for _, u := range unread {
		if s.now().Sub(began) > lagReading {
			return 0, false
		}
		l := u.of.Replica.Log()
		from := max(u.from, l.StartOffset()) // a scrape does not read tiered storage, so the age may be too low
		ms, err := l.NextTimestamp(from, u.limit)
		if err != nil || ms < 0 && from > u.from {
			return 0, false // just deleted, or corrupt, which the log reports itself
		}
		if ms >= 0 {
			age = max(age, began.Sub(time.UnixMilli(ms)))
		}
	}
	return age, true
}
