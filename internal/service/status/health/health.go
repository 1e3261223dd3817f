// Package health decides whether a cluster is healthy. Assess turns the metadata and the reports of all nodes into one list
// of problems, which `chronik status` and the console only show.
//
// Each alert of deploy/observe has a problem with the same runbook. One that pages is an Error, and any other at least a
// Warning. A problem is listed as soon as it exists: the person who looks wants to know the state now, whereas an alert waits
// to see whether it passes.
package health

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/finding"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
)

// The severities of a problem. An Error fails `chronik status --check`. A Warning does not, so that it cannot block a rolling
// restart, which may be its remedy.
const (
	Error   = "error"
	Warning = "warning"
)

// The kinds of the problems whose Nodes have made no report, so that what is wrong with them is missing from the list.
const (
	BrokersInactive = "brokers_inactive"
	NodesSilent     = "nodes_silent"
)

// Nodes is what the brokers that are not fenced have said about themselves.
type Nodes struct {
	Reports map[int32]finding.Report
	Silent  []int32 // did not respond
	// Excluded means that the other nodes work without the one that has asked them. Its own view is then no evidence against
	// them.
	Excluded bool

	StoreKinds map[string]finding.Kind // of the cluster's StoreProblems and StoreWarnings
}

// Setup is what the metadata says, and an apitypes.Cluster does not.
type Setup struct {
	SingleReplica []string // the topics that Cluster.SingleReplicaTopics counts
	OneInSync     []string // topics with three or more replicas and no min.insync.replicas, of their own or of the cluster
	Throttle      string   // the cluster's follower.replication.throttled.rate, or ""
}

// Assess lists the problems of a cluster, errors first. The result is not nil.
func Assess(c *apitypes.Cluster, setup Setup, nodes Nodes) []apitypes.Problem {
	l := list{}
	if nodes.Excluded && (c.Controller < 0 || len(nodes.Silent) > 0) {
		l.add("node_excluded", Error, notReady, "this node (%d) cannot reach the controller or other nodes, and the cluster works without it; "+
			"ask another node for the state of the cluster", c.Node).Nodes = []int32{c.Node}
	} else {
		l.addQuorum(c)
		l.addBrokers(c, nodes)
	}
	l.addLinks(nodes.Reports)
	l.addPartitions(c)
	l.addStores(c, nodes.StoreKinds)
	l.addReports(nodes.Reports)
	l.addSetup(c, setup)
	l.addMoves(c)
	if c.DeadLettersOwed > 0 && !slices.ContainsFunc(l, func(p apitypes.Problem) bool { return p.Runbook == deadLetters }) {
		l.add("dead_letters", Warning, deadLetters, "dead letters that share groups have not written yet: %d", c.DeadLettersOwed)
	}
	for _, text := range c.StartupWarnings {
		l.add("startup_warning", Warning, "", "%s", text)
	}
	slices.SortStableFunc(l, func(a, b apitypes.Problem) int { return cmp.Compare(a.Severity, b.Severity) })
	return l
}

type list []apitypes.Problem

// add returns the new problem, which is valid until the next call.
func (l *list) add(kind, severity, runbook, format string, args ...any) *apitypes.Problem {
	*l = append(*l, apitypes.Problem{Kind: kind, Severity: severity, Runbook: runbook, Summary: fmt.Sprintf(format, args...)})
	return &(*l)[len(*l)-1]
}

func (l *list) addSetup(c *apitypes.Cluster, s Setup) {
	if c.SingleReplicaTopics > 0 && len(c.Brokers) > 1 {
		names := ""
		if len(s.SingleReplica) > 0 {
			names = " (" + some(s.SingleReplica) + ")"
		}
		l.add("single_replica", Warning, "", "topics with a single replica: %d%s. They lose their records if one disk fails; add replicas with `chronik topic alter --replication-factor`",
			c.SingleReplicaTopics, names).Topics = distinct(s.SingleReplica)
	}
	if len(s.OneInSync) > 0 {
		l.add("min_insync_unset", Warning, "", "min.insync.replicas is not set, so acks=all may mean a single replica for %s; run `chronik cluster config set min.insync.replicas=2`",
			some(s.OneInSync)).Topics = distinct(s.OneInSync)
	}
	if s.Throttle != "" && c.Counts.UnderReplicated > 0 {
		l.add("throttled", Warning, "", "replicas may catch up slowly, because follower.replication.throttled.rate is %s; `chronik cluster config delete` removes it", s.Throttle)
	}
}

