package index

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
)

// MaxMessage bounds one message between nodes.
const MaxMessage = 4 << 20

// wireVersion is the first byte of every message. Nodes of different versions reject each other's messages, so data
// that only the others have is missing until all run the same version.
const wireVersion = 1

// questions has one row for each request type. A row's index is the second byte of the message, so never move a row,
// and add new ones at the end. Row 1 stays empty. It is how releases before 0.3 ask for a report, and without a report
// they send this node no searches.
var questions = []askable{
	2: asked(func(s *Searcher, ctx context.Context, q *waiting) (*waited, error) { return s.waitHere(ctx, q), nil }),
	3: asked[question]((*Searcher).searchHere),
	4: asked[reading]((*Searcher).readHere),
	5: asked(func(s *Searcher, ctx context.Context, q *rebuilding) (*done, error) {
		return &done{}, s.rebuildHere(ctx, q)
	}),
	6:  asked[offering]((*Searcher).offerHere),
	7:  asked[copying]((*Searcher).copyHere),
	8:  asked[billedQuestion]((*Searcher).billHere),
	9:  asked[askingCommits]((*Searcher).commitsHere),
	10: asked[askingHidden]((*Searcher).hiddenHere),
}

// askable defines how a node decodes and handles one request type.
type askable struct {
	empty  func() message
	is     func(message) bool
	answer func(context.Context, *Searcher, message) (message, error)
}

// asked returns the row for the request type Q, with here as its handler.
func asked[Q, A any](here func(*Searcher, context.Context, *Q) (*A, error)) askable {
	return askable{
		empty: func() message { return any(new(Q)).(message) },
		is:    func(q message) bool { _, is := any(q).(*Q); return is },
		answer: func(ctx context.Context, s *Searcher, q message) (message, error) {
			a, err := here(s, ctx, any(q).(*Q))
			return any(a).(message), err
		},
	}
}

// kindOf returns the index of q's type in questions.
func kindOf(q message) byte {
	kind := slices.IndexFunc(questions, func(a askable) bool { return a.is != nil && a.is(q) })
	if kind < 0 {
		panic(fmt.Sprintf("%T is no question", q))
	}
	return byte(kind)
}

// ask sends a request to a node, which may be this one. The response has type A.
func ask[A any](ctx context.Context, s *Searcher, node int32, q message) (*A, error) {
	if node == s.o.Cluster.NodeID() {
		a, err := questions[kindOf(q)].answer(ctx, s, q)
		if err != nil {
			return nil, breaker(err)
		}
		return any(a).(*A), nil
	}
	body := encode([]byte{wireVersion, kindOf(q)}, q)
	if len(body) > MaxMessage {
		return nil, refusef(dsl.IllegalArgument, "a search of %d bytes cannot be sent to other nodes: %d is the most", len(body), MaxMessage)
	}
	data, err := s.o.Cluster.Call(ctx, node, body)
	if err != nil {
		return nil, err
	}
	a := new(A)
	return a, decodeAnswer(data, any(a).(message))
}

// Serve handles a request from another node. body is valid until Serve returns.
func (s *Searcher) Serve(ctx context.Context, body []byte) ([]byte, error) {
	if len(body) < 2 || body[0] != wireVersion {
		return nil, errMessage
	}
	kind := int(body[1])
	if kind >= len(questions) || questions[kind].empty == nil {
		return nil, errMessage
	}
	q := questions[kind].empty()
	if err := decode(body[2:], q); err != nil {
		return nil, err
	}
	a, err := questions[kind].answer(ctx, s, q)
	data := encodeAnswer(a, err)
	if len(data) > MaxMessage {
		data = encodeAnswer(nil, fmt.Errorf("what was found takes %d bytes, and %d can be sent: ask for less", len(data), MaxMessage))
	}
	return data, nil
}

// outcome is the header of a response.
type outcome struct {
	Version byte
	Busy    bool
	Type    string // of a *dsl.Error
	Reason  string // also set for other errors; empty on success
}

func (o *outcome) code(c *coder) {
	c.byte(&o.Version)
	c.bool(&o.Busy)
	c.string(&o.Type)
	c.string(&o.Reason)
}

func encodeAnswer(a message, err error) []byte {
	o := outcome{Version: wireVersion}
	var refusal *dsl.Error
	switch {
	case err == nil:
		return encode(encode(nil, &o), a)
	case errors.As(breaker(err), &refusal):
		o.Type, o.Reason = refusal.Type, refusal.Reason
	default:
		o.Busy, o.Reason = errors.Is(err, ErrBusy), err.Error()
	}
	return encode(nil, &o)
}

func decodeAnswer(data []byte, a message) error {
	c := coder{buf: data, reading: true}
	var o outcome
	o.code(&c)
	switch {
	case c.failed || o.Version != wireVersion:
		return errMessage
	case o.Busy:
		return ErrBusy
	case o.Type != "":
		return &dsl.Error{Type: o.Type, Reason: o.Reason}
	case o.Reason != "":
		return errors.New(o.Reason)
	}
	return decode(c.buf, a)
}
