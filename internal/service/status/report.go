package status

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/internal/base/finding"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/service/status/health"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/manager"
)

const (
	// reportWait is how long a node may take for its report before it counts as a problem.
	reportWait = 3 * time.Second
	fencedWait = 300 * time.Millisecond
)

// inspector holds what a node needs for its finding.Report, apart from the state of its services.
type inspector struct {
	logs     *log.Dir
	services []func(finding.Report)

	gathering sync.Mutex // guards the fields below; held while the services are inspected
	gathered  finding.Report
	validTo   time.Time

	mu    sync.Mutex // guards trend
	trend health.DiskTrend

	measuring sync.Mutex // guards growth; held while logs are read
	growth    map[manager.Key]*health.Growth
}

// Run samples the disk and the commits of groups until ctx ends.
func (s *Node) Run(ctx context.Context) error {
	tick := time.NewTicker(health.TrendInterval)
	defer tick.Stop()
	growth := time.NewTicker(time.Minute)
	defer growth.Stop()
	for {
		select {
		case <-ctx.Done():
			s.storeSkips(context.WithoutCancel(ctx))
			return nil
		case <-tick.C:
			s.sampleDisk()
			s.storeSkips(ctx)
		case <-growth.C:
			s.unlimitedGrowth()
		}
	}
}

// fromServices reuses a result for ten times as long as it took, so that clients who poll the status of a large cluster take
// a tenth of a core at most.
func (in *inspector) fromServices() finding.Report {
	in.gathering.Lock()
	defer in.gathering.Unlock()
	if began := time.Now(); !began.Before(in.validTo) {
		in.gathered = finding.Report{}
		for _, inspect := range in.services {
			inspect(in.gathered)
		}
		in.validTo = time.Now().Add(10 * time.Since(began))
	}
	return maps.Clone(in.gathered)
}

// report returns what is wrong with this node.
func (s *Node) report() finding.Report {
	if s.inspector.logs == nil {
		return nil
	}
	if cause := s.cluster.Unwell(); cause != "" && s.inspector.logs.Failed() == nil {
		return s.withLinks(finding.Report{finding.Unwell: {Detail: cause}}) // the services may be waiting for the disk
	}
	report, img := s.withLinks(s.inspector.fromServices()), s.meta.Image()
	add := func(kind finding.Kind, topic uuid.ID) {
		if t, ok := img.TopicByID(topic); ok {
			report.Add(kind, t.Tenant, t.Name, "")
		}
	}
	s.inspectDisk(report)
	if s.inspector.logs.CompactionOverdue() > time.Minute {
		report[finding.CompactionOverdue] = finding.Finding{}
	}
	if s.cluster.OutOfTouch() {
		report[finding.OutOfTouch] = finding.Finding{}
	}
	if err := s.inspector.logs.Failed(); err != nil {
		report[finding.DirectoryFailed] = finding.Finding{Detail: err.Error()}
		return report // all of its replicas count as damaged
	}
	for _, key := range s.host.Damaged() {
		if _, err := s.host.Find(key); errors.Is(err, log.ErrDiskFull) {
			add(finding.NotCreated, key.Topic)
		} else {
			add(finding.Damaged, key.Topic)
		}
	}
	for _, key := range s.host.WaitingForRoom() {
		add(finding.NoRoom, key.Topic)
	}
	for _, hold := range s.txns.Holds() {
		if hold.Hanging {
			add(finding.Hanging, hold.Partition.TopicID)
		}
	}
	return report
}

func (s *Node) withLinks(report finding.Report) finding.Report {
	if peers := s.cluster.BrokenLinks(); len(peers) > 0 {
		report[finding.LinkBroken] = finding.Finding{Peers: peers}
	}
	return report
}

// PeerReport answers cluster.MethodReport.
func (s *Node) PeerReport(context.Context, []byte) ([]byte, error) { return json.Marshal(s.report()) }

// allReports asks all nodes. It asks the fenced ones too, because a node whose directory has failed is fenced and knows why.
// It waits only briefly for a fenced node, and does not report a missing response as another problem.
func (s *Node) allReports() health.Nodes {
	peers := s.peers(cluster.MethodReport)
	active, all := peers.Others(), []int32{}
	for b := range s.meta.Image().Brokers() {
		all = append(all, b.ID)
	}
	ask := func(ctx context.Context, broker int32) (finding.Report, error) {
		if broker == s.nodeID {
			return s.report(), nil
		}
		wait := reportWait
		if !slices.Contains(active, broker) {
			wait = fencedWait
		}
		ctx, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		return fanout.JSON[finding.Report](ctx, peers.Send, broker, nil)
	}
	nodes := health.Nodes{Reports: map[int32]finding.Report{}, Excluded: s.cluster.Excluded() != nil}
	failed := fanout.Ask(context.Background(), all, ask, func(broker int32, r finding.Report) { nodes.Reports[broker] = r })
	for _, broker := range active {
		if failed[broker] != nil {
			nodes.Silent = append(nodes.Silent, broker)
		}
	}
	return nodes
}
