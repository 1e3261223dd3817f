package health

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/deploy/observe"
	"github.com/chronik-stream/chronik/internal/base/finding"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
)

func TestEveryAlertHasAProblem(t *testing.T) {
	one := []apitypes.ClusterPartition{{Topic: "t"}}
	worst := apitypes.Cluster{
		Controller: -1, Offline: one, UnderMinISR: one, UnderReplicated: one, Incomplete: []apitypes.Incomplete{{Topic: "t"}},
		Counts: apitypes.ClusterCounts{Offline: 1, UnderMinISR: 1, UnderReplicated: 1, Incomplete: 1},
	}
	var stores finding.Stores
	for kind := range storeRunbooks {
		stores.Problem(kind, "any wording of "+string(kind))
	}
	worst.StoreProblems = stores.Problems
	report := finding.Report{}
	for _, k := range kinds {
		report.Add(k.kind, "", "t", "g")
	}
	report[finding.LinkBroken] = finding.Finding{Peers: []int32{3}}
	problems := Assess(&worst, Setup{}, Nodes{Reports: map[int32]finding.Report{1: report}, Silent: []int32{2}, StoreKinds: stores.Kinds})
	for _, alert := range observe.Alerts {
		matches := func(p apitypes.Problem) bool {
			return p.Runbook == alert.Name && (p.Severity == Error || alert.Severity != "page")
		}
		if !slices.ContainsFunc(problems, matches) {
			t.Errorf("no problem matches the alert %s (%s)", alert.Name, alert.Severity)
		}
	}
	for _, p := range problems {
		if p.Runbook != "" && !slices.ContainsFunc(observe.Alerts, func(a observe.Alert) bool { return a.Name == p.Runbook }) {
			t.Errorf("there is no runbook %s", p.Runbook)
		}
	}
}

func TestAnExcludedNodeBlamesNoOther(t *testing.T) {
	cluster := apitypes.Cluster{Node: 3, Controller: -1, Votes: &apitypes.Votes{Up: []int32{3}, Away: []int32{1, 2}, Wanted: 3}}
	problems := Assess(&cluster, Setup{}, Nodes{Silent: []int32{1, 2}, Excluded: true})
	if len(problems) != 1 || !slices.Equal(problems[0].Nodes, []int32{3}) || strings.Contains(problems[0].Summary, "recover") {
		t.Errorf("%+v", problems)
	}
}

func TestALinkThatBothEndsReportIsOneProblem(t *testing.T) {
	reports := map[int32]finding.Report{1: {finding.LinkBroken: {Peers: []int32{3}}}, 3: {finding.LinkBroken: {Peers: []int32{1}}}}
	if problems := Assess(&apitypes.Cluster{}, Setup{}, Nodes{Reports: reports}); len(problems) != 1 || !slices.Equal(problems[0].Nodes, []int32{1, 3}) {
		t.Errorf("%+v", problems)
	}
}

func TestTheLinksOfAnUnwellNodeBlameNoOtherNode(t *testing.T) {
	reports := map[int32]finding.Report{1: {finding.LinkBroken: {Peers: []int32{3}}}, 3: {finding.Unwell: {Detail: "it has run out of file descriptors"}}}
	if problems := Assess(&apitypes.Cluster{}, Setup{}, Nodes{Reports: reports}); len(problems) != 1 || !slices.Equal(problems[0].Nodes, []int32{3}) {
		t.Errorf("%+v", problems)
	}
}

