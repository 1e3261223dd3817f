package fleet

import (
	"io"
	"net"
	"time"
)

// AdmitsPeerWithoutKey reports whether a node's peer port accepts the hello of a new node that proves no gossip key.
func AdmitsPeerWithoutKey(address string) (bool, error) {
	const helloBytes, wait = 58, 30 * time.Second
	conn, err := net.DialTimeout("tcp", address, wait)
	if err != nil {
		return false, err
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(time.Now().Add(wait)); err != nil {
		return false, err
	}
	hello := make([]byte, helloBytes)
	copy(hello, "K\x01")
	if _, err := conn.Write(hello); err != nil {
		return false, err
	}
	var code [1]byte
	_, err = io.ReadFull(conn, code[:])
	return err == nil && code[0] == 0, err
}
