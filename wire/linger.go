package wire

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"time"
)

// lingerTimeout and lingerBytes bound the reading after the last reply of an orderly end: closing a
// socket with unread bytes resets it, and some systems then discard replies the client had not read.
const (
	lingerTimeout = 100 * time.Millisecond
	lingerBytes   = 1 << 20
)

// linger says that no more replies come and reads on for a moment. The caller closes nc then.
//
// A client that has not hung up by then does not watch its idle connections. If the server shuts down, the close resets such a connection, so
// that the next write fails, and the client dials anew at once. Without that the write succeeds and its answer fails, for which franz-go backs
// off: 250 ms for the first node that has restarted, 500 ms for the next, and so on. A reset drops what has not arrived, so it needs all to have.
func linger(nc net.Conn, byShutdown bool) {
	tcp, ok := innermost(nc).(*net.TCPConn)
	if !ok {
		return
	}
	if secured, ok := nc.(*tls.Conn); ok && secured.CloseWrite() != nil {
		return
	}
	if tcp.CloseWrite() != nil || tcp.SetReadDeadline(time.Now().Add(lingerTimeout)) != nil {
		return
	}
	_, err := io.CopyN(io.Discard, tcp, lingerBytes)
	if byShutdown && errors.Is(err, os.ErrDeadlineExceeded) && allArrived(tcp) {
		reset(tcp)
	}
}
