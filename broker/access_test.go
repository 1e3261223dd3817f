package broker

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/raftmeta"
)

// enforcing starts a node that enforces ACLs and has the topic "there". Unauthenticated clients may do everything, and
// alice may do nothing.
func enforcing(t *testing.T) *testNode {
	n := startNode(t, map[string]string{"chronik.security": "enforcing", "super.users": "User:root;User:ANONYMOUS", "group.initial.rebalance.delay.ms": "0"})
	n.addUser("alice", "right")
	n.createTopic("there", 2, "search.enable", "true")
	for i := range 5 {
		n.raw().produce(9, -1, "there", 0, testBatch(t, nil, fmt.Sprint("value ", i)))
	}
	return n
}

// login makes a connection of a user whose password is "right".
func (n *testNode) login(user string) *rawConn {
	n.t.Helper()
	c := n.dial()
	handshake := kmsg.NewPtrSASLHandshakeRequest()
	handshake.Mechanism = "PLAIN"
	token := kmsg.NewPtrSASLAuthenticateRequest()
	token.SASLAuthBytes = []byte("\x00" + user + "\x00right")
	if c.ask(handshake, 1).(*kmsg.SASLHandshakeResponse).ErrorCode != 0 || c.ask(token, 2).(*kmsg.SASLAuthenticateResponse).ErrorCode != 0 {
		n.t.Fatalf("%s cannot log in", user)
	}
	return c
}

// allow gives alice exactly these permissions, on all resources.
func (n *testNode) allow(list ...kafka.Right) {
	n.t.Helper()
	change := &raftmeta.AlterACLs{}
	for a := range n.b.meta.Image().ACLs().About("", "User:alice") {
		change.Remove = append(change.Remove, *a)
	}
	for _, r := range list {
		name := acl.AnyName
		if r.Kind == acl.Cluster {
			name = acl.TheCluster
		}
		change.Add = append(change.Add, raftmeta.ACL{
			Principal: "User:alice", Host: acl.AnyHost, Resource: byte(r.Kind), Pattern: authz.Literal, Name: name, Operation: byte(r.Operation), Permission: authz.Allow,
		})
	}
	n.propose(change)
}

var forbidden = []int16{kerr.TopicAuthorizationFailed.Code, kerr.GroupAuthorizationFailed.Code, kerr.ClusterAuthorizationFailed.Code, kerr.TransactionalIDAuthorizationFailed.Code}

// refuses reports whether a response contains an authorization error.
func refuses(resp kmsg.Response) bool {
	found := false
	walkErrorCodes(resp, func(code int16) { found = found || slices.Contains(forbidden, code) })
	return found
}

// silent lists the responses that have no field for an authorization error, and are empty instead.
var silent = map[string]bool{"ElectLeaders-v0": true, "DescribeLogDirs-v0": true, "DescribeLogDirs-v1": true, "DescribeLogDirs-v2": true}

// TestAccessMatrix sends a valid request in each version of each API, as a user with all its required permissions, with
// none, and with all but one.
func TestAccessMatrix(t *testing.T) {
	t.Parallel()
	n := enforcing(t)
	needs := kafka.Needs()
	for _, r := range n.ranges() {
		key, wanted := r.Key, needs[r.Key]
		for v := r.Min; v <= r.Max; v++ {
			name := fmt.Sprintf("%s-v%d", kmsg.NameForKey(key), v)
			if key == int16(kmsg.AddPartitionsToTxn) && v >= 4 {
				wanted = []kafka.Right{{Operation: acl.ClusterAction, Kind: acl.Cluster}}
			}
			req := plausible(n, key, v)
			ask := func(rights ...kafka.Right) kmsg.Response {
				if key == int16(kmsg.ShareAcknowledge) { // a denied one may have advanced the session
					req = plausible(n, key, v)
				}
				n.allow(rights...)
				if key == int16(kmsg.SASLHandshake) || key == int16(kmsg.SASLAuthenticate) {
					return n.raw().ask(req, v)
				}
				return n.login("alice").ask(req, v)
			}
			asked := len(wanted) > 0 && !silent[name] && key != int16(kmsg.ListGroups) && key != int16(kmsg.ListTransactions) // see TestListsShowWhatOneMaySee, TestPermissionsOnTransactionalIDs
			if asked && !refuses(ask()) {
				t.Errorf("%s is done without any right", name)
			}
			for i := range wanted {
				if asked && !refuses(ask(slices.Delete(slices.Clone(wanted), i, i+1)...)) {
					t.Errorf("%s is done without %v", name, wanted[i])
				}
			}
			if resp := ask(wanted...); len(errorsIn(resp)) > 0 { // last, because the denied requests have changed nothing
				t.Errorf("%s with %v: errors %v in %+v", name, wanted, errorsIn(resp), resp)
			}
		}
	}
}

