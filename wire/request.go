package wire

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// Request is one request on a connection. Its exported fields do not change after Handle has returned, and may be read
// from any goroutine. Raw and Body's byte slices are valid only as long as Hold documents; Body's strings are copies.
//
// It gets exactly one of Reply, ReplyBody, ReplyParts, NoReply, Close and Reset. A second one is a bug of the handler: it
// has no effect but a log line, or a panic with Options.Strict. All of them may be called from any
// goroutine, inside or after Handle, also when the connection is gone.
type Request struct {
	Session       *Session
	Key, Version  int16
	CorrelationID int32
	ClientID      string // "" also when null
	Body          kmsg.Request
	Raw           []byte    // the undecoded body if API.Raw is set; its lengths and counts have been checked
	Size          int       // of the frame in bytes, without its length prefix
	Received      time.Time // when its last bytes were read

	conn    *conn
	api     *servedAPI // nil if the server responds by itself
	started time.Time  // when Handle was called
	claimed atomic.Bool

	watch    func(kmsg.Response) // see OnReply
	poll     Poll                // see SetPoll
	expected int                 // see ExpectReply
	throttle time.Duration       // see Throttle

	// These belong to the handler, and to the connection once the request has a response; see Reserve.
	tenant   string // as of when the request was read; authentication changes the session's
	memory   budget.Reservation
	reserved int64 // memory and allowed together

	// Set by the goroutine that claimed the request, before it publishes the reply.
	took      atomic.Int64 // ns from started
	reply     *chunk       // a whole frame
	parts     []Part       // the body after the header, if reply is nil
	release   func()       // releases parts
	wireBytes int          // of the frame, with its length prefix; 0 for none
	heapBytes int          // the part of wireBytes that is in memory
	flexible  bool         // whether parts uses the flexible encoding
	closing   *closeError

	// Guarded by conn.mu.
	next    *Request
	allowed int64 // of the connection's allowance
	ready   bool  // published
	dropped bool  // dropped because of an earlier Close
}

// Part is a piece of a hand-encoded body: Bytes, or if File is set the range [Off, Off+Len) of it. The
// range must stay in the file until the reply is released.
type Part struct {
	Bytes    []byte
	File     vfs.File
	Off, Len int64
}

func (p *Part) size() int64 {
	if p.File != nil {
		return p.Len
	}
	return int64(len(p.Bytes))
}

// Started is when Handle was called.
func (r *Request) Started() time.Time { return r.started }

// Took returns the time from Started to the response, or to now if there is none yet.
func (r *Request) Took() time.Duration {
	if took := r.took.Load(); took > 0 {
		return time.Duration(took)
	}
	return time.Since(r.started)
}

// Context ends when the connection closes, or when Shutdown stops waiting for replies.
func (r *Request) Context() context.Context { return r.conn.ctx }

// UpdateSession changes the session for this request and those read after it. Only inside Handle.
func (r *Request) UpdateSession(change func(*Session)) {
	s := *r.Session
	change(&s)
	r.Session, r.conn.session = &s, &s
	r.conn.published.Store(&s)
}

// OnReply calls watch with the response that is passed to Reply, before it is sent. Call it only inside Handle.
func (r *Request) OnReply(watch func(kmsg.Response)) { r.watch = watch }

// Reply sends a response, after setting it to the request's version. The response is encoded before Reply returns.
func (r *Request) Reply(resp kmsg.Response) {
	resp.SetVersion(r.Version)
	if throttled, ok := resp.(kmsg.SetThrottleResponse); ok && r.throttle > 0 {
		throttled.SetThrottle(r.ThrottleMillis())
	}
	if r.watch != nil {
		r.watch(resp)
	}
	r.answer(resp)
}

// answer sends resp in its own version.
func (r *Request) answer(resp kmsg.Response) {
	if r.claim("Reply") {
		r.encode(resp, resp.IsFlexible())
	}
}

// Body is the body of a response in the version of its request. AppendTo returns nil if a string is too long for the protocol.
type Body interface{ AppendTo(dst []byte) []byte }

// ReplyBody is Reply for a body that encodes itself, which it does before ReplyBody returns.
func (r *Request) ReplyBody(body Body) {
	if r.claim("ReplyBody") {
		r.encode(body, r.Version >= firstFlexible(r.Key))
	}
}

