package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
)

// Method numbers a private request between nodes. It travels in Kafka's Envelope, as the first byte of its
// data; what follows is the method's own. Numbers are never reused.
type Method byte

// The methods of all packages. This package serves those before MethodLogEnd itself. A new method encodes its body and
// its response as JSON, unless it is on the path of records.
const (
	methodNone      Method = iota // does nothing
	MethodPropose                 // commit an entry of commands as the Raft leader
	MethodAddServer               // add a server to the Raft group, or update its address
	MethodPledge                  // vote to bootstrap a cluster
	MethodOutcome                 // the outcome of a bootstrap attempt
	MethodHealth                  // how far a server's log goes
	// MethodLogEnd requests the end of a replica's log, to choose a leader among replicas that may all have lost
	// records (replication.md 11.4). The broker serves it. Request: topic ID [16], partition int32. Response: epoch of
	// the last batch int32, or -1 for none, and log end offset int64, or -1 if the node has started on an empty directory.
	// Integers are big-endian.
	MethodLogEnd
	MethodEnrol   // asks the coordinator of a transaction to enrol partitions; see package txn
	MethodMarkers // asks the leader of partitions for the markers that end one
	// MethodLogExtents asks a broker to describe logs after a crash (replication.md 11.6). Body: LogExtentsRequest
	// as JSON. Response: an array with a raftmeta.LogExtent for each partition, null if it is not open yet.
	MethodLogExtents
	MethodProduce // asks a leader to append batches that another node has received over HTTP; see internal/api/kafka
	methodPing    // see ping
	methodForward // makes a call for a node whose link to the recipient is broken; see serveForward

	// MethodOfBroker is the first of the methods that share the lane of the broker, up to 255.
	MethodOfBroker   Method = 64
	MethodSearch     Method = 64 // a part of a search that another node coordinates; see package index
	MethodIncomplete Method = 65 // the partitions that lack records; see package status
	MethodUsage      Method = 66 // what tenants use; see package tenants
	MethodWants      Method = 67 // the demand for cluster-wide quotas; see package quota
	MethodHolds      Method = 68 // the transactions that hold readers back; see package status
	MethodBundle     Method = 69 // a node's part of a debug bundle
	MethodConsole    Method = 70 // a Kafka request of a console user, or offsets and sizes; see packages console and survey
	MethodBackup     Method = 71 // upload partitions, or start or list backups; see package backup
	MethodTier       Method = 72 // whether a node sees the same object store; see package tier
	MethodBatches    Method = 73 // committed batches, to repair a corrupt segment; see partition/manager
	MethodMirror     Method = 74 // the state of mirrored partitions, or a group's offsets to commit; see package mirror
	MethodReport     Method = 75 // what a node finds wrong with itself; see package status
	MethodSpace      Method = 76 // the free space and the sizes of replicas, for a drain; see Space
	MethodShare      Method = 77 // whether a member of a share group gets records from a node; see package share
)

func (m Method) String() string {
	switch m {
	case MethodPropose:
		return "propose"
	case MethodAddServer:
		return "add_server"
	case MethodPledge:
		return "pledge"
	case MethodOutcome:
		return "outcome"
	case MethodHealth:
		return "health"
	case MethodLogEnd:
		return "log_end"
	case MethodLogExtents:
		return "log_extents"
	case MethodProduce:
		return "produce"
	case MethodEnrol:
		return "enrol"
	case MethodMarkers:
		return "markers"
	}
	return "broker"
}

const (
	// maxCall bounds the body of a request or response. The largest entry is one large command plus some overhead.
	maxCall = raftmeta.MaxCommandBytes + 64<<10
	// firstCall limits the size of a connection's first request. The server accepts larger ones only after a valid
	// request.
	firstCall = 256 << 10
)

// Errors of a call. Some errors of raftmeta are also passed through unchanged.
var (
	// ErrRefused means that the other node understood the request and rejected it. The error text gives the reason.
	ErrRefused = errors.New("refused")
	// ErrBusy means that nothing was done, and the same call may succeed a little later.
	ErrBusy = errors.New("busy, try again")
	// ErrUnknownMethod means that the other node does not know the method.
	ErrUnknownMethod = errors.New("unknown method")

	errAnswer = errors.New("an answer of another form than it should have")
)

// callCode encodes a handler's error as the first byte of the response, or 0 for success. codeRejection is followed by
// one more byte with the raftmeta.Rejection.
type callCode byte

const (
	codeOK callCode = iota
	codeInternal
	codeNotLeader
	codeOutcomeUnknown
	codeRefused
	codeBusy
	codeUnknownMethod
	codeRejection
)

