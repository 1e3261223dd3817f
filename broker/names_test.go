package broker

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

func TestMisleadingNamesAreRejectedButStayDeletable(t *testing.T) {
	t.Parallel()
	n := &testNode{t: t, dir: t.TempDir()}
	n.start()
	for _, name := range []string{"bob ", "a:b", "ANONYMOUS", "*", "b\u200bob"} {
		put := []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{credential(name, "secret", 4096)}
		if code := n.alterUsers(put)[name]; code != kerr.UnacceptableCredential.Code {
			t.Errorf("user %q: code %d", name, code)
		}
		n.expectConsole("POST users", fmt.Sprintf(`{"user":%q,"password":"secret"}`, name), 400, "")

		key := make([]byte, 32) // as an earlier release has stored it
		_, err := n.b.meta.Propose(t.Context(), &raftmeta.AlterUser{Name: name, DecoyKey: raftmeta.DecoyKey{1}, Put: []raftmeta.Credential{
			{Mechanism: raftmeta.ScramSHA256, Iterations: 4096, StoredKey: key, ServerKey: key},
		}})
		testutil.Must(t, err)
		changed := n.alterUsers([]kmsg.AlterUserSCRAMCredentialsRequestUpsertion{credential(name, "other", 4096)})[name]
		if deleted := n.alterUsers(nil, kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: name, Mechanism: 1})[name]; changed != 0 || deleted != 0 {
			t.Errorf("stored user %q: a new password has code %d, the deletion %d", name, changed, deleted)
		}
	}

	const acl = `{"ResourceType":"GROUP","ResourceName":%q,"ResourcePatternType":"LITERAL","Principal":%q,"Host":"*","Operation":"READ","PermissionType":"DENY"}`
	for _, c := range [][2]string{{"g", "User:alice "}, {"g", "User: alice"}, {"g", "user:alice"}, {"g", "User:ali*"}, {"g ", "User:alice"}, {"g", "Group:staff"}} {
		entry := fmt.Sprintf(acl, c[0], c[1])
		n.expectConsole("POST kafka/CreateACLs", `{"Creations":[`+entry+`]}`, 400, "")
		_, err := n.b.meta.Propose(t.Context(), &raftmeta.AlterACLs{Add: []raftmeta.ACL{{
			Principal: c[1], Host: "*", Name: c[0], Resource: byte(kmsg.ACLResourceTypeGroup), Pattern: byte(kmsg.ACLResourcePatternTypeLiteral),
			Operation: byte(kmsg.ACLOperationRead), Permission: byte(kmsg.ACLPermissionTypeDeny),
		}}})
		testutil.Must(t, err)
		n.expectConsole("POST kafka/DeleteACLs", `{"Filters":[`+entry+`]}`, 200, c[1])
	}

	const quota = `{"Entries":[{"Entity":[{"Type":%q,"Name":"alice "}],"Ops":[{"Key":"producer_byte_rate","Value":1000,"Remove":%v}]}]}`
	for _, kind := range []string{"user", "client-id"} {
		n.expectConsole("POST kafka/AlterClientQuotas", fmt.Sprintf(quota, kind, false), 400, "white space")
		n.expectConsole("POST kafka/AlterClientQuotas", fmt.Sprintf(quota, kind, true), 200, "")
	}
	n.expectConsole("POST kafka/IncrementalAlterConfigs",
		`{"Resources":[{"ResourceType":"BROKER","Configs":[{"Name":"super.users","Value":"User: alice"}]}]}`, 400, "white space")
}

