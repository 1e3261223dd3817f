package wire

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"time"
)

// lingerTimeout and lingerBytes bound the reading after the last reply of a graceful close. Closing a socket with
// unread bytes resets it, and some systems then discard replies that the client has not read.
const (
	lingerTimeout = 100 * time.Millisecond
	lingerBytes   = 1 << 20
)

// linger shuts down the write side and keeps reading briefly. The caller then closes nc.
//
// A client that has not disconnected by then does not monitor its idle connections. During shutdown, the close resets
// such a connection, so that the client's next write fails and it reconnects immediately. Otherwise the write would
// succeed and the read would fail, which makes franz-go back off: 250 ms for the first restarted node, 500 ms for the
// next, and so on. A reset discards undelivered data, so it is used only if everything has arrived.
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
