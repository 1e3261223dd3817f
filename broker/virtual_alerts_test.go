package broker

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/internal/testkit/webhook"
	"github.com/chronik-stream/chronik/raftmeta"
)

// alerting is a cluster in virtual time, with the topic logs and a receiver.
type alerting struct {
	*virtualCluster
	*webhook.Receiver
}

// withAlerts runs a test on a cluster that has a target for each name, with more lines for its file.
func withAlerts(t *testing.T, nodes int32, targets map[string]string, test func(t *testing.T, c alerting), tune ...func(*Options)) {
	t.Parallel()
	dir := t.TempDir()
	for name, more := range targets {
		text := fmt.Sprintf("url: http://%s:80/%s\nconsole-url: https://chronik.example.org\n%s", clientIP, name, more)
		if err := os.WriteFile(filepath.Join(dir, name+".yaml"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	inBubble(t, func(t *testing.T) {
		tune = slices.Insert(tune, 0, func(o *Options) {
			o.NotifyTargets = dir
			if nodes == 1 {
				o.BootstrapExpect = 1
				o.Join = nil
			}
		})
		c := alerting{startVirtualOf(t, nodes, 1, map[string]string{"min.insync.replicas": "1"}, tune...), &webhook.Receiver{Blocked: "forbidden"}}
		server := &http.Server{Handler: c.Receiver}
		listener := c.client.listen(80)
		go server.Serve(listener)
		t.Cleanup(func() { server.Close() })
		c.request("PUT /logs", fmt.Sprintf(`{"settings":{"number_of_replicas":%d}}`, nodes-1))
		test(t, c)
	})
}

func (c alerting) try(request, body string) *httptest.ResponseRecorder {
	method, path, _ := strings.Cut(request, " ")
	r, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
	c.running()[0].web.ServeHTTP(w, r)
	return w
}

func (c alerting) request(request, body string) string {
	c.t.Helper()
	w := c.try(request, body)
	if w.Code/100 != 2 {
		c.t.Fatalf("%s: %d %s", request, w.Code, w.Body)
	}
	return w.Body.String()
}

func (c alerting) log(service string, lines int) {
	c.t.Helper()
	for i := range lines {
		c.request("POST /logs/_doc", fmt.Sprintf(`{"level":"error","service":%q,"message":"timeout %d in %[1]s"}`, service, i))
		time.Sleep(time.Millisecond)
	}
}

// gets waits until a target has accepted messages with these statuses and labels.
func (c alerting) gets(within time.Duration, target, statuses string, labels ...string) webhook.Message {
	c.t.Helper()
	for deadline := time.Now().Add(within); c.Statuses(target, labels...) != statuses; time.Sleep(time.Second) {
		if time.Now().After(deadline) {
			c.t.Fatalf("%s has %q for %v, want %q; all: %+v", target, c.Statuses(target, labels...), labels, statuses, c.Accepted(target))
		}
	}
	if all := c.Accepted(target, labels...); len(all) > 0 {
		return all[len(all)-1]
	}
	return webhook.Message{}
}

func (c alerting) evaluator(search string) *virtualNode {
	return c.node(c.running()[0].meta.Image().Shard(raftmeta.ShardOf("", search)).Owner)
}

func hasParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in %s", part, text)
		}
	}
}

