package broker

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/api/console"
	"github.com/chronik-stream/chronik/internal/api/elastic"
	"github.com/chronik-stream/chronik/internal/api/ingest"
	"github.com/chronik-stream/chronik/internal/api/registry"
	"github.com/chronik-stream/chronik/internal/api/rest"
	"github.com/chronik-stream/chronik/wire/record"
)

// zeroes is a gzip batch that expands to about size bytes.
func zeroes(t *testing.T, size int) []byte {
	builder := record.NewBuilder(record.Spec{Codec: record.Gzip})
	if err := builder.Add(&record.Record{Timestamp: 1, Key: []byte("k"), Value: make([]byte, size)}); err != nil {
		t.Fatal(err)
	}
	batch, err := builder.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	return batch
}

func TestOpenedRecordsFitTheBudget(t *testing.T) {
	n := startSmallNode(t, nil)
	n.createTopic("compacted", 1, "cleanup.policy", "compact")
	n.createTopic("plain", 1)
	for _, c := range []struct {
		topic string
		size  int
		want  int16
	}{
		{"compacted", 1 << 10, 0},
		{"compacted", 1 << 19, 0}, // at the second attempt
		{"compacted", 8 << 20, kerr.MessageTooLarge.Code},
		{"plain", 8 << 20, 0}, // it is never opened
	} {
		if code := n.raw().produce(9, 1, c.topic, 0, zeroes(t, c.size)).ErrorCode; code != c.want {
			t.Errorf("%d bytes to topic %s: code %d, want %d", c.size, c.topic, code, c.want)
		}
	}
	for topic, want := range map[string]int16{"compacted": 0, "plain": kerr.MessageTooLarge.Code} {
		p := n.raw().ask(fetchRequest(topic, [16]byte{}, 0, 0), 2).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if p.ErrorCode != want || want == 0 && len(p.RecordBatches) == 0 {
			t.Errorf("down-conversion of %s: code %d and %d bytes, want code %d", topic, p.ErrorCode, len(p.RecordBatches), want)
		}
	}
}

func TestFetchSessionsFitTheirBudget(t *testing.T) {
	n := startSmallNode(t, nil)
	n.createTopic("t", 1)
	c, next := n.raw(), int32(0)
	fetch := func(session, epoch int32) *kmsg.FetchResponse {
		req := fetchRequest("t", [16]byte{}, 0, 0)
		req.SessionID, req.SessionEpoch = session, epoch
		for range 1000 {
			next++
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.FetchRequestTopicPartition{Partition: next})
		}
		return c.ask(req, 12).(*kmsg.FetchResponse)
	}
	first := fetch(0, 0).SessionID
	for i := 0; fetch(0, 0).SessionID != 0; i++ {
		if i == 10 {
			t.Fatal("sessions of 10,000 partitions fit 1 MiB")
		}
	}
	if code := fetch(first, 1).ErrorCode; first == 0 || code != kerr.FetchSessionIDNotFound.Code {
		t.Errorf("session %d outgrows the budget: code %d", first, code)
	}
	if fetch(0, 0).SessionID == 0 {
		t.Error("the dropped session has not returned its memory")
	}
}

