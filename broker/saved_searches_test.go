package broker

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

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
	n.expectWeb(alice, "PUT"+path, `{"topics":["logs"],"query":"(a"}`, http.StatusBadRequest, "parenthesis")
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
