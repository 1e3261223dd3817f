package broker

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
)

func TestSavedSearchesFollowThePermissionsOfTheirOwner(t *testing.T) {
	t.Parallel()
	n := startNode(t, map[string]string{"super.users": "User:root"})
	for _, user := range []string{"root", "alice", "bob", "carol"} {
		n.addUser(user, "right")
	}
	n.createTopic("logs", 1, "search.enable", "true")
	n.expectWeb("", "POST /logs/_doc", `{"level":"error"}`, http.StatusCreated, "")
	reads := func(user string) raftmeta.ACL {
		return raftmeta.ACL{
			Principal: "User:" + user, Host: "*", Resource: byte(kmsg.ACLResourceTypeTopic), Name: "logs",
			Pattern: byte(kmsg.ACLResourcePatternTypeLiteral), Operation: byte(kmsg.ACLOperationRead), Permission: byte(kmsg.ACLPermissionTypeAllow),
		}
	}
	n.propose(&raftmeta.AlterACLs{Add: []raftmeta.ACL{reads("alice"), reads("bob")}})
	n.propose(&raftmeta.SetConfig{Type: raftmeta.BrokerResource, Change: raftmeta.ConfigChange{
		Ops: []raftmeta.ConfigOp{{Key: "chronik.security", Value: "enforcing"}},
	}})
	n.b.host.CatchUp()
	alice, bob, carol := basic("alice"), basic("bob"), basic("carol")
	const path, definition = " /v1/searches/errors", `{"topics":["logs"],"query":"level:error","window":"5m"}`
	shows := func(login, part string) {
		t.Helper()
		until(t, "the search does not show "+part, func() bool {
			return strings.Contains(n.askAs(http.MethodGet, path[1:], login, "").Body.String(), part)
		})
	}

	n.expectWeb(carol, "PUT"+path, definition, http.StatusForbidden, "may not read")
	n.expectWeb(alice, "PUT"+path, `{"topics":["logs"],"query":"a~3"}`, http.StatusBadRequest, "fuzziness")
	n.expectWeb(alice, "PUT"+path, `{"topics":["logs"],"window":"2d"}`, http.StatusBadRequest, "from 1m to 24h")
	n.expectWeb(alice, "PUT"+path, definition, http.StatusOK, `"owner":"User:alice"`)
	shows(bob, `"count":1`)
	n.expectWeb(bob, "DELETE"+path, "", http.StatusForbidden, "another user")
	n.expectWeb(carol, "GET"+path, "", http.StatusNotFound, "")
	n.expectWeb(carol, "GET /v1/searches", "", http.StatusOK, `{"searches":[]}`)
	n.expectWeb(basic("root"), "GET /metrics", "", http.StatusOK, `chronik_saved_search_matches{search="errors",tenant=""} 1`)

	for i := range 49 {
		n.expectWeb(bob, fmt.Sprint("PUT /v1/searches/", i), definition, http.StatusOK, "")
	}
	n.expectWeb(bob, "PUT /v1/searches/more", definition, http.StatusBadRequest, "50 of them with a window")
	n.expectWeb(bob, "PUT /v1/searches/more", `{"topics":["logs"]}`, http.StatusOK, "")

	n.propose(&raftmeta.AlterACLs{Remove: []raftmeta.ACL{reads("alice")}})
	n.stop() // the searches survive, and are evaluated at once
	n.start()
	shows(bob, `"count":null,"error":"security_exception`)
	metrics := n.askAs(http.MethodGet, "/metrics", basic("root"), "").Body.String()
	if strings.Contains(metrics, `matches{search="errors"`) || !strings.Contains(metrics, `failed{search="errors",tenant=""} 1`) {
		t.Error("the metrics do not show the evaluation as failed")
	}
	n.expectWeb(alice, "DELETE"+path, "", http.StatusOK, "deleted")
	n.expectWeb(alice, "DELETE /logs", "", http.StatusForbidden, "")
	n.expectWeb(bob, "PUT /logs/_mapping", `{}`, http.StatusForbidden, "")
	n.expectWeb(basic("root"), "DELETE /logs", "", http.StatusOK, "acknowledged")
}

func TestASavedSearchHasItsOwnerBeforeACLsAreEnforced(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.addUser("alice", "right")
	n.createTopic("logs", 1, "search.enable", "true")
	for login, owner := range map[string]string{basic("alice"): "alice", basic("nobody"): "ANONYMOUS", "": "ANONYMOUS"} {
		n.expectWeb(login, "PUT /v1/searches/all", `{"topics":["logs"]}`, http.StatusOK, `"owner":"User:`+owner)
	}
}

