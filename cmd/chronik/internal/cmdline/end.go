// Package cmdline has what the node and the client commands share: how they read their command line, and how they end.
package cmdline

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/chronik-stream/chronik/internal/base/platform"
)

// Exit ends the process with a code, after the output is written. kong uses it after --help, and so do a child process and a node.
type Exit struct {
	Code int
	Err  error // printed first, unless it is nil
}

func (e Exit) Error() string { return fmt.Sprint("exit code ", e.Code) }

// UsageError is a command line error that the parser cannot detect.
type UsageError struct{ error }

func (e UsageError) Unwrap() error { return e.error }

// WrongUse returns a UsageError.
func WrongUse(format string, args ...any) error { return UsageError{fmt.Errorf(format, args...)} }

// Interruption is the signal that ended a command's context.
type Interruption struct{ Signal syscall.Signal }

func (i Interruption) Error() string { return "interrupted: " + i.Signal.String() }

// Interruptible returns a context that ends with the first SIGINT or SIGTERM. See SecondSignal for the second.
func Interruptible(parent context.Context) (ctx context.Context, stop func()) {
	signals, second := make(chan os.Signal, 2), make(chan struct{})
	ctx, cancel := context.WithCancelCause(context.WithValue(parent, secondKey{}, second))
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	go func() { // ends with stop
		if s, ok := <-signals; ok {
			cancel(Interruption{s.(syscall.Signal)})
		}
		<-signals
		close(second)
	}()
	return ctx, func() {
		signal.Stop(signals)
		close(signals)
		cancel(nil)
	}
}

type secondKey struct{}

// SecondSignal is closed when an interruptible context is interrupted again. It is nil for other contexts.
func SecondSignal(ctx context.Context) <-chan struct{} {
	second, _ := ctx.Value(secondKey{}).(chan struct{})
	return second
}

// HasTerminal reports whether a reader or writer is a terminal that is still open.
func HasTerminal(in any) bool {
	file, ok := in.(*os.File)
	return ok && platform.IsTerminal(file)
}
