package broker

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/chronik-stream/chronik/internal/api/ingest"
	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	oneItem     = `{"index":{}}` + "\n" + `{"msg":"shipped"}` + "\n"
	oneTemplate = `{"index_patterns":"*","template":{"settings":{"number_of_shards":2}}}`
)

// expectWeb sends a request such as "POST /_bulk", and checks its status and that its response contains some text.
func (n *testNode) expectWeb(authorization, request, body string, status int, part string) {
	n.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	if w := n.askAs(method, path, authorization, body); w.Code != status || !strings.Contains(w.Body.String(), part) {
		n.t.Errorf("%s: %d %.400s, want %d with %s", request, w.Code, w.Body, status, part)
	}
}

// expectOnIngestRoutes checks the status of all of them except the handshakes.
func (n *testNode) expectOnIngestRoutes(authorization string, status int) {
	n.t.Helper()
	for _, route := range ingest.Endpoints() {
		if route != "GET /_license" && route != "GET /_xpack" {
			n.expectWeb(authorization, strings.NewReplacer("{", "", "}", "").Replace(route), "{}", status, "")
		}
	}
}

func TestIngestNeedsAProducersPermissions(t *testing.T) {
	n := &testNode{t: t, dir: t.TempDir()}
	n.options.AuditLog = filepath.Join(t.TempDir(), "audit.log")
	n.start()
	n.addUser("alice", "right")
	n.createTopic("there", 1)
	n.stop()
	n.options.Config = map[string]string{"chronik.security": "enforcing", "super.users": "User:root"}
	n.start()
	alice := basic("alice")
	n.expectWeb("", "POST /there/_bulk", oneItem, 401, "")
	n.expectWeb(basic("mallory"), "POST /there/_bulk", oneItem, 401, "")
	n.expectWeb(alice, "POST /there/_bulk", oneItem, 200, `"status":403`)
	n.expectWeb(alice, "POST /missing/_doc", "{}", 403, "WRITE permission")
	n.expectWeb(alice, "GET /_index_template", "", 403, "")
	n.expectWeb(alice, "GET /_data_stream/there", "", 403, "")
	n.expectWeb(alice, "GET /_data_stream", "", 200, `[]`)

	write := kafka.Right{Operation: acl.Write, Kind: acl.Topic}
	n.allow(write)
	n.expectWeb(alice, "POST /there/_bulk?refresh", oneItem, 200, `"_id":"0-0"`)
	n.expectWeb(alice, "POST /missing/_doc", "{}", 404, "CREATE permission")
	n.expectWeb(alice, "PUT /missing", "", 403, "CREATE permission")
	n.expectWeb(alice, "HEAD /_index_template/a", "", 404, "")

	n.allow(write, kafka.Right{Operation: acl.Create, Kind: acl.Topic})
	n.expectWeb(alice, "POST /missing/_doc?refresh", "{}", 201, "")
	n.expectWeb(alice, "PUT /_index_template/a", oneTemplate, 403, "on the cluster")
	n.allow(write, kafka.Right{Operation: acl.Create, Kind: acl.Cluster})
	n.expectWeb(alice, "PUT /_index_template/a", oneTemplate, 200, "")

	_, full := n.web("POST", "/_security/api_key", alice, `{"name":"full"}`)
	n.expectWeb("ApiKey "+full.Encoded, "POST /there/_doc", "{}", 201, "")
	_, scoped := n.web("POST", "/_security/api_key", alice,
		`{"name":"k","role_descriptors":{"r":{"cluster":["monitor"]}}}`)
	n.expectOnIngestRoutes("ApiKey "+scoped.Encoded, 403)

	n.stop()
	audited, err := os.ReadFile(n.options.AuditLog)
	for _, want := range []string{
		`"client_id":"http","act":"CreateTopics","resource":"topic missing","change":"retention.ms=-1, search.enable=true","outcome":"ok"`,
		`"act":"PutTemplate","resource":"index template a","change":"components=, data_stream=false, fields=, partitions=2, patterns=*,`,
	} {
		if !strings.Contains(string(audited), want) {
			t.Errorf("the audit log lacks %s (%v):\n%s", want, err, audited)
		}
	}
}

// A node that requires authentication on its Kafka port does so for HTTP too, even before ACLs are enforced.
func TestIngestIsNoWayAroundARequiredLogin(t *testing.T) {
	n := startNode(t, nil)
	n.addUser("alice", "right")
	n.stop()
	n.options.Security.KafkaAuth = "required"
	n.start()
	n.expectOnIngestRoutes("", 401)
	n.expectWeb(basic("mallory"), "POST /t/_doc", "{}", 401, "")
	n.expectWeb(basic("alice"), "POST /t/_doc", "{}", 201, "")
}

