package broker

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// expectCount checks the count of a query string, which may be followed by further parameters.
func (n *testNode) expectCount(topic, query string, want int, parameters ...string) {
	n.t.Helper()
	path := fmt.Sprintf("GET /%s/_count?wait=hw&wait_timeout=30s&allow_partial_search_results=false&q=%s", topic, url.QueryEscape(query))
	n.expectWeb("", strings.Join(append([]string{path}, parameters...), "&"), "", 200, fmt.Sprintf(`{"count":%d,`, want))
}

func (n *testNode) kafkaClient() *kgo.Client {
	client, err := kgo.NewClient(kgo.SeedBrokers(n.b.kafkaAddress()))
	testutil.Must(n.t, err)
	n.t.Cleanup(client.Close)
	return client
}

// produceKeyed takes keys and values. An empty value is a tombstone.
func (n *testNode) produceKeyed(topic string, pairs ...string) {
	client := n.kafkaClient()
	for i := 0; i < len(pairs); i += 2 {
		r := &kgo.Record{Topic: topic, Key: []byte(pairs[i])}
		if pairs[i+1] != "" {
			r.Value = []byte(pairs[i+1])
		}
		testutil.Must(n.t, client.ProduceSync(n.t.Context(), r).FirstErr())
	}
}

func TestAnIDNamesOneDocumentInEveryRoute(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	for topic, configs := range map[string][]string{"plain": nil, "keyless": {"search.key", "false"}, "compacted": {"cleanup.policy", "compact"}} {
		n.createTopic(topic, 3, append(configs, "search.enable", "true", "search.linger.ms", "5")...)
		for _, id := range []string{"a", "0-0", "1-7", "9-1", "007", `é "/ ?*`, strings.Repeat("x", 512)} {
			doc, quoted := fmt.Sprintf("/%s/_doc/%s", topic, url.PathEscape(id)), fmt.Sprintf("%q", id)
			n.expectWeb("", "PUT "+doc, `{"state":"open"}`, 201, `"_id":`+quoted)
			n.expectWeb("", "PUT "+doc+"?refresh", `{"state":"paid"}`, 200, `"result":"updated"`)
			n.expectWeb("", "PUT "+doc+"?op_type=create", `{"state":"lost"}`, 409, "version_conflict_engine_exception")
			n.expectWeb("", "GET "+doc, "", 200, `"_source":{"state":"paid"}`)
			n.expectWeb("", "GET "+strings.Replace(doc, "_doc", "_source", 1), "", 200, `{"state":"paid"}`)
			n.expectWeb("", "POST /"+topic+"/_mget", `{"ids":[`+quoted+`]}`, 200, `"paid"`)
			for _, query := range []string{`{"ids":{"values":[%s]}}`, `{"term":{"_id":%s}}`, `{"prefix":{"_id":%s}}`} {
				n.expectWeb("", "POST /"+topic+"/_search", `{"query":`+fmt.Sprintf(query, quoted)+`}`, 200, `"hits":[{"_index":"`+topic+`","_id":`+quoted)
			}
			n.expectWeb("", "POST /"+topic+"/_search", `{"size":0,"aggs":{"a":{"terms":{"field":"_id"}}}}`, 200, `[{"key":`+quoted+`,"doc_count":1}]`)
			n.expectWeb("", "GET /_cat/indices/"+topic+"?h=docs.count&format=json", "", 200, `"docs.count":"1"`)
			n.expectCount(topic, "_id:"+quoted, 1)
			n.expectCount(topic, "state:open", 0)
			n.expectCount(topic, "_id:"+quoted, 2, "history")

			n.expectWeb("", "DELETE "+doc, "", 200, `"result":"deleted"`)
			n.expectWeb("", "DELETE "+doc, "", 404, `"result":"not_found"`)
			n.expectWeb("", "GET "+doc, "", 404, `"found":false`)
			n.expectCount(topic, "*", 0)
			n.expectCount(topic, "_id:"+quoted, 4, "history=true")
		}
	}
}

func TestBulkResultsOfIDs(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	bulk := func(parameters, want string, lines ...string) {
		t.Helper()
		w := n.askAs("POST", "/t/_bulk?filter_path=items.*.status"+parameters, "", strings.Join(lines, "\n")+"\n")
		if got := strings.Join(strings.FieldsFunc(w.Body.String(), func(c rune) bool { return c < '0' || c > '9' }), " "); got != want {
			t.Errorf("%v: statuses %s, want %s", lines, got, want)
		}
	}
	const create, index, remove = `{"create":{"_id":"a"}}` + "\n{}", `{"index":{"_id":"a"}}` + "\n{}", `{"delete":{"_id":"a"}}`
	bulk("", "404", remove)
	n.expectWeb("", "HEAD /t", "", 404, "")
	bulk("", "201 409 200 201", create, create, remove, create)
	bulk("&refresh", "409 200 200 404 201", create, index, remove, remove, create)
	bulk("", "400 400 201", `{"delete":{}}`, `{"index":{"_id":"`+strings.Repeat("x", 513)+`"}}`+"\n{}", create)
	n.expectCount("t", "*", 1)
}

