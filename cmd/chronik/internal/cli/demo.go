package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/broker"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/search"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/serve"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// demoCmd reads no variables: they may be meant for a real cluster.
type demoCmd struct {
	KafkaListen string `help:"Address for Kafka clients. Default: 127.0.0.1:9092, or a free port if that is taken." placeholder:"HOST:PORT" env:"-"`
	HTTPListen  string `name:"http-listen" help:"Address for the console and searches. Default: 127.0.0.1:6092, or a free port if that is taken." placeholder:"HOST:PORT" env:"-"`
}

const (
	demoHTTP   = "127.0.0.1:6092"
	demoQuery  = "status:failed AND timeout"
	demoOrders = 2000 // orders that exist when the demo starts
	demoPace   = 200 * time.Millisecond
)

const demoHints = `
The demo keeps producing records. Search them in your browser:

  http://%[2]s/console/search?topic=payments&q=status:failed
  http://%[2]s/console/search?topic=nginx&q=status:%%3E%%3D500&facet=path&by=path

Or try these in another terminal:

  chronik search orders,payments '"order-1042"' --http %[2]s
  chronik search payments status:failed --follow --http %[2]s
  curl 'http://%[2]s/orders/_search?q=kettle&size=2&pretty'
  chronik search nginx 'status:>=500 AND path:/pay' -n 3 --http %[2]s
  chronik consume orders -n 3 -b %[1]s

Any Kafka client can use %[1]s. Ctrl-C ends the demo and removes its data.
`

func (c *demoCmd) Run(a *client.App) (err error) {
	o := broker.Options{Version: version, Logger: slog.New(slog.NewTextHandler(a.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))}
	o.DataDir, err = os.MkdirTemp("", "chronik-demo-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(o.DataDir)) }()
	if err := c.listen(a, &o); err != nil {
		return err
	}
	open, stop := signal.NotifyContext(a.Ctx, syscall.SIGHUP) // closing the terminal removes the data too
	defer stop()
	running, ctx := errgroup.WithContext(open)
	running.Go(func() error {
		return broker.Run(ctx, o, func(*broker.Broker) {
			running.Go(func() error { return showShop(ctx, a, o.Kafka.Addr().String(), o.HTTP.Addr().String()) })
		})
	})
	if err := running.Wait(); open.Err() == nil {
		return err
	}
	return nil
}

// listen opens the ports. If one default port is taken it avoids both, so that they do not lead to different clusters.
func (c *demoCmd) listen(a *client.App, o *broker.Options) error {
	const free = "127.0.0.1:0"
	ports := serve.Command{KafkaListen: cmp.Or(c.KafkaListen, client.DefaultKafka), HTTPListen: cmp.Or(c.HTTPListen, demoHTTP), PeerListen: free}
	if err := ports.Listen(a.Ctx, o); !errors.Is(err, syscall.EADDRINUSE) {
		return err
	}
	ports.KafkaListen, ports.HTTPListen = cmp.Or(c.KafkaListen, free), cmp.Or(c.HTTPListen, free)
	if err := ports.Listen(a.Ctx, o); err != nil {
		return err
	}
	_, err := fmt.Fprintf(a.Stdout, "A default port is taken, so the demo uses %s for Kafka and %s for HTTP.\n\n", o.Kafka.Addr(), o.HTTP.Addr())
	return err
}

// showShop fills the topics, runs searches, and keeps producing orders until ctx ends.
func showShop(ctx context.Context, a *client.App, kafka, web string) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(kafka))
	if err != nil {
		return err
	}
	defer cl.Close()
	plain := map[string]*string{"search.enable": new("true")}
	parsed := map[string]*string{"search.enable": new("true"), "search.parse": new("_value:combined"), "search.time.field": new("time")}
	for topic, configs := range map[string]map[string]*string{"orders": plain, "payments": plain, "nginx": parsed} {
		if _, err := kadm.NewClient(cl).CreateTopic(ctx, 1, 1, configs, topic); err != nil {
			return err
		}
	}
	failed, chance := kgo.AbortingFirstErrPromise(cl), rand.New(rand.NewPCG(1, 1))
	for n := range demoOrders {
		for _, r := range sale(n, time.Now().Add(time.Duration(n-demoOrders)*demoPace), chance) {
			cl.Produce(ctx, r, failed.Promise())
		}
	}
	if err := failed.Err(); err != nil {
		return err
	}
	typed := fmt.Sprintf("chronik search payments '%s' -n 5", demoQuery)
	if web != demoHTTP {
		typed += " --http " + web
	}
	fmt.Fprintf(a.Stdout, "The demo has produced %d sample orders and their payments. Some payments failed:\n\n$ %s\n", demoOrders, typed)
	example := search.Cmd{Topic: "payments", Query: demoQuery, Max: 5, Flags: client.Flags{Timeout: 30 * time.Second}}
	example.HTTP = "http://" + web
	if err := example.Run(a); err != nil {
		return err
	}
	fmt.Fprintf(a.Stdout, demoHints, kafka, web)
	for n := demoOrders; deadline.Sleep(ctx, demoPace) == nil; n++ {
		for _, r := range sale(n, time.Now(), chance) {
			cl.Produce(ctx, r, nil) // errors are ignored, so that deleting a topic does not end the demo
		}
	}
	return nil
}

// sale returns an order, its payment, and a line of the web server's access log.
func sale(n int, at time.Time, chance *rand.Rand) []*kgo.Record {
	oneOf := func(words ...string) string { return words[chance.IntN(len(words))] }
	order, cents, status, why := fmt.Sprint("order-", n), 500+chance.IntN(9500), "paid", "accepted"
	if chance.IntN(12) == 0 {
		status, why = "failed", oneOf("timeout at the bank", "card has expired", "not enough funds")
	}
	item := oneOf("red", "blue", "steel", "small") + " " + oneOf("kettle", "lamp", "chair", "umbrella")
	path, code := oneOf("/pay", "/cart", "/cart", "/search"), oneOf("200", "200", "200", "200", "200", "200", "200", "304", "404", "500")
	if why == "timeout at the bank" {
		path, code = "/pay", "504"
	}
	request := fmt.Appendf(nil, `203.0.113.%d - - [%s] "GET %s?id=%s HTTP/1.1" %s %d "-" "Mozilla/5.0"`,
		1+chance.IntN(40), at.Format("02/Jan/2006:15:04:05 -0700"), path, order, code, 200+chance.IntN(5000))
	return []*kgo.Record{
		{Topic: "nginx", Timestamp: at, Value: request},
		{Topic: "orders", Timestamp: at, Value: fmt.Appendf(nil, `{"order":%q,"item":%q,"city":%q,"cents":%d}`, order, item, oneOf("Lisbon", "Osaka", "Nairobi"), cents)},
		{Topic: "payments", Timestamp: at, Value: fmt.Appendf(nil, `{"order":%q,"status":%q,"why":%q}`, order, status, why)},
	}
}
