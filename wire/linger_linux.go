package wire

import (
	"net"

	"golang.org/x/sys/unix"
)

// allArrived reports whether the peer has acknowledged every byte that was written before CloseWrite.
func allArrived(tcp *net.TCPConn) (arrived bool) {
	raw, err := tcp.SyscallConn()
	return err == nil && raw.Control(func(fd uintptr) {
		unacknowledged, err := unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
		arrived = err == nil && unacknowledged <= 1 // the FIN counts as one byte
	}) == nil && arrived
}