// Records without an _id keep their positions as ids, whether 0.5 or a Kafka producer has written them.
func TestWritesByIDReplaceOtherRecords(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.createTopic("t", 1, "search.enable", "true")
	n.produceKeyed("t", "host", `{"n":0}`, "host", `{"n":1}`, "k", `{"n":2}`, "k", `{"n":3}`, "j", `{"n":4}`, "other", `{"n":5}`, "other", "")
	n.expectCount("t", "*", 7)
	n.expectWeb("", "GET /t/_search?q=n:3", "", 200, `"_id":"0-3"`)
	n.expectWeb("", "PUT /t/_doc/k", `{"n":7}`, 201, "")
	n.expectWeb("", "DELETE /t/_doc/j", "", 200, "deleted")
	n.expectWeb("", "DELETE /t/_doc/0-0", "", 200, "deleted")
	n.expectWeb("", "PUT /t/_doc/0-5?refresh", `{"n":10}`, 200, "updated")
	n.expectCount("t", "n:(1 OR 7 OR 10)", 3)
	n.expectCount("t", "n:*", 3)
	n.expectWeb("", "GET /t/_doc/0-0", "", 404, "")
	n.expectWeb("", "GET /t/_doc/0-1", "", 200, `{"n":1}`)
	n.expectWeb("", "GET /t/_doc/0-5", "", 200, `{"n":10}`)
	n.expectWeb("", "GET /t/_doc/0-7", "", 404, "") // that record is k
	n.expectCount("t", "n:*", 6, "max_offset=0:7")

	copyOf := func(timestamp string) string { // as helpers.reindex and elasticdump send a hit
		return `{"index":{"_id":"0-1","_timestamp":[` + timestamp + "]}}\n" + `{"n":12}` + "\n"
	}
	n.expectWeb("", "POST /t/_bulk", copyOf("5"), 200, `"status":201`)
	n.expectWeb("", "POST /t/_bulk", copyOf("5"), 200, `"status":200`)
	n.expectWeb("", "POST /t/_bulk", copyOf("6"), 200, "would replace another document")
	n.expectCount("t", "n:(1 OR 12)", 2)
}

func TestIDsAfterPartitionsAreAdded(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.createTopic("t", 1, "search.enable", "true", "search.linger.ms", "5")
	ids := []string{"a", "b", "c", "1-5", "2-9"}
	writeAll := func() {
		for _, id := range ids {
			if w := n.askAs("PUT", "/t/_doc/"+id, "", "{}"); w.Code/100 != 2 {
				t.Errorf("%s: %d %s", id, w.Code, w.Body)
			}
		}
		n.expectCount("t", "*", len(ids))
	}
	writeAll()
	admin := kadm.NewClient(n.kafkaClient())
	_, err := admin.UpdatePartitions(t.Context(), 3, "t")
	testutil.Must(t, err)
	_, err = admin.AlterTopicConfigsState(t.Context(), []kadm.AlterConfig{{Name: "search.enable", Value: new("true")}}, "t")
	testutil.Must(t, err)
	for range 3 { // one for each partition
		var created struct {
			ID string `json:"_id"`
		}
		testutil.Must(t, json.Unmarshal(n.askAs("POST", "/t/_doc", "", "{}").Body.Bytes(), &created))
		ids = append(ids, created.ID)
	}
	writeAll()
	writeAll()
	for _, id := range ids {
		n.expectWeb("", "DELETE /t/_doc/"+id, "", 200, "deleted")
	}
	n.expectCount("t", "*", 0)
}

// A search of an earlier moment needs the versions of that moment.
func TestCompactionFailsAnEarlierPointInTime(t *testing.T) {
	t.Parallel()
	n := startNode(t, map[string]string{"log.cleaner.backoff.ms": "20"})
	n.createTopic("t", 1, "search.enable", "true", "cleanup.policy", "compact", "segment.ms", "1", "min.cleanable.dirty.ratio", "0")
	n.produceKeyed("t", "a", `{"n":1}`, "b", `{"n":1}`)
	testutil.Eventually(t, 30*time.Second, "the search fails", func() bool {
		n.produceKeyed("t", "a", `{"n":2}`, "b", `{"n":2}`)
		w := n.askAs("GET", "/t/_search?max_offset=0:2&wait=hw&q=n:1&allow_partial_search_results=false", "", "")
		if w.Code == 200 && strings.Count(w.Body.String(), `{"n":1}`) != 2 {
			t.Fatal(w.Body)
		}
		return strings.Contains(w.Body.String(), "compaction has replaced versions")
	})
	n.expectCount("t", "n:2", 2)
}

