//go:build !linux

package wire

import "net"

// allArrived always returns false, because other systems do not report this.
func allArrived(*net.TCPConn) bool { return false }
