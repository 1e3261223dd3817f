package main

import (
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"
)

// hangups forwards SIGHUP to reload, so that operators can reload certificates. If the signal comes because the terminal
// has closed, the context ends instead.
func hangups(parent context.Context, stdin io.Reader) (ctx context.Context, reload <-chan struct{}, stop func()) {
	ctx, cancel := context.WithCancelCause(parent)
	signals, now := make(chan os.Signal, 1), make(chan struct{}, 1)
	signal.Notify(signals, syscall.SIGHUP)
	inTerminal := hasTerminal(stdin)
	go func() { // ends with the context
		for {
			select {
			case <-ctx.Done():
				return
			case <-signals:
			}
			if inTerminal && !hasTerminal(stdin) {
				cancel(interruption{syscall.SIGHUP})
				return
			}
			select {
			case now <- struct{}{}:
			default: // a reload is already pending
			}
		}
	}()
	return ctx, now, func() {
		signal.Stop(signals)
		cancel(nil)
	}
}