func TestEveryInterfaceRejectsANameThatLooksLikeOthers(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.expectConsole("POST tenants", `{"name":"acme"}`, 201, "")
	n.addUser("doe, jane", "right")
	const acl = `{"Creations":[{"ResourceType":"GROUP","ResourceName":%q,"ResourcePatternType":"LITERAL","Principal":%q,"Host":"*",` +
		`"Operation":"READ","PermissionType":"DENY"}]}`
	const quota = `{"Entries":[{"Entity":[{"Type":%q,"Name":%q}],"Ops":[{"Key":"producer_byte_rate","Value":1000}]}]}`
	const super = `{"Resources":[{"ResourceType":"BROKER","Configs":[{"Name":"super.users","Value":%q}]}]}`
	for name, status := range map[string]int{
		"User:alice": 400, "user:alice": 400, "alice, bob": 400, "alice,User:bob": 400, "a*e": 400, "<default>": 400, `"alice"`: 400,
		"Group:staff": 400, "acme/alice": 400,
		"alice": 200, "doe, jane": 200, "CN=alice,O=A": 200, "ns/worker": 200, "ANONYMOUS": 200,
	} {
		n.expectConsole("POST kafka/CreateACLs", fmt.Sprintf(acl, "g", "User:"+name), status, "")
		n.expectConsole("POST kafka/AlterClientQuotas", fmt.Sprintf(quota, "user", name), status, "")
		n.expectConsole("POST kafka/IncrementalAlterConfigs", fmt.Sprintf(super, "User:"+name), status, "")
	}
	for _, entity := range [][2]string{{"user", "*"}, {"client-id", "*"}, {"client-id", "app-*"}, {"client-id", "a, b"}} {
		n.expectConsole("POST kafka/AlterClientQuotas", fmt.Sprintf(quota, entity[0], entity[1]), 400, "would match only")
	}
	n.expectConsole("POST kafka/CreateACLs", fmt.Sprintf(acl, "g, h", "User:alice"), 400, "not a list")
	n.expectConsole("POST kafka/CreateACLs", fmt.Sprintf(acl, `"g, h"`, "User:alice"), 200, "")

	n.stop()
	n.options.Config = map[string]string{"super.users": "User:alice,User:bob"}
	n.launch()
	select {
	case <-n.ready:
		t.Error("the node starts with a list in one super user")
	case err := <-n.done:
		n.done <- nil // for its cleanup
		if err == nil || !strings.Contains(err.Error(), "super.users") {
			t.Errorf("the start ends with %v", err)
		}
	}
}

// Of several clients that create one user, one wins. None changes a password, and no change creates a user.
func TestACreationIsNoChange(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	var created atomic.Int32
	var all sync.WaitGroup
	for i := range 6 {
		all.Go(func() {
			switch w := nodes[i%3].askConsole("POST users", `{"user":"alice","password":"secret"}`); {
			case w.Code == 200:
				created.Add(1)
			case !strings.Contains(w.Body.String(), "exists"):
				t.Errorf("%d %s", w.Code, w.Body)
			}
		})
	}
	all.Wait()
	if created.Load() != 1 {
		t.Errorf("the user was created %d times", created.Load())
	}
	n := nodes[0]
	n.expectConsole("POST users", `{"user":"alice","password":"other","change":true}`, 200, "")
	n.expectConsole("POST users", `{"user":"bob","password":"other","change":true}`, 400, "no such credential")

	n.expectWeb("", "PUT /logs", "", 200, "")
	n.expectWeb("", "PUT /v1/searches/errors?create=true", `{"topics":["logs"],"query":"first"}`, 200, "")
	nodes[1].expectWeb("", "PUT /v1/searches/errors?create=true", `{"topics":["logs"],"query":"second"}`, 400, "exists")
	n.expectWeb("", "PUT /v1/searches/errors", n.member("/v1/searches/errors"), 200, "first")
}

func TestACreationIsNoChangeBelowLevelEight(t *testing.T) {
	t.Parallel()
	n := &testNode{t: t, dir: t.TempDir(), options: Options{levels: raftmeta.Levels{Min: 1, Max: raftmeta.SafeDefaultsLevel}}}
	n.start()
	n.expectConsole("POST users", `{"user":"alice","password":"secret","change":true}`, 400, "no such credential")
	n.expectConsole("POST users", `{"user":"alice","password":"secret"}`, 200, "")
	n.expectConsole("POST users", `{"user":"alice","password":"other"}`, 400, "exists")
}
