package serve

import (
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
)

// hangups forwards SIGHUP to reload, so that operators can reload certificates. If the signal comes because the terminal
// has closed, the context ends instead.
func hangups(parent context.Context, stdin io.Reader) (ctx context.Context, reload <-chan struct{}, stop func()) {
	ctx, cancel := context.WithCancelCause(parent)
	signals, now := make(chan os.Signal, 1), make(chan struct{}, 1)
	signal.Notify(signals, syscall.SIGHUP)
	inTerminal := cmdline.HasTerminal(stdin)
	go func() { // ends with the context
		for {
			select {
			case <-ctx.Done():
				return
			case <-signals:
			}
			if inTerminal && !cmdline.HasTerminal(stdin) {
				cancel(cmdline.Interruption{Signal: syscall.SIGHUP})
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
