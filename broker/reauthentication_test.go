package broker

import (
	"log/slog"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"golang.org/x/sync/errgroup"
)

// TestReauthentication has 1,000 connections of a stock client authenticate at once, as after a restart. Each
// reauthenticates with its first request after the session has expired. No connection is lost, and no request fails.
func TestReauthentication(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for logins to expire")
	}
	const connections, life = 1000, 5 * time.Second
	n := &testNode{t: t, dir: t.TempDir(), logTo: slog.New(slog.DiscardHandler)}
	n.options.Config = map[string]string{"connections.max.reauth.ms": strconv.FormatInt(life.Milliseconds(), 10)}
	n.start()
	n.addUser("alice", "right")
	client, err := kgo.NewClient(kgo.SeedBrokers(slices.Repeat([]string{n.addr}, connections)...), kgo.DisableClientMetrics(),
		kgo.SASL(plain.Auth{User: "alice", Pass: "right"}.AsMechanism()), kgo.RequestRetries(0), kgo.ConnIdleTimeout(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	askAll := func() (accepted, logins float64) {
		var asking errgroup.Group
		asking.SetLimit(100) // on a slow machine, more would wait longer than a session lasts
		for _, connection := range client.SeedBrokers() {
			asking.Go(func() error {
				_, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), connection)
				return err
			})
		}
		if err := asking.Wait(); err != nil {
			t.Fatal(err)
		}
		return n.metric("chronik_wire_connections_accepted_total"), n.metric("chronik_logins_total")
	}
	accepted, logins := askAll()
	time.Sleep(life) // by the clocks of both sides
	if acceptedThen, loginsThen := askAll(); accepted < connections || acceptedThen != accepted || loginsThen-logins < connections {
		t.Errorf("%v connections with %v logins, then %v with %v", accepted, logins, acceptedThen, loginsThen)
	}
}

// TestLoginsReturnSpreadOut checks that clients which authenticate together get different session lifetimes, none of
// them too long.
func TestLoginsReturnSpreadOut(t *testing.T) {
	t.Parallel()
	const connections, life = 1000, time.Hour
	n := startNode(t, map[string]string{"connections.max.reauth.ms": "3600000"})
	n.addUser("alice", "right")
	byMinute := map[time.Duration]int{}
	for range connections {
		c := n.dial()
		code, lasts := c.plainLogin("alice", "right")
		if code != 0 || lasts > life || lasts < life*9/10 {
			t.Fatalf("code %d, to come back within %v", code, lasts)
		}
		byMinute[lasts.Truncate(time.Minute)]++
		_ = c.conn.Close()
	}
	for minute, count := range byMinute {
		if count > connections/5 {
			t.Errorf("%d connections are asked back in the minute after %v", count, minute)
		}
	}
}
