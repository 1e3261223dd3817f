package broker

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

// find searches through a node, and returns the hits as "partition-offset".
func (n *testNode) find(topic, query string) ([]string, error) {
	ask := url.Values{"q": {query}, "size": {"1000"}, "allow_partial_search_results": {"false"}}
	w := httptest.NewRecorder()
	n.b.searchAPI.ServeHTTP(w, httptest.NewRequestWithContext(n.t.Context(), http.MethodGet, "/"+topic+"/_search?"+ask.Encode(), nil))
	var answer struct {
		Hits struct {
			Hits []struct {
				ID string `json:"_id"`
			}
		}
	}
	if w.Code != http.StatusOK {
		return nil, fmt.Errorf("status %d: %.300s", w.Code, w.Body)
	}
	if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil {
		return nil, err
	}
	found := []string{}
	for _, h := range answer.Hits.Hits {
		found = append(found, h.ID)
	}
	slices.Sort(found)
	return found, nil
}

// finds waits until a search through a node finds exactly these records, and returns how long that took.
func (n *testNode) finds(topic, query string, want ...string) time.Duration {
	n.t.Helper()
	began := time.Now()
	var last string
	defer func() {
		if n.t.Failed() {
			n.t.Logf("node %d finds for %s in the end: %s", n.b.nodeID, query, last)
		}
	}()
	until(n.t, fmt.Sprintf("node %d does not find %v for %s", n.b.nodeID, want, query), func() bool {
		found, err := n.find(topic, query)
		last = fmt.Sprint(found, err)
		return err == nil && slices.Equal(found, want)
	})
	return time.Since(began)
}

func (n *testNode) alterTopic(name, key, value string) kmsg.IncrementalAlterConfigsResponseResource {
	n.t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeTopic, name
	r.Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}}
	req.Resources = append(req.Resources, r)
	return n.raw().ask(req, 1).(*kmsg.IncrementalAlterConfigsResponse).Resources[0]
}

func (n *testNode) deleteTopic(name string) {
	n.t.Helper()
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TopicNames = []string{name}
	if code := n.raw().ask(req, 5).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode; code != 0 {
		n.t.Fatalf("delete %s: code %d", name, code)
	}
}

// indexes lists the directories of indexes that a node has on its disk.
func (n *testNode) indexes() []string {
	n.t.Helper()
	found, err := filepath.Glob(filepath.Join(n.dir, "index", "*"))
	if err != nil {
		n.t.Fatal(err)
	}
	return found
}

// TestSearchOnOneNode follows a searchable topic through its life: it has earlier records, gets more, survives a
// restart, and is deleted and recreated.
func TestSearchOnOneNode(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("logs", 2)
	n.raw().produce(9, -1, "logs", 0, testBatch(t, nil, "the old disk", `{"level":"error","msg":"disk full"}`))
	if _, err := n.find("logs", "disk"); err == nil || !strings.Contains(err.Error(), index.IndexNotFound) {
		t.Errorf("a search of a topic that is not searchable: %v", err)
	}
	if r := n.alterTopic("logs", "search.enable", "true"); r.ErrorCode != 0 {
		t.Fatalf("enable search: %v", deref(r.ErrorMessage))
	}
	n.finds("logs", "disk", "0-0", "0-1") // what was there before
	n.raw().produce(9, -1, "logs", 1, testBatch(t, nil, "a new disk"))
	if took := n.finds("logs", "disk", "0-0", "0-1", "1-0"); took > time.Second && !raceEnabled {
		t.Errorf("a record is found after %v, want a second at most", took)
	}
	n.stop()
	n.start()
	n.finds("logs", "disk", "0-0", "0-1", "1-0")

	if r := n.alterTopic("logs", "search.fields", "_value:text,level:keyword"); r.ErrorCode != 0 {
		t.Fatalf("map a field: %v", deref(r.ErrorMessage))
	}
	n.finds("logs", "level:error", "0-1")

	n.deleteTopic("logs")
	n.createTopic("logs", 1, "search.enable", "true")
	n.raw().produce(9, -1, "logs", 0, testBatch(t, nil, "another disk"))
	n.finds("logs", "disk", "0-0")
	until(t, "the index of the deleted topic is still there", func() bool { return len(n.indexes()) == 1 })

	if r := n.alterTopic("logs", "search.enable", "false"); r.ErrorCode != 0 {
		t.Fatalf("disable search: %v", deref(r.ErrorMessage))
	}
	until(t, "the index is still there without search", func() bool { return len(n.indexes()) == 0 })
}

