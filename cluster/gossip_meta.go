package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// standing is a node's progress toward joining a cluster, which it publishes by gossip.
type standing uint8

const (
	standingEmpty  standing = iota // belongs to no cluster
	standingVoted                  // has voted to bootstrap one
	standingFormed                 // belongs to a cluster
)

// member is the metadata that one incarnation of a node gossips about itself. Each incarnation has its own name,
// because memberlist would not let a node return at another address until its previous incarnation is declared dead,
// several seconds later.
type member struct {
	identity
	run         uint64 // its start time; the later incarnation of a node wins
	clusterID   uuid.ID
	peerAddress string
	standing    standing
	expect      int // BootstrapExpect
}

// memberVersion is the first byte of an encoded member. Readers ignore bytes after the fields they know,
// so a field can be added without a new version.
const memberVersion = 1

var errMember = errors.New("cannot decode a node's gossip metadata")

// name returns the incarnation's name in memberlist.
func (m *member) name() string { return fmt.Sprintf("%d-%x", m.node, m.run) }

func (m *member) append(dst []byte) []byte {
	dst = appendIdentity(append(dst, memberVersion), m.identity)
	dst = appendUint64(dst, m.run)
	dst = append(dst, m.clusterID[:]...)
	dst = append(dst, byte(m.standing), byte(m.expect), byte(len(m.peerAddress)))
	dst = append(dst, m.peerAddress...)
	return append(dst, 1) // release 0.6 proves its key only to nodes that send this
}

// maxAddress bounds a peer address, so that a member fits into memberlist's 512 bytes.
const maxAddress = 255

func readMember(b []byte) (member, error) {
	const fixed = 1 + identityBytes + 8 + 16 + 3
	if len(b) < fixed || b[0] != memberVersion {
		return member{}, errMember
	}
	m := member{identity: readIdentity(b[1:])}
	m.run, b, _ = readUint64(b[1+identityBytes:])
	m.clusterID = uuid.ID(b)
	rest := b[16:]
	m.standing, m.expect = standing(rest[0]), int(rest[1])
	length := int(rest[2])
	if len(rest) < 3+length+1 || m.standing > standingFormed {
		return member{}, errMember
	}
	m.peerAddress = string(rest[3 : 3+length])
	return m, nil
}

// appendPeerAddress and readPeerAddress encode and decode an address in private requests.
func appendPeerAddress(dst []byte, address string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(address)))
	return append(dst, address...)
}

func readPeerAddress(b []byte) (address string, rest []byte, ok bool) {
	length, n := binary.Uvarint(b)
	if n <= 0 || length == 0 || length > maxAddress || uint64(len(b)-n) < length {
		return "", nil, false
	}
	b = b[n:]
	return string(b[:length]), b[length:], true
}