func TestVirtualAlertFiresRepeatsAndResolves(t *testing.T) {
	withAlerts(t, 1, map[string]string{"oncall": "repeat: 3m"}, func(t *testing.T, c alerting) {
		c.log("api", 4)
		c.log("api-gateway", 2)
		const definition = `{"topics":["logs"],"query":"level:error","window":"10m","above":2,"by":"service","notify":"oncall"}`
		hasParts(t, c.request("POST /v1/alerts/preview", definition), `"fired":1,`, `"highest":4`)
		c.request("PUT /v1/searches/errors", definition)
		m := c.gets(5*time.Second, "oncall", "firing")
		hasParts(t, m.Text, "[FIRING] errors: 4 records with service api in the last 10m", "```\ntimeout 3 in api\ntimeout 2 in api\ntimeout 1 in api\n```",
			"<https://chronik.example.org/console/search?f=%5B%22service%22%2C%22api%22%5D&")
		hasParts(t, c.request("GET /v1/searches/errors", ""), `"state":"firing"`, `"alerts":[{"value":"api","count":4,`)
		hasParts(t, c.request("GET /metrics", ""), `chronik_saved_search_firing{search="errors",tenant=""} 1`, `chronik_saved_search_matches{search="errors",tenant=""} 6`)
		hasParts(t, c.gets(4*time.Minute, "oncall", "firing firing").Text, "STILL FIRING")

		c.request("PUT /v1/alerts/silences/errors", `{"for":"4m"}`)
		c.log("db", 3)
		time.Sleep(4*time.Minute - time.Second)
		c.gets(0, "oncall", "firing firing")
		c.gets(time.Minute, "oncall", "firing", "service", "db")
		resolved := c.gets(4*time.Minute, "oncall", "firing firing firing resolved", "service", "api")
		if a := resolved.Alerts[0]; a.Fingerprint != m.Alerts[0].Fingerprint || !a.StartsAt.Equal(m.Alerts[0].StartsAt) || !a.EndsAt.After(a.StartsAt) {
			t.Errorf("%s does not resolve %s", resolved.Body, m.Body)
		}

		before := c.Statuses("oncall", "service", "db")
		c.request("DELETE /v1/searches/errors", "")
		hasParts(t, c.gets(5*time.Second, "oncall", before+" resolved", "service", "db").Text, "changed or deleted")
		time.Sleep(time.Second)
		if left := c.running()[0].meta.Image().ConfigNames("", raftmeta.SearchResource); len(left) > 0 {
			t.Errorf("the metadata still has %v", left)
		}
	})
}

func TestVirtualSilentSourceIsNoticedThroughARestart(t *testing.T) {
	withAlerts(t, 1, map[string]string{"oncall": ""}, func(t *testing.T, c alerting) {
		c.log("api", 1)
		c.log("db", 1)
		c.request("PUT /v1/searches/quiet", `{"topics":["logs"],"window":"2m","below":1,"by":"service","notify":"oncall"}`)
		time.Sleep(time.Minute)
		c.node(1).crash()
		time.Sleep(2 * time.Minute)
		c.node(1).start()
		for range 4 { // the window overlaps the outage
			c.log("api", 1)
			time.Sleep(29 * time.Second)
		}
		c.gets(0, "oncall", "")
		hasParts(t, c.gets(70*time.Second, "oncall", "firing", "service", "db").Text, "0 records with service db")
		c.log("db", 1)
		c.gets(time.Minute, "oncall", "firing resolved", "service", "db")
		hasParts(t, c.gets(3*time.Minute, "oncall", "firing resolved firing", "service", "db").Text, "timeout 0 in db")
	})
}

func TestVirtualFailedEvaluationIsNotResolved(t *testing.T) {
	withAlerts(t, 1, map[string]string{"oncall": ""}, func(t *testing.T, c alerting) {
		c.log("api", 1)
		c.request("PUT /v1/searches/errors", `{"topics":["logs"],"window":"1m","notify":"oncall"}`)
		c.gets(5*time.Second, "oncall", "firing")
		c.request("DELETE /logs", "")
		time.Sleep(5 * time.Minute)
		c.gets(0, "oncall", "firing")
		hasParts(t, c.gets(90*time.Second, "oncall", "firing", "alertname", "SavedSearchFails").Text, "cannot be evaluated", "logs")
		c.gets(0, "oncall", "firing", "alertname", "SavedSearchMatches")
		c.request("PUT /logs", "")
		c.gets(time.Minute, "oncall", "firing resolved", "alertname", "SavedSearchFails")
		c.gets(2*time.Minute, "oncall", "firing resolved", "alertname", "SavedSearchMatches")
	})
}

