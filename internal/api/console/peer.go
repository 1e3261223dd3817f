package console

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/service/leaderstats"
)

// peerCall is cluster.MethodConsole. It has either a Kafka request, whose response comes back as it is, or a request of
// package leaderstats, which shares the method.
type peerCall struct {
	Kafka  *kafkaCall           `json:"kafka,omitempty"`
	Survey *leaderstats.Request `json:"survey,omitempty"`
}

// kafkaCall is a request of a user whom the calling node has authenticated. The called node authorizes it.
type kafkaCall struct {
	Tenant    string     `json:"tenant"`
	Principal string     `json:"principal"`
	Address   netip.Addr `json:"address"`
	Frame     []byte     `json:"frame"`
}

// ServePeer serves cluster.MethodConsole.
func (c *Console) ServePeer(ctx context.Context, body []byte) ([]byte, error) {
	if !c.o.Tasks.Enter() {
		return nil, fmt.Errorf("%w: the node is stopping", cluster.ErrBusy)
	}
	defer c.o.Tasks.Leave()
	var call peerCall
	if err := json.Unmarshal(body, &call); err != nil {
		return nil, err
	}
	switch k := call.Kafka; {
	case call.Survey != nil:
		return c.leaders.Serve(call.Survey)
	case k != nil:
		ctx, cancel := context.WithTimeout(ctx, maxWait)
		defer cancel()
		memory := c.o.Budget.Memory.Meter(k.Tenant)
		defer memory.Release()
		who := authz.Caller{Tenant: k.Tenant, Principal: k.Principal, Address: k.Address}
		return c.pipes.exchange(ctx, who, k.Frame, memory)
	}
	return nil, errors.New("empty console call")
}

func (c *Console) callPeer(ctx context.Context, broker int32, call peerCall) ([]byte, error) {
	b, ok := c.o.Meta.Image().Broker(broker)
	if !ok {
		return nil, refuse(http.StatusServiceUnavailable, "no broker is available for this request")
	}
	body, err := json.Marshal(call)
	if err != nil {
		return nil, err
	}
	response, err := c.o.Call(ctx, b.PeerAddress, body)
	if err == nil {
		return response, nil
	}
	// The error has the peer address, which tenants must not see.
	c.o.Logger.Debug("a console request to another broker failed", "broker", broker, "err", err)
	if errors.Is(err, cluster.ErrUnknownMethod) {
		return nil, refuse(http.StatusServiceUnavailable, "broker %d runs a release without the console", broker)
	}
	return nil, refuse(http.StatusServiceUnavailable,
		"broker %d did not respond, or rejected the request at a limit; the Cluster page shows whether it is active", broker)
}

// maxThrottle is the longest that the console waits out a quota before it uses a response. For a longer one, the
// user's next request is rejected instead.
const maxThrottle = time.Second

// ask sends a Kafka request to a broker in the user's name. req has its version set.
func ask[R kmsg.Response](ctx context.Context, c *Console, q *request, broker int32, req kmsg.Request) (R, error) {
	var none R
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, req, 0)
	if frame == nil {
		return none, refuse(http.StatusBadRequest, "a name or a value has more than 32,767 bytes")
	}
	raw, err := c.exchange(ctx, q, broker, frame)
	if err != nil {
		return none, err
	}
	resp, header := req.ResponseKind(), 4 // the correlation id
	if resp.IsFlexible() {
		header++ // no tagged fields
	}
	if _, records := resp.(*kmsg.FetchResponse); !records { // those are not copied
		const decodedRatio = 24 // as structs, and again as JSON with the names of the fields
		if err := q.memory.Add(decodedRatio * int64(len(raw))); err != nil {
			return none, err
		}
	}
	if err := resp.ReadFrom(raw[min(header, len(raw)):]); err != nil {
		return none, fmt.Errorf("malformed response of broker %d: %w", broker, err)
	}
	if throttled, ok := resp.(kmsg.ThrottleResponse); ok {
		if millis, _ := throttled.Throttle(); millis > 0 && int64(millis) <= maxThrottle.Milliseconds() {
			_ = deadline.Sleep(ctx, time.Duration(millis)*time.Millisecond) // the response is valid
		}
	}
	return resp.(R), nil
}

func (c *Console) exchange(ctx context.Context, q *request, broker int32, frame []byte) ([]byte, error) {
	who := q.login.Caller
	if broker == c.o.NodeID {
		return c.pipes.exchange(ctx, who, frame, q.memory)
	}
	raw, err := c.callPeer(ctx, broker, peerCall{Kafka: &kafkaCall{who.Tenant, who.Principal, who.Address, frame}})
	if err != nil {
		return nil, err
	}
	return raw, q.memory.Add(int64(len(raw)))
}
