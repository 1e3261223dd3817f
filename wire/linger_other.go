//go:build !linux

package wire

import "net"

// allArrived: elsewhere nobody tells.
func allArrived(*net.TCPConn) bool { return false }
