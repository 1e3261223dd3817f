package integration

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/opensearch-project/opensearch-go/v4"
	"github.com/opensearch-project/opensearch-go/v4/opensearchapi"
	"github.com/twmb/franz-go/pkg/kgo"
)

// searched is the topic that the clients search: searchedRecords lines of a log, a second apart, the first of every four an
// error.
const (
	searched        = "searched"
	searchedRecords = 120
)

// searchOperations are the operations that a client must report. A client without helpers omits the helper operations.
var searchOperations = []string{
	"info", "exists", "mapping", "search", "count", "aggregate", "msearch", "pages", "document", "health", "refusals",
}

// TestSearchClients lets the official clients of Elasticsearch and OpenSearch, unmodified, search what a stock Kafka client
// produced.
func TestSearchClients(t *testing.T) {
	if isReference() {
		t.Skip("Kafka does not search")
	}
	b := startBroker(t)
	writeSearched(t, b)
	url := "http://" + b.http
	t.Run("opensearch-go "+moduleVersion(t, "github.com/opensearch-project/opensearch-go/v4"), func(t *testing.T) { searchFromGo(t, url) })
	t.Run("Grafana", func(t *testing.T) { searchLikeGrafana(t, url) })
	if testing.Short() {
		return
	}
	python, node := filepath.Join(cacheDir, "venv", "bin", "python"), "node"
	for _, c := range []struct {
		name    string
		command []string
		more    []string
	}{
		{pythonName(t, "elasticsearch"), []string{python, "python/search.py", "elasticsearch"}, nil},
		{pythonName(t, "opensearch-py"), []string{python, "python/search.py", "opensearchpy"}, nil},
		{"elasticsearch-js " + nodeVersion(t, "@elastic/elasticsearch"), []string{node, "node/search.js", "@elastic/elasticsearch"}, []string{"helpers"}},
		{"go-elasticsearch " + pinned(t, "integration/clients/go/go.mod", `go-elasticsearch/v9 v(\S+)`), []string{filepath.Join(cacheDir, "gosearch")}, nil},
		{"opensearch-js " + nodeVersion(t, "@opensearch-project/opensearch"), []string{node, "node/search.js", "@opensearch-project/opensearch"}, []string{"helpers"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			searchByScript(t, append(c.command, url, searched, strconv.Itoa(searchedRecords)), append(c.more, searchOperations...))
		})
	}
}

// TestSearchClientsLogIn runs the official clients as a user on a cluster that enforces ACLs. Each client also creates
// an API key and searches with it.
func TestSearchClientsLogIn(t *testing.T) {
	if isReference() || testing.Short() {
		t.Skip("Kafka does not search; in short, TestTheHTTPPortHasTheSamePermissions stands for it")
	}
	b := startBroker(t)
	writeSearched(t, b)
	cli := func(args ...string) string { return chronikCLI(t, "", append(args, "--bootstrap-server", b.kafka)...) }
	cli("user", "create", "root", "--super")
	var alice struct{ Password string }
	if err := json.Unmarshal([]byte(cli("user", "create", "alice", "--json")), &alice); err != nil {
		t.Fatal(err)
	}
	cli("acl", "create", "alice", "read", "--topic", "*")
	cli("security", "enforce")
	url := "http://alice:" + alice.Password + "@" + b.http
	for name, command := range map[string][]string{
		"elasticsearch-py": {filepath.Join(cacheDir, "venv", "bin", "python"), "python/search.py", "elasticsearch"},
		"elasticsearch-js": {"node", "node/search.js", "@elastic/elasticsearch"},
		"go-elasticsearch": {filepath.Join(cacheDir, "gosearch")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			searchByScript(t, append(command, url, searched, strconv.Itoa(searchedRecords)), append([]string{"keys"}, searchOperations...))
		})
	}
}

func writeSearched(t *testing.T, b *broker) {
	t.Helper()
	chronikCLI(t, "", "topic", "create", searched, "--partitions", "3", "--bootstrap-server", b.kafka,
		"--config", "search.enable=true", "--config", "search.fields=level:keyword,msg:text,n:long,user.id:keyword")
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.kafka), kgo.DefaultProduceTopic(searched), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	began := time.Now().Add(-time.Hour)
	records := make([]*kgo.Record, searchedRecords)
	for i := range records {
		level, msg := "info", "request served"
		if i%4 == 0 {
			level, msg = "error", "disk is full"
		}
		records[i] = &kgo.Record{
			Partition: int32(i % 3), Timestamp: began.Add(time.Duration(i) * time.Second), Key: fmt.Appendf(nil, "key-%d", i),
			Value: fmt.Appendf(nil, `{"level":%q,"msg":%q,"n":%d,"user":{"id":"u%d"}}`, level, msg, i, i%5),
		}
	}
	if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	var found struct{ Count int }
	ask(t, "http://"+b.http+"/"+searched+"/_count?wait=hw&wait_timeout=30s", "", &found)
	if found.Count != searchedRecords {
		t.Fatalf("%d of %d records are found", found.Count, searchedRecords)
	}
}

