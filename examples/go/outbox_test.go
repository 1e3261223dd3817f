package outbox

import (
	"context"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/broker"
)

func TestEventsWaitForTheBroker(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	box, data := Outbox(t.TempDir()), t.TempDir()

	client, stop := startNode(t, data)
	must(t, box.Add("1", []byte("ordered")))
	must(t, box.Relay(ctx, client, "events"))

	stop()
	must(t, box.Add("2", []byte("paid")))
	briefly, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	context.AfterFunc(briefly, client.Close)
	if box.Relay(briefly, client, "events") == nil {
		t.Fatal("an event was sent without a broker")
	}

	client, _ = startNode(t, data)
	must(t, box.Relay(ctx, client, "events"))
	client.AddConsumeTopics("events")
	var got []string
	for len(got) < 2 {
		fetches := client.PollFetches(ctx)
		must(t, fetches.Err())
		for r := range fetches.RecordsAll() {
			got = append(got, string(r.Value))
		}
	}
	if !slices.Equal(got, []string{"ordered", "paid"}) {
		t.Errorf("the topic has %q", got)
	}
}

// startNode runs Chronik in this process until stop or the end of the test, and returns a client of it.
func startNode(t *testing.T, dataDir string) (client *kgo.Client, stop func()) {
	kafka, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	peer, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ready, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		ended <- broker.Run(ctx, broker.Options{DataDir: dataDir, Kafka: kafka, Peer: peer}, func(*broker.Broker) { close(ready) })
	}()
	stop = sync.OnceFunc(func() {
		cancel()
		must(t, <-ended)
	})
	select {
	case <-ready:
		t.Cleanup(stop)
	case err := <-ended:
		t.Fatal(err)
	}
	client, err = kgo.NewClient(kgo.SeedBrokers(kafka.Addr().String()), kgo.AllowAutoTopicCreation())
	must(t, err)
	t.Cleanup(client.Close)
	return client, stop
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