func (r *Request) encode(body Body, flexible bool) {
	c := newChunk(r.sizeHint())
	b := appendResponseHeader(c.b[:0], r.Key, r.CorrelationID, flexible)
	b = body.AppendTo(b)
	if b == nil { // as when it repeats an oversized name of the request, which Kafka answers in the same way
		c.release()
		r.closing = &closeError{closedByHandler, errLongString}
		r.conn.publish(r)
		return
	}
	setFrameLength(b, len(b)-lengthSize)
	c.b = b                                // append may have moved it
	if cap(b) > max(4*len(b), leastRead) { // the hint was another client's large reply
		c = c.shrunk()
	}
	r.reply, r.wireBytes, r.heapBytes = c, len(b), len(b)
	r.keepReply()
	if r.api != nil {
		r.api.replySize.Store(int32(min(len(b), 1<<maxClass)))
	}
	r.conn.publish(r)
}

// sizeHint guesses the size of a reply from the one before it of the same API.
func (r *Request) sizeHint() int {
	if r.api == nil {
		return 0
	}
	return max(r.expected, int(r.api.replySize.Load()))
}

// ExpectReply gives the approximate size of the reply, which must be within the reservation. A buffer that grows to
// megabytes leaves five times its size in garbage. Call it only inside Handle.
func (r *Request) ExpectReply(bytes int) { r.expected = bytes }

// ReplyParts responds with a body that the caller encoded, without a header. The parts must not change until release,
// which may be nil, is called. It is called once, from any goroutine, when they have been written or dropped, and must
// not block.
func (r *Request) ReplyParts(parts []Part, release func()) {
	if !r.claim("ReplyParts") {
		if release != nil {
			release()
		}
		return
	}
	r.parts, r.release = parts, release
	r.flexible = r.Version >= firstFlexible(r.Key) // a response is flexible if its request is
	size := int64(lengthSize + 4)
	if r.flexible && r.Key != keyAPIVersions {
		size++
	}
	for i := range parts {
		size += parts[i].size()
		r.heapBytes += len(parts[i].Bytes)
	}
	if size-lengthSize > math.MaxInt32 {
		r.closing = closing(closedByHandler, "a reply of %d bytes does not fit a frame", size)
		size = 0
	}
	r.wireBytes = int(size)
	r.keepReply()
	r.conn.publish(r)
}

// NoReply completes a request that has no response (a Produce with acks=0). It keeps its position in the reply order,
// but writes nothing.
func (r *Request) NoReply() {
	if r.claim("NoReply") {
		r.conn.publish(r)
	}
}

// Close ends the connection after the replies to earlier requests went out. Nothing more is read;
// requests that were read after this one get no reply.
func (r *Request) Close(reason error) {
	if reason == nil {
		reason = errClosedByHandler
	}
	if r.claim("Close") {
		r.closing = &closeError{closedByHandler, reason}
		r.conn.publish(r)
	}
}

// Reset aborts the connection as a crash of this process would, so that the client tries another broker. Some clients
// interpret a graceful close differently: before the first response, franz-go takes it for missing credentials and
// gives up.
func (r *Request) Reset(reason error) {
	if r.claim("Reset") {
		r.closing = &closeError{resetByHandler, reason}
		r.conn.publish(r)
	}
}

// Hold keeps the memory that Body's byte slices alias, a pooled buffer which is otherwise reused as
// soon as Handle returns. It may be called only inside Handle; the returned function must be called
// once, from any goroutine. Until then the buffer counts against Options.RequestMemory.
func (r *Request) Hold() (release func()) {
	c := r.conn.in.cur
	c.retain()
	var done atomic.Bool
	return func() {
		if done.CompareAndSwap(false, true) {
			c.release()
		}
	}
}

// claim ensures that a request gets only one response.
func (r *Request) claim(how string) bool {
	if r.claimed.CompareAndSwap(false, true) {
		return true
	}
	s := r.conn.srv
	v := violation(fmt.Sprintf("wire: %s on a request that has its answer (%s v%d)", how, kmsg.NameForKey(r.Key), r.Version))
	if s.o.Strict {
		panic(v)
	}
	r.conn.port.metrics.violations.Inc()
	s.noteBug()
	s.o.Logger.Error("a handler answered a request twice", "call", how, "api", kmsg.NameForKey(r.Key), "version", r.Version)
	return false
}

var (
	errClosedByHandler = errors.New("closed by the handler")
	errLongString      = errors.New("the response has a string of more than 32,767 bytes")
)

// violation is the panic value for a handler bug in Strict mode. It is not recovered.
type violation string

// drop releases the response's resources once it has been written or abandoned.
func (r *Request) drop() {
	if r.reply != nil {
		r.reply.release()
		r.reply = nil
	}
	if r.release != nil {
		r.release()
		r.release = nil
	}
	r.parts = nil
	r.memory.Release()
}

func (s *Server) noteBug() {
	if s.o.HitBug != nil {
		s.o.HitBug.Store(true)
	}
}