func TestSearchLatest(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.createTopic("compacted", 1, "search.enable", "true", "cleanup.policy", "compact")
	n.createTopic("keyed", 2, "search.enable", "true")
	for _, topic := range []string{"compacted", "keyed"} {
		n.produceKeyed(topic, "", `{"n":1}`)
		n.expectCount(topic, "*", 1)
		n.produceKeyed(topic, "a", `{"n":2}`, "a", `{"n":3}`, "", "")
	}
	n.expectCount("compacted", "*", 1)
	n.expectCount("compacted", "_id:a AND n:3", 1)
	n.expectCount("keyed", "*", 4)
	n.expectWeb("", "DELETE /compacted/_doc/0-2", "", 400, "deleted by their keys")
	n.expectWeb("", "PUT /compacted/_doc/0-2", "{}", 400, "deleted by their keys")
	n.expectWeb("", "GET /v1/topics/compacted/record?key=", "", 404, `"deleted":true`)

	n.alterTopic("keyed", "search.latest", "true")
	n.alterTopic("compacted", "search.latest", "false")
	for topic, want := range map[string]string{"keyed": `{"count":1,`, "compacted": `{"count":4,`} {
		testutil.Eventually(t, 20*time.Second, topic+" follows search.latest", func() bool {
			return strings.HasPrefix(n.askAs("GET", "/"+topic+"/_count", "", "").Body.String(), want)
		})
	}
	added, err := kadm.NewClient(n.kafkaClient()).CreatePartitions(t.Context(), 1, "keyed")
	if err != nil || !strings.Contains(added["keyed"].ErrMessage, "search.latest") {
		t.Errorf("adding a partition: %+v, %v", added, err)
	}
}

func TestDeletingADocumentNeedsThePermission(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.addUser("alice", "right")
	n.createTopic("plain", 1, "search.enable", "true")
	n.createTopic("compacted", 1, "search.enable", "true", "cleanup.policy", "compact")
	n.stop()
	n.options.Config = map[string]string{"chronik.security": "enforcing", "super.users": "User:root"}
	n.start()
	write, alice := kafka.Right{Operation: acl.Write, Kind: acl.Topic}, basic("alice")
	n.allow(write)
	n.expectWeb(alice, "PUT /plain/_doc/a", "{}", 201, "")
	n.expectWeb(alice, "DELETE /plain/_doc/a", "", 403, "DELETE permission")
	n.expectWeb(alice, "POST /plain/_bulk", `{"delete":{"_id":"a"}}`+"\n", 200, `"status":403`)
	n.expectWeb(alice, "DELETE /compacted/_doc/a", "", 200, "deleted") // who may not read does not learn that it was missing
	n.allow(write, kafka.Right{Operation: acl.Delete, Kind: acl.Topic})
	n.expectWeb(alice, "DELETE /plain/_doc/a", "", 200, "deleted")
}

func TestKeysAreFoundAsTheyAreTyped(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.createTopic("orders", 2, "search.enable", "true", "search.latest", "true")
	key := func(name string) string {
		return `{"schema":{"type":"struct","name":"` + name + `","fields":[{"field":"id","type":"int32"}]},"payload":{"id":7}}`
	}
	client := n.kafkaClient()
	testutil.Must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Key: []byte(key("Key")), Value: []byte(`{"state":"paid"}`)}).FirstErr())
	n.expectCount("orders", "_key.payload.id:7", 1)
	for _, typed := range []string{"7", `{"id": 7}`, `{"payload":{"id":7}}`, key("Key"), key("Renamed")} {
		n.expectWeb("", "GET /v1/topics/orders/record?key="+url.QueryEscape(typed), "", 200, "paid")
	}
	n.expectWeb("", "GET /v1/topics/orders/record?key=8", "", 404, "no record has this key")
}

func TestFieldsWithTheNamesOfBuiltInOnes(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.expectWeb("", "POST /t/_doc?refresh", `{"_id":"65f1","_key":"k17","_offset":99}`, 201, "")
	for _, query := range []string{"_id:65f1", "_id:0-0", "_key:k17", "_key:k1*", "_offset:99", "_offset:0", "_source._id:65f1"} {
		n.expectCount("t", query, 1)
	}
	n.expectCount("t", "_id:65f2 OR _key:k18", 0)
}

func TestCollectorLinesHaveElasticsearchsNames(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	const topic = "logs-generic.otel-default"
	n.expectWeb("", "POST /"+topic+"/_doc?refresh", `{"severity_text":"ERROR","body":{"text":"payment timeout"},`+
		`"attributes":{"order.id":4711},"resource":{"attributes":{"service.name":"shop"}}}`, 201, "")
	for _, query := range []string{"service.name:shop", "order.id:>4000", "message:payment", "log.level:ERROR"} {
		n.expectCount(topic, query, 1)
	}
	n.expectWeb("", "POST /"+topic+"/_search", `{"aggs":{"a":{"terms":{"field":"service.name"}}}}`, 200, `{"key":"shop","doc_count":1}`)
}
