package integration

import (
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const (
	strangers   = 10_000 // connections that never authenticate, of which
	slowOnes    = 1000   // send a request byte by byte, and
	noisyOnes   = 1000   // send what is none
	watchedFor  = 4 * time.Second
	noiseOfTime = 20 * time.Millisecond // the delay that a busy machine adds to anything
)

// TestUnauthenticatedClientsDoNotDisturbOthers checks that, on a port that requires authentication, clients that never
// authenticate neither slow down other clients nor exhaust the node's memory.
func TestUnauthenticatedClientsDoNotDisturbOthers(t *testing.T) {
	if isReference() {
		t.Skip("the reference knows neither --kafka-auth nor admin.sock")
	}
	b := startBroker(t)
	b.stop(t)
	b.args = append(b.args, "--kafka-auth", "required")
	b.start(t)
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("right"), 0o600); err != nil {
		t.Fatal(err)
	}
	chronikCLI(t, "", "user", "create", "alice", "--new-password-file", password, "-b", filepath.Join(b.dataDir(), "admin.sock"))
	alice, err := kgo.NewClient(kgo.SeedBrokers(b.kafka), kgo.SASL(scram.Auth{User: "alice", Pass: "right"}.AsSha256Mechanism()),
		kgo.DefaultProduceTopic("orders"), kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0))
	if err != nil {
		t.Fatal(err)
	}
	defer alice.Close()
	produce := func() (p99 time.Duration) {
		var took []time.Duration
		for end := time.Now().Add(watchedFor); time.Now().Before(end); {
			began := time.Now()
			if err := alice.ProduceSync(t.Context(), kgo.StringRecord("an order")).FirstErr(); err != nil {
				t.Fatal(err)
			}
			took = append(took, time.Since(began))
		}
		slices.Sort(took)
		return took[len(took)*99/100]
	}
	produce() // the first requests create the topic
	calm, before := produce(), b.procStatus(t, "VmRSS")

	var all sync.WaitGroup
	over := make(chan struct{})
	arrived := make(chan error, strangers)
	for i := range strangers {
		all.Go(func() { arrived <- disturb(b.kafka, i, over) })
	}
	stormy := produce()
	for range strangers {
		if err := <-arrived; err != nil {
			t.Errorf("a stranger cannot connect: %v", err)
			break
		}
	}
	crowded, grown := produce(), b.procStatus(t, "VmRSS")-before
	close(over)
	all.Wait()
	t.Logf("p99 of a producer: %v alone, %v while %d strangers come, %v while they are there; they cost %d MiB", calm, stormy, strangers, crowded, grown>>10)
	if most := calm*3/2 + noiseOfTime; crowded > most {
		t.Errorf("a producer waits %v, and %v alone", crowded, calm)
	}
	if grown > 256<<10 {
		t.Errorf("%d connections without a login take %d KiB", strangers, grown)
	}
}

// disturb connects from one of several addresses, and misbehaves in the way that i selects until over is closed. It
// returns once it has connected.
func disturb(addr string, i int, over <-chan struct{}) error {
	d := net.Dialer{Timeout: time.Minute, LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(1+i%20))}}
	conn, err := d.Dial("tcp", addr)
	if err != nil {
		return fmt.Errorf("stranger %d: %w", i, err)
	}
	go func() { // ends with over, or when the node closes the connection
		defer conn.Close()
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		request := []byte{0, 0, 0, 30, 0, 18, 0, 0}
		garbage := make([]byte, 100)
		for at := 0; ; at++ {
			switch {
			case i < slowOnes && at < len(request):
				_, err = conn.Write(request[at : at+1])
			case i >= slowOnes && i < slowOnes+noisyOnes:
				_, _ = rand.Read(garbage)
				_, err = conn.Write(garbage)
			}
			select {
			case <-over:
				return
			case <-tick.C:
			}
			if err != nil {
				return
			}
		}
	}()
	return nil
}
