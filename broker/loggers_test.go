package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/security/acl"
)

// TestWhoMayAlterLoggers also checks that a rejected change leaves all levels unchanged.
func TestWhoMayAlterLoggers(t *testing.T) {
	n := startNode(t, map[string]string{"chronik.security": "enforcing", "super.users": "User:boss;User:ANONYMOUS"})
	n.addUser("boss", "right")
	n.addUser("alice", "right")
	alice, tenant := n.login("alice"), n.addTenant("acme", nil).raw()
	type request = kmsg.IncrementalAlterConfigsRequest
	alter := func(c *rawConn, want error, level string, change func(*request)) {
		t.Helper()
		req := &request{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: "1",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "txn", Value: new("ERROR")}, {Name: "wire", Value: new("ERROR")}},
		}}}
		change(req)
		err := kerr.ErrorForCode(c.ask(req, 1).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
		if got := n.b.logLevels.Of("txn"); err != want || got != level {
			t.Errorf("%v and %s, want %v and %s", err, got, want, level)
		}
	}
	sees := func(c *rawConn) bool {
		req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: "1"}}}
		return len(c.ask(req, 4).(*kmsg.DescribeConfigsResponse).Resources[0].Configs) > 0
	}
	if sees(alice) || sees(tenant) {
		t.Error("loggers are shown without a right, or to a tenant")
	}
	n.allow(kafka.Right{Operation: acl.DescribeConfigs, Kind: acl.Cluster}, kafka.Right{Operation: acl.Alter, Kind: acl.Cluster})
	if !sees(alice) {
		t.Error("describe_configs shows no loggers")
	}
	alter(alice, kerr.ClusterAuthorizationFailed, "WARN", func(*request) {})
	alter(tenant, kerr.ClusterAuthorizationFailed, "WARN", func(*request) {})
	n.allow(kafka.Right{Operation: acl.AlterConfigs, Kind: acl.Cluster})
	alter(alice, kerr.InvalidConfig, "WARN", func(r *request) { r.Resources[0].Configs[1].Name = "kafka.server" })
	alter(alice, kerr.InvalidConfig, "WARN", func(r *request) { r.Resources[0].Configs[1].Value = new("LOUD") })
	alter(alice, kerr.InvalidRequest, "WARN", func(r *request) { r.Resources[0].Configs[1].Op = kmsg.IncrementalAlterConfigOpAppend })
	alter(alice, kerr.InvalidRequest, "WARN", func(r *request) { r.Resources[0].ResourceName = "2" })
	alter(alice, kerr.InvalidRequest, "WARN", func(r *request) { r.Resources[0].UnknownTags.Set(LevelsForTag, []byte{1}) })
	alter(alice, nil, "WARN", func(r *request) { r.ValidateOnly = true })
	alter(alice, nil, "ERROR", func(*request) {})
}
