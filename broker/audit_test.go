package broker

import (
	"encoding/base64"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestAuditLog checks that logins, changes and denials are in the file, and that passwords are not.
func TestAuditLog(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.log")
	n := &testNode{t: t, dir: t.TempDir(), options: Options{AuditLog: path, Config: map[string]string{"super.users": "User:root"}}}
	n.start()
	n.addUser("alice", "right")
	n.addUser("root", "also-right")
	n.createTopic("orders", 1)
	first := "on-first-use"
	ask := kmsg.NewPtrMetadataRequest()
	ask.Topics, ask.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: &first}}, true
	n.raw().ask(ask, 8)
	resets := n.raw()
	for _, offset := range []int64{5, 6, 2} {
		resets.ask(&kmsg.OffsetCommitRequest{Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: "orders", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}},
		}}}, 8)
	}
	for password, good := range map[string]bool{"right": true, "mistyped": false} {
		if code, _ := n.raw().plainLogin("alice", password); (code == 0) != good {
			t.Fatalf("%s: code %d", password, code)
		}
	}
	if code, _ := n.raw().plainLogin("my-password-in-the-wrong-field", "x"); code == 0 {
		t.Fatal("nobody logs in")
	}
	root := n.raw()
	if code, _ := root.plainLogin("root", "also-right"); code != 0 {
		t.Fatal(code)
	}
	rule := kmsg.NewCreateACLsRequestCreation()
	rule.ResourceType, rule.ResourceName, rule.ResourcePatternType = kmsg.ACLResourceTypeTopic, "orders", kmsg.ACLResourcePatternTypePrefixed
	rule.Principal, rule.Host, rule.Operation, rule.PermissionType = "User:alice", "*", kmsg.ACLOperationDescribe, kmsg.ACLPermissionTypeAllow
	root.ask(&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{rule}}, 3)
	alice := "alice"
	root.ask(&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &alice}, {Type: "client-id"}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1e9}},
	}}}, 1)
	enforcing := "enforcing"
	alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
	alter.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "chronik.security", Value: &enforcing}},
	}}
	if r := root.ask(alter, 1).(*kmsg.IncrementalAlterConfigsResponse).Resources[0]; r.ErrorCode != 0 {
		t.Fatal(r.ErrorCode, *r.ErrorMessage)
	}
	refused := n.raw()
	refused.plainLogin("alice", "right")
	name := "orders"
	remove := kmsg.NewPtrDeleteTopicsRequest()
	remove.TopicNames, remove.Topics = []string{name}, []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}
	refused.ask(remove, 6)
	token := refused.createToken(3, 0, "")
	refused.renewToken(2, token.HMAC)
	if code, _ := n.raw().saslLogin(tokenLogins(token)[0]); code != 0 {
		t.Fatal(code)
	}
	_, key := n.web("POST", "/_security/api_key", basic("alice"), `{"name":"job"}`)
	n.web("GET", "/_security/_authenticate", "ApiKey bm9ib2R5OnNlY3JldA==", "")
	n.web("DELETE", "/_security/api_key", basic("alice"), `{"owner":true}`)
	root64 := "Basic " + base64.StdEncoding.EncodeToString([]byte("root:also-right"))
	n.askAs("POST", "/v1/tenants", root64, `{"name":"acme","limits":{"partitions":3}}`)
	n.askAs("PATCH", "/v1/tenants/acme", root64, `{"state":"suspended","limits":{"partitions":null}}`)
	n.askAs("DELETE", "/v1/tenants/acme", root64, "")
	n.askAs("POST", "/v1/backups", root64, "")
	n.askAs("POST", "/orders/_chronik/rebuild", basic("alice"), "")
	n.stop()

	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for line := range strings.Lines(string(text)) {
		var e struct{ Principal, Act, Resource, Change, Outcome string }
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		lines = append(lines, strings.Join([]string{e.Principal, e.Act, e.Resource, e.Outcome}, " | "))
		lines = append(lines, e.Resource+": "+e.Change)
	}
	for _, want := range []string{
		"User:ANONYMOUS | AlterUserSCRAMCredentials | user alice | ok",
		"User:ANONYMOUS | CreateTopics | topic orders | ok",
		"User:ANONYMOUS | CreateTopics | topic on-first-use | ok",
		"User:alice | login | PLAIN | ok",
		"User:root | StartBackup | cluster | ok",
		"User:alice | login | PLAIN | failed",
		"User:(unknown) | login | PLAIN | failed",
		"User:root | CreateACLs | ALLOW User:alice DESCRIBE from * on topic orders* | ok",
		"User:root | AlterClientQuotas | quota of user alice, client-id default | ok",
		"User:root | IncrementalAlterConfigs | configs of broker | ok",
		"User:alice | delete | topic orders | refused: there is no ACL that allows it, or one that denies it",
		"User:alice | DeleteTopics | topic orders | TOPIC_AUTHORIZATION_FAILED",
		"User:alice | CreateDelegationToken | token " + token.TokenID + " of User:alice | ok",
		"User:alice | RenewDelegationToken | token " + token.TokenID + " | ok",
		"User:alice | login | SCRAM-SHA-256 by token " + token.TokenID + " | ok",
		"User:alice | CreateAPIKey | key " + key.ID + " of User:alice | ok",
		"User:alice | DeleteAPIKey | key " + key.ID + " of User:alice | ok",
		"User:(unknown) | login | apikey | failed",
		"User:root | CreateTenant | tenant acme | ok",
		"User:root | AlterTenant | tenant acme | ok",
		"User:root | DeleteTenant | tenant acme | ok",
		"User:alice | RebuildIndex | topic orders | not authorized",
		"User:ANONYMOUS | OffsetCommit | offsets of group g | ok",
		"offsets of group g: orders-0=5",
		"offsets of group g: orders-0=2",
		"tenant acme: partitions=3",
		"tenant acme: state=suspended, remove partitions",
		"configs of broker: chronik.security=enforcing",
		"quota of user alice, client-id default: producer_byte_rate=1000000000",
	} {
		if !slices.Contains(lines, want) {
			t.Errorf("missing: %s\nin\n%s", want, strings.Join(lines, "\n"))
		}
	}
	if slices.Contains(lines, "offsets of group g: orders-0=6") {
		t.Error("each commit of a consumer without a membership is audited")
	}
	for _, secret := range []string{"mistyped", "also-right", "my-password"} {
		if strings.Contains(string(text), secret) {
			t.Errorf("%q stands in the audit log", secret)
		}
	}
}