// The alerts of one search change while their target fails, and their evaluator crashes or is cut off.
func TestVirtualAlertsOutlastTheirNodeAndTarget(t *testing.T) {
	withAlerts(t, 3, map[string]string{"flaky": "", "dead": "", "sound": ""}, func(t *testing.T, c alerting) {
		c.Fail("dead", webhook.Hang)
		for _, target := range []string{"dead", "flaky", "sound"} {
			c.request("PUT /v1/searches/"+target, `{"topics":["logs"],"window":"1m","by":"service","notify":"`+target+`"}`)
		}
		for _, status := range []int{http.StatusInternalServerError, http.StatusTooManyRequests, webhook.Hang} {
			service := fmt.Sprint("during", status)
			c.Fail("flaky", status)
			c.log(service, 1)
			c.gets(62*time.Second, "sound", "firing", "service", service)
			time.Sleep(3 * time.Second)
			victim := c.evaluator("flaky")
			if status == webhook.Hang {
				c.cutOff(victim, true, true)
				time.Sleep(2 * time.Minute)
				c.net.heal()
			} else {
				victim.crash()
				time.Sleep(2 * time.Minute)
				victim.start()
			}
			time.Sleep(10 * time.Second)
			c.Fail("flaky", 0)
			c.gets(95*time.Second, "flaky", "firing resolved", "service", service)
			c.gets(0, "sound", "firing resolved", "service", service)
		}
		time.Sleep(time.Minute)
		hasParts(t, c.request("GET /v1/cluster", ""), "ChronikNotificationsFail", "target dead: it does not respond within 30s")
		hasParts(t, c.request("GET /v1/searches/dead", ""), `"delivery":{"queued":6,"error":"target dead`)
		c.Fail("dead", 0)
		c.gets(95*time.Second, "dead", "firing resolved firing resolved firing resolved")
		if problems := c.request("GET /v1/cluster", ""); strings.Contains(problems, "ChronikNotificationsFail") {
			t.Errorf("the target is still a problem: %s", problems)
		}
	})
}

func TestVirtualClusterProblemsAreSent(t *testing.T) {
	withAlerts(t, 3, map[string]string{"ops": "cluster-problems: all", "beat": "heartbeat: 30s", "other": ""}, func(t *testing.T, c alerting) {
		for _, n := range c.nodes {
			n.shutDown()
			n.start()
			time.Sleep(20 * time.Second)
		}
		time.Sleep(time.Minute)
		c.gets(0, "ops", "")

		victim := c.node(c.controller())
		victim.crash()
		m := c.gets(2*time.Minute, "ops", "firing", "kind", "brokers_inactive")
		hasParts(t, m.Text, fmt.Sprintf("brokers not active: 1 (node %d)", victim.id), "<https://chronik.example.org/console/cluster?runbook=ChronikNodeNotReady|Runbook>")

		second := c.node(c.controller())
		second.crash()
		c.gets(2*time.Minute, "ops", "firing", "kind", "no_controller")
		beats := len(c.Accepted("beat"))
		time.Sleep(time.Minute)
		if now := len(c.Accepted("beat")); beats < 6 || now != beats {
			t.Errorf("%d heartbeats with a controller, and %d without one", beats, now-beats)
		}

		victim.launch()
		second.start()
		victim.await()
		c.gets(time.Minute, "ops", "firing resolved", "kind", "no_controller")
		c.gets(3*time.Minute, "ops", "firing resolved", "kind", "brokers_inactive")
		if len(c.Accepted("beat")) == beats || len(c.Accepted("other")) > 0 {
			t.Error("the heartbeat has not resumed, or a target has got what it did not ask for")
		}
	})
}

func TestVirtualFullDiskIsSent(t *testing.T) {
	withAlerts(t, 1, map[string]string{"ops": "cluster-problems: errors"}, func(t *testing.T, c alerting) {
		usage, err := c.node(1).disk.Usage("/")
		if err != nil {
			t.Fatal(err)
		}
		c.node(1).disk.SetCapacity(usage.Total - usage.Free)
		hasParts(t, c.gets(2*time.Minute, "ops", "firing", "kind", "disk_full").Text, "the disk is full on node 1", "ChronikDiskFull")
		time.Sleep(time.Minute)
		c.node(1).disk.SetCapacity(usage.Total)
		c.gets(3*time.Minute, "ops", "firing resolved", "kind", "disk_full")
	})
}

func TestVirtualFailedDiskIsSent(t *testing.T) {
	withAlerts(t, 1, map[string]string{"ops": "cluster-problems: errors"}, func(t *testing.T, c alerting) {
		c.node(1).disk.OnOp(func(memfs.Op) error { return syscall.EIO })
		c.try("POST /logs/_doc", "{}")
		hasParts(t, c.gets(2*time.Minute, "ops", "firing", "kind", "directory_failed").Text, "a write or sync has failed on node 1")
		c.node(1).crash()
	})
}

func TestVirtualInvalidTargetsAreSent(t *testing.T) {
	withAlerts(t, 1, map[string]string{"ops": "cluster-problems: all", "broken": "heartbeat: often", "wrong": "repeat: never"}, func(t *testing.T, c alerting) {
		hasParts(t, c.gets(6*time.Minute, "ops", "firing", "kind", "notifications_fail").Annotation("summary"),
			"2 targets fail", "broken.yaml: heartbeat must be a duration", "wrong.yaml")
	})
}

