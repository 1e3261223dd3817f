package cli

import (
	"bufio"
	"context"
	"io"
	"os"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/platform"
	"github.com/chronik-stream/chronik/internal/base/textfile"
)

// input returns the rest of standard input, after the lines that readLine has consumed.
func (a *app) input() io.Reader {
	if a.lines != nil {
		return a.lines
	}
	return a.stdin
}

// readLine reads a line of standard input, with its line feed. It returns when the command is interrupted, so that the
// caller can restore the terminal.
func (a *app) readLine() (string, error) {
	if a.lines == nil && cmdline.HasTerminal(a.stdin) { // looking for a byte order mark would use up Ctrl-D
		a.lines = bufio.NewReader(a.stdin)
	} else if a.lines == nil {
		a.lines = bufio.NewReader(textfile.NewReader(a.stdin))
	}
	type result struct {
		line string
		err  error
	}
	read, lines := make(chan result, 1), a.lines
	go func() { // is waited for, or ends with the process
		line, err := lines.ReadString('\n')
		read <- result{line, err}
	}()
	select {
	case r := <-read:
		return r.line, r.err
	case <-a.ctx.Done():
		return "", context.Cause(a.ctx)
	}
}

// passwordSource returns where to read a password. That is the user's terminal if standard input is a pipe with the
// command's data, and otherwise the next line of standard input.
func (a *app) passwordSource() (from *app, done func()) {
	if a.readsData && a.attended && !cmdline.HasTerminal(a.stdin) {
		if terminal, err := os.Open("/dev/tty"); err == nil {
			return &app{ctx: a.ctx, stdin: terminal}, func() { _ = terminal.Close() } // it was only read
		}
	}
	return a, func() {}
}

// hideInput keeps a terminal from showing what is typed, until show is called.
func hideInput(in io.Reader) (show func()) {
	if file, ok := in.(*os.File); ok {
		return platform.HideInput(file)
	}
	return func() {}
}
