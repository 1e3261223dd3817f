// Package fanout sends a request to several nodes at once. A node that fails or hangs costs only its own response, and
// the caller learns which nodes are missing from the result.
package fanout

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"

	"github.com/chronik-stream/chronik/raftmeta"
)

// Ask calls ask for all brokers in parallel, and passes each response to take as it arrives, one at a time. It returns
// the error of each broker that did not respond, once all calls have returned. So ask must return when ctx ends.
func Ask[R any](
	ctx context.Context, brokers []int32, ask func(ctx context.Context, broker int32) (R, error), take func(broker int32, response R),
) (failed map[int32]error) {
	failed = map[int32]error{}
	var mu sync.Mutex // guards failed, and serializes the calls of take
	var asking sync.WaitGroup
	for _, broker := range brokers {
		asking.Go(func() {
			response, err := ask(ctx, broker)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed[broker] = err
				return
			}
			take(broker, response)
		})
	}
	asking.Wait()
	return failed
}

// Peers reaches one method of the peer port on the other nodes.
type Peers struct {
	NodeID int32
	Image  func() *raftmeta.Image
	Call   func(ctx context.Context, address string, body []byte) ([]byte, error)
}

// New returns the Peers for a method of call, which is cluster.Node.Call. The method's type is a parameter because
// package cluster imports this one.
func New[M any](nodeID int32, image func() *raftmeta.Image, call func(context.Context, string, M, []byte) ([]byte, error), method M) Peers {
	return Peers{NodeID: nodeID, Image: image, Call: func(ctx context.Context, address string, body []byte) ([]byte, error) {
		return call(ctx, address, method, body)
	}}
}

// Others lists the other brokers, except for the fenced ones, which would probably make the caller wait in vain.
func (p Peers) Others() (brokers []int32) {
	for b := range p.Image().Brokers() {
		if b.ID != p.NodeID && b.State != raftmeta.Fenced {
			brokers = append(brokers, b.ID)
		}
	}
	return brokers
}

// Send sends body to a broker. Its errors may have the peer address, which tenants must not see.
func (p Peers) Send(ctx context.Context, broker int32, body []byte) ([]byte, error) {
	b, ok := p.Image().Broker(broker)
	if !ok {
		return nil, fmt.Errorf("broker %d is not available", broker)
	}
	return p.Call(ctx, b.PeerAddress, body)
}

// JSON sends request as JSON, or an empty body for nil, and decodes the response. send is usually Peers.Send.
func JSON[R any](ctx context.Context, send func(context.Context, int32, []byte) ([]byte, error), broker int32, request any) (response R, err error) {
	var body []byte
	if request != nil {
		body, err = json.Marshal(request)
	}
	if err == nil {
		body, err = send(ctx, broker, body)
	}
	if err == nil {
		err = json.Unmarshal(body, &response)
	}
	return response, err
}

// Collect is Ask for a method that has no request body and responds with JSON. It asks all of p.Others.
func Collect[R any](ctx context.Context, p Peers, take func(broker int32, response R)) (failed map[int32]error) {
	return Ask(ctx, p.Others(), func(ctx context.Context, broker int32) (R, error) { return JSON[R](ctx, p.Send, broker, nil) }, take)
}
