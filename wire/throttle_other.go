//go:build !linux

package wire

import "golang.org/x/sys/unix"

// peerClosed must be requested on macOS, whose poll does not watch a descriptor without events.
const peerClosed = unix.POLLHUP
