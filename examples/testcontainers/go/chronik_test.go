// Package example shows a test in which one container stands in for Kafka, a schema registry and Elasticsearch.
package example

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/wait"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

// startChronik starts a node that ends with the test. It returns the address for Kafka clients, and the URL for
// Elasticsearch clients. The schema registry is at that URL under /registry.
func startChronik(t *testing.T) (kafka, url string) {
	ctx := t.Context()
	node, err := testcontainers.Run(ctx, "chronik:dev",
		testcontainers.WithCmd("serve", "--data-dir=/data", "--http-listen=0.0.0.0:6092",
			"--listener=TEST=0.0.0.0:9094 auth=optional", "--advertise-file=/data/advertise",
			"--set=group.initial.rebalance.delay.ms=0"),
		testcontainers.WithExposedPorts("9094/tcp", "6092/tcp"),
		testcontainers.WithWaitStrategy(wait.ForLog("chronik ready")))
	testcontainers.CleanupContainer(t, node)
	check(t, err)

	// The mapped port is known only now. The node reads it from the file, and tells it to Kafka clients.
	kafka, err = node.PortEndpoint(ctx, "9094/tcp", "")
	check(t, err)
	check(t, node.CopyToContainer(ctx, []byte("TEST="+kafka+"\n"), "/data/advertise", 0o644))
	check(t, wait.ForLog("listener is open").WaitUntilReady(ctx, node))

	url, err = node.PortEndpoint(ctx, "6092/tcp", "http")
	check(t, err)
	return kafka, url
}

func TestOrderIsConsumedAndFound(t *testing.T) {
	kafka, url := startChronik(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	registry, err := sr.NewClient(sr.URLs(url + "/registry"))
	check(t, err)
	schema, err := registry.CreateSchema(ctx, "orders-value", sr.Schema{
		Type: sr.TypeJSON, Schema: `{"type": "object", "properties": {"item": {"type": "string"}}}`,
	})
	check(t, err)
	header, err := new(sr.ConfluentHeader).AppendEncode(nil, schema.ID, nil)
	check(t, err)
	order := string(header) + `{"item":"blue kettle"}`

	client, err := kgo.NewClient(kgo.SeedBrokers(kafka), kgo.ConsumerGroup("shop"))
	check(t, err)
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopic(ctx, 1, 1, map[string]*string{"search.enable": new("true")}, "orders")
	check(t, err)
	check(t, client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte(order)}).FirstErr())
	client.AddConsumeTopics("orders")
	fetches := client.PollRecords(ctx, 1)
	check(t, fetches.Err())
	if got := string(fetches.Records()[0].Value); got != order {
		t.Errorf("consumed %q, want %q", got, order)
	}

	post(ctx, t, url+"/orders/_refresh", "", new(any))
	var found struct{ Count int }
	post(ctx, t, url+"/orders/_count", `{"query": {"match": {"item": "kettle"}}}`, &found)
	if found.Count != 1 {
		t.Errorf("found %d orders, want 1", found.Count)
	}
}

func post(ctx context.Context, t *testing.T, url, body string, result any) {
	t.Helper()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(body))
	check(t, err)
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	check(t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s", url, response.Status)
	}
	check(t, json.NewDecoder(response.Body).Decode(result))
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
