package broker

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	keepsForever   = -1
	policyTemplate = `{"index_patterns":"logs-*","template":{"settings":{"index.lifecycle.name":"p"}}}`
)

// policyOf returns a lifecycle policy that deletes after some days, or never.
func policyOf(days int) string {
	if days == keepsForever {
		return `{"policy":{"phases":{"hot":{"actions":{"rollover":{"max_age":"30d"}}}}}}`
	}
	return fmt.Sprintf(`{"policy":{"phases":{"delete":{"min_age":"%dd","actions":{"delete":{}}}}}}`, days)
}

func (n *testNode) expectDays(topic string, want int) {
	n.t.Helper()
	t, ok := n.b.meta.Image().Topic("", topic)
	if !ok {
		n.t.Fatalf("there is no topic %s", topic)
	}
	got := keepsForever
	if retention := n.b.settings.Topic(t).Retention; retention >= 0 && retention != config.NoLimit {
		got = int(retention / day)
	}
	if got != want {
		n.t.Errorf("%s keeps %d days, want %d: %v", topic, got, want, t.Config)
	}
}

// Each way to create a topic over HTTP, under each thing that can set its retention.
func TestNewTopicsKeepWhatElasticsearchWouldKeep(t *testing.T) {
	t.Parallel()
	const line = `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{}]}]}]}`
	ways := []struct{ request, body string }{
		{"POST /%s/_bulk", oneItem}, {"POST /%s/_doc", "{}"}, {"PUT /%s", ""}, {"PUT /_data_stream/%s", ""}, {"POST /%s/v1/logs", line},
	}
	const unset = 0
	templates := []struct {
		template string
		days     int
	}{
		{`{}`, unset},
		{`{"settings":{"lifecycle.name":"month"}}`, 30},
		{`{"settings":{"lifecycle.name":"never"}}`, keepsForever},
		{`{"settings":{"lifecycle.name":"missing"}}`, keepsForever},
		{`{"lifecycle":{"data_retention":"2d"}}`, 2},
		{`{"lifecycle":{"data_retention":"2d"},"settings":{"lifecycle.name":"month"}}`, 30},
		{`{"lifecycle":{"data_retention":"90d"},"settings":{"lifecycle":{"name":"month","prefer_ilm":false}}}`, 90},
		{`{"settings":{"lifecycle.name":""}},"composed_of":["monthly"]`, unset},
		{`{},"composed_of":["monthly"]`, 30},
	}
	for _, clusterDefault := range []map[string]string{nil, {"log.retention.hours": "168"}} {
		n := startNode(t, clusterDefault)
		n.expectWeb("", "PUT /_ilm/policy/month", policyOf(30), 200, "")
		n.expectWeb("", "PUT /_ilm/policy/never", policyOf(keepsForever), 200, "")
		n.expectWeb("", "PUT /_component_template/monthly", `{"template":{"settings":{"lifecycle.name":"month"}}}`, 200, "")
		for i, test := range templates {
			n.expectWeb("", "PUT /_index_template/t", `{"index_patterns":"*","template":`+test.template+`}`, 200, "")
			for j, way := range ways {
				topic := fmt.Sprintf("t%d-%d", i, j)
				method, path, _ := strings.Cut(fmt.Sprintf(way.request, topic), " ")
				n.askAs(method, path, "", way.body)
				want := test.days
				switch {
				case want <= unset && clusterDefault != nil, want == unset && way.body == line:
					want = 7
				case want == unset:
					want = keepsForever
				}
				n.expectDays(topic, want)
			}
		}
		n.expectWeb("", "PUT /_ilm/policy/never", policyOf(keepsForever), 200, "") // as a shipper does at each start
		if clusterDefault != nil {
			n.expectDays("t2-0", 7)
		}
		n.expectWeb("", "DELETE /_index_template/t", "", 200, "")
		n.expectRetentionRemedy("`PUT /_ilm/policy/missing`")
		n.expectWeb("", "PUT /_ilm/policy/missing", policyOf(keepsForever), 200, "")
		n.expectRetentionRemedy("")
	}
}

