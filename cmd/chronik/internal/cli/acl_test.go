package cli

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestEveryStoredACLCanBeDeletedAsItIsListed stores ACLs that only a Kafka client can create, and deletes one line at a
// time.
func TestEveryStoredACLCanBeDeletedAsItIsListed(t *testing.T) {
	_, flags := node(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(flags[1]))
	testutil.Must(t, err)
	defer client.Close()
	req := kmsg.NewPtrCreateACLsRequest()
	store := func(principal string, kind kmsg.ACLResourceType, name string, pattern kmsg.ACLResourcePatternType) {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kind, ResourceName: name, ResourcePatternType: pattern, Principal: principal, Host: "*",
			Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeDeny,
		})
	}
	const literal, prefixed = kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLResourcePatternTypePrefixed
	for _, name := range []string{"secret", "secret*", "*", `"secret*"`, `a\b`} {
		store("User:bob", kmsg.ACLResourceTypeTopic, name, literal)
		store("User:bob", kmsg.ACLResourceTypeTopic, name, prefixed)
	}
	store("User:bob", kmsg.ACLResourceTypeCluster, acl.TheCluster, prefixed)
	store("User:bob", kmsg.ACLResourceTypeDelegationToken, "id", literal)
	store("User:bob", kmsg.ACLResourceTypeUser, "User:ann", literal)
	store("User:ann", kmsg.ACLResourceTypeGroup, "g", literal)
	store("User:repo:staff", kmsg.ACLResourceTypeTransactionalId, "t", literal)
	_, err = req.RequestWith(t.Context(), client)
	testutil.Must(t, err)

	lines := strings.Split(strings.TrimSpace(ok(t, "", append([]string{"acl", "list"}, flags...)...)), "\n")[1:]
	if len(lines) != len(req.Creations) {
		t.Fatalf("%d ACLs are listed as %q", len(req.Creations), lines)
	}
	for _, line := range lines {
		cells := strings.Fields(line) // principal, permission, operation, resource type, name, host
		flag := strings.NewReplacer("_", "-", "user", "user-resource").Replace(cells[3])
		if flag != "cluster" {
			flag += "=" + cells[4]
		}
		if said := ok(t, "", append([]string{"acl", "delete", cells[0], "--" + flag}, flags...)...); said != "Deleted 1.\n" {
			t.Errorf("%s: %s", line, said)
		}
	}
}

func TestConsoleAndCLIReadPatternsAlike(t *testing.T) {
	_, flags := node(t)
	for _, text := range []string{"secret", "secret*", "*", "*secret", "secret**", "a b", `"secret*"`} {
		var said strings.Builder
		accepted := run(t.Context(), append([]string{"acl", "create", "ann", "read", "--deny", "--topic", text}, flags...), nil, &said, &said) == 0
		body := `{"Creations": [{"ResourceType": "TOPIC", "ResourceName": "` + strings.ReplaceAll(text, `"`, `\"`) + `",
			"ResourcePatternType": "LITERAL", "Principal": "User:bob", "Host": "*", "Operation": "READ", "PermissionType": "DENY"}]}`
		url := "http://" + strings.TrimPrefix(os.Getenv("CHRONIK_HTTP"), "http://") + "/console/api/kafka/CreateACLs"
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(body))
		testutil.Must(t, err)
		req.Header.Set("Content-Type", "application/json")
		req.Close = true
		resp, err := http.DefaultClient.Do(req)
		testutil.Must(t, err)
		testutil.Must(t, resp.Body.Close())
		if accepted != (resp.StatusCode == http.StatusOK) {
			t.Errorf("%s: the console responds %d, and the CLI %s", text, resp.StatusCode, &said)
		}
	}
	ann, bob := ok(t, "", append([]string{"acl", "list", "ann"}, flags...)...), ok(t, "", append([]string{"acl", "list", "bob"}, flags...)...)
	if strings.ReplaceAll(ann, "ann", "bob") != bob || strings.Count(bob, "User:bob") != 4 { // in quotes, secret* names a schema subject
		t.Errorf("from the CLI:\n%sfrom the console:\n%s", ann, bob)
	}
}