func TestVirtualEveryMatchIsInAGroup(t *testing.T) {
	withAlerts(t, 1, map[string]string{"oncall": ""}, func(t *testing.T, c alerting) {
		long := `"` + strings.Repeat("x", 40_000) + `"`
		for _, host := range []string{`["a","b"]`, `1`, `true`, long, `null`, `[]`, `{}`, `[{"name":"web2"}]`, `{"name":"web1"}`} {
			c.request("POST /logs/_doc", `{"host":`+host+`}`)
			time.Sleep(time.Millisecond)
		}
		c.request("POST /objects/_doc", `{"host":{"name":"web1"}}`)
		time.Sleep(time.Second)
		for topic, want := range map[string]struct{ alerts, none, objects int }{"logs": {6, 5, 2}, "objects": {1, 1, 1}} {
			definition := `{"topics":["` + topic + `"],"by":"host","notify":"oncall"}`
			warning := fmt.Sprintf("[host] is an object in %d of the matches", want.objects)
			hasParts(t, c.request("POST /v1/alerts/preview", definition), fmt.Sprintf(`"fired":%d,`, want.alerts), warning)
			c.request("PUT /v1/searches/"+topic, definition)
			m := c.gets(5*time.Second, "oncall", "firing", "search", topic, "host", "(none)")
			hasParts(t, m.Text, fmt.Sprintf("%s: %d record", topic, want.none), `{"host":{"name":"web1"}}`)
			c.gets(5*time.Second, "oncall", strings.TrimSpace(strings.Repeat("firing ", want.alerts)), "search", topic)
			hasParts(t, c.request("GET /v1/searches/"+topic, ""), warning)
		}
	})
}

func TestVirtualOutageHidesNoMatchAndResolvesNoAlert(t *testing.T) {
	for _, outage := range []time.Duration{20 * time.Second, 6 * time.Minute, 3 * time.Hour} {
		t.Run(outage.String(), func(t *testing.T) {
			withAlerts(t, 1, map[string]string{"oncall": ""}, func(t *testing.T, c alerting) {
				c.log("db", 1)
				c.request("PUT /v1/searches/errors", `{"topics":["logs"],"window":"1m","by":"service","notify":"oncall"}`)
				c.gets(5*time.Second, "oncall", "firing", "service", "db")
				time.Sleep(5 * time.Second)
				c.log("api", 1)
				time.Sleep(45 * time.Second)
				c.node(1).shutDown()
				time.Sleep(outage)
				c.node(1).start()
				hasParts(t, c.gets(15*time.Second, "oncall", "firing", "service", "api").Text, "1 record with service api in the 1m before 2", "timeout 0 in api")
				time.Sleep(50 * time.Second)
				c.gets(0, "oncall", "firing", "service", "db")
				c.gets(75*time.Second, "oncall", "firing firing resolved resolved")

				c.node(1).crash()
				c.node(1).start()
				time.Sleep(3 * time.Minute)
				c.gets(0, "oncall", "firing firing resolved resolved")
			})
		})
	}
}