// However a cluster default goes away, what Elasticsearch would keep is kept.
func TestTopicsKeepTheirRecordsWithoutAClusterDefault(t *testing.T) {
	t.Parallel()
	const key = "log.retention.ms"
	n := startNode(t, nil)
	setDefault := func(op raftmeta.ConfigOp) {
		t.Helper()
		change := raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{op}}
		if _, err := n.b.meta.Propose(t.Context(), &raftmeta.SetConfig{Type: raftmeta.BrokerResource, Change: change}); err != nil {
			t.Fatal(err)
		}
	}
	setDefault(raftmeta.ConfigOp{Key: key, Value: "172800000"})
	n.expectWeb("", "PUT /_index_template/t", policyTemplate, 200, "")
	n.expectWeb("", "PUT /_ilm/policy/p", policyOf(keepsForever), 200, "")
	for _, topic := range []string{"logs-a", "other"} {
		n.expectWeb("", "PUT /"+topic, "", 200, "")
		n.expectDays(topic, 2)
	}
	setDefault(raftmeta.ConfigOp{Kind: raftmeta.ConfigDelete, Key: key})
	n.expectDays("logs-a", keepsForever)
	n.expectDays("other", keepsForever)
	n.expectRetentionRemedy("")

	n = &testNode{t: t, dir: t.TempDir(), options: Options{Config: map[string]string{key: "604800000"}, Unset: []string{key}}}
	n.start()
	n.expectWeb("", "PUT /other", "", 200, "")
	n.expectDays("other", keepsForever)
}

// expectRetentionRemedy checks the command that the status gives for topics with the wrong retention, or that there are none.
func (n *testNode) expectRetentionRemedy(command string) {
	n.t.Helper()
	until(n.t, "the status is wrong about "+command, func() bool {
		status := n.askAs("GET", "/v1/cluster", "", "").Body.String()
		return strings.Contains(status, "lifecycle policy") == (command != "") && strings.Contains(status, command)
	})
}

