package main

import (
	"io"
	"os"

	"github.com/chronik-stream/chronik/internal/base/platform"
)

// hasTerminal reports whether a reader or writer is a terminal that is still open.
func hasTerminal(in any) bool {
	file, ok := in.(*os.File)
	return ok && platform.IsTerminal(file)
}

// hideInput keeps a terminal from showing what is typed, until show is called.
func hideInput(in io.Reader) (show func()) {
	if file, ok := in.(*os.File); ok {
		return platform.HideInput(file)
	}
	return func() {}
}
