package differential

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/integration/opensearch"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

var root = filepath.Join("..", "..")

// index is the URL of an index or a topic.
type index string

// send returns the status and the body of the response to a request such as "POST /_search".
func (i index) send(t *testing.T, request, body string) (int, obj) {
	t.Helper()
	method, path, _ := strings.Cut(request, " ")
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute) // t.Context has ended in a cleanup
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, string(i)+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	v, err := decode(text)
	if err != nil {
		t.Fatalf("%s: %v: %.300s", request, err, text)
	}
	return response.StatusCode, v
}

// bulk writes documents, and returns those that were accepted once they can be found.
func (i index) bulk(t *testing.T, documents []string) (accepted []string) {
	t.Helper()
	const action = "{\"index\":{}}\n"
	status, response := i.send(t, "POST /_bulk?refresh=true", action+strings.Join(documents, "\n"+action)+"\n")
	if status != http.StatusOK {
		t.Fatalf("_bulk: %.500s", marshal(response))
	}
	for at, item := range response["items"].(list) {
		if item.(obj)["index"].(obj)["error"] == nil {
			accepted = append(accepted, documents[at])
		}
	}
	return accepted
}

// layout is one way to store documents in a topic. None may change a result.
type layout struct {
	name       string
	partitions int32
	batches    int // each goes to the next partition, and becomes a segment of its index
	shuffled   bool
	configs    map[string]string
}

var layouts = []layout{
	{name: "default", partitions: 1, batches: 1},
	{name: "partitions", partitions: 5, batches: 12, shuffled: true},
	{name: "two-fields", partitions: 2, batches: 2, shuffled: true, configs: map[string]string{"search.max.fields": "2"}},
	{name: "no-fields", partitions: 1, batches: 3, configs: map[string]string{"search.fields": "_value:text"}},
}

// chronik is a running node.
type chronik struct {
	url   string
	admin *kadm.Client
}

func startChronik(t *testing.T) chronik {
	binary, err := fleet.Build(t.Context(), root, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	f, err := fleet.New(fleet.Options{Binary: binary, Dir: t.TempDir(), Nodes: 1, Direct: true,
		Settings: []string{"search.cpu.percent=200", "search.timeout=60000", "search.wait.timeout=30000"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := f.Start(ctx); err != nil {
		t.Fatal(err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(f.Bootstrap()...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return chronik{"http://" + f.Nodes()[0].HTTP, kadm.NewClient(client)}
}

// load creates a topic with the documents, which exists until the test ends.
func (c chronik) load(t *testing.T, seed uint64, l layout, documents []string) index {
	t.Helper()
	name := fmt.Sprintf("%s-%d", l.name, seed)
	configs := map[string]*string{"search.enable": new("true"), "search.linger.ms": new("5")}
	for key, value := range l.configs {
		configs[key] = &value
	}
	if _, err := c.admin.CreateTopic(t.Context(), l.partitions, 1, configs, name); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if _, err := c.admin.DeleteTopic(context.Background(), name); err != nil {
			t.Error(err)
		}
	})
	documents = slices.Clone(documents)
	if l.shuffled {
		rand.New(rand.NewPCG(seed, 2)).Shuffle(len(documents), func(i, j int) {
			documents[i], documents[j] = documents[j], documents[i]
		})
	}
	topic := index(c.url + "/" + name)
	for batch := range slices.Chunk(documents, (len(documents)+l.batches-1)/l.batches) {
		if accepted := topic.bulk(t, batch); len(accepted) != len(batch) {
			t.Fatalf("topic %s accepted %d of %d documents", name, len(accepted), len(batch))
		}
	}
	if status, response := topic.send(t, "POST /_refresh", ""); status != http.StatusOK {
		t.Fatalf("_refresh: %s", marshal(response))
	}
	return topic
}

// startOpenSearch returns the URL of a new server, or $CHRONIK_OPENSEARCH_URL.
func startOpenSearch(t *testing.T) string {
	testutil.SkipUnlessFull(t, "differential")
	if url := os.Getenv("CHRONIK_OPENSEARCH_URL"); url != "" {
		return url
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	prefix, err := opensearch.Install(ctx, root)
	if err != nil {
		t.Fatal(err)
	}
	server, err := opensearch.Start(ctx, prefix, opensearch.Options{JavaOptions: []string{"-XX:TieredStopAtLevel=1"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := server.Stop(); err != nil {
			t.Error(err)
		}
	})
	return server.URL
}

// loadReference creates an index with default mappings, which exists until the test ends. It returns the documents that
// OpenSearch accepted.
func loadReference(t *testing.T, url string, documents []string) (index, []string) {
	t.Helper()
	// With this shortcut, a descending composite aggregation returns buckets of earlier pages again.
	const noShortcut = `{"transient":{"search.max_aggregation_rewrite_filters":0}}`
	if status, response := index(url).send(t, "PUT /_cluster/settings", noShortcut); status != http.StatusOK {
		t.Fatalf("_cluster/settings: %s", marshal(response))
	}
	i := index(fmt.Sprintf("%s/chronik-differential-%d", url, time.Now().UnixNano()))
	accepted := i.bulk(t, documents)
	t.Cleanup(func() { i.send(t, "DELETE ", "") })
	return i, accepted
}
