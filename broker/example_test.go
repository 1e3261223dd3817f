package broker_test

import (
	"context"
	"fmt"
	"net"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/broker"
)

// This example runs a node inside a Go program, for a test that needs a Kafka broker. It is ready in about 50 ms, and
// keeps all its data in one directory.
func ExampleRun() {
	dir, err := os.MkdirTemp("", "chronik")
	check(err)
	defer os.RemoveAll(dir)
	kafka, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	peer, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)

	ctx, stop := context.WithCancel(context.Background())
	ready, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		ended <- broker.Run(ctx, broker.Options{DataDir: dir, Kafka: kafka, Peer: peer}, func(*broker.Broker) { close(ready) })
	}()
	select {
	case <-ready:
	case err := <-ended: // it could not start
		check(err)
	}

	client, err := kgo.NewClient(kgo.SeedBrokers(kafka.Addr().String()), kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("greetings"))
	check(err)
	check(client.ProduceSync(ctx, &kgo.Record{Topic: "greetings", Value: []byte("hello")}).FirstErr())
	fetches := client.PollFetches(ctx)
	check(fetches.Err())
	fmt.Printf("%s\n", fetches.Records()[0].Value)
	client.Close()

	stop()
	check(<-ended)
	// Output: hello
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