// TestSearchConfigIsValidated checks that an invalid search config is rejected with a reason when it is set.
func TestSearchConfigIsValidated(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("t", 1)
	const want = `config search.fields: field "ms": unknown field type "number"; valid types: keyword, text, long, double, date, boolean, ip`
	if r := n.alterTopic("t", "search.fields", "ms:number"); r.ErrorCode != kerr.InvalidConfig.Code || deref(r.ErrorMessage) != want {
		t.Errorf("alter: code %d, %q", r.ErrorCode, deref(r.ErrorMessage))
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	topic := kmsg.NewCreateTopicsRequestTopic()
	fields := "ms:number"
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "new", 1, 1
	topic.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "search.fields", Value: &fields}}
	req.Topics = append(req.Topics, topic)
	if got := n.raw().ask(req, 7).(*kmsg.CreateTopicsResponse).Topics[0]; got.ErrorCode != kerr.InvalidConfig.Code || deref(got.ErrorMessage) != want {
		t.Errorf("create: code %d, %q", got.ErrorCode, deref(got.ErrorMessage))
	}
}

// TestOrphanedIndexesAreSwept checks that a node which was down when a topic was deleted removes its index.
func TestOrphanedIndexesAreSwept(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("t", 1, "search.enable", "true")
	n.raw().produce(9, -1, "t", 0, testBatch(t, nil, "a"))
	n.finds("t", "a", "0-0")
	n.stop()
	mine := n.indexes()
	orphan := filepath.Join(n.dir, "index", "AAAAAAAAAAAAAAAAAAAAAQ-0")
	if err := os.Mkdir(orphan, 0o750); err != nil {
		t.Fatal(err)
	}
	n.start()
	until(t, "the orphan is still there", func() bool { return slices.Equal(n.indexes(), mine) })
	n.finds("t", "a", "0-0")
}

// TestSearchOnThreeNodes checks that every node finds every record within a second of its acknowledgment, that the
// followers index instead of the leader, and that the death of any node causes only a brief interruption.
func TestSearchOnThreeNodes(t *testing.T) {
	nodes := startCluster(t, 3, nil)
	nodes[0].createReplicated("logs", 1, 3, "search.enable", "true")
	until(t, "not every node knows the topic", func() bool {
		return !slices.ContainsFunc(nodes, func(n *testNode) bool { return n.b.meta.Image().TopicCount() == 0 })
	})
	leader := nodeOf(t, nodes, nodes[0].partitionOn("logs", 0).Leader)
	until(t, "the leader does not serve", func() bool {
		return leader.raw().produce(9, -1, "logs", 0, testBatch(t, nil, "first")).ErrorCode == 0
	})
	for _, n := range nodes {
		n.finds("logs", "first", "0-0")
	}
	leader.raw().produce(9, -1, "logs", 0, testBatch(t, nil, "second"))
	for _, n := range nodes {
		if took := n.finds("logs", "second", "0-1"); took > time.Second && !raceEnabled {
			t.Errorf("node %d finds a record after %v, want a second at most", n.b.nodeID, took)
		}
	}
	active := func(n *testNode) bool {
		index := n.b.searching.IndexOf(manager.Key{Topic: n.topicID("logs")})
		return index != nil && index.Active
	}
	until(t, "the leader goes on with its index", func() bool { return !active(leader) })

	followers := slices.DeleteFunc(slices.Clone(nodes), func(n *testNode) bool { return n == leader })
	followers[0].stop()
	leader.raw().produce(9, -1, "logs", 0, testBatch(t, nil, "third"))
	for _, n := range []*testNode{leader, followers[1]} {
		n.finds("logs", "first OR third", "0-0", "0-2")
	}
	followers[0].start()
	followers[0].finds("logs", "first OR third", "0-0", "0-2")

	leader.stop()
	until(t, "no new leader", func() bool {
		id := followers[0].partitionOn("logs", 0).Leader
		return id != raftmeta.NoLeader && id != leader.b.nodeID
	})
	next := nodeOf(t, followers, followers[0].partitionOn("logs", 0).Leader)
	until(t, "the new leader does not serve", func() bool {
		return next.raw().produce(9, -1, "logs", 0, testBatch(t, nil, "fourth")).ErrorCode == 0
	})
	for _, n := range followers {
		n.finds("logs", "first OR fourth", "0-0", "0-3")
	}
}

func TestConnectEnvelopesAreSearchedWithTheirTypes(t *testing.T) {
	sale := func(total string) string {
		return `{"schema":{"type":"struct","fields":[{"type":"bytes","optional":true,"name":"org.apache.kafka.connect.data.Decimal",` +
			`"parameters":{"scale":"2"},"field":"total"}]},"payload":{"total":"` + total + `"}}`
	}
	n := startNode(t, nil)
	n.createTopic("sales", 1, "search.enable", "true")
	n.raw().produce(9, -1, "sales", 0, testBatch(t, nil, sale("fQ=="), sale("Yag="), sale("no decimal")))
	n.finds("sales", "payload.total:<2", "0-0")
	n.finds("sales", "payload.total:250", "0-1")
	n.finds("sales", "optional OR struct", "0-2")
	if got := n.metric("chronik_search_malformed_envelopes_total"); got != 1 {
		t.Errorf("%v malformed envelopes were counted, want 1", got)
	}
}
