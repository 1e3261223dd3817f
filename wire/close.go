package wire

import (
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
)

// ErrServerClosed is the reason for closing a connection during Shutdown.
var ErrServerClosed = errors.New("the server is shutting down")

// closeReason is a one-word reason why a connection ended. It is used as a metric label.
type closeReason uint8

const (
	closedByClient closeReason = iota
	closedIdle
	closedFrameTimeout
	closedWriteTimeout
	closedBadRequest
	closedUnsupported
	closedByHandler
	resetByHandler
	closedByPanic
	closedNoMemory
	closedShutdown
	closedHandshake
	closedNoLogin
	closedError
	closeReasons // the number of reasons
)

func (r closeReason) String() string {
	return [closeReasons]string{
		"client", "idle", "frame_timeout", "write_timeout", "bad_request", "unsupported",
		"handler", "handler_reset", "panic", "memory", "shutdown", "handshake", "login", "error",
	}[r]
}

// closesNormally reports whether replies to earlier requests are still sent. They are if only the peer's input has ended, but
// not if the peer is gone or does not read them.
func (r closeReason) closesNormally() bool {
	switch r {
	case closedBadRequest, closedUnsupported, closedByHandler, closedByPanic, closedNoMemory, closedShutdown, closedFrameTimeout, closedNoLogin:
		return true
	default:
		return false
	}
}

// closeError describes why a connection ended.
type closeError struct {
	reason closeReason
	err    error
}

func (e *closeError) Error() string { return e.err.Error() }
func (e *closeError) Unwrap() error { return e.err }

// reset aborts the connection. A node that cannot serve uses it for connections that have not had a response yet: see
// Request.Reset.
func reset(nc net.Conn) {
	if tcp, ok := innermost(nc).(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // without this the close is graceful
		_ = tcp.Close()      // close here, or TLS would announce a graceful close first
	}
}

func closing(reason closeReason, format string, args ...any) *closeError {
	return &closeError{reason, fmt.Errorf(format, args...)}
}

// socketClosed converts a socket error to a closeError.
func socketClosed(err error) *closeError {
	var c *closeError
	switch {
	case errors.As(err, &c):
		return c
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrClosedPipe), errors.Is(err, net.ErrClosed),
		errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return &closeError{closedByClient, err}
	default:
		return &closeError{closedError, err}
	}
}
