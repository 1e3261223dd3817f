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

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
)

// interruptGrace is how long an interrupted command may take to print its progress.
const interruptGrace = time.Second

// do runs the command. After an interrupt it does not wait for the command, which may be blocked on a terminal or an
// unresponsive node. A command that runs a node is the exception: it shuts down gracefully, and its watchdog keeps
// running until it has.
func (a *app) do(parsed *kong.Context) error {
	if name := parsed.Selected().Name; name == "serve" || name == "demo" || name == "watch" {
		return parsed.Run(a)
	}
	done := make(chan error, 1)
	go func() { done <- a.runClient(parsed) }() // is waited for, or ends with the process
	select {
	case err := <-done:
		return err
	case <-a.ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(interruptGrace):
		return context.Cause(a.ctx)
	}
}

// runClient runs a command other than a node, after selecting its cluster if it has one.
func (a *app) runClient(parsed *kong.Context) error {
	a.given = map[string]bool{}
	for _, step := range parsed.Path {
		flag := step.Flag
		if flag == nil || step.Resolved {
			continue
		}
		if a.given[flag.Name] && !flag.IsCumulative() && !flag.IsBool() {
			a.note("warning", fmt.Sprintf("--%s is given more than once, and only the last one counts", flag.Name))
		}
		a.given[flag.Name] = true
	}
	cmd := parsed.Selected().Target.Addr().Interface()
	if err := a.rejectEmptySelectors(parsed, cmd); err != nil {
		return err
	}
	if reader, ok := cmd.(interface{ readsStdin() bool }); ok {
		a.readsData = reader.readsStdin()
	}
	if client, ok := cmd.(interface{ prepare(*app, any) error }); ok {
		if err := client.prepare(a, cmd); err != nil {
			return err
		}
	}
	out := &checkedWriter{Writer: a.stdout}
	a.stdout = out
	if err := parsed.Run(a); err != nil {
		return a.cause.explain(err)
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

// end prints the error, if any, and returns the exit code. A command that a signal ended returns 128 plus the signal
// number, as in a shell, unless a signal is its normal way to end.
func (a *app) end(err error) int {
	if err == nil {
		return 0
	}
	if told, ok := errors.AsType[cmdline.Exit](err); ok {
		if told.Err != nil {
			a.fail(told.Err, "")
		}
		return told.Code
	}
	if stopped, ok := errors.AsType[cmdline.Interruption](context.Cause(a.ctx)); ok {
		if !errors.Is(err, context.Canceled) && !errors.Is(err, stopped) {
			a.fail(err, "")
		}
		return 128 + int(stopped.Signal)
	}
	if unread, ok := errors.AsType[*kong.ParseError](err); ok {
		if strings.HasPrefix(err.Error(), "unknown flag -X") {
			err = errors.New("unknown flag -X: in place of rpk's -X options, use -b HOST:PORT, --user, --password-file, " +
				"--tls-ca and --http, or save them with `chronik profile create`")
		}
		a.fail(err, fmt.Sprintf("Try `%s --help`.", commandPath(unread.Context)))
		return 2
	}
	a.fail(err, "")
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

func (a *app) fail(err error, hint string) {
	if a.json {
		_ = json.NewEncoder(a.stderr).Encode(map[string]string{"error": err.Error()}) // there is nowhere to report a failure
		return
	}
	fmt.Fprintf(a.stderr, "chronik: %v\n", err)
	if hint != "" {
		fmt.Fprintln(a.stderr, hint)
	}
}

// caution prints a warning that is a sentence of its own, and so needs no label unless it is JSON.
func (a *app) caution(format string, args ...any) {
	if a.json {
		a.note("warning", fmt.Sprintf(format, args...))
	} else {
		fmt.Fprintf(a.stderr, format+"\n", args...)
	}
}

// note prints a remark, such as how an ambiguous flag value was interpreted. With --json it prints only warnings, each
// as a line of JSON like an error.
func (a *app) note(label, text string) {
	if text != "" && !a.json {
		fmt.Fprintf(a.stderr, "%s: %s\n", label, text)
	} else if text != "" && label == "warning" {
		_ = json.NewEncoder(a.stderr).Encode(map[string]string{label: text}) // there is nowhere to report a failure
	}
}
