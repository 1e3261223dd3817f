// Package schemaregistry tests the schema registry on three real nodes: with Confluent's serializers, against a scan through
// the reference libraries, and under faults. make test-full adds the slow tests.
package schemas

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/chronik-stream/chronik/integration/fleet"
)

type cluster struct {
	*fleet.Fleet
	t     *testing.T
	ctx   context.Context
	kafka *kgo.Client

	binary string
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T, direct bool) *cluster {
	return launch(t, fleet.Options{Binary: build(t), Direct: direct})
}

func build(t *testing.T) string {
	binary, err := fleet.Build(t.Context(), "../..", t.TempDir())
	must(t, err)
	return binary
}

func launch(t *testing.T, o fleet.Options) *cluster {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	o.Dir = t.TempDir()
	f, err := fleet.New(o)
	must(t, err)
	t.Cleanup(func() { must(t, f.Close()) })
	must(t, f.Start(ctx))
	must(t, fleet.Eventually(ctx, func() error { return f.Node(1).Check(ctx) }))
	kafka, err := kgo.NewClient(kgo.SeedBrokers(f.Bootstrap()...))
	must(t, err)
	t.Cleanup(kafka.Close)
	return &cluster{f, t, ctx, kafka, o.Binary}
}

func (c *cluster) url(node int32) string { return "http://" + c.Node(node).HTTP + "/registry" }

func (c *cluster) registry(node int32) *sr.Client {
	client, err := sr.NewClient(sr.URLs(c.url(node)))
	must(c.t, err)
	return client
}

// createTopic creates a searchable topic that validates its values.
func (c *cluster) createTopic(name string) {
	on := new("true")
	_, err := kadm.NewClient(c.kafka).CreateTopic(c.ctx, 2, 3, map[string]*string{
		"search.enable": on, "confluent.value.schema.validation": on, "schema.validation.payload": on,
	}, name)
	must(c.t, err)
}

// createPlainTopic creates a searchable topic with one partition and one replica that accepts any record.
func (c *cluster) createPlainTopic(name string) {
	_, err := kadm.NewClient(c.kafka).CreateTopic(c.ctx, 1, 1, map[string]*string{"search.enable": new("true")}, name)
	must(c.t, err)
}

type hit struct {
	ID     string         `json:"_id"`
	Source map[string]any `json:"_source"`
	Fields struct {
		Undecoded []string `json:"_undecoded"`
	}
}

// search returns the hits of the first complete result, which has all that was acknowledged.
func (c *cluster) search(node int32, topic, query string) (hits []hit) {
	ask := url.Values{"q": {query}, "size": {"10000"}, "wait": {"hw"}, "allow_partial_search_results": {"false"}}
	must(c.t, fleet.Eventually(c.ctx, func() error {
		resp, err := http.Get("http://" + c.Node(node).HTTP + "/" + topic + "/_search?" + ask.Encode())
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		var result struct{ Hits struct{ Hits []hit } }
		if resp.StatusCode != http.StatusOK || json.Unmarshal(body, &result) != nil {
			return errors.New(string(body))
		}
		hits = result.Hits.Hits
		return nil
	}))
	return hits
}

// TestConfluentSerializers has each client register on one node and look up on another. Its records must pass validation
// and be found by field on the third.
func TestConfluentSerializers(t *testing.T) {
	c := start(t, true)
	cache, err := filepath.Abs("../../.cache/schemas")
	must(t, err)
	for name, command := range map[string][]string{
		"python": {cache + "/venv/bin/python", "clients/python/client.py"},
		"node":   {"node", "clients/node/client.js"},
		"go":     {cache + "/goclient"},
	} {
		t.Run(name, func(t *testing.T) {
			c := &cluster{c.Fleet, t, c.ctx, c.kafka, c.binary}
			client := exec.CommandContext(c.ctx, command[0], append(command[1:], c.url(1), c.url(2))...)
			client.Env, client.Stderr = append(os.Environ(), "NODE_PATH="+cache+"/node_modules"), t.Output()
			out, err := client.Output()
			must(t, err)
			if bytes.Count(out, []byte("\n")) < 3 {
				t.Fatalf("want a record for each format, got %s", out)
			}
			for line := range bytes.Lines(out) {
				var printed struct {
					Topic   string
					Value   []byte
					Headers map[string][]byte
				}
				must(t, json.Unmarshal(line, &printed))
				r := &kgo.Record{Topic: printed.Topic, Value: printed.Value}
				for key, value := range printed.Headers {
					r.Headers = append(r.Headers, kgo.RecordHeader{Key: key, Value: value})
				}
				c.createTopic(r.Topic)
				must(t, c.kafka.ProduceSync(c.ctx, r).FirstErr())
				hits := c.search(3, r.Topic, "name:kettle")
				t.Log(r.Topic, hits)
				if len(hits) != 1 {
					t.Errorf("%s: %d hits", r.Topic, len(hits))
				}
			}
		})
	}
}

// TestJavaClient runs Confluent's Java client 7.5.3, which Flink's Avro format bundles. The program has the assertions.
func TestJavaClient(t *testing.T) {
	c := start(t, true)
	const classes = "../../.cache/schemas/flink/*:../../.cache/schemas/jars/*" // the latter for SLF4J
	out, err := exec.CommandContext(c.ctx, "java", "-cp", classes, "clients/java/Client.java",
		c.url(1), c.url(2), c.url(3)).CombinedOutput()
	t.Logf("%s", out)
	if err != nil || !bytes.Contains(out, []byte(" checks passed")) {
		t.Errorf("the client failed: %v", err)
	}
}

func idOf(r *kgo.Record) string { return fmt.Sprintf("%d-%d", r.Partition, r.Offset) }