func TestLagCountsPartitionsWithoutACommittedOffset(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.createTopic("jobs", 2)
	for partition := range int32(2) {
		n.raw().produce(9, 1, "jobs", partition, testBatch(t, nil, "a", "b", "c"))
	}
	until(t, "the offset is not committed", func() bool { return n.commitAt("workers", "jobs", 2) }) // of partition 0
	n.expectConsole("GET groups", "", http.StatusOK, `"lag":4`)
	n.expectWeb("", "GET /v1/groups/workers", "", http.StatusOK, `"lag": 3`)
	n.expectWeb("", "GET /metrics", "", http.StatusOK, `chronik_group_lag_records{group="workers",tenant="",topic="jobs"} 4`)
}

func TestConcurrentMappingsAreAllKept(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.expectWeb("", "PUT /logs", "", http.StatusOK, "")
	var requests sync.WaitGroup
	for i := range 8 {
		requests.Go(func() {
			n.expectWeb("", "PUT /logs/_mapping", fmt.Sprintf(`{"properties":{"f%d":{"type":"keyword"}}}`, i), http.StatusOK, "")
		})
	}
	requests.Wait()
	if topic, _ := n.b.meta.Image().Topic("", "logs"); strings.Count(topic.Config["search.fields"], ":keyword") != 8 {
		t.Errorf("search.fields is %s", topic.Config["search.fields"])
	}
	var shown struct{ Logs json.RawMessage }
	if err := json.Unmarshal(n.askAs(http.MethodGet, "/logs/_mapping", "", "").Body.Bytes(), &shown); err != nil {
		t.Fatal(err)
	}
	n.expectWeb("", "PUT /copy", string(shown.Logs), http.StatusOK, "")
	n.expectWeb("", "GET /copy/_mapping", "", http.StatusOK, `"f7":{"type":"keyword"}`)
	n.expectWeb("", "PUT /logs/_mapping", `{"_source":{"excludes":["secret"]}}`, http.StatusBadRequest, "cannot be filtered")
	n.expectWeb("", "DELETE /logs", `{"query":{"term":{"f1":"x"}}}`, http.StatusBadRequest, "takes no body")
}

func TestSavedSearchFailsBehindAnOldTransaction(t *testing.T) {
	t.Parallel()
	var ahead atomic.Int64
	n := &testNode{t: t, dir: t.TempDir(), options: Options{Now: func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }}}
	n.start()
	n.createTopic("logs", 1, "search.enable", "true")
	client, err := kgo.NewClient(kgo.SeedBrokers(n.addr), kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := errors.Join(client.BeginTransaction(), client.ProduceSync(t.Context(), &kgo.Record{Topic: "logs"}).FirstErr()); err != nil {
		t.Fatal(err)
	}
	n.shows("GET /logs/_count", "", `"count":0`, "a transaction", false)
	ahead.Store(int64(40 * time.Second))
	n.shows("GET /logs/_count", "", `"count":0`, "a transaction", true)
	for window, want := range map[string]string{"1m": `"count":null,"error":"a transaction`, "5m": `"count":0,"warning":"a transaction`} {
		n.expectWeb("", "PUT /v1/searches/"+window, `{"topics":["logs"],"window":"`+window+`"}`, http.StatusOK, "")
		until(t, "the search does not show "+want, func() bool {
			return strings.Contains(n.askAs(http.MethodGet, "/v1/searches/"+window, "", "").Body.String(), want)
		})
	}
	n.expectWeb("", "POST /logs/_doc", `{"level":"error"}`, http.StatusCreated, "")
	n.evaluates("logs", "level:error", `"count":null,"error":"a transaction that has been open for over 15 seconds`)
}

func TestReadersNoticeAStoppedMirror(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.source.createTopic("t", 1)
	s.source.write("t", "a")
	s.add(`"topics":"t","configs":{"search.enable":"true"}`)
	s.awaitCopy("t")
	s.outage("t", func() {
		s.expectWeb("", "PUT /v1/searches/all", `{"topics":["t"],"window":"5m"}`, http.StatusOK, "")
		until(t, "the search does not fail", func() bool {
			return strings.Contains(s.askAs(http.MethodGet, "/v1/searches/all", "", "").Body.String(), `"count":null,"error":"mirror topic t is in state`)
		})
		const warning = `"_chronik":{"warnings":["mirror topic t `
		s.expectWeb("", "GET /t/_doc/0-0", "", http.StatusOK, warning)
		s.expectWeb("", "GET /t/_doc/missing", "", http.StatusNotFound, warning)
		s.expectWeb("", "POST /t/_mget", `{"ids":["missing"]}`, http.StatusOK, warning)
	})
}