// TestListsShowWhatOneMaySee also checks that a forbidden topic looks like a missing one.
func TestListsShowWhatOneMaySee(t *testing.T) {
	n := enforcing(t)
	n.createTopic("hidden", 1)
	n.raw().ask(plausible(n, int16(kmsg.OffsetCommit), 9), 9)
	see := func() (topics, groups int) {
		c := n.login("alice")
		all := kmsg.NewPtrMetadataRequest()
		pages := kmsg.NewPtrDescribeTopicPartitionsRequest()
		pages.ResponsePartitionLimit = 100
		topics = len(c.ask(all, 9).(*kmsg.MetadataResponse).Topics)
		if paged := len(c.ask(pages, 0).(*kmsg.DescribeTopicPartitionsResponse).Topics); paged != topics {
			t.Errorf("%d topics in Metadata, %d in DescribeTopicPartitions", topics, paged)
		}
		return topics, len(c.ask(kmsg.NewPtrListGroupsRequest(), 4).(*kmsg.ListGroupsResponse).Groups)
	}
	if topics, groups := see(); topics != 0 || groups != 0 {
		t.Errorf("without a right one sees %d topics, %d groups", topics, groups)
	}
	n.allow(kafka.Right{Operation: acl.Read, Kind: acl.Topic}, kafka.Right{Operation: acl.Describe, Kind: acl.Group})
	if topics, groups := see(); topics != 2 || groups != 1 {
		t.Errorf("with the right to read one sees %d topics, %d groups", topics, groups)
	}
	n.allow()
	answer := func(topic string) []byte {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
		resp := n.login("alice").ask(req, 9).(*kmsg.MetadataResponse)
		return resp.AppendTo(nil)
	}
	if there, missing := answer("hidden"), answer("absent"); !bytes.Equal(bytes.ReplaceAll(there, []byte("hidden"), []byte("absent")), missing) {
		t.Errorf("a topic that is there is told from one that is not:\n%x\n%x", there, missing)
	}
}

// TestPermissionsAreRevokedAtOnce includes existing connections and a waiting fetch.
func TestPermissionsAreRevokedAtOnce(t *testing.T) {
	n := enforcing(t)
	n.allow(kafka.Right{Operation: acl.Read, Kind: acl.Topic})
	c := n.login("alice")
	req := fetchRequest("there", n.topicID("there"), 0, 5)
	req.MaxWaitMillis, req.MinBytes = 5000, 1
	sent := c.send(req, 13)
	until(t, "the fetch does not wait", func() bool { return n.metric("chronik_broker_waiting_requests") > 0 })
	n.allow()
	n.raw().produce(9, -1, "there", 0, testBatch(t, nil, "secret"))
	if resp := c.receive(req, sent); !refuses(resp) {
		t.Errorf("a fetch that waited: %+v", resp)
	}
	if resp := c.ask(req, 13); !refuses(resp) {
		t.Errorf("the next one: %+v", resp)
	}
}

// TestOnlySuperUsersAlterSecurity checks that a user who may alter everything else can neither become a super user nor
// change a super user's password.
func TestOnlySuperUsersAlterSecurity(t *testing.T) {
	n := enforcing(t)
	n.addUser("root", "right")
	n.allow(kafka.Right{Operation: acl.All, Kind: acl.Cluster}, kafka.Right{Operation: acl.All, Kind: acl.Topic})
	alter := func(c *rawConn, broker, key, value string) int16 {
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: broker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}}}}
		return c.ask(req, 1).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode
	}
	alice, root := n.login("alice"), n.login("root")
	for _, change := range [][2]string{{"super.users", "User:alice"}, {"chronik.security", "open"}, {"allow.everyone.if.no.acl.found", "true"}} {
		if code := alter(alice, "", change[0], change[1]); code != kerr.ClusterAuthorizationFailed.Code {
			t.Errorf("alice alters %s: %d", change[0], code)
		}
	}
	if code := alter(alice, "", "max.connections", "1000"); code != 0 {
		t.Errorf("alice alters another config: %d", code)
	}
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	req.Upsertions = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{credential("root", "mine", 4096)}
	if resp := alice.ask(req, 0); !refuses(resp) {
		t.Errorf("alice takes the password of root: %+v", resp)
	}
	if code := alter(root, "1", "chronik.security", "open"); code != kerr.InvalidRequest.Code {
		t.Errorf("security of one broker alone: %d", code)
	}
	if code := alter(root, "", "chronik.security", "observing"); code != 0 {
		t.Fatalf("root lets the cluster observe: %d", code)
	}
	n.allow()
	before := n.metric("chronik_access_refused_total")
	if resp := alice.ask(plausible(n, int16(kmsg.Metadata), 9), 9); refuses(resp) {
		t.Errorf("while observing: %+v", resp)
	}
	if n.metric("chronik_access_refused_total") == before {
		t.Error("what would be refused is not counted")
	}
	if code := alter(root, "", "super.users", "User:nobody"); code != 0 {
		t.Errorf("another super user: %d", code)
	}
	if code := alter(root, "", "chronik.security", "enforcing"); code != 0 { // root and ANONYMOUS are super users from the start
		t.Errorf("root enforces: %d", code)
	}
}

