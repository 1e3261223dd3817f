package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/internal/service/status/health"
)

// portTimeout allows for one lost packet.
const portTimeout = 2 * time.Second

// blockedPorts lists the active brokers whose Kafka port does not accept a connection from here. Only a client can check that,
// because nodes cannot always reach each other's advertised addresses. If most ports fail, they are not meant to be reached
// from here, as inside a container, and none is listed.
func blockedPorts(ctx context.Context, brokers []apitypes.Broker, seeds []string) (problems []apitypes.Problem) {
	brokers = slices.DeleteFunc(slices.Clone(brokers), func(b apitypes.Broker) bool { return b.State != "active" })
	if len(brokers) < 3 {
		return nil
	}
	addresses := kafkaAddresses(brokers, seeds)
	failures := make([]error, len(brokers))
	var dialing sync.WaitGroup
	for i, address := range addresses {
		dialing.Go(func() {
			conn, err := (&net.Dialer{Timeout: portTimeout}).DialContext(ctx, "tcp", address)
			if err == nil {
				_ = conn.Close() // nothing was sent
			}
			failures[i] = err
		})
	}
	dialing.Wait()
	for i, err := range failures {
		if err != nil {
			problems = append(problems, apitypes.Problem{
				Kind: "kafka_port_blocked", Severity: health.Error, Runbook: "ChronikNodeNotReady", Nodes: []int32{brokers[i].ID},
				Summary: fmt.Sprintf("this command cannot reach the Kafka port of node %d, although it reaches others: %v", brokers[i].ID, err),
			})
		}
	}
	if 2*len(problems) >= len(brokers) {
		return nil
	}
	return problems
}

// kafkaAddresses returns each broker's address on the listener to which a seed belongs, or else on the main listener.
func kafkaAddresses(brokers []apitypes.Broker, seeds []string) (addresses []string) {
	listeners, used := make([]map[string]string, len(brokers)), ""
	for i, b := range brokers {
		_ = json.Unmarshal([]byte(b.Listeners), &listeners[i]) // empty without further listeners
		for name, address := range listeners[i] {
			if slices.Contains(seeds, address) {
				used = name
			}
		}
	}
	for i, b := range brokers {
		address, ok := listeners[i][used]
		if !ok {
			address = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		}
		addresses = append(addresses, address)
	}
	return addresses
}