func TestTopicsFollowTheirPolicyUntilTheyAreAltered(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.expectWeb("", "PUT /_index_template/t", policyTemplate, 200, "")
	for _, topic := range []string{"logs-a", "logs-b", "other"} {
		n.expectWeb("", "PUT /"+topic, "", 200, "")
	}
	setPolicy := func(days, wantB int) {
		t.Helper()
		n.expectWeb("", "PUT /_ilm/policy/p", policyOf(days), 200, "")
		n.expectDays("logs-a", days)
		n.expectDays("logs-b", wantB)
		n.expectDays("other", keepsForever)
	}
	for _, days := range []int{30, 365, keepsForever, 1} {
		setPolicy(days, days)
	}
	n.alterTopic("logs-a", "segment.ms", "60000")
	n.alterTopic("logs-b", "retention.ms", "86400000") // the same value, but now the operator's
	setPolicy(2, 1)
	n.expectRetentionRemedy("`chronik topic alter logs-b --set retention.ms=172800000 --set lifecycle.policy=p`")

	if got := n.alterTopic("logs-b", config.LifecyclePolicy, "p"); got.ErrorCode != kerr.InvalidConfig.Code {
		t.Errorf("a policy without its retention: %+v", got)
	}
	err := n.b.newAdmin().AlterTopicConfig(t.Context(), admin.ConfigEdit{Name: "logs-b", Change: raftmeta.ConfigChange{
		Ops: []raftmeta.ConfigOp{{Key: "retention.ms", Value: "172800000"}, {Key: config.LifecyclePolicy, Value: "p"}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	n.expectRetentionRemedy("")
	setPolicy(3, 3)
	n.expectWeb("", "DELETE /_ilm/policy/p", "", 200, "")
	n.expectDays("logs-a", 3)
}

func TestShorteningAPolicyNeedsThePermissionOfEachTopic(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.addUser("alice", "right")
	n.expectWeb("", "PUT /_ilm/policy/p", policyOf(30), 200, "")
	n.expectWeb("", "PUT /_index_template/t", policyTemplate, 200, "")
	n.expectWeb("", "PUT /logs-a", "", 200, "")
	n.stop()
	n.options.Config = map[string]string{"chronik.security": "enforcing", "super.users": "User:root"}
	n.start()
	alice, create := basic("alice"), kafka.Right{Operation: acl.Create, Kind: acl.Cluster}
	n.allow(create)
	n.expectWeb(alice, "PUT /_ilm/policy/p", policyOf(365), 200, "")
	n.expectWeb(alice, "PUT /_ilm/policy/p", policyOf(1), 403, "ALTER_CONFIGS permission on each topic")
	n.expectWeb(alice, "DELETE /_ilm/policy/p", "", 200, "")
	n.expectWeb(alice, "PUT /_ilm/policy/p", policyOf(1), 403, "ALTER_CONFIGS")
	n.expectDays("logs-a", 365)
	n.allow(create, kafka.Right{Operation: acl.AlterConfigs, Kind: acl.Topic})
	n.expectWeb(alice, "PUT /_ilm/policy/p", policyOf(1), 200, "")
	n.expectDays("logs-a", 1)
}

// rollingPolicy returns a policy with the ages that are not empty.
func rollingPolicy(maxAge, minAge string) string {
	rollover, wait := `"max_primary_shard_size":"50gb"`, ""
	if maxAge != "" {
		rollover += `,"max_age":"` + maxAge + `"`
	}
	if minAge != "" {
		wait = `"min_age":"` + minAge + `",`
	}
	return `{"policy":{"phases":{"hot":{"actions":{"rollover":{` + rollover + `}}},"delete":{` + wait + `"actions":{"delete":{}}}}}}`
}

// storedPolicy returns what GET shows of a policy, as the body of a PUT.
func (n *testNode) storedPolicy(name string) string {
	n.t.Helper()
	var all map[string]struct {
		Policy json.RawMessage `json:"policy"`
	}
	if err := json.Unmarshal(n.askAs("GET", "/_ilm/policy/"+name, "", "").Body.Bytes(), &all); err != nil {
		n.t.Fatal(err)
	}
	return `{"policy":` + string(all[name].Policy) + `}`
}

func TestAPolicyThatDeletesKeepsItsAgeAfterTheRollover(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.expectWeb("", "PUT /_index_template/t", policyTemplate, 200, "")
	n.expectWeb("", "PUT /logs-old", "", 200, "")
	days := map[string]int{"": 0, "0ms": 0, "999micros": 0, "48h": 2, "30d": 30}
	for maxAge, before := range days {
		for minAge, after := range days {
			if before+after == 0 {
				n.expectWeb("", "PUT /_ilm/policy/p", rollingPolicy(maxAge, minAge), 400, "at once")
				continue
			}
			n.expectWeb("", "PUT /_ilm/policy/p", policyOf(keepsForever), 200, "")
			n.expectWeb("", "PUT /_ilm/policy/p", rollingPolicy(maxAge, minAge), 200, "")
			n.expectDays("logs-old", before+after)
			n.expectWeb("", "PUT /_ilm/policy/p", n.storedPolicy("p"), 200, "")
			n.expectDays("logs-old", before+after)
		}
	}
	for body, reason := range map[string]string{
		rollingPolicy("100000d", "100000d"):                                                    "292 years",
		`{"policy":{"phases":{"delet":{"min_age":"1d","actions":{"delete":{}}}}}}`:             "unknown key",
		`{"policy":{"phases":{"delete":{"min_age":"1d","actions":{"remove":{}}}}}}`:            "unknown key",
		`{"policy":{"phases":{"delete":{"min_age":"1d","actions":{"wait_for_snapshot":{}}}}}}`: "wait_for_snapshot",
	} {
		n.expectWeb("", "PUT /_ilm/policy/p", body, 400, reason)
	}
	n.expectWeb("", "PUT /_index_template/u", `{"index_patterns":"u","template":{"lifecycle":{"data_retention":"0d"}}}`, 400, "at once")
}

// Release 0.6 gave no limit to the topics of these policies.
func TestPoliciesThatWereMisreadLimitOnlyNewTopics(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	_, err := n.b.meta.Propose(t.Context(), &raftmeta.SetConfig{
		Type: raftmeta.SearchResource, Name: admin.PolicyPrefix + "p",
		Change: raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{{Key: "retention.ms", Value: "0"}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	for i, test := range []struct {
		policy, body string
		days         int
	}{
		{"p", rollingPolicy("30d", "0ms"), 30},
		{"7-days-default", rollingPolicy("7d", "7d"), 14},
		{"30-days@lifecycle", n.storedPolicy("30-days-default"), 60},
		{"365-days-default", rollingPolicy("30d", "365d"), 395},
	} {
		old, fresh := fmt.Sprint("logs-old", i), fmt.Sprint("logs-new", i)
		n.createTopic(old, 1, "search.enable", "true", "retention.ms", "-1", config.LifecyclePolicy, test.policy)
		n.expectWeb("", "PUT /_index_template/t", strings.Replace(policyTemplate, `"p"`, `"`+test.policy+`"`, 1), 200, "")
		for range 2 {
			n.expectWeb("", "PUT /_ilm/policy/"+test.policy, test.body, 200, "")
			n.expectDays(old, keepsForever)
		}
		n.expectWeb("", "PUT /"+fresh, "", 200, "")
		n.expectDays(fresh, test.days)
		n.expectRetentionRemedy(fmt.Sprintf("`chronik topic alter %s --set retention.ms=%d --set lifecycle.policy=%s`", old, test.days*86_400_000, test.policy))
		n.expectWeb("", "PUT /_ilm/policy/"+test.policy, policyOf(3), 200, "")
		n.expectDays(old, 3)
	}
}

// Each way to limit logs in Elasticsearch limits a new topic, and the status names a topic that it is too late for.
func TestAnAcceptedRetentionAppliesOrIsReported(t *testing.T) {
	t.Parallel()
	const builtIn, twoDays = `{"template":{"settings":{"lifecycle.name":"90-days-default"}}}`, `{"template":{"lifecycle":{"data_retention":"2d"}}}`
	n := startNode(t, nil)
	n.expectWeb("", "DELETE /_ilm/policy/7-days-default", "", 400, "built in")
	n.expectWeb("", "PUT /_index_template/low", `{"index_patterns":"logs-*","template":{"settings":{"number_of_shards":2}}}`, 200, "")
	n.expectWeb("", "PUT /_index_template/high", `{"index_patterns":"logs-own-*","priority":200}`, 200, "")
	for i, test := range []struct {
		path, body, prefix string
		days               int
	}{
		{"_component_template/logs@custom", builtIn, "logs-generic-", 120},
		{"_component_template/logs@custom", twoDays, "logs-generic-", 2},
		{"_component_template/logs-otel@custom", twoDays, "logs-generic.otel-", 2},
		{"_component_template/metrics@custom", builtIn, "metrics-a-", 120},
		{"_ilm/policy/logs", policyOf(5), "logs-generic-", 5},
		{"_ilm/policy/logs@lifecycle", policyOf(6), "logs-generic-", 6},
		{"_index_template/t", `{"index_patterns":"web*",` + builtIn[1:], "web", 120},
		{"_template/t", `{"index_patterns":"web*","settings":{"lifecycle.name":"7-days@lifecycle"}}`, "web", 14},
	} {
		old, fresh, other := fmt.Sprint(test.prefix, "old", i), fmt.Sprint(test.prefix, "new", i), fmt.Sprint("logs-own-", i)
		n.expectWeb("", "PUT /"+old, "", 200, "")
		n.expectWeb("", "PUT /"+test.path, test.body, 200, "")
		for topic, days := range map[string]int{fresh: test.days, other: keepsForever, fmt.Sprint("logs-", i): keepsForever} {
			n.expectWeb("", "POST /"+topic+"/_doc", "{}", 201, "")
			n.expectDays(topic, days)
		}
		n.expectDays(old, keepsForever)
		n.expectRetentionRemedy(fmt.Sprintf("`chronik topic alter %s --set retention.ms=%d", old, test.days*86_400_000))
		if got := n.alterTopic(old, config.LifecyclePolicy, config.NoPolicy); got.ErrorCode != 0 {
			t.Fatalf("%+v", got)
		}
		n.expectRetentionRemedy("")
		n.expectWeb("", "DELETE /"+fresh, "", 200, "")
		n.expectWeb("", "DELETE /"+test.path, "", 200, "")
	}
}
