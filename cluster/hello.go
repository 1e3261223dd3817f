package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/chronik-stream/chronik/internal/base/tlsport"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// Every connection on the peer port begins with a hello in each direction. It identifies the cluster and the node at
// each end, and for Raft also the intended recipient: an address can be reused, and a voter must never respond in place
// of the address's previous owner (I24).
//
//	hello   kind, version, cluster id [16], from: node int32, directory [16], to: the same, or zero for any node
//	answer  code, cluster id [16], node int32, directory [16]
const (
	helloVersion   = 1
	provingVersion = 2 // proofs of the gossip key follow the hello; see peers_key.go
	identityBytes  = 4 + 16
	helloBytes     = 2 + 16 + 2*identityBytes
	answerBytes    = 1 + 16 + identityBytes
)

// Response codes for a hello.
const (
	helloOK byte = iota
	helloOtherCluster
	helloUnknown
	helloOtherNode
	helloNotFormed
	helloProve
	helloNoProof
)

// Errors with which a hello can be rejected.
var (
	// ErrOtherCluster means that the other node belongs to a different cluster.
	ErrOtherCluster = errors.New("the node at the other end belongs to another cluster")

	errOtherNode    = errors.New("another node answers at this address")
	errUnknownHello = errors.New("the node at the other end does not know this kind or version of hello; if it runs release 0.5 or older, upgrade it")
	errNotFormed    = errors.New("the node at the other end belongs to no cluster yet")
)

type hello struct {
	kind, version byte
	clusterID     uuid.ID
	from, to      identity
}

func appendIdentity(dst []byte, id identity) []byte {
	return append(binary.BigEndian.AppendUint32(dst, uint32(id.node)), id.directory[:]...)
}

func readIdentity(b []byte) identity {
	return identity{int32(binary.BigEndian.Uint32(b)), uuid.ID(b[4:identityBytes])}
}

func (h *hello) append(dst []byte) []byte {
	dst = append(append(dst, h.kind, h.version), h.clusterID[:]...)
	return appendIdentity(appendIdentity(dst, h.from), h.to)
}

// judge chooses the response to a hello for the node own in cluster clusterID. A node without a cluster talks only to
// other nodes without one. A node with a cluster also accepts those, since they may want to join, but only members may
// use Raft and relays.
func (h *hello) judge(clusterID uuid.ID, own identity) (byte, error) {
	raft := h.kind == kindRaft
	membersOnly := raft || h.kind == kindRelay
	switch {
	case !membersOnly && h.kind != kindKafka || h.version != helloVersion && h.version != provingVersion:
		return helloUnknown, fmt.Errorf("hello %q of version %d is not one of ours", h.kind, h.version)
	case clusterID.IsZero() && (membersOnly || !h.clusterID.IsZero()):
		return helloNotFormed, fmt.Errorf("node %s of cluster %s is early: this node has no cluster yet", h.from, h.clusterID)
	case h.clusterID != clusterID && (membersOnly || !h.clusterID.IsZero()):
		return helloOtherCluster, fmt.Errorf("node %s belongs to cluster %s, this node to %s", h.from, h.clusterID, clusterID)
	case !h.to.isZero() && h.to != own:
		return helloOtherNode, fmt.Errorf("node %s looks for %s, this is %s", h.from, h.to, own)
	}
	return helloOK, nil
}

// hello reads a caller's hello and responds to it. It returns the key that the caller has proved.
func (p *Peers) hello(conn net.Conn) (kind byte, proved peerKey, err error) {
	if err := conn.SetDeadline(time.Now().Add(helloTimeout)); err != nil {
		return 0, noKey, err
	}
	var in [helloBytes]byte
	if _, err := io.ReadFull(conn, in[:]); err != nil {
		return 0, noKey, fmt.Errorf("read hello: %w", err)
	}
	if in[0] == tlsport.Handshake {
		_, _ = conn.Write([]byte("no TLS")) // not a TLS record, so the caller learns that TLS is off
		return 0, noKey, errNoPeerTLS
	}
	h := hello{
		kind: in[0], version: in[1], clusterID: uuid.ID(in[2:18]),
		from: readIdentity(in[18:]), to: readIdentity(in[18+identityBytes:]),
	}
	if h.version == provingVersion {
		proved, err = p.keys.challenge(conn, in[:])
		if err != nil {
			return 0, noKey, fmt.Errorf("ask for proof of the gossip key: %w", err)
		}
	}
	trusted := isTLS(conn) || p.keys.accepts(proved)
	own := *p.clusterID.Load()
	code, refused := h.judge(own, p.self)
	if h.from == p.self {
		p.ownCalls.Add(1)
	}
	if claimed := p.claimed.Load(); claimed != nil && (code == helloOtherCluster || code == helloNotFormed) {
		(*claimed)(h, trusted)
	}
	answer := appendIdentity(append([]byte{code}, own[:]...), p.self)
	if !trusted { // the caller learns no ids
		answer = append([]byte{helloNoProof}, make([]byte, answerBytes-1)...)
		refused = errNoProof
	}
	if _, err := conn.Write(answer); err != nil {
		return 0, noKey, fmt.Errorf("answer hello: %w", err)
	}
	if refused != nil {
		return 0, noKey, refused
	}
	return h.kind, proved, conn.SetDeadline(time.Time{})
}

// introduction is how the other end of a connection identified itself.
type introduction struct {
	identity
	clusterID uuid.ID
	proved    peerKey
}

// sayHello performs the caller's side of the hello, with proof of the gossip key if there is one and the connection has no TLS.
// It returns the introduction even if the hello is rejected, unless the other end lacks the key.
func (p *Peers) sayHello(conn net.Conn, deadline time.Time, kind byte, to identity) (introduction, error) {
	if err := conn.SetDeadline(deadline); err != nil {
		return introduction{}, err
	}
	h := hello{kind: kind, version: helloVersion, clusterID: *p.clusterID.Load(), from: p.self, to: to}
	if len(p.keys.provable()) > 0 && !isTLS(conn) {
		h.version = provingVersion
	}
	out := h.append(nil)
	if _, err := conn.Write(out); err != nil {
		return introduction{}, fmt.Errorf("say hello: %w", err)
	}
	var answer [answerBytes]byte
	_, err := io.ReadFull(conn, answer[:])
	proved := noKey
	if err == nil && answer[0] == helloProve {
		proved, err = p.keys.respond(conn, out, answer[1:])
		if err == nil {
			_, err = io.ReadFull(conn, answer[:])
		}
	}
	if err != nil {
		return introduction{}, fmt.Errorf("wait for the answer to hello: %w", err)
	}
	if !isTLS(conn) && !p.keys.accepts(proved) {
		return introduction{}, errNoProof
	}
	met := introduction{readIdentity(answer[17:]), uuid.ID(answer[1:17]), proved}
	switch answer[0] {
	case helloOK:
		return met, conn.SetDeadline(time.Time{})
	case helloOtherCluster:
		return met, fmt.Errorf("%w: it is of %s", ErrOtherCluster, met.clusterID)
	case helloOtherNode:
		return met, fmt.Errorf("%w: %s", errOtherNode, met.identity)
	case helloNotFormed:
		return met, errNotFormed
	case helloUnknown:
		return met, errUnknownHello
	case helloNoProof:
		return met, errors.New("the node at the other end has a --gossip-key that this node lacks")
	}
	return met, fmt.Errorf("hello was answered with %d", answer[0])
}
