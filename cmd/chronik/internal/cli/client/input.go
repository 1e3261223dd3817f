package client

import (
	"bufio"
	"context"
	"io"
	"os"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/platform"
	"github.com/chronik-stream/chronik/internal/base/textfile"
)

// Input returns the rest of standard input, after the lines that readLine has consumed.
func (a *App) Input() io.Reader {
	if a.lines != nil {
		return a.lines
	}
	return a.Stdin
}

// readLine reads a line of standard input, with its line feed. It returns when the command is interrupted, so that the
// caller can restore the terminal.
func (a *App) readLine() (string, error) {
	if a.lines == nil && cmdline.HasTerminal(a.Stdin) { // looking for a byte order mark would use up Ctrl-D
		a.lines = bufio.NewReader(a.Stdin)
	} else if a.lines == nil {
		a.lines = bufio.NewReader(textfile.NewReader(a.Stdin))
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
	case <-a.Ctx.Done():
		return "", context.Cause(a.Ctx)
	}
}

// passwordSource returns where to read a password. That is the user's terminal if standard input is a pipe with the
// command's data, and otherwise the next line of standard input.
func (a *App) passwordSource() (from *App, done func()) {
	if a.ReadsData && a.Attended && !cmdline.HasTerminal(a.Stdin) {
		if terminal, err := os.Open("/dev/tty"); err == nil {
			return &App{Ctx: a.Ctx, Stdin: terminal}, func() { _ = terminal.Close() } // it was only read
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