var callErrors = map[callCode]error{
	codeNotLeader: raftmeta.ErrNotLeader, codeOutcomeUnknown: raftmeta.ErrOutcomeUnknown,
	codeRefused: ErrRefused, codeBusy: ErrBusy, codeUnknownMethod: ErrUnknownMethod,
}

// maxErrorText bounds the text of an error on the wire.
const maxErrorText = 1 << 10

func appendCallError(dst []byte, err error) []byte {
	code := codeInternal
	for candidate, sentinel := range callErrors {
		if errors.Is(err, sentinel) {
			code = candidate
		}
	}
	if rejection, ok := errors.AsType[raftmeta.Rejection](err); ok {
		return append(dst, byte(codeRejection), byte(rejection))
	}
	text := err.Error()
	return append(append(dst, byte(code)), text[:min(len(text), maxErrorText)]...)
}

// readAnswer decodes a response into its body or its error.
func readAnswer(answer []byte) ([]byte, error) {
	if len(answer) == 0 {
		return nil, errors.New("an empty answer")
	}
	code, rest := callCode(answer[0]), answer[1:]
	switch {
	case code == codeOK:
		return rest, nil
	case code == codeRejection && len(rest) == 1:
		return nil, raftmeta.Rejection(rest[0])
	}
	if sentinel, ok := callErrors[code]; ok {
		return nil, &remoteError{sentinel, string(rest)}
	}
	return nil, &remoteError{nil, string(rest)}
}

// remoteError is an error from another node. Its text already includes that of the sentinel.
type remoteError struct {
	sentinel error
	text     string
}

func (e *remoteError) Error() string { return e.text }
func (e *remoteError) Unwrap() error { return e.sentinel }

// Call sends a private request to the peer port at address and waits for the response, which the caller then owns. The
// error is ErrNotSent if there was no connection, or the handler's error (ErrRefused, ErrBusy, ErrUnknownMethod, a
// raftmeta.Rejection, raftmeta.ErrNotLeader, raftmeta.ErrOutcomeUnknown or a message). After any other error it is
// unknown whether the request was handled.
func (n *Node) Call(ctx context.Context, address string, method Method, body []byte) ([]byte, error) {
	if len(body) > maxCall {
		return nil, fmt.Errorf("%w: a body of %d bytes", ErrNotSent, len(body))
	}
	ctx, cancel := context.WithTimeout(ctx, n.lane(method).timeout)
	defer cancel()
	start := time.Now()
	n.metrics.callsInFlight.Inc()
	defer n.metrics.callsInFlight.Dec()
	answer, err := n.callAround(ctx, address, method, body)
	n.metrics.callSeconds.WithLabelValues(method.String()).Observe(time.Since(start).Seconds())
	if err != nil {
		n.metrics.callErrors.WithLabelValues(method.String()).Inc()
		return nil, fmt.Errorf("%s at %s: %w", method, address, err)
	}
	return answer, nil
}

// callBroker is Call for a broker that may be this one.
func (n *Node) callBroker(ctx context.Context, broker int32, method Method, body []byte) ([]byte, error) {
	if handle := n.handlers[method]; broker == n.o.NodeID && handle != nil {
		return handle(ctx, body)
	}
	address, known := n.PeerAddress(broker)
	if !known {
		return nil, errProbe
	}
	// Elections rely on the responses, and the address of a broker that is down may have passed to another.
	met, err := n.peers.introduce(ctx, address)
	if err != nil {
		return nil, err
	}
	if met.node != broker {
		return nil, fmt.Errorf("%w: %s", errOtherNode, met.identity)
	}
	return n.Call(ctx, address, method, body)
}

func (n *Node) call(ctx context.Context, lane *lane, address string, method Method, body []byte) ([]byte, error) {
	links := lane.links
	link, err := links.take(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	defer links.put(link)
	link.verify(ctx)
	if ctx.Err() != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotSent, ctx.Err())
	}
	if len(body) > firstCall && !link.Connected() {
		if _, err := link.Do(ctx, envelope(methodNone, nil)); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrNotSent, err)
		}
	}
	resp, err := link.Do(ctx, envelope(method, body))
	if err != nil {
		return nil, err
	}
	data := resp.(*kmsg.EnvelopeResponse).ResponseData
	if len(data) > maxCall+1 {
		return nil, fmt.Errorf("an answer of %d bytes", len(data))
	}
	return readAnswer(append([]byte(nil), data...)) // the link's buffer is used again
}

func envelope(method Method, body []byte) *kmsg.EnvelopeRequest {
	req := kmsg.NewPtrEnvelopeRequest()
	req.RequestData = append([]byte{byte(method)}, body...)
	req.ClientHostAddress = []byte{}
	return req
}