func TestIngestObeysTopicConfigsAndQuotas(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("small", 1, "max.message.bytes", "1000", "compression.type", "uncompressed")
	n.createTopic("strict", 1, "cleanup.policy", "compact")
	large := `{"a":"` + strings.Repeat("a", 100_000) + `"}`
	n.expectWeb("", "POST /small/_doc", large, 400, "the topic allows 1000")
	n.expectWeb("", "POST /strict/_doc", large, 400, "[_id]")
	n.expectWeb("", "PUT /strict/_doc/key", large, 201, "") // compressed, and opened again to check the key
	n.expectWeb("", "POST /v1/traces", "{}", 404, "")

	n.limit(raftmeta.ProducerByteRate, 1000)
	n.expectWeb("", "PUT /strict/_doc/key", large, 201, "")
	w := n.askAs("POST", "/small/_bulk", "", oneItem)
	if w.Code != http.StatusTooManyRequests || w.Header().Get("Retry-After") == "" {
		t.Errorf("over the quota: %d %v %s", w.Code, w.Header(), w.Body)
	}
}

func TestIngestBuildsBatchesThatFitTheTopic(t *testing.T) {
	n := startNode(t, nil)
	lines := strings.Repeat(`{"create":{}}`+"\n"+`{"a":"`+strings.Repeat("a", 1000)+`"}`+"\n", 600)
	for _, limit := range []string{"max.message.bytes", "segment.bytes"} {
		for _, size := range []string{"2000", "65536", "262144"} {
			n.createTopic(limit+size, 1, limit, size, "compression.type", "uncompressed")
			n.expectWeb("", "POST /"+limit+size+"/_bulk", lines, 200, `"errors":false`)
		}
	}
}

func TestIngestInTenants(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.addUser("boss", "right")
	n.addTenant("acme", map[string]int64{raftmeta.LimitPartitions: 2})
	acme := basic("acme/root")
	n.expectWeb(acme, "PUT /_index_template/a", oneTemplate, 200, "")
	n.expectWeb(acme, "POST /logs/_bulk?refresh=true", oneItem, 200, `"errors":false`)
	n.expectWeb(acme, "GET /logs/_count", "", 200, `"count":1,"_shards":{"total":2`)
	n.expectWeb(acme, "POST /more/_doc", "{}", 429, "")
	n.expectWeb("", "GET /_index_template/a", "", 404, "")
	n.expectWeb("", "POST /logs/_bulk?refresh=true", oneItem+oneItem, 200, `"errors":false`)
	n.expectWeb("", "GET /logs/_count", "", 200, `"count":2,"_shards":{"total":1`)

	n.expectWeb("", "PATCH /v1/tenants/acme", `{"limits":{"storage_bytes":1}}`, 200, "")
	until(t, "the tenant stores beyond its limit", func() bool {
		return n.askAs("POST", "/logs/_doc", acme, "{}").Code == http.StatusTooManyRequests
	})
	n.expectWeb("", "PATCH /v1/tenants/acme", `{"state":"suspended"}`, 200, "")
	n.expectWeb(acme, "POST /logs/_doc", "{}", 401, "")
}

// Every node takes every partition's records, and with refresh every node finds them at once.
func TestIngestOnThreeNodes(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, map[string]string{"num.partitions": "3"})
	for i, n := range nodes {
		var body strings.Builder
		for id := range 30 {
			fmt.Fprintf(&body, `{"create":{"_id":"%d"}}`+"\n{}\n", 30*i+id)
		}
		n.expectWeb("", "POST /logs/_bulk?refresh=wait_for", body.String(), 200, `"errors":false`)
		n.expectWeb("", "GET /logs/_count", "", 200, fmt.Sprintf(`"count":%d,`, 30*(i+1)))
	}
	for _, n := range nodes {
		n.expectWeb("", "GET /logs/_count", "", 200, `"count":90,`)
	}
}

// A change of leader fails the pending acknowledgments, although the next leader mostly has their batches.
func TestIngestStoresLinesOnceWhileTheLeaderChanges(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	nodes[0].expectWeb("", "POST /t/_bulk", oneItem, 200, `"errors":false`)
	var sent atomic.Int64
	var shippers sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer shippers.Wait()
	defer stop()
	for _, n := range slices.Repeat(nodes, 2) {
		shippers.Go(func() {
			for ctx.Err() == nil {
				n.expectWeb("", "POST /t/_bulk", oneItem+oneItem, 200, `"errors":false`)
				sent.Add(2)
			}
		})
	}
	for range 20 {
		nodes[0].rotateLeader("t")
	}
	stop()
	shippers.Wait()
	leader := nodes[nodes[0].partitionOn("t", 0).Leader-1]
	if end := leader.replicaOf("t").Offsets().End; end != 1+sent.Load() {
		t.Errorf("%d lines became %d records", 1+sent.Load(), end)
	}
}