// TestEnforcingRequiresASuperUser checks that enforcing ACLs cannot lock all users out of the cluster.
func TestEnforcingRequiresASuperUser(t *testing.T) {
	n := startNode(t, nil)
	alter := func(changes ...string) int16 {
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker}
		for i := 0; i < len(changes); i += 2 {
			r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: changes[i], Value: &changes[i+1]})
		}
		req.Resources = append(req.Resources, r)
		return n.raw().ask(req, 1).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode
	}
	if code := alter("chronik.security", "enforcing"); code != kerr.InvalidConfig.Code {
		t.Errorf("without a super user: %d", code)
	}
	if code := alter("chronik.security", "enforcing", "super.users", "User:root"); code != kerr.InvalidConfig.Code {
		t.Errorf("with one who has no password: %d", code)
	}
	n.addUser("root", "right")
	if code := alter("chronik.security", "enforcing", "super.users", "User:root"); code != 0 {
		t.Errorf("with one who has: %d", code)
	}
	if code := alter("chronik.security", "open"); code != kerr.ClusterAuthorizationFailed.Code {
		t.Errorf("nobody in particular opens it: %d", code)
	}
}

// TestTheHTTPPortHasTheSamePermissions checks that topic ACLs apply to searches, and that the cluster's state needs the
// Describe permission.
func TestTheHTTPPortHasTheSamePermissions(t *testing.T) {
	n := enforcing(t)
	n.options.Config["super.users"] = "User:root"
	n.propose(&raftmeta.SetConfig{Type: raftmeta.BrokerResource, Change: raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{{Key: "max.connections", Value: "1000"}}}})
	n.stop()
	n.start()
	ask := func(path, user, password string) int {
		req := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil)
		if user != "" {
			req.SetBasicAuth(user, password)
		}
		w := httptest.NewRecorder()
		n.b.web.ServeHTTP(w, req)
		return w.Code
	}
	describe, read := kafka.Right{Operation: acl.Describe, Kind: acl.Cluster}, kafka.Right{Operation: acl.Read, Kind: acl.Topic}
	for _, c := range []struct {
		path, user, password string
		has                  []kafka.Right
		want                 int
	}{
		{"/v1/cluster", "", "", nil, 401},
		{"/v1/cluster", "alice", "wrong", []kafka.Right{describe}, 401},
		{"/v1/cluster", "alice", "right", nil, 403},
		{"/v1/cluster", "alice", "right", []kafka.Right{describe}, 200},
		{"/there/_search", "", "", nil, 401},
		{"/there/_search", "alice", "wrong", []kafka.Right{read}, 401},
		{"/there/_search", "alice", "right", []kafka.Right{describe}, 403},
		{"/there/_search", "alice", "right", []kafka.Right{read}, 200},
		{"/absent/_search", "alice", "right", nil, 403},
		{"/absent/_search", "alice", "right", []kafka.Right{read}, 404},
		{"/there/_doc/0-0", "alice", "right", nil, 403},
		{"/th*/_search", "", "", nil, 401},
		{"/absent*/_count", "", "", nil, 401},
		{"/_cat/indices", "", "", nil, 401},
		{"/absent*/_search", "alice", "right", nil, 200},
	} {
		n.allow(c.has...)
		if got := ask(c.path, c.user, c.password); got != c.want {
			t.Errorf("%s as %q with %v: %d, want %d", c.path, c.user, c.has, got, c.want)
		}
	}
}
