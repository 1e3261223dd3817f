package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	probeTopic = "probes"
	eventTopic = "events" // searchable
	stateTopic = "state"  // compacted

	loadRate    = 200 // records a second, to each of the two
	recordBytes = 200
	jobPace     = 10 * time.Second
)

// client has the timeouts that docs/develop/applications.md names for a quick failover.
func (l *lab) client(more ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(l.fleet.Bootstrap()...), kgo.ProduceRequestTimeout(800 * time.Millisecond), kgo.RequestTimeoutOverhead(250 * time.Millisecond),
		kgo.MetadataMinAge(probePace), kgo.DialTimeout(300 * time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return probePace }),
		kgo.FetchMaxWait(500 * time.Millisecond),
	}, more...)...)
	if err != nil {
		panic(err) // the options above are wrong
	}
	return client
}

func (l *lab) createTopics(ctx context.Context) error {
	admin := kadm.NewClient(l.client(kgo.RequestTimeoutOverhead(10 * time.Second)))
	defer admin.Close()
	for topic, config := range map[string]map[string]*string{
		probeTopic: nil, eventTopic: {"search.enable": new("true")}, stateTopic: {"cleanup.policy": new("compact")},
	} {
		if _, err := admin.CreateTopic(ctx, nodes, nodes, config, topic); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return fmt.Errorf("create %s: %w", topic, err)
		}
	}
	return nil
}

// startClients starts the load and the probes, which end with ctx.
func (l *lab) startClients(ctx context.Context) {
	client := func(more ...kgo.Opt) *kgo.Client {
		c := l.client(more...)
		l.clients.Go(func() { <-ctx.Done(); c.Close() })
		return c
	}
	every := func(pace time.Duration, do func()) {
		l.clients.Go(func() {
			for tick := time.Tick(pace); ctx.Err() == nil; {
				do()
				select {
				case <-tick:
				case <-ctx.Done():
				}
			}
		})
	}
	probe := func(name string, try func() bool) {
		succeeded := l.watch.add(name)
		every(probePace, func() {
			if try() {
				succeeded()
			}
		})
	}
	for p := range int32(nodes) {
		writer := client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		probe(fmt.Sprint("produce to ", p), func() bool {
			return writer.ProduceSync(ctx, &kgo.Record{Topic: probeTopic, Partition: p}).FirstErr() == nil
		})
		reader := client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{probeTopic: {p: kgo.NewOffset().AtEnd()}}))
		probe(fmt.Sprint("fetch from ", p), func() bool { return reader.PollFetches(ctx).NumRecords() > 0 })
	}
	admin := kadm.NewClient(client())
	probe("commit", func() bool {
		return admin.CommitAllOffsets(ctx, "probe", kadm.Offsets{probeTopic: {0: {Topic: probeTopic, LeaderEpoch: -1}}}) == nil
	})
	asked := 0
	probe("search", func() bool {
		asked++
		return findsNews(ctx, l.fleet.Nodes()[asked%nodes].HTTP)
	})
	probe(machine, func() bool { return syncFile(filepath.Join(l.dir, "sleeper")) == nil })

	loader, n := client(kgo.ProducerBatchCompression(kgo.NoCompression())), 0
	every(probePace, func() {
		for range loadRate * probePace / time.Second {
			n++
			value := fmt.Appendf(nil, "%-*s", recordBytes, fmt.Sprintf(`{"msg":"order %d is paid","customer":"c%d","cents":%d}`, n, n%1000, n%9973))
			loader.Produce(ctx, &kgo.Record{Topic: eventTopic, Key: fmt.Append(nil, n), Value: value}, nil)
			loader.Produce(ctx, &kgo.Record{Topic: stateTopic, Key: fmt.Append(nil, n%1000), Value: value}, nil)
		}
	})
	every(jobPace, func() { l.runJob(ctx) })
}

// runJob simulates a one-off program, which leaves a producer id and a group's offsets behind. Failed jobs show in the
// wheels.
func (l *lab) runJob(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, jobPace)
	defer cancel()
	job := l.client(kgo.ConsumerGroup(fmt.Sprint("job-", time.Now().UnixMilli())), kgo.ConsumeTopics(probeTopic), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	defer job.Close()
	_ = job.CommitRecords(ctx, job.PollFetches(ctx).Records()...)
	job.Produce(ctx, &kgo.Record{Topic: eventTopic, Value: []byte("a job is done")}, nil)
	_ = job.Flush(ctx)
}

// findsNews reports whether a node returns a complete search result with a record from the last ten seconds.
func findsNews(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, 700*time.Millisecond)
	defer cancel()
	resp, err := get(ctx, "http://"+address+"/"+eventTopic+"/_search?q=paid&size=1&sort=_timestamp:desc&after=now-10s&allow_partial_search_results=false")
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	var answer struct{ Hits struct{ Hits []struct{} } }
	return json.NewDecoder(resp.Body).Decode(&answer) == nil && resp.StatusCode == http.StatusOK && len(answer.Hits.Hits) == 1
}

func get(ctx context.Context, url string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	return http.DefaultClient.Do(req)
}

func syncFile(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600) // it grows, as a log does
	if err != nil {
		return err
	}
	_, err = f.WriteString(".")
	return errors.Join(err, f.Sync(), f.Close())
}
