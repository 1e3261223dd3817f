package health

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/deploy/observe"
	"github.com/chronik-stream/chronik/httpapi"
	"github.com/chronik-stream/chronik/internal/finding"
)

func TestEveryAlertHasAProblem(t *testing.T) {
	one := []httpapi.ClusterPartition{{Topic: "t"}}
	worst := httpapi.Cluster{
		Controller: -1, Offline: one, UnderMinISR: one, UnderReplicated: one, Incomplete: []httpapi.Incomplete{{Topic: "t"}},
		Counts: httpapi.ClusterCounts{Offline: 1, UnderMinISR: 1, UnderReplicated: 1, Incomplete: 1},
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
	problems := Assess(&worst, Setup{}, Nodes{Reports: map[int32]finding.Report{1: report}, Silent: []int32{2}, StoreKinds: stores.Kinds})
	for _, alert := range observe.Alerts {
		matches := func(p httpapi.Problem) bool {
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

func TestProblemsNameWhatTheyAffect(t *testing.T) {
	behind := finding.Report{}
	behind.Add(finding.GroupBehind, "acme", "orders", "slow")
	cluster := httpapi.Cluster{
		Counts:          httpapi.ClusterCounts{UnderReplicated: 1},
		UnderReplicated: []httpapi.ClusterPartition{{Topic: "bills", Partition: 4, Replicas: []int32{1, 2}, ISR: []int32{1}}},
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
	if healthy := Assess(&httpapi.Cluster{}, Setup{}, Nodes{}); healthy == nil || len(healthy) > 0 {
		t.Errorf("a healthy cluster has %v", healthy)
	}
}

func TestDiskTrend(t *testing.T) {
	const total = 100 << 30
	for _, c := range []struct {
		observed, lasts time.Duration
		freePercent     int64
		soon            bool
	}{
		{2 * time.Hour, 3 * time.Hour, 30, true},
		{2 * time.Hour, 5 * time.Hour, 30, false},
		{2 * time.Hour, 3 * time.Hour, 45, false},
		{2 * time.Hour, -3 * time.Hour, 30, false},
		{10 * time.Minute, 230 * time.Minute, 30, true},
		{time.Minute, time.Hour, 30, false},
		{time.Minute, 10 * time.Minute, 30, true},
		{10 * time.Second, time.Minute, 30, false},
	} {
		var trend DiskTrend
		free := total / 100 * c.freePercent
		for ago := c.observed; ago >= 0; ago -= TrendInterval {
			trend.Add(time.Unix(0, 0).Add(-ago), free+int64(float64(free)*ago.Seconds()/c.lasts.Seconds()))
		}
		if left, soon := trend.FullIn(free, total); soon != c.soon || soon && left.Round(time.Minute) != c.lasts {
			t.Errorf("%+v: full in %v, soon: %v", c, left, soon)
		}
	}
}

func TestDiskSettlesAfterABulkLoad(t *testing.T) {
	var trend DiskTrend
	free := int64(900 << 20)
	for i := range 20 {
		free -= 1000
		if i < 10 {
			free -= 60 << 20
		}
		trend.Add(time.Unix(0, 0).Add(time.Duration(i)*TrendInterval), free)
		if settled := trend.HasSettled(free); settled != (i >= 15) {
			t.Errorf("after %d samples, settled: %v", i+1, settled)
		}
	}
}

func TestProblemsSayWhatToWaitFor(t *testing.T) {
	active := []httpapi.Broker{{ID: 1, State: "active"}, {ID: 2, State: "active"}}
	for want, c := range map[string]struct {
		httpapi.Cluster
		Setup
	}{
		"drain and remove it, and node 4 can": {Cluster: httpapi.Cluster{Votes: &httpapi.Votes{Up: []int32{1, 2}, Away: []int32{3}, Waiting: []int32{4}, Wanted: 3}}},
		"node 3 gets its vote":                {Cluster: httpapi.Cluster{Votes: &httpapi.Votes{Up: []int32{1, 2}, Away: []int32{3}, Waiting: []int32{3}, Wanted: 3}}},
		"can take 7 of its replicas":          {Cluster: httpapi.Cluster{Brokers: []httpapi.Broker{{Draining: true, Immovable: 7}}}},
		"of t wait for broker 4": {Cluster: httpapi.Cluster{
			Brokers: []httpapi.Broker{{ID: 4, State: "fenced"}}, Reassignments: []httpapi.ClusterPartition{{Topic: "t", Adding: []int32{4}}},
		}},
		"single replica: 1 (t)":  {httpapi.Cluster{Brokers: active, SingleReplicaTopics: 1}, Setup{SingleReplica: []string{"t"}}},
		"min.insync.replicas=2":  {Setup: Setup{OneInSync: []string{"t"}}},
		"throttled.rate is 1000": {httpapi.Cluster{Counts: httpapi.ClusterCounts{UnderReplicated: 1}}, Setup{Throttle: "1000"}},
	} {
		problems := Assess(&c.Cluster, c.Setup, Nodes{})
		if !slices.ContainsFunc(problems, func(p httpapi.Problem) bool { return strings.Contains(p.Summary, want) }) {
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
	for _, p := range Assess(&httpapi.Cluster{StoreProblems: stores.Problems}, Setup{}, Nodes{Reports: map[int32]finding.Report{2: report}, StoreKinds: stores.Kinds}) {
		got = append(got, p.Severity+" "+p.Runbook)
	}
	want := []string{"error ChronikBackupStale", "error ", "warning ChronikCertificateEnds", "warning ChronikJobsLost"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
