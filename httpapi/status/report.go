package status

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/fanout"
	"github.com/chronik-stream/chronik/internal/finding"
	"github.com/chronik-stream/chronik/internal/health"
	"github.com/chronik-stream/chronik/internal/uuid"
	"github.com/chronik-stream/chronik/partition/log"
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
}

// Run samples the free disk space until ctx ends.
func (s *Node) Run(ctx context.Context) error {
	tick := time.NewTicker(health.TrendInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if usage, err := s.inspector.logs.Usage(); err == nil { // the logs report an error
			s.inspector.mu.Lock()
			s.inspector.trend.Add(time.Now(), usage.Free)
			s.inspector.mu.Unlock()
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

func (in *inspector) addDisk(report finding.Report) {
	if full, stuck := in.logs.Full(); full {
		report[finding.DiskFull] = finding.Finding{Detail: stuck}
		return
	}
	usage, err := in.logs.Usage()
	in.mu.Lock()
	defer in.mu.Unlock()
	switch left, soon := in.trend.FullIn(usage.Free, usage.Total); {
	case !soon || err != nil:
	case in.trend.HasSettled(usage.Free):
		report[finding.DiskFilled] = finding.Finding{}
	default:
		report[finding.DiskFillsUp] = finding.Finding{Detail: fmt.Sprint("at this rate it is full in ", left.Round(time.Second))}
	}
}

// report returns what is wrong with this node.
func (s *Node) report() finding.Report {
	if s.inspector.logs == nil {
		return nil
	}
	report, img := s.inspector.fromServices(), s.meta.Image()
	add := func(kind finding.Kind, topic uuid.ID) {
		if t, ok := img.TopicByID(topic); ok {
			report.Add(kind, t.Tenant, t.Name, "")
		}
	}
	s.inspector.addDisk(report)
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
	nodes := health.Nodes{Reports: map[int32]finding.Report{}}
	failed := fanout.Ask(context.Background(), all, ask, func(broker int32, r finding.Report) { nodes.Reports[broker] = r })
	for _, broker := range active {
		if errors.Is(failed[broker], cluster.ErrUnknownMethod) {
			nodes.Older = append(nodes.Older, broker)
		} else if failed[broker] != nil {
			nodes.Silent = append(nodes.Silent, broker)
		}
	}
	return nodes
}
