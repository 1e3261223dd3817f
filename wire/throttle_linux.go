package wire

import "golang.org/x/sys/unix"

// peerClosed is the poll event for a peer that has stopped sending. A full close is always reported.
const peerClosed = unix.POLLRDHUP
