package cluster

import (
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

var keyA, keyB = []byte("aaaaaaaaaaaaaaaa"), []byte("bbbbbbbbbbbbbbbb")

func openPeers(t *testing.T, keys *keyring) *Peers {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Must(t, err)
	p := newPeers(listener, "", nil, keys, slog.New(slog.DiscardHandler), identity{9, uuid.ID{9}}, nil)
	p.SetClusterID(uuid.ID{1})
	t.Cleanup(func() { _ = p.Close() })
	return p
}

func TestPeersProveTheKeyOnEveryKindOfConnection(t *testing.T) {
	t.Parallel()
	a, b := derivePeerKey(keyA), derivePeerKey(keyB)
	upgrading := newKeyring(a)
	upgrading.tolerant = func() bool { return true }
	for name, c := range map[string]struct {
		one, other *keyring
		connect    bool
	}{
		"no keys":                    {newKeyring(noKey), newKeyring(noKey), true},
		"the same key":               {newKeyring(a), newKeyring(a), true},
		"different keys":             {newKeyring(a), newKeyring(b), false},
		"one has no key":             {newKeyring(a), newKeyring(noKey), false},
		"rotating, and not yet":      {newKeyring(b, a), newKeyring(a), true},
		"rotating, and done":         {newKeyring(b, a), newKeyring(b), true},
		"rotating, and no key":       {newKeyring(b, a), newKeyring(noKey), false},
		"adding a key, and not yet":  {newKeyring(a, noKey), newKeyring(noKey), true},
		"removing, and not yet":      {newKeyring(noKey, a), newKeyring(a), true},
		"below the level, no key":    {upgrading, newKeyring(noKey), true},
		"below the level, and at it": {upgrading, newKeyring(a), true},
		"below the level, other key": {upgrading, newKeyring(b), false},
	} {
		one, other := openPeers(t, c.one), openPeers(t, c.other)
		for _, kind := range []byte{kindRaft, kindKafka, kindRelay} {
			for _, ends := range [][2]*Peers{{one, other}, {other, one}} {
				conn, met, err := ends[0].dial(t.Context(), kind, ends[1].Address(), identity{})
				if (err == nil) != c.connect || err != nil && met != (introduction{}) {
					t.Errorf("%s, kind %c: met %v, %v", name, kind, met, err)
				}
				if err == nil {
					_ = conn.Close()
				}
			}
		}
	}
}

func withKey(key []byte) func(*Options) { return func(o *Options) { o.GossipKey = key } }

// admits reports whether a node's peer port accepts a caller with a gossip key.
func (h *host) admits(t *testing.T, key []byte) bool {
	caller := openPeers(t, newKeyring(derivePeerKey(key)))
	caller.SetClusterID(h.ClusterID())
	_, err := caller.introduce(testContext(t), h.Peers().Address())
	return err == nil
}

func raiseLevel(t *testing.T, h *host) {
	_, err := h.propose(testContext(t), &raftmeta.RaiseFeatureLevel{Level: raftmeta.SafeDefaultsLevel})
	testutil.Must(t, err)
}

func TestProofIsRequiredFromTheFeatureLevelOn(t *testing.T) {
	t.Parallel()
	p := newPlace(t, 1)
	p.options = withKey(keyA)
	h := startAll(t, 1, p)[0]
	if h.admits(t, nil) {
		t.Error("a new cluster admits a caller without the key")
	}
	h.kill()
	h = startAll(t, 1, p)[0] // like a directory of release 0.5
	activate(t, h)
	caller := openPeers(t, newKeyring(noKey))
	caller.SetClusterID(h.ClusterID())
	conn, _, err := caller.dial(t.Context(), kindKafka, h.Peers().Address(), identity{})
	testutil.Must(t, err)
	defer func() { _ = conn.Close() }()

	raiseLevel(t, h)
	if h.admits(t, nil) || !h.admits(t, keyA) {
		t.Error("the raise does not require the key")
	}
	testutil.Must(t, conn.SetDeadline(time.Now().Add(patience)))
	if _, err := conn.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("a connection without proof stays open: %v", err)
	}
	eventually(t, "the level is stored", func() bool { return HadGossipKey(h.o.FS, p.dir) })

	for _, corrupt := range []bool{false, true} {
		h.kill()
		if corrupt {
			testutil.Must(t, os.WriteFile(filepath.Join(p.dir, peerKeysFile), []byte("00\n"), 0o600))
		}
		h, err = p.open(1) // it has not read its metadata
		testutil.Must(t, err)
		if h.admits(t, nil) || !h.admits(t, keyA) {
			t.Errorf("after a start (corrupt file: %v), the key is not required", corrupt)
		}
	}
}