// addMoves lists the drains and reassignments that will not finish by themselves. A broker reports a lack of room itself.
func (l *list) addMoves(c *apitypes.Cluster) {
	for _, b := range c.Brokers {
		if b.DrainBlocked != "" {
			l.add("drain_blocked", Warning, "", "the drain of broker %d cannot finish: %s", b.ID, b.DrainBlocked).Nodes = []int32{b.ID}
		} else if b.Draining && b.Immovable > 0 {
			l.add("drain_blocked", Warning, "", "broker %d is draining, but no other broker can take %d of its replicas; add a node, or run `chronik cluster drain %[1]d --undo`",
				b.ID, b.Immovable).Nodes = []int32{b.ID}
		}
		var topics []string
		for _, p := range c.Reassignments {
			if b.State == "fenced" && slices.Contains(p.Adding, b.ID) {
				topics = append(topics, path.Join(p.Tenant, p.Topic))
			}
		}
		if len(topics) > 0 {
			topics = distinct(topics)
			p := l.add("reassignment_waits", Warning, "", "reassignments of %s wait for broker %d, which is down; start it, drain it, or run `chronik cluster reassign --cancel`", some(topics), b.ID)
			p.Topics, p.Nodes = topics, []int32{b.ID}
		}
	}
}

func (l *list) addQuorum(c *apitypes.Cluster) {
	v := c.Votes
	if v == nil { // from a node of an early release
		if c.Controller < 0 {
			l.add("no_controller", Error, "ChronikNoController", "there is no controller: too few nodes are up")
		}
		return
	}
	voters := slices.Concat(v.Up, v.Away)
	switch {
	case c.Controller < 0:
		l.add("no_controller", Error, "ChronikNoController", "there is no controller: most of the voters (nodes %s) must be up, each with the data directory that it had; "+
			"if those are lost, see `chronik cluster recover --help`", some(voters)).Nodes = v.Away
	case !v.Safe:
		p := l.add("voters_missing", Error, notReady, "only %d of %d voters are up, stop no other node", len(v.Up), v.Wanted)
		p.Nodes = slices.Concat(v.Away, v.Waiting)
		if len(v.Away) > 0 {
			p.Summary += fmt.Sprintf(": the vote of node %s is not cast (down, removed, or back on another directory)", some(v.Away))
		}
		switch {
		case len(v.Waiting) == 0:
		case len(voters) >= v.Wanted && !slices.ContainsFunc(v.Waiting, func(id int32) bool { return slices.Contains(v.Away, id) }):
			p.Summary += fmt.Sprintf("; if it will not come back, drain and remove it, and node %s can take over", some(v.Waiting))
		default:
			p.Summary += fmt.Sprintf(": node %s gets its vote when it has caught up, within seconds", some(v.Waiting))
		}
	}
	racks := map[string]bool{}
	for _, b := range c.Brokers {
		racks[b.Rack] = true
	}
	remedy := "The controller moves the votes once all nodes are up and run this release"
	if len(racks) < 3 {
		remedy = "Add a node in a third rack"
	}
	for _, rack := range v.CriticalRacks {
		l.add("critical_rack", Warning, "", "rack %q has half of the voters or more, so its loss stops the cluster. %s", rack, remedy)
	}
	if n := len(voters); n > 0 && n%2 == 0 {
		l.add("even_voters", Warning, "", "%d voters survive no more failures than %d. The controller adds or removes a vote once all nodes are up", n, n-1)
	}
}

const (
	notReady    = "ChronikNodeNotReady"
	deadLetters = "ChronikDeadLettersOwed"
)

func (l *list) addBrokers(c *apitypes.Cluster, nodes Nodes) {
	var inactive []int32
	for _, b := range c.Brokers {
		if b.State != "active" {
			inactive = append(inactive, b.ID)
		}
	}
	if len(inactive) > 0 {
		l.add(BrokersInactive, Error, notReady, "brokers not active: %d (%s)", len(inactive), onNodes(inactive)).Nodes = inactive
	}
	if len(nodes.Silent) > 0 {
		l.add(NodesSilent, Error, notReady, "no response from %s, so this list may be incomplete", onNodes(nodes.Silent)).Nodes = nodes.Silent
	}
}

