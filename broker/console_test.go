package broker

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/api/console"
	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

const consoleAPI = "/console/api/"

// askConsole sends a request such as "GET topics", with headers as pairs of name and value.
func (n *testNode) askConsole(request, body string, headers ...string) *httptest.ResponseRecorder {
	method, path, _ := strings.Cut(request, " ")
	if !strings.HasPrefix(path, "/") {
		path = consoleAPI + path
	}
	r, w := httptest.NewRequestWithContext(n.t.Context(), method, path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
		if pair[0] == "Host" {
			r.Host = pair[1]
		}
	}
	n.b.web.ServeHTTP(w, r)
	return w
}

func (n *testNode) expectConsole(request, body string, status int, part string, headers ...string) {
	n.t.Helper()
	if w := n.askConsole(request, body, headers...); w.Code != status || !strings.Contains(w.Body.String(), part) {
		n.t.Errorf("%s %q: %d %.300s, want %d with %s", request, headers, w.Code, w.Body, status, part)
	}
}

func consoleRoutes() (requests []string) {
	for _, route := range console.Routes() {
		requests = append(requests, strings.NewReplacer("{", "", "}", "").Replace(route))
	}
	return requests
}

func TestConsoleGuardsEveryRoute(t *testing.T) {
	n := startNode(t, nil)
	n.addUser("alice", "right")
	n.createTopic("t", 1)
	_, key := n.web("POST", "/_security/api_key", basic("alice"), `{"name":"dashboard"}`)
	for _, request := range consoleRoutes() {
		n.expectConsole(request, "{}", 403, "--console-host", "Host", "rebound.example.net")
		n.expectConsole(request, "{}", 403, "cross-origin", "Sec-Fetch-Site", "same-site")
		if !strings.HasPrefix(request, "GET") {
			n.expectConsole(request, "{}", 403, "cross-origin", "Origin", "http://example.com:81")
			n.expectConsole(request, "{}", 415, "", "Content-Type", "text/plain")
		}
		if !strings.HasSuffix(request, "/session") {
			n.expectConsole(request, "{}", 403, "an API key cannot", "Authorization", "ApiKey "+key.Encoded)
		}
	}
	n.stop()
	n.options.Security.KafkaAuth, n.options.Console = "required", "read"
	n.start()
	for _, request := range consoleRoutes() {
		if !strings.HasSuffix(request, "/session") {
			n.expectConsole(request, "{}", 401, "sign in")
		}
	}
	for _, request := range []string{
		"POST topics/t/records", "POST group/reset", "POST users", "POST tenants", "DELETE tenants/a", "POST keys",
		"POST kafka/DeleteTopics", "POST kafka/CreateACLs", "POST kafka/IncrementalAlterConfigs", "POST backups",
	} {
		n.expectConsole(request, "{}", 403, "read-only", "Authorization", basic("alice"))
	}
	n.expectConsole("POST topics/t/scan", `{"limit":1}`, 200, `"records":[]`, "Authorization", basic("alice"))
}

func TestConsoleHasThePermissionsOfItsUser(t *testing.T) {
	n := &testNode{t: t, dir: t.TempDir()}
	n.options.AuditLog = filepath.Join(t.TempDir(), "audit.log")
	n.start()
	n.addUser("alice", "right")
	n.createTopic("there", 1)
	n.stop()
	n.options.Config = map[string]string{"chronik.security": "enforcing"}
	n.start()
	n.expectConsole("POST session", `{"user":"alice","password":"wrong"}`, 401, "")
	cookie, _, _ := strings.Cut(n.askConsole("POST session", `{"user":"alice","password":"right"}`).Header().Get("Set-Cookie"), ";")
	as := func(request, body string, status int, part string) {
		t.Helper()
		n.expectConsole(request, body, status, part, "Cookie", cookie)
	}
	const record = `{"records":[{"value":"aGk="}]}`
	as("GET topics", "", 200, `"total":0`)
	for request, body := range map[string]string{
		"GET topics/there": "", "GET topics/absent": "", "GET topics/there/records/0-0": "", "GET group?name=g": "",
		"POST topics/there/scan": `{"limit":1}`, "POST topics/there/records": record, "GET cluster": "", "GET tenants": "",
		"POST group/preview": `{"group":"g","to":"latest"}`, "POST group/reset": `{"group":"g"}`,
		"POST users": `{"user":"b","password":"c"}`, "POST kafka/DeleteTopics": `{"TopicNames":["there"]}`,
		"GET why?principal=User:a&operation=READ&kind=TOPIC&name=t": "", "GET backups": "", "POST backups": "{}",
	} {
		as(request, body, 403, "")
	}
	n.allow(kafka.Right{Operation: acl.Write, Kind: acl.Topic})
	as("POST topics/there/records", record, 200, `"offset":0`)
	as("GET topics", "", 200, `"can":{"read":false,"write":true,"alter":false`)
	as("GET /v1/cluster", "", 401, "") // the cookie is of no use elsewhere
	as("DELETE session", "", 200, "")
	as("GET topics", "", 401, "session_ended")
	n.stop()

	log, err := os.ReadFile(n.options.AuditLog)
	for _, act := range []string{"Produce", "DeleteTopics"} {
		if want := `"principal":"User:alice","address":"192.0.2.1","client_id":"console","act":"` + act; !strings.Contains(string(log), want) {
			t.Errorf("the audit log lacks %s (%v):\n%s", want, err, log)
		}
	}
}