func TestProblemsNameWhatTheyAffect(t *testing.T) {
	behind := finding.Report{}
	behind.Add(finding.GroupBehind, "acme", "orders", "slow")
	cluster := apitypes.Cluster{
		Counts:          apitypes.ClusterCounts{UnderReplicated: 1},
		UnderReplicated: []apitypes.ClusterPartition{{Topic: "bills", Partition: 4, Replicas: []int32{1, 2}, ISR: []int32{1}}},
		StartupWarnings: []string{"100% odd"},
	}
	var got []string
	for _, p := range Assess(&cluster, Setup{}, Nodes{Reports: map[int32]finding.Report{1: behind, 2: {finding.DiskFull: {}}, 4: {finding.DiskFull: {}}}, Silent: []int32{3}}) {
		got = append(got, p.Severity+": "+p.Summary)
	}
	want := []string{
		"error: no response from node 3, so this list may be incomplete",
		"error: partitions with replicas out of sync: 1 (bills:4)",
		"error: the disk is full on nodes 2, 4, so no records are accepted there",
		"warning: groups that are more than a minute behind in acme/orders: acme/slow",
		"warning: 100% odd",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if healthy := Assess(&apitypes.Cluster{}, Setup{}, Nodes{}); healthy == nil || len(healthy) > 0 {
		t.Errorf("a healthy cluster has %v", healthy)
	}
}

func TestDiskTrend(t *testing.T) {
	const total = 1e9
	ramp := func(minute, from, to float64) float64 { return (min(max(minute, from), to) - from) / (to - from) }
	for name, c := range map[string]struct {
		used        func(minute float64) float64 // part of the disk
		worst, last Filling
	}{
		"full in five hours":               {func(m float64) float64 { return 0.7 + 0.3*m/300 }, Steadily, Steadily},
		"the same beside retention":        {func(m float64) float64 { return 0.7 + 0.3*m/300 + 0.002*math.Mod(m, 5) }, Steadily, Steadily},
		"full in seven hours":              {func(m float64) float64 { return 0.7 + 0.3*m/420 }, Level, Level},
		"half of the disk is free":         {func(m float64) float64 { return 0.5 * m / 120 }, Level, Level},
		"it empties":                       {func(m float64) float64 { return 0.9 - m/1000 }, Level, Level},
		"a restart, and level retention":   {func(m float64) float64 { return 0.7 + 0.015*math.Mod(m, 6) }, Quickly, Level},
		"a short bulk load":                {func(m float64) float64 { return 0.5 + 0.4*ramp(m, 60, 61) }, Quickly, Level},
		"a bulk load of half an hour":      {func(m float64) float64 { return 0.6 + 0.3*ramp(m, 55, 85) }, Quickly, Level},
		"a bulk load just after the start": {func(m float64) float64 { return 0.6 + 0.3*ramp(m, 0, 30) }, Quickly, Level},
	} {
		var trend DiskTrend
		var worst, last Filling
		for at := time.Duration(0); at <= 2*time.Hour; at += TrendInterval {
			free := int64(total * (1 - c.used(at.Minutes())))
			trend.Add(time.Unix(0, 0).Add(at), free)
			last, _ = trend.Predict(free, total)
			worst = max(worst, last)
		}
		if worst != c.worst || last != c.last {
			t.Errorf("%s: at worst %d, and finally %d", name, worst, last)
		}
	}
}

func TestGrowthIsThatOfTheLastDays(t *testing.T) {
	began := time.Unix(0, 0)
	growth := NewGrowth(began, 1000, 900)
	for _, step := range []struct {
		days, size, want int64
	}{{0, 1000, 100}, {0, 1200, 300}, {1, 1400, 400}, {2, 1400, 0}, {2, 50, 0}, {3, 80, 30}} {
		if got := growth.PerDay(began.Add(time.Duration(step.days)*Day), step.size); got != float64(step.want) {
			t.Errorf("%+v: %v", step, got)
		}
	}
}

func TestProblemsSayWhatToWaitFor(t *testing.T) {
	active := []apitypes.Broker{{ID: 1, State: "active"}, {ID: 2, State: "active"}}
	for want, c := range map[string]struct {
		apitypes.Cluster
		Setup
	}{
		"drain and remove it, and node 4 can": {Cluster: apitypes.Cluster{Votes: &apitypes.Votes{Up: []int32{1, 2}, Away: []int32{3}, Waiting: []int32{4}, Wanted: 3}}},
		"node 3 gets its vote":                {Cluster: apitypes.Cluster{Votes: &apitypes.Votes{Up: []int32{1, 2}, Away: []int32{3}, Waiting: []int32{3}, Wanted: 3}}},
		"can take 7 of its replicas":          {Cluster: apitypes.Cluster{Brokers: []apitypes.Broker{{Draining: true, Immovable: 7}}}},
		"of t wait for broker 4": {Cluster: apitypes.Cluster{
			Brokers: []apitypes.Broker{{ID: 4, State: "fenced"}}, Reassignments: []apitypes.ClusterPartition{{Topic: "t", Adding: []int32{4}}},
		}},
		"single replica: 1 (t)":  {apitypes.Cluster{Brokers: active, SingleReplicaTopics: 1}, Setup{SingleReplica: []string{"t"}}},
		"min.insync.replicas=2":  {Setup: Setup{OneInSync: []string{"t"}}},
		"throttled.rate is 1000": {apitypes.Cluster{Counts: apitypes.ClusterCounts{UnderReplicated: 1}}, Setup{Throttle: "1000"}},
	} {
		problems := Assess(&c.Cluster, c.Setup, Nodes{})
		if !slices.ContainsFunc(problems, func(p apitypes.Problem) bool { return strings.Contains(p.Summary, want) }) {
			t.Errorf("%+v, want %q", problems, want)
		}
	}
}

func TestProblemsOfRelease05AreListed(t *testing.T) {
	var report finding.Report
	var theirs, stores finding.Stores
	for text, into := range map[string]any{
		`{"certificate_ends":{},"jobs_lost":{"groups":["g"]}}`: &report,
		`{"Problems":["stalled","stale"],"Warnings":null}`:     &theirs,
	} {
		if err := json.Unmarshal([]byte(text), into); err != nil {
			t.Fatal(err)
		}
	}
	stores.Problem(finding.BackupStale, "stale")
	stores.Merge(theirs)
	var got []string
	for _, p := range Assess(&apitypes.Cluster{StoreProblems: stores.Problems}, Setup{}, Nodes{Reports: map[int32]finding.Report{2: report}, StoreKinds: stores.Kinds}) {
		got = append(got, p.Severity+" "+p.Runbook)
	}
	want := []string{"error ChronikBackupStale", "error ", "warning ChronikCertificateEnds", "warning ChronikJobsLost"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
