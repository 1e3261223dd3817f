package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/alecthomas/kong"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
)

// execute runs the command. After an interrupt it does not wait for the command, which may be blocked on a terminal or an
// unresponsive node. A command that runs a node is the exception: it shuts down gracefully, and its watchdog keeps
// running until it has.
func execute(a *client.App, parsed *kong.Context) error {
	if name := parsed.Selected().Name; name == "serve" || name == "demo" || name == "watch" {
		return parsed.Run(a)
	}
	done := make(chan error, 1)
	go func() { done <- runClient(a, parsed) }() // is waited for, or ends with the process
	select {
	case err := <-done:
		return err
	case <-a.Ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(client.InterruptGrace):
		return context.Cause(a.Ctx)
	}
}

// runClient runs a command other than a node, after selecting its cluster if it has one.
func runClient(a *client.App, parsed *kong.Context) error {
	a.Given = map[string]bool{}
	for _, step := range parsed.Path {
		flag := step.Flag
		if flag == nil || step.Resolved {
			continue
		}
		if a.Given[flag.Name] && !flag.IsCumulative() && !flag.IsBool() {
			a.Note("warning", fmt.Sprintf("--%s is given more than once, and only the last one counts", flag.Name))
		}
		a.Given[flag.Name] = true
	}
	cmd := parsed.Selected().Target.Addr().Interface()
	if err := rejectEmptySelectors(a, parsed, cmd); err != nil {
		return err
	}
	if reader, ok := cmd.(interface{ ReadsStdin() bool }); ok {
		a.ReadsData = reader.ReadsStdin()
	}
	if cl, ok := cmd.(interface{ Prepare(*client.App, any) error }); ok {
		if err := cl.Prepare(a, cmd); err != nil {
			return err
		}
	}
	out := &checkedWriter{Writer: a.Stdout}
	a.Stdout = out
	if err := parsed.Run(a); err != nil {
		return a.Cause.Explain(err)
	}
	return out.failure()
}

// checkedWriter remembers a failed write, so that no command succeeds whose result, such as a new password, was lost.
type checkedWriter struct {
	io.Writer
	err atomic.Pointer[error]
}

func (w *checkedWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	if err != nil {
		w.err.CompareAndSwap(nil, &err)
	}
	return n, err
}

func (w *checkedWriter) failure() error {
	if err := w.err.Load(); err != nil {
		return fmt.Errorf("the command took effect, but its output is lost: %w", *err)
	}
	return nil
}

// exitCode prints the error, if any, and returns the exit code. A command that a signal ended returns 128 plus the signal
// number, as in a shell, unless a signal is its normal way to end.
func exitCode(a *client.App, err error) int {
	if err == nil {
		return 0
	}
	if told, ok := errors.AsType[cmdline.Exit](err); ok {
		if told.Err != nil {
			printError(a, told.Err, "")
		}
		return told.Code
	}
	if stopped, ok := errors.AsType[cmdline.Interruption](context.Cause(a.Ctx)); ok {
		if !errors.Is(err, context.Canceled) && !errors.Is(err, stopped) {
			printError(a, err, "")
		}
		return 128 + int(stopped.Signal)
	}
	if unread, ok := errors.AsType[*kong.ParseError](err); ok {
		if strings.HasPrefix(err.Error(), "unknown flag -X") {
			err = errors.New("unknown flag -X: in place of rpk's -X options, use -b HOST:PORT, --user, --password-file, " +
				"--tls-ca and --http, or save them with `chronik profile create`")
		}
		printError(a, err, fmt.Sprintf("Try `%s --help`.", commandPath(unread.Context)))
		return 2
	}
	printError(a, err, "")
	if errors.As(err, new(cmdline.UsageError)) {
		return 2
	}
	return 1
}

func commandPath(parsed *kong.Context) string {
	words := []string{parsed.Model.Name}
	for _, step := range parsed.Path {
		if step.Command != nil {
			words = append(words, step.Command.Name)
		}
	}
	return strings.Join(words, " ")
}

func printError(a *client.App, err error, hint string) {
	if a.JSON {
		_ = json.NewEncoder(a.Stderr).Encode(map[string]string{"error": err.Error()}) // there is nowhere to report a failure
		return
	}
	fmt.Fprintf(a.Stderr, "chronik: %v\n", err)
	if hint != "" {
		fmt.Fprintln(a.Stderr, hint)
	}
}
