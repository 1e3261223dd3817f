package broker

import (
	"fmt"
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
	for _, c := range [][2]string{{"g", "User:alice "}, {"g", "User: alice"}, {"g", "user:alice"}, {"g", "User:ali*"}, {"g ", "User:alice"}} {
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
