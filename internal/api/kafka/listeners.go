package kafka

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// MainListener is the name of the client port that every broker has, even if it uses TLS.
const MainListener = "PLAINTEXT"

// TenantLabel begins the advertised host of a listener whose clients choose their tenant by the name that they connect to.
const TenantLabel = "{tenant}."

// seenFrom returns a broker with its address on the client's listener. ok is false if the client cannot reach that
// broker.
func seenFrom(s *wire.Session, b *raftmeta.Broker) (seen *raftmeta.Broker, ok bool) {
	seen, ok = atListener(s.Listener, b)
	if !ok || !strings.HasPrefix(seen.KafkaHost, TenantLabel) {
		return seen, ok
	}
	named := *seen
	named.KafkaHost = strings.TrimPrefix(seen.KafkaHost, TenantLabel)
	if tenant := termsOf(s).Tenant; tenant != "" {
		named.KafkaHost = tenant + "." + named.KafkaHost
	}
	return &named, true
}

// atListener returns a broker with the advertised address of one of its listeners.
func atListener(listener string, b *raftmeta.Broker) (seen *raftmeta.Broker, ok bool) {
	if isMain(listener) {
		return b, true
	}
	return b.At(listener)
}

// isMain reports whether listener is the main listener or the one for other brokers.
func isMain(listener string) bool { return listener == MainListener || listener == peerListener }

// leaderSeen returns the broker with an ID as this client sees it, or nil if the client cannot reach it.
func (a *API) leaderSeen(r *wire.Request, id int32) *raftmeta.Broker {
	leader, ok := a.meta.Image().Broker(id)
	if !ok {
		return nil
	}
	leader, _ = seenFrom(r.Session, leader)
	return leader
}

// reachable reports whether clients of a listener can reach the broker with this ID, according to its registration.
func reachable(listener string, img *raftmeta.Image, id int32) bool {
	b, ok := img.Broker(id)
	if ok {
		_, ok = atListener(listener, b)
	}
	return ok
}

// leaderFor returns the partition leader to advertise to clients of a listener, and the accompanying error code.
func leaderFor(listener string, img *raftmeta.Image, p *raftmeta.Partition) (leader int32, code int16) {
	switch {
	case p.Leader == raftmeta.NoLeader:
		return p.Leader, kerr.LeaderNotAvailable.Code
	case !isMain(listener) && !reachable(listener, img, p.Leader):
		return raftmeta.NoLeader, kerr.ListenerNotFound.Code
	}
	return p.Leader, 0
}
