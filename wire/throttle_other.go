//go:build !linux

package wire

// peerClosed is 0 because other systems report this event without being asked.
const peerClosed = 0
