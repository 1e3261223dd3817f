package cluster

import (
	"context"
	"errors"
	"io"
	"syscall"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// probePause is the minimum time between two connection attempts to a broker.
const probePause = 100 * time.Millisecond

// probeSoon is the delay before a second attempt right after a connection was lost. A dying process closes its sockets
// one by one, so its port may still be open at the first attempt.
const probeSoon = 5 * time.Millisecond

// probe holds an idle connection to the peer port of one broker incarnation. When the process dies, its kernel closes
// the connection and refuses the next one. Together these prove immediately that the process is dead. Heartbeats detect
// all other failures, such as lost packets or a paused process.
type probe struct {
	epoch  int64
	cancel context.CancelFunc
}

// probeAll keeps one probe for each other broker that is not fenced.
func (t *term) probeAll(im *raftmeta.Image) {
	for id, p := range t.probes {
		if b, ok := im.Broker(id); !ok || b.Epoch != p.epoch || b.State == raftmeta.Fenced {
			p.cancel()
			delete(t.probes, id)
		}
	}
	for b := range im.Brokers() {
		if t.probes[b.ID] != nil || b.State == raftmeta.Fenced || b.ID == t.c.n.o.NodeID {
			continue
		}
		ctx, cancel := context.WithCancel(t.ctx)
		t.probes[b.ID] = &probe{b.Epoch, cancel}
		broker, epoch := b.ID, b.Epoch
		t.running.Go(func() { t.c.n.probe(ctx, broker, func() { t.c.refused(broker, epoch) }) })
	}
}

// probe calls refused whenever a broker's peer port refuses a connection, until ctx ends.
func (n *Node) probe(ctx context.Context, broker int32, refused func()) {
	pause := probePause
	for ctx.Err() == nil {
		err := n.holdConnection(ctx, broker)
		if err == nil {
			pause = probeSoon // a long-lived connection has ended, so check the broker at once
			continue
		}
		if errors.Is(err, syscall.ECONNREFUSED) {
			refused()
		}
		timer := time.NewTimer(pause)
		pause = min(2*pause, probePause)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
		}
	}
}

var errProbe = errors.New("the broker cannot be reached")

// holdConnection connects to a broker and waits until the connection ends. It returns an error if it cannot connect, or
// the connection ends at once.
func (n *Node) holdConnection(ctx context.Context, broker int32) error {
	address, ok := n.PeerAddress(broker)
	if !ok {
		return errProbe
	}
	conn, _, err := n.peers.dial(ctx, kindKafka, address, identity{})
	if err != nil {
		return err
	}
	since := time.Now()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	_, _ = io.Copy(io.Discard, io.LimitReader(conn, 1)) // no data is sent; this returns when the connection closes
	_ = conn.Close()
	if time.Since(since) < probePause {
		return errProbe
	}
	return nil
}