// addLinks lists each broken link once, whichever of its ends has reported it. An end that is unwell explains it, which the
// other end may be unable to hear.
func (l *list) addLinks(reports map[int32]finding.Report) {
	var links [][]int32
	for id, report := range reports {
		for _, peer := range report[finding.LinkBroken].Peers {
			if _, unwell := reports[peer][finding.Unwell]; !unwell {
				links = append(links, []int32{min(id, peer), max(id, peer)})
			}
		}
	}
	slices.SortFunc(links, slices.Compare)
	for _, ends := range slices.CompactFunc(links, slices.Equal) {
		l.add(string(finding.LinkBroken), Error, "ChronikLinkBroken", "the link between nodes %d and %d is broken, although another node reaches both",
			ends[0], ends[1]).Nodes = ends
	}
}

func (l *list) addPartitions(c *apitypes.Cluster) {
	add := func(kind, runbook, state string, count int, partitions []apitypes.ClusterPartition) {
		if count == 0 {
			return
		}
		var names, topics []string
		var nodes []int32
		for _, p := range partitions {
			topic := path.Join(p.Tenant, p.Topic)
			names = append(names, fmt.Sprint(topic, ":", p.Partition))
			topics = append(topics, topic)
			for _, id := range p.Replicas {
				if !slices.Contains(p.ISR, id) && !slices.Contains(p.Adding, id) {
					nodes = append(nodes, id)
				}
			}
		}
		p := l.add(kind, Error, runbook, "partitions %s: %d (%s)", state, count, some(names))
		p.Topics, p.Nodes = distinct(topics), distinct(nodes)
	}
	add("partitions_offline", "ChronikPartitionsOffline", "without a leader", c.Counts.Offline, c.Offline)
	add("below_min_isr", "ChronikBelowMinISR", "with too few replicas in sync for acks=all", c.Counts.UnderMinISR, c.UnderMinISR)
	add("under_replicated", "ChronikUnderReplicated", "with replicas out of sync", c.Counts.UnderReplicated, c.UnderReplicated)
	if len(c.Incomplete) == 0 {
		return
	}
	first := c.Incomplete[0]
	p := l.add("records_missing", Error, "ChronikRecordsMissing", "partitions that lack records which no replica has: %d, listed in missing-records.json in a data directory; "+
		"one is %s:%d on node %d, so check that node's --data-dir and its mount", c.Counts.Incomplete, first.Topic, first.Partition, first.Broker)
	for _, lost := range c.Incomplete {
		p.Topics = append(p.Topics, lost.Topic)
		p.Nodes = append(p.Nodes, lost.Broker)
	}
	p.Topics, p.Nodes = distinct(p.Topics), distinct(p.Nodes)
}

func (l *list) addStores(c *apitypes.Cluster, kindOf map[string]finding.Kind) {
	for _, text := range c.StoreProblems {
		l.add(cmp.Or(string(kindOf[text]), "store"), Error, storeRunbooks[kindOf[text]], "%s", text)
	}
	for _, text := range c.StoreWarnings {
		l.add(cmp.Or(string(kindOf[text]), "store"), Warning, storeRunbooks[kindOf[text]], "%s", text)
	}
}

// addReports makes one problem of each kind of finding, however many nodes have it.
func (l *list) addReports(reports map[int32]finding.Report) {
	for _, k := range kinds {
		var all finding.Finding
		var nodes []int32
		for _, id := range slices.Sorted(maps.Keys(reports)) {
			if f, found := reports[id][k.kind]; found {
				nodes = append(nodes, id)
				all.Topics = append(all.Topics, f.Topics...)
				all.Groups = append(all.Groups, f.Groups...)
				all.Detail = cmp.Or(all.Detail, f.Detail)
			}
		}
		if nodes == nil {
			continue
		}
		topics, groups := distinct(all.Topics), distinct(all.Groups)
		fill := strings.NewReplacer("NODES", onNodes(nodes), "TOPICS", some(topics), "GROUPS", some(groups))
		p := l.add(string(k.kind), k.severity, k.runbook, "%s", fill.Replace(k.summary))
		p.Nodes, p.Topics, p.Groups = nodes, topics, groups
		if all.Detail != "" {
			p.Summary += ": " + all.Detail
		}
	}
}

// distinct sorts names, drops repetitions, and bounds their number.
func distinct[T cmp.Ordered](names []T) []T {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	return names[:min(len(names), apitypes.MaxListed)]
}

// some lists the first few names.
func some[T any](names []T) string {
	const most = 5
	var texts []string
	for _, name := range names[:min(len(names), most)] {
		texts = append(texts, fmt.Sprint(name))
	}
	if len(names) > most {
		texts = append(texts, "and more")
	}
	return strings.Join(texts, ", ")
}

func onNodes(ids []int32) string {
	if len(ids) == 1 {
		return "node " + some(ids)
	}
	return "nodes " + some(ids)
}