func TestVirtualLostFieldChangesNoAlert(t *testing.T) {
	withAlerts(t, 1, map[string]string{"oncall": ""}, func(t *testing.T, c alerting) {
		parse := func(rule string) {
			t.Helper()
			topic, _ := c.running()[0].meta.Image().Topic("", "logs")
			cmd := &raftmeta.SetTopicConfig{ID: topic.ID}
			cmd.Change.Ops = []raftmeta.ConfigOp{{Key: "search.parse", Value: rule}}
			if _, err := c.running()[0].meta.Propose(t.Context(), cmd); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		parse("message:logfmt")
		c.request("POST /logs/_doc", `{"message":"status=500 path=/pay"}`)
		for name, rule := range map[string]string{"high": `"query":"status:>=500","by":"path"`, "low": `"below":1,"by":"path"`, "early": `"query":"panic:true"`} {
			c.request("PUT /v1/searches/"+name, `{"topics":["logs"],"window":"1h","notify":"oncall",`+rule+`}`)
		}
		c.gets(5*time.Second, "oncall", "firing", "search", "high")
		time.Sleep(5 * time.Second)
		parse("other:logfmt")
		for _, name := range []string{"high", "low"} {
			hasParts(t, c.gets(7*time.Minute, "oncall", "firing", "search", name, "alertname", "SavedSearchFails").Text, "no record has the field [path")
		}
		hasParts(t, c.request("GET /v1/searches/early", ""), `"count":0,"warning":"no record has the field [panic]`)
		parse("message:logfmt")
		c.gets(time.Minute, "oncall", "firing resolved", "search", "low")
		c.gets(0, "oncall", "firing", "alertname", "SavedSearchMatches")

		c.request("DELETE /logs", "") // the records themselves go, as with retention
		c.request("PUT /logs", "")
		parse("message:logfmt")
		hasParts(t, c.gets(17*time.Minute, "oncall", "firing resolved", "search", "high", "alertname", "SavedSearchMatches").Text, "Warning: no record has the field")
	})
}

func TestVirtualMatchesOutsideTheWindowAreAWarning(t *testing.T) {
	withAlerts(t, 1, nil, func(t *testing.T, c alerting) {
		for _, offset := range []time.Duration{-2 * time.Hour, -5*time.Minute - time.Second, 0, 2 * time.Hour} {
			c.request("POST /logs/_doc", `{"@timestamp":"`+time.Now().UTC().Add(offset).Format("2006-01-02T15:04:05")+`"}`)
		}
		c.request("PUT /v1/searches/all", `{"topics":["logs"],"above":5}`)
		time.Sleep(5 * time.Second)
		hasParts(t, c.request("GET /v1/searches/all", ""), `"count":1,"warning":"2 of the new matches are not counted`, "search.time.zone")

		old := `{"index":{}}` + "\n" + `{"@timestamp":"` + time.Now().UTC().Add(-time.Hour).Format(time.RFC3339) + `"}` + "\n"
		c.request("POST /logs/_bulk", strings.Repeat(old, 500))
		time.Sleep(time.Minute)
		hasParts(t, c.request("GET /v1/searches/all", ""), `"count":1,"warning":"at least 100 of the new matches are not counted`)
	})
}

func TestVirtualDelayedMessageHasItsOwnTimeAndLines(t *testing.T) {
	withAlerts(t, 1, map[string]string{"oncall": "repeat: 1m"}, func(t *testing.T, c alerting) {
		c.Fail("oncall", http.StatusInternalServerError)
		c.log("api", 1)
		c.request("PUT /v1/searches/errors", `{"topics":["logs"],"window":"1h","notify":"oncall"}`)
		time.Sleep(10 * time.Second)
		c.log("later", 3)
		time.Sleep(time.Minute)
		c.Fail("oncall", 0)
		hasParts(t, c.gets(time.Minute, "oncall", "firing").Text, "1 record", "```\ntimeout 0 in api\n```", "This message was delayed: it is from 2")
		c.gets(time.Minute, "oncall", "firing firing")
		c.gets(time.Minute, "oncall", "firing firing firing")
	})
}

func TestVirtualRejectedMessageLosesItsLinesOrIsAProblem(t *testing.T) {
	withAlerts(t, 1, map[string]string{"oncall": "heartbeat: 10s"}, func(t *testing.T, c alerting) {
		c.log("forbidden", 1)
		c.request("PUT /v1/searches/lines", `{"topics":["logs"],"notify":"oncall"}`)
		hasParts(t, c.gets(5*time.Second, "oncall", "firing", "search", "lines").Text, "rejected them with status 403")
		c.request("PUT /v1/searches/label", `{"topics":["logs"],"by":"service","notify":"oncall"}`)
		time.Sleep(90 * time.Second)
		hasParts(t, c.request("GET /v1/cluster", ""), "target oncall: it responds with status 403")
	})
}

func TestVirtualEmptyDirectoryResolvesNoProblem(t *testing.T) {
	var dir string
	withAlerts(t, 1, map[string]string{"ops": "cluster-problems: all", "broken": "repeat: never"}, func(t *testing.T, c alerting) {
		c.gets(6*time.Minute, "ops", "firing")
		testutil.Must(t, errors.Join(os.Rename(dir, dir+".away"), os.Mkdir(dir, 0o700)))
		time.Sleep(time.Minute)
		testutil.Must(t, errors.Join(os.Remove(dir), os.Rename(dir+".away", dir)))
		time.Sleep(7 * time.Minute)
		c.gets(0, "ops", "firing")
	}, func(o *Options) { dir = o.NotifyTargets })
}
