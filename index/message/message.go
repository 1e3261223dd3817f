// Package message defines the requests that the coordinator of a search (package index) sends to the shard side of a node
// (package shard), and the responses. It is all that the two know of each other.
//
// A request is a version byte, the number of its type, and its fields. A response is a header with an error, or else the
// fields. Messages within a node are not encoded. Large ones travel in pieces; see Client and Server.
//
// Nodes of this release and of the previous one search together, and each rejects a message with bytes that it does not
// know. So a new field needs a feature level, or a new type of request.
package message

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/internal/coder"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// wireVersion is the first byte of every message. Nodes of different versions reject each other's messages, so data
// that only the others have is missing until all run the same version.
const wireVersion = 1

// ErrBusy means that too many searches are queued on the nodes involved. A retry may succeed.
var ErrBusy = errors.New("too many searches wait (search.max.queue)")

// ErrInvalid means that a request or a response is invalid.
var ErrInvalid = errors.New("a message between nodes is damaged, or of another version")

// Message is a request or response that is sent between nodes.
type Message interface{ code(c *coder.Coder) }

// encode does not modify m, because requests to several nodes share data.
func encode(dst []byte, m Message) []byte {
	c := coder.NewEncoder(dst)
	m.code(c)
	return c.Buffer()
}

// decode reads m, whose byte slices are parts of data.
func decode(data []byte, m Message) error {
	c := coder.NewDecoder(data)
	m.code(c)
	if !c.Complete() {
		return ErrInvalid
	}
	return nil
}

// requests has the type of each request. Its index is the second byte of the message, so never move a row, and add new ones
// at the end. Row 1 is no longer used.
var requests = []reflect.Type{
	2:  reflect.TypeFor[WaitRequest](),
	3:  reflect.TypeFor[SearchRequest](),
	4:  reflect.TypeFor[FetchRequest](),
	5:  reflect.TypeFor[RebuildRequest](),
	6:  reflect.TypeFor[OfferRequest](),
	7:  reflect.TypeFor[CopyRequest](),
	8:  reflect.TypeFor[BilledSearchRequest](),
	9:  reflect.TypeFor[StatusRequest](),
	10: reflect.TypeFor[HiddenRequest](),
	11: reflect.TypeFor[putRequest](),
	12: reflect.TypeFor[getRequest](),
	13: reflect.TypeFor[ProgressRequest](),
}

// Kind returns the number of a request's type. It panics for a response.
func Kind(request Message) byte {
	kind := slices.Index(requests, reflect.TypeOf(request).Elem())
	if kind < 0 {
		panic(fmt.Sprintf("%T is not a request", request))
	}
	return byte(kind)
}

func encodeRequest(request Message) []byte {
	return encode([]byte{wireVersion, Kind(request)}, request)
}

// decodeRequest returns a request that refers to body.
func decodeRequest(body []byte) (Message, error) {
	if len(body) < 2 || body[0] != wireVersion || int(body[1]) >= len(requests) || requests[body[1]] == nil {
		return nil, ErrInvalid
	}
	request := reflect.New(requests[body[1]]).Interface().(Message)
	return request, decode(body[2:], request)
}

// outcome is the header of a response.
type outcome struct {
	Busy   bool
	Type   string // of a *dsl.Error
	Reason string // also set for other errors; empty on success
}

func (o *outcome) code(c *coder.Coder) {
	c.Version(wireVersion)
	c.Bool(&o.Busy)
	c.String(&o.Type)
	c.String(&o.Reason)
}

func encodeResponse(a Message, err error) []byte {
	var o outcome
	var rejection *dsl.Error
	switch {
	case err == nil:
		return encode(encode(nil, &o), a)
	case errors.As(Breaker(err), &rejection):
		o.Type, o.Reason = rejection.Type, rejection.Reason
	default:
		o.Busy, o.Reason = errors.Is(err, ErrBusy), err.Error()
	}
	if large, is := err.(*transfer); is {
		return encode(encode(nil, &o), large)
	}
	return encode(nil, &o)
}

// decodeResponse reads a response into a, which then refers to data, or returns the error of the other node. That is a *transfer if
// the response comes in pieces.
func decodeResponse(data []byte, a Message) error {
	c := coder.NewDecoder(data)
	var o outcome
	o.code(c)
	switch {
	case c.Failed():
		return ErrInvalid
	case o.Busy:
		return ErrBusy
	case o.Type != "":
		return &dsl.Error{Type: o.Type, Reason: o.Reason}
	case o.Reason != "" && len(c.Buffer()) > 0:
		large := new(transfer)
		return cmp.Or(decode(c.Buffer(), large), error(large))
	case o.Reason != "":
		return errors.New(o.Reason)
	}
	return decode(c.Buffer(), a)
}

// CircuitBreaking is the type of a *dsl.Error for a search that does not fit into a node's memory budget: status 429.
const CircuitBreaking = "circuit_breaking_exception"

// Breaker turns a rejection by the memory budget into a *dsl.Error, which ends the whole search and can be sent between
// nodes. Other errors are returned as they are.
func Breaker(err error) error {
	var exceeded *budget.ExceededError
	if !errors.As(err, &exceeded) {
		return err
	}
	return dsl.Errorf(CircuitBreaking, "data too large: %v", exceeded)
}
