package message

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/index/internal/coder"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// A message that does not fit into one call travels in pieces, so only the memory budgets of the two nodes limit its size. The
// server keeps the message between calls. The client drives both directions: it puts the pieces of a request, and the last of
// them gets the response; it gets the pieces of a response.

// MaxBytes bounds the body and the result of one call between nodes.
const MaxBytes = 4 << 20

const (
	// pieceOverhead is what a call needs besides its piece.
	pieceOverhead = 1 << 10
	// keepFor is how long a server waits for the next call about a message.
	keepFor = 10 * time.Second
)

var errExpired = errors.New("the node has stopped waiting for the rest of a large message")

// transfer identifies a message that travels in pieces.
type transfer struct {
	Token uint64
	Bytes int64
}

func (t *transfer) code(c *coder.Coder) {
	c.Uint64(&t.Token)
	c.Int64(&t.Bytes)
	c.Require(t.Bytes > 0)
}

// Error is what a node of release 0.6 shows, because it does not ask for the pieces.
func (t *transfer) Error() string {
	return fmt.Sprintf("what was found takes %d bytes, which this node can receive once it is upgraded", t.Bytes)
}

// putRequest carries a piece of a request. Pieces come in order.
type putRequest struct {
	transfer
	Tenant string // whose budget holds the request
	At     int64
	Data   []byte
}

func (q *putRequest) code(c *coder.Coder) {
	q.transfer.code(c)
	c.String(&q.Tenant)
	c.Int64(&q.At)
	c.Bytes(&q.Data)
}

// getRequest asks for the next piece of a response, and pieceResponse has it.
type (
	getRequest    struct{ transfer }
	pieceResponse struct{ Data []byte }
)

func (p *pieceResponse) code(c *coder.Coder) { c.Bytes(&p.Data) }

// Client sends requests to other nodes.
type Client struct {
	// Call passes body to Server.Serve on another node. The caller owns the result.
	Call     func(ctx context.Context, node int32, body []byte) ([]byte, error)
	MaxBytes int          // of a call
	Memory   *budget.Pool // nil means no limit
}

// Send sends a request for a tenant, and decodes the response or returns the error of the other node.
func (c Client) Send(ctx context.Context, node int32, tenant string, request, response Message) error {
	data, err := c.put(ctx, node, tenant, encodeRequest(request))
	if err != nil {
		return err
	}
	err = decodeResponse(data, response)
	large, isLarge := errors.AsType[*transfer](err)
	if !isLarge {
		return err
	}
	memory := c.Memory.Meter(tenant)
	defer memory.Release()
	if err := memory.Add(large.Bytes); err != nil {
		return Breaker(err)
	}
	data, err = c.get(ctx, node, *large)
	if err != nil {
		return err
	}
	return decodeResponse(data, response)
}

// put sends an encoded request, and returns the result of the last call.
func (c Client) put(ctx context.Context, node int32, tenant string, body []byte) ([]byte, error) {
	if len(body) <= c.MaxBytes {
		return c.Call(ctx, node, body)
	}
	q := &putRequest{transfer: transfer{rand.Uint64(), int64(len(body))}, Tenant: tenant}
	for {
		q.Data = body[q.At:min(q.Bytes, q.At+int64(c.MaxBytes-pieceOverhead))]
		result, err := c.Call(ctx, node, encodeRequest(q))
		q.At += int64(len(q.Data))
		if err != nil || q.At == q.Bytes {
			return result, err
		}
		if err := decodeResponse(result, &Empty{}); err != nil {
			return nil, err
		}
	}
}

// get returns an encoded response.
func (c Client) get(ctx context.Context, node int32, t transfer) ([]byte, error) {
	data := make([]byte, 0, t.Bytes)
	for int64(len(data)) < t.Bytes {
		result, err := c.Call(ctx, node, encodeRequest(&getRequest{t}))
		if err != nil {
			return nil, err
		}
		var piece pieceResponse
		if err := decodeResponse(result, &piece); err != nil {
			return nil, err
		}
		if len(piece.Data) == 0 {
			return nil, ErrInvalid // it would loop forever
		}
		data = append(data, piece.Data...)
	}
	return data, nil
}

// Server serves the requests of other nodes. It is safe for concurrent use.
type Server struct {
	Handle   func(context.Context, Message) (Message, error)
	MaxBytes int          // of a call
	Memory   *budget.Pool // nil means no limit

	kept sync.Map // *keptMessage by transfer
}

// keptMessage is the received part of a request, or the unsent part of a response. The goroutine that removes it from Server.kept
// owns it.
type keptMessage struct {
	data   []byte
	memory *budget.Meter
	expiry *time.Timer
}

// Serve handles one call of a Client. Its result includes an error of Handle. The request refers to body.
func (s *Server) Serve(ctx context.Context, body []byte) ([]byte, error) {
	request, err := decodeRequest(body)
	if err != nil {
		return nil, err
	}
	switch q := request.(type) {
	case *putRequest:
		return s.put(ctx, q), nil
	case *getRequest:
		return encodeResponse(s.get(q)), nil
	}
	return s.respond(ctx, request), nil
}

func (s *Server) respond(ctx context.Context, request Message) []byte {
	response, err := s.Handle(ctx, request)
	data := encodeResponse(response, err)
	if len(data) <= s.MaxBytes {
		return data
	}
	tenant := ""
	if owned, is := response.(interface{ tenant() string }); is && err == nil {
		tenant = owned.tenant()
	}
	m := &keptMessage{data: data, memory: s.Memory.Meter(tenant)}
	if err := m.memory.Add(int64(cap(data))); err != nil {
		m.memory.Release()
		return encodeResponse(nil, err)
	}
	t := transfer{rand.Uint64(), int64(len(data))}
	s.keep(t, m)
	return encodeResponse(nil, &t)
}

func (s *Server) put(ctx context.Context, q *putRequest) []byte {
	m := s.take(q.transfer)
	if m == nil && q.At > 0 {
		return encodeResponse(nil, errExpired)
	}
	if m == nil {
		m = &keptMessage{memory: s.Memory.Meter(q.Tenant)}
	}
	m.data = append(m.data, q.Data...)
	err := m.memory.Add(int64(cap(m.data)) - m.memory.Used())
	if err == nil && int64(len(m.data)) < q.Bytes {
		s.keep(q.transfer, m)
		return encodeResponse(&Empty{}, nil)
	}
	defer m.memory.Release()
	if err != nil {
		return encodeResponse(nil, err)
	}
	request, err := decodeRequest(m.data)
	if err != nil {
		return encodeResponse(nil, err)
	}
	return s.respond(ctx, request)
}

func (s *Server) get(q *getRequest) (Message, error) {
	m := s.take(q.transfer)
	if m == nil {
		return nil, errExpired
	}
	piece := &pieceResponse{m.data[:min(len(m.data), s.MaxBytes-pieceOverhead)]}
	m.data = m.data[len(piece.Data):]
	if len(m.data) > 0 {
		s.keep(q.transfer, m)
	} else {
		m.memory.Release()
	}
	return piece, nil
}

// keep holds a message until the next call about it, or until its client has evidently given up.
func (s *Server) keep(t transfer, m *keptMessage) {
	m.expiry = time.AfterFunc(keepFor, func() {
		if s.kept.CompareAndDelete(t, m) {
			m.memory.Release()
		}
	})
	s.kept.Store(t, m)
}

// take returns nil if there is no such message.
func (s *Server) take(t transfer) *keptMessage {
	value, found := s.kept.LoadAndDelete(t)
	if !found {
		return nil
	}
	m := value.(*keptMessage)
	m.expiry.Stop()
	return m
}
