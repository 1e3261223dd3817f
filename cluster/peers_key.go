package cluster

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/trailer"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/raftmeta"
)

// On a connection without TLS, both ends prove the gossip key. The proofs come between a hello of version 2 and its answer, so
// they are the same for every kind of connection:
//
//	server  an answer with the code helloProve, and a nonce in place of the ids
//	caller  nonce [36], number of proofs uint8, a proof [32] for each of its keys
//	server  its own proof [32] with the first key that matched, or zeros
//
// A proof is an HMAC-SHA256 of the prover's role, the hello and both nonces. Each end then decides by itself whether it accepts
// what was proved, which may be noKey. The proofs do not protect the bytes that follow; only TLS does that.
//
// A node accepts more than its own key in two cases:
//
//   - On a directory whose cluster is below raftmeta.SafeDefaultsLevel, it also accepts noKey until it has raised the level.
//     The nodes of such a cluster may have different keys, and this one must read the metadata to name them.
//   - After its key has changed, it accepts the earlier ones until gossip shows that all brokers have the new one. So one
//     rolling restart rotates, adds or removes the key.
const (
	nonceBytes  = answerBytes - 1
	maxPeerKeys = 4
)

// peerKeysFile has a line for each accepted key in hex, the node's own first, and a checksum. It exists from SafeDefaultsLevel
// on, so that a node knows that level before it has read its metadata.
const peerKeysFile = "peer-keys"

// keyCheckInterval is how often a node that accepts more than its own key checks whether it still must.
const keyCheckInterval = 500 * time.Millisecond

var errNoProof = errors.New("the node at the other end has not proved this node's --gossip-key")

// peerKey is derived from a gossip key, so that the data directory does not hold that.
type peerKey [sha256.Size]byte

// noKey is the key of a node that has none.
var noKey peerKey

func derivePeerKey(gossipKey []byte) peerKey {
	if len(gossipKey) == 0 {
		return noKey
	}
	return peerKey(sum(gossipKey, "chronik peer port", nil))
}

func sum(key []byte, label string, text []byte) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(label))
	mac.Write(text)
	return mac.Sum(nil)
}

// keyring decides which keys a peer port accepts, and closes the connections of a key when it stops accepting that.
type keyring struct {
	// tolerant reports whether noKey is accepted because of a low feature level.
	tolerant func() bool
	others   connSet // connections that have not proved the node's own key

	mu   sync.Mutex // guards keys
	keys []peerKey  // the node's own first
}

func newKeyring(keys ...peerKey) *keyring {
	return &keyring{keys: keys, tolerant: func() bool { return false }}
}

func (r *keyring) all() []peerKey {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.keys
}

// provable returns the keys other than noKey.
func (r *keyring) provable() []peerKey {
	return slices.DeleteFunc(slices.Clone(r.all()), func(k peerKey) bool { return k == noKey })
}

func (r *keyring) accepts(key peerKey) bool {
	return slices.Contains(r.all(), key) || key == noKey && r.tolerant()
}

// track returns the connection to use after its other end has proved an accepted key.
func (r *keyring) track(conn net.Conn, proved peerKey) net.Conn {
	if isTLS(conn) || proved == r.all()[0] {
		return conn
	}
	return r.others.add(conn)
}

func (r *keyring) keepOnlyOwn() {
	r.mu.Lock()
	r.keys = r.keys[:1]
	r.mu.Unlock()
	r.others.close()
}

// challenge is the server's side of the exchange. It returns the key that the caller has proved.
func (r *keyring) challenge(conn net.Conn, hello []byte) (peerKey, error) {
	nonce := newNonce()
	if _, err := conn.Write(append([]byte{helloProve}, nonce...)); err != nil {
		return noKey, err
	}
	var head [nonceBytes + 1]byte
	if _, err := io.ReadFull(conn, head[:]); err != nil {
		return noKey, err
	}
	proofs := make([]byte, int(head[nonceBytes])*sha256.Size)
	if _, err := io.ReadFull(conn, proofs); err != nil {
		return noKey, err
	}
	text := slices.Concat(hello, nonce, head[:nonceBytes])
	proved := matchingKey(r.provable(), "caller", text, proofs)
	own := make([]byte, sha256.Size)
	if proved != noKey {
		own = sum(proved[:], "server", text)
	}
	_, err := conn.Write(own)
	return proved, err
}

// respond is the caller's side of the exchange. It returns the key that the server has proved.
func (r *keyring) respond(conn net.Conn, hello, serverNonce []byte) (peerKey, error) {
	keys := r.provable()
	nonce := newNonce()
	text := slices.Concat(hello, serverNonce, nonce)
	out := append(nonce, byte(len(keys)))
	for _, key := range keys {
		out = append(out, sum(key[:], "caller", text)...)
	}
	if _, err := conn.Write(out); err != nil {
		return noKey, err
	}
	proof := make([]byte, sha256.Size)
	if _, err := io.ReadFull(conn, proof); err != nil {
		return noKey, err
	}
	return matchingKey(keys, "server", text, proof), nil
}

