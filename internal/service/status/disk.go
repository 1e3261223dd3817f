package status

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/base/finding"
	"github.com/chronik-stream/chronik/internal/service/status/health"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

// noticeDays is how long before the disk is full the status names the topics without a retention limit.
const noticeDays = 14

func (s *Node) sampleDisk() {
	in := s.inspector
	if usage, err := in.logs.Usage(); err == nil { // the logs report an error
		in.mu.Lock()
		in.trend.Add(time.Now(), usage.Free+in.logs.ExpiredBytes())
		in.mu.Unlock()
	}
}

func (s *Node) inspectDisk(report finding.Report) {
	in := s.inspector
	if full, stuck := in.logs.Full(); full {
		report.Explain(finding.DiskFull, stuck)
		return
	}
	usage, err := in.logs.Usage()
	if err != nil {
		return
	}
	in.mu.Lock()
	filling, left := in.trend.Predict(usage.Free, usage.Total)
	in.mu.Unlock()
	switch filling {
	case health.Steadily:
		report.Explain(finding.DiskFillsUp, fmt.Sprint("at this rate it is full in ", left.Round(time.Minute)))
	case health.Quickly:
		report.Explain(finding.DiskFilled, "")
	}
	addUnlimited(report, s.unlimitedGrowth(), usage.Free)
}

// unlimitedGrowth returns how many bytes a day each topic without a retention limit adds to this disk.
func (s *Node) unlimitedGrowth() map[*raftmeta.Topic]float64 {
	in := s.inspector
	in.measuring.Lock()
	defer in.measuring.Unlock()
	img, now := s.meta.Image(), s.now()
	measured := map[manager.Key]*health.Growth{}
	perDay := map[*raftmeta.Topic]float64{}
	for _, p := range s.host.All() {
		l := p.Replica.Log()
		t, exists := img.TopicByID(p.Key.Topic)
		if !exists || !l.KeepsEverything() || slices.Contains(t.Partitions[p.Key.Number].Adding, s.nodeID) {
			continue
		}
		size, growth := l.Size(), in.growth[p.Key]
		if growth == nil {
			growth = health.NewGrowth(now, size, l.BytesBefore(now.Add(-health.Day)))
		}
		measured[p.Key] = growth
		bytes := growth.PerDay(now, size)
		if bytes == 0 {
			continue
		}
		if index := s.index(p.Key); index != nil {
			bytes *= 1 + float64(index.Bytes)/float64(size)
		}
		perDay[t] += bytes
	}
	in.growth = measured
	return perDay
}

// addUnlimited names the topics that grow most, if all together fill the free space within noticeDays.
func addUnlimited(report finding.Report, perDay map[*raftmeta.Topic]float64, free int64) {
	var total float64
	for _, bytes := range perDay {
		total += bytes
	}
	if total*noticeDays <= float64(free) {
		return
	}
	topics := slices.SortedFunc(maps.Keys(perDay), func(a, b *raftmeta.Topic) int {
		return cmp.Or(cmp.Compare(perDay[b], perDay[a]), cmp.Compare(a.Name, b.Name))
	})
	first := topics[0]
	for _, t := range topics {
		if perDay[t] >= perDay[first]/10 {
			report.Add(finding.Unlimited, t.Tenant, t.Name, "")
		}
	}
	command := "chronik topic alter " + first.Name
	if first.Tenant != "" {
		command += " --tenant " + first.Tenant
	}
	when := "a day"
	if days := math.Ceil(float64(free) / total); days > 1 {
		when = fmt.Sprint(days, " days")
	}
	report.Explain(finding.Unlimited, fmt.Sprintf("at the rate of the last day, it is full within %s. "+
		"Add disk space, or set a limit, which deletes the older records: `%s --set retention.ms=7d`", when, command))
}