func TestAParkedFetchEndsWithItsConnection(t *testing.T) {
	n := startSmallNode(t, nil)
	n.createTopic("t", 100)
	req := fetchRequest("t", [16]byte{}, 0, 0)
	req.MaxWaitMillis = 1<<31 - 1
	for i := range int32(99) {
		p := req.Topics[0].Partitions[0]
		p.Partition = i + 1
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	c := n.raw()
	c.send(req, 12)
	until(t, "the fetch holds no memory", func() bool { return n.b.budget.Memory.Used() > 0 })
	c.conn.Close()
	until(t, "the fetch still holds memory", func() bool { return n.b.budget.Memory.Used() == 0 })
}

func TestClientsGetKafkasCodesAtTheLimitsOfTheMetadata(t *testing.T) {
	t.Parallel()
	n := startSmallNode(t, nil)
	n.createTopic("there", 2)
	create := plausible(n, int16(kmsg.CreateTopics), 7).(*kmsg.CreateTopicsRequest)
	create.Topics[0].NumPartitions, create.ValidateOnly = 1000, true
	commit := plausible(n, int16(kmsg.OffsetCommit), 9).(*kmsg.OffsetCommitRequest)
	join := plausible(n, int16(kmsg.ConsumerGroupHeartbeat), 1).(*kmsg.ConsumerGroupHeartbeatRequest)
	init := plausible(n, int16(kmsg.InitProducerID), 4).(*kmsg.InitProducerIDRequest)
	init.TransactionalID, init.TransactionTimeoutMillis = new(string), 1000
	for _, c := range []struct {
		resource string
		req      kmsg.Request
		version  int16
		name     *string
		want     *kerr.Error
	}{
		{"partition_replicas", create, 7, new(string), kerr.PolicyViolation},
		{"member_bytes", join, 1, &join.MemberID, kerr.GroupMaxSizeReached},
		{"group_bytes", commit, 9, &commit.Group, kerr.PolicyViolation},
		{"transactional_id_bytes", init, 4, init.TransactionalID, kerr.PolicyViolation},
	} {
		var codes []int16
		conn := n.raw()
		for i := 0; len(codes) == 0 && i < 200; i++ {
			*c.name = fmt.Sprint(i, longName)
			codes = errorsIn(conn.ask(c.req, c.version))
		}
		if len(codes) != 1 || codes[0] != c.want.Code || n.rejections(c.resource) != 1 {
			t.Errorf("%s: codes %v and %v rejections, want %v", c.resource, codes, n.rejections(c.resource), c.want)
		}
	}
}

func TestDeletingOverHTTPWorksWithoutMemory(t *testing.T) {
	n := &testNode{t: t, dir: t.TempDir()}
	n.start()
	n.createTopic("t", 1)
	n.expectWeb("", "PUT /_index_template/x", `{"index_patterns":"x*"}`, http.StatusOK, "")
	n.expectRegistry("", "POST /subjects/s/versions", schemaBody(`"int"`), "200")

	all, _ := n.b.budget.Memory.Reserve("", 0)
	all.Set(n.b.budget.Memory.Limit())
	defer all.Release()
	n.expectWeb("", "GET /_index_template/x", "", http.StatusTooManyRequests, "circuit_breaking_exception")

	n.expectWeb("", "DELETE /_index_template/x", "", http.StatusOK, "acknowledged")
	n.expectRegistry("", "DELETE /subjects/s", "", "200 [1]")
	n.expectConsole("POST kafka/DeleteTopics", `{"TopicNames":["t"],"TimeoutMillis":5000}`, http.StatusOK, "")
	variable := regexp.MustCompile(`\{\w+\}`)
	for _, route := range slices.Concat(elastic.Endpoints(), rest.Routes(), ingest.Endpoints(), console.Routes(), registry.Routes()) {
		_, path, _ := strings.Cut(variable.ReplaceAllString(route, "1"), " ")
		if w := n.askAs(http.MethodDelete, path, "", "{}"); w.Code == http.StatusTooManyRequests {
			t.Errorf("DELETE %s: %s", path, w.Body)
		}
	}
}

func TestProducingConsumingAndSearchingThrottleAnotherTenantsFlood(t *testing.T) {
	t.Parallel()
	for name, work := range map[string]func(n *testNode){
		"produce": func(n *testNode) { n.raw().produce(9, 1, "t", 0, testBatch(t, nil, "a")) },
		"fetch":   func(n *testNode) { n.raw().ask(fetchRequest("t", [16]byte{}, 0, 0), 12) },
		"search":  func(n *testNode) { n.askAs(http.MethodGet, "/_search", "", "") },
	} {
		n := startSmallNode(t, nil)
		n.createTopic("t", 1)
		flood, err := n.b.budget.Memory.Reserve("greedy", n.b.budget.Memory.Most())
		if err != nil || n.b.budget.Turns.Flooding("greedy") {
			t.Fatalf("a tenant that is alone on the node is throttled, or gets no memory: %v", err)
		}
		work(n)
		if !n.b.budget.Turns.Flooding("greedy") {
			t.Errorf("a %s does not throttle the other tenant", name)
		}
		flood.Release()
	}
}