func newNonce() []byte {
	nonce := make([]byte, nonceBytes)
	_, _ = rand.Read(nonce) // it never fails
	return nonce
}

func matchingKey(keys []peerKey, role string, text, proofs []byte) peerKey {
	for _, key := range keys {
		want := sum(key[:], role, text)
		for proof := range slices.Chunk(proofs, sha256.Size) {
			if hmac.Equal(proof, want) {
				return key
			}
		}
	}
	return noKey
}

// openKeyring combines the node's key with those that its last run accepted.
func (n *Node) openKeyring() *keyring {
	stored, err := readPeerKeys(n.o.FS, n.o.DataDir)
	n.keysRequired.Store(!errors.Is(err, fs.ErrNotExist))
	if err != nil && n.keysRequired.Load() {
		n.log.Warn("the node cannot read the peer keys of its last run, so it accepts only the current --gossip-key", "err", err)
	}
	keys := []peerKey{derivePeerKey(n.o.GossipKey)}
	for _, key := range stored {
		if key != keys[0] && len(keys) < maxPeerKeys {
			keys = append(keys, key)
		}
	}
	ring := newKeyring(keys...)
	ring.tolerant = func() bool { return !n.requiresKeys() && n.o.HasState }
	return ring
}

// requiresKeys reports whether the cluster is known to be at SafeDefaultsLevel.
func (n *Node) requiresKeys() bool {
	meta := n.metadata()
	return n.keysRequired.Load() || meta != nil && meta.Image().FeatureLevel() >= raftmeta.SafeDefaultsLevel
}

// settleKeys stores the accepted keys, and drops all but the node's own as soon as it may. It returns then, or when ctx ends.
func (n *Node) settleKeys(ctx context.Context) {
	for !n.checkKeys() && deadline.Sleep(ctx, keyCheckInterval) == nil {
	}
}

// checkKeys is one step of settleKeys, and reports whether it was the last.
func (n *Node) checkKeys() (settled bool) {
	n.checkingKeys.Lock()
	defer n.checkingKeys.Unlock()
	if !n.requiresKeys() {
		return false
	}
	ring := n.peers.keys
	if len(ring.all()) == 1 {
		ring.keepOnlyOwn()
	} else if n.broker.isLoaded() && len(n.lackingKey()) == 0 { // before, the list of brokers may be out of date
		ring.keepOnlyOwn()
		n.log.Info("all brokers have the new gossip key; the peer port no longer accepts the earlier one")
	}
	keys := ring.all()
	if stored, _ := readPeerKeys(n.o.FS, n.o.DataDir); !slices.Equal(stored, keys) {
		if err := writePeerKeys(n.o.FS, n.o.DataDir, keys); err != nil { // a full disk must not stop the node
			n.log.Debug("failed to store the peer keys; will retry", "err", err)
			return false
		}
	}
	return len(keys) == 1
}

// lackingKey returns the other brokers that gossip does not know. Gossip connects only nodes with the same key.
func (n *Node) lackingKey() (ids []int32) {
	heard, _ := n.gossip.view()
	for b := range n.metadata().Image().Brokers() {
		if b.ID != n.self.node && !slices.ContainsFunc(heard, func(m member) bool { return m.node == b.ID }) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// HadGossipKey reports whether the last run of a data directory's node required its peers to prove a key.
func HadGossipKey(fsys vfs.FS, dataDir string) bool {
	keys, _ := readPeerKeys(fsys, dataDir) // openKeyring reports a corrupt file
	return len(keys) > 0 && keys[0] != noKey
}

// GossipKeyID names a gossip key without revealing it, so that nodes can compare their keys.
func GossipKeyID(gossipKey []byte) string {
	if len(gossipKey) == 0 {
		return "none"
	}
	return hex.EncodeToString(sum(gossipKey, "chronik key id", nil)[:6])
}

func readPeerKeys(fsys vfs.FS, dataDir string) (keys []peerKey, _ error) {
	text, err := vfs.ReadFile(fsys, filepath.Join(dataDir, peerKeysFile), 1<<10)
	if err != nil {
		return nil, err
	}
	text, summed, err := trailer.Comment.Verify(text)
	if err != nil || !summed {
		return nil, fmt.Errorf("%s: %w", peerKeysFile, trailer.ErrMismatch)
	}
	for line := range strings.FieldsSeq(string(text)) {
		key, err := hex.DecodeString(line)
		if err != nil || len(key) != len(noKey) {
			return nil, fmt.Errorf("%s has a line that is not a key", peerKeysFile)
		}
		keys = append(keys, peerKey(key))
	}
	return keys, nil
}

func writePeerKeys(fsys vfs.FS, dataDir string, keys []peerKey) error {
	var text []byte
	for _, key := range keys {
		text = fmt.Appendf(text, "%x\n", key)
	}
	return vfs.WriteFileAtomic(fsys, filepath.Join(dataDir, peerKeysFile), trailer.Comment.Append(text))
}