// ask sends a request with an optional body, and decodes the response.
func ask(t *testing.T, url, body string, into any) {
	t.Helper()
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(answer.Body)
	if err := errors.Join(err, answer.Body.Close()); err != nil || answer.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s %s %v", url, answer.Status, text, err)
	}
	if err := json.Unmarshal(text, into); err != nil {
		t.Fatalf("%s: %v: %s", url, err, text)
	}
}

func searchByScript(t *testing.T, command, operations []string) {
	ctx, cancel := context.WithTimeout(t.Context(), rowDeadline)
	defer cancel()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir = filepath.Join(repoRoot, "integration", "clients")
	cmd.Env = append(os.Environ(), "NODE_PATH="+filepath.Join(cacheDir, "node", "node_modules"))
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Errorf("the client ended with %v: run integration/setup.sh if it is not there", err)
	}
	for line := range bytes.Lines(out) {
		var rep report
		if json.Unmarshal(line, &rep) != nil || rep.Op == "" {
			continue // a library's chatter
		}
		if !rep.OK {
			t.Errorf("%s: %s", rep.Op, rep.Error)
		}
		operations = slices.DeleteFunc(operations, func(op string) bool { return op == rep.Op })
	}
	if len(operations) > 0 {
		t.Errorf("the client never reported on %v", operations)
	}
	if t.Failed() {
		t.Logf("its stderr ends:\n%s", tail(stderr.String()))
	}
}

func searchFromGo(t *testing.T, url string) {
	client, err := opensearchapi.NewClient(opensearchapi.Config{Client: opensearch.Config{Addresses: []string{url}, CompressRequestBody: true}})
	if err != nil {
		t.Fatal(err)
	}
	if info, err := client.Info(t.Context(), nil); err != nil || info.ClusterUUID == "" {
		t.Errorf("info: %+v %v", info, err)
	}
	search := func(body string) (*opensearchapi.SearchResp, error) {
		return client.Search(t.Context(), &opensearchapi.SearchReq{Indices: []string{searched}, Body: strings.NewReader(body)})
	}
	found, err := search(`{"query":{"match":{"msg":"disk"}},"sort":[{"n":"desc"}],"size":2,"aggs":{"l":{"terms":{"field":"level"}}}}`)
	if err != nil {
		t.Fatal(err)
	}
	if found.Hits.Total.Value != searchedRecords/4 || len(found.Hits.Hits) != 2 || !bytes.Contains(found.Aggregations, []byte(`"doc_count":30`)) {
		t.Errorf("search: %+v", found)
	}
	var refused *opensearch.StructError
	if _, err := search(`{"query":{"more_like_this":{}}}`); !errors.As(err, &refused) || refused.Status != 400 || refused.Err.Type != "parsing_exception" {
		t.Errorf("an unknown query: %v", err)
	}
}

// searchLikeGrafana sends the request that Grafana's Elasticsearch data source sends for a panel.
// internal/api/elastic/testdata/grafana.txt has its other requests.
func searchLikeGrafana(t *testing.T, url string) {
	var health struct{ Status string }
	ask(t, url+"/_cluster/health?wait_for_status=yellow", "", &health)
	now := time.Now().UnixMilli()
	header := `{"ignore_unavailable":true,"index":"` + searched + `","search_type":"query_then_fetch"}`
	body := fmt.Sprintf(`{"aggs":{"2":{"date_histogram":{"extended_bounds":{"max":%[2]d,"min":%[1]d},"field":"@timestamp",`+
		`"fixed_interval":"60000ms","format":"epoch_millis","min_doc_count":0}}},"query":{"bool":{"filter":[{"range":{"@timestamp":`+
		`{"format":"epoch_millis","gte":%[1]d,"lte":%[2]d}}},{"query_string":{"analyze_wildcard":true,"query":"level:error"}}]}},"size":0}`,
		now-2*time.Hour.Milliseconds(), now)
	var answer struct {
		Responses []struct {
			Status       int
			Aggregations map[string]struct {
				Buckets []struct {
					Docs int `json:"doc_count"`
				}
			}
		}
	}
	ask(t, url+"/_msearch?max_concurrent_shard_requests=5", header+"\n"+body+"\n", &answer)
	if len(answer.Responses) != 1 || answer.Responses[0].Status != http.StatusOK {
		t.Fatalf("%+v", answer)
	}
	buckets, docs := answer.Responses[0].Aggregations["2"].Buckets, 0
	for _, b := range buckets {
		docs += b.Docs
	}
	if docs != searchedRecords/4 || len(buckets) < 120 {
		t.Errorf("%d records in %d minutes, want %d in two hours", docs, len(buckets), searchedRecords/4)
	}
}
