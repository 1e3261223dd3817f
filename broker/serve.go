package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/wire"
)

const (
	// leaveWait bounds how long a shutdown waits for leadership to move (replication.md 5.6).
	leaveWait = 10 * time.Second
	// leaderless is how long a stopping node waits for a new controller: two elections.
	leaderless = 2 * time.Second
)

// serve handles clients until ctx ends or a listener fails. Then it shuts down in order: it finishes the writes over HTTP,
// moves leadership away, stops reading requests, sends the outstanding responses, and closes the connections.
func (b *Broker) serve(ctx context.Context) error {
	registry, err := wire.NewRegistry(b.api.List())
	if err != nil {
		return err
	}
	serving, stopServing := context.WithCancel(context.WithoutCancel(ctx))
	defer stopServing()
	limits := b.settings.Broker()
	options := wire.Options{
		Registry: registry, Listener: kafka.MainListener, Logger: b.logger, Registerer: b.options.Registry,
		Secure:              func(ctx context.Context, nc net.Conn) (net.Conn, wire.Peer, error) { return b.secure(ctx, serving, nc) },
		Budget:              b.budget,
		LoginFirst:          b.options.Security.KafkaAuth == "required",
		MaxConnections:      func() int { return b.settings.Broker().MaxConnections },
		Connections:         b.budget.NewPool("kafka_connections", int64(b.files.connections)),
		MaxConnectionsPerIP: func() int { return b.settings.Broker().MaxConnectionsPerIP },
		HitBug:              &b.health.hitBug,
		Admit:               b.admit,
		MaxRequestBytes:     limits.SocketRequestMaxBytes, IdleTimeout: orForever(limits.ConnectionsMaxIdle), Strict: b.options.strictWire,
	}
	b.server = wire.NewServer(options)
	failed := make(chan error, len(b.ports))
	go func() { failed <- b.server.Serve(serving, b.options.Kafka) }()
	for _, p := range b.ports[1:] {
		go func() { failed <- b.serveBeside(serving, p) }()
	}
	var locally sync.WaitGroup
	locally.Go(func() { _ = b.server.Serve(serving, b.cluster.Peers().Relayed()) }) // it fails only when the peer port closes
	locally.Go(func() { _ = b.server.Serve(serving, b.console.Listener()) })        // it cannot fail
	locally.Go(func() { b.closeEnded(serving) })
	if b.options.AdvertiseFile != "" {
		locally.Go(func() { b.watchAdvertiseFile(serving) })
	}
	if b.local != nil {
		locally.Go(func() {
			if err := b.server.Serve(serving, b.local); err != nil {
				b.logger.Warn("the local socket has failed", "err", err)
			}
		})
	}
	ended := 0
	select {
	case <-ctx.Done():
		b.leave(ctx)
	case err = <-failed:
		ended++
	}
	stopServing()
	for range len(b.ports) - ended {
		err = errors.Join(err, <-failed)
	}
	locally.Wait()
	if err != nil {
		err = fmt.Errorf("the Kafka listener failed: %w", err)
	}
	bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopWait)
	defer cancel()
	b.health.serving.Store(false)
	b.endWaiting()
	return errors.Join(err, b.server.Shutdown(bounded), b.peerServer.Shutdown(bounded))
}

func (b *Broker) isReplaced() bool { return b.pinned != nil && b.pinned.Check() != nil }

// leave moves leadership to other brokers while this node still serves (replication.md 5.6).
func (b *Broker) leave(ctx context.Context) {
	b.logger.Info("stopping")
	if b.options.TurnWait > 0 && !b.isReplaced() {
		b.awaitTurn(context.WithoutCancel(ctx))
	}
	b.finishIngest()
	bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveWait)
	defer cancel()
	b.tasks.Go(func() { b.giveUpAlone(bounded, cancel) })
	if err := b.cluster.Leave(bounded); err != nil {
		b.logger.Warn("stopping without transferring leadership; other nodes will take over after the session timeout", "err", err)
	}
	b.owners.CatchUp()
	b.host.CatchUp()
}

// finishIngest rejects new ingest requests, and waits for those that are writing. A canceled one could not tell its client
// whether the lines were stored, and the client would send them again.
func (b *Broker) finishIngest() {
	finished := make(chan struct{})
	b.tasks.Go(func() {
		b.ingesting.Stop(func() {})
		close(finished)
	})
	select {
	case <-finished:
	case <-time.After(stopWait):
	}
}

func (b *Broker) awaitTurn(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, b.options.TurnWait)
	defer cancel()
	b.tasks.Go(func() {
		select {
		case <-b.options.Hurry:
			cancel()
		case <-ctx.Done():
		}
	})
	b.cluster.AwaitTurn(ctx)
}

// giveUpAlone ends the wait for a leadership transfer if there has been no controller for longer than an election takes.
// That happens when the whole cluster is stopping and this node is among the last.
func (b *Broker) giveUpAlone(ctx context.Context, giveUp func()) {
	tick := time.NewTicker(leaderless / 10)
	defer tick.Stop()
	for missed := 0; missed < 10; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		missed++
		if b.cluster.Controller() >= 0 {
			missed = 0
		}
	}
	giveUp()
}