func TestConsoleLeavesTheRoutesOfATopicCalledConsole(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("console", 1, "search.enable", "true")
	const java, browser = "text/html, image/gif, */*; q=.2", "text/html,application/xhtml+xml"
	n.expectConsole("GET /", "", 200, "cluster_name", "Accept", java)
	n.expectConsole("GET /", "", http.StatusFound, "/console/", "Accept", browser)
	n.expectConsole("GET /console", "", 200, "mappings")
	n.expectConsole("GET /console/_search", "", 200, "hits", "Accept", browser)
	n.expectConsole("POST /console/api/_bulk", oneItem, 200, `"errors":false`)
	n.expectConsole("POST search/console", "{}", 200, "hits")
	n.expectConsole("GET /console/topics/console", "", 200, "app.js")
}

// TestConsoleScansReturnEachRecordOnce pages through partitions whose timestamps are out of order.
func TestConsoleScansReturnEachRecordOnce(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("t", 3)
	for p, count := range []int{150, 0, 37} {
		for from := 0; from < count; from += 25 {
			var records []string
			for i := from; i < min(from+25, count); i++ {
				records = append(records, fmt.Sprintf(`{"timestamp":%d,"value":%q}`, 1000+i*37%101, []string{"SGF5", "SGF5", "UGlu"}[i%3]))
			}
			n.expectConsole("POST topics/t/records", fmt.Sprintf(`{"partition":%d,"records":[%s]}`, p, strings.Join(records, ",")), 200, "")
		}
	}
	for words, want := range map[string]int{`[]`: 187, `["pIN"]`: 62} {
		for _, backward := range []bool{false, true} {
			var page struct {
				Records   []struct{ Partition, Offset int }
				Cursor    json.RawMessage
				Remaining int
			}
			found, last := 0, map[int]int{}
			for page.Cursor, page.Remaining = []byte("{}"), 1; page.Remaining > 0 && found <= want; found += len(page.Records) {
				body := fmt.Sprintf(`{"limit":7,"backward":%t,"words":%s,"cursor":%s}`, backward, words, page.Cursor)
				w := n.askConsole("POST topics/t/scan", body)
				if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil || !strings.Contains(w.Body.String(), `"failures":[]`) {
					t.Fatalf("%s: %s", body, w.Body)
				}
				for _, r := range page.Records {
					if before, ok := last[r.Partition]; ok && (before == r.Offset || before > r.Offset != backward) {
						t.Errorf("%s: offset %d after %d", body, r.Offset, before)
					}
					last[r.Partition] = r.Offset
				}
			}
			if found != want {
				t.Errorf("words %s, backward %t: %d records, want %d", words, backward, found, want)
			}
		}
	}
}

func TestConsoleScansGoOnAfterABatchThatIsTooLarge(t *testing.T) {
	t.Parallel()
	n := &testNode{t: t, dir: t.TempDir()}
	n.options.process = budget.OfProcess()
	n.options.process.MemoryBytes = 1 << 30 // enough to accept the batch, but not to show it
	n.start()
	n.createTopic("t", 1)
	client, err := kgo.NewClient(kgo.SeedBrokers(n.addr), kgo.ProducerBatchCompression(kgo.ZstdCompression()),
		kgo.ProducerBatchMaxBytes(90<<20))
	testutil.Must(t, err)
	defer client.Close()
	for _, value := range [][]byte{[]byte("before"), make([]byte, 60<<20), []byte("after")} {
		testutil.Must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: value}).FirstErr())
	}
	for _, part := range []string{`"offset":0`, `"offset":2`, "offset 1 is too large"} {
		n.expectConsole("POST topics/t/scan", `{"limit":10}`, 200, part)
	}
}

func TestConsoleIsHeldToProducerQuotas(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("t", 1)
	n.limit(raftmeta.ProducerByteRate, 1000)
	incompressible := make([]byte, 100_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(incompressible)
	body := fmt.Sprintf(`{"partition":0,"records":[{"value":%q}]}`, base64.StdEncoding.EncodeToString(incompressible))
	n.expectConsole("POST topics/t/records", body, 200, "")
	n.expectConsole("POST topics/t/records", body, 429, "producer_byte_rate")
}

func TestConsoleScansPauseAtConsumerQuotas(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("t", 1)
	incompressible := make([]byte, 100_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(incompressible)
	body := fmt.Sprintf(`{"partition":0,"records":[{"value":%q}]}`, base64.StdEncoding.EncodeToString(incompressible))
	for range 3 {
		n.expectConsole("POST topics/t/records", body, 200, "")
	}
	n.limit(raftmeta.ConsumerByteRate, 1000)
	var scan struct {
		Scanned, Remaining int
		Failures           []string
		WaitMS             int `json:"wait_ms"`
	}
	testutil.Must(t, json.Unmarshal(n.askConsole("POST topics/t/scan", `{"limit":10}`).Body.Bytes(), &scan))
	if scan.WaitMS == 0 || len(scan.Failures) > 0 || scan.Remaining == 0 || scan.Scanned+scan.Remaining != 3 {
		t.Errorf("%+v", scan)
	}
}
