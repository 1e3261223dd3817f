// Package regular reads the files that a running node looks at again and again. Only regular ones will do: a named pipe in the place of one would
// hold up its reader until somebody writes to it, and no deadline ends that.
package regular

import (
	"fmt"
	"os"
	"syscall"
)

// Open is os.Open for a regular file, or a link to one. Anything else is an error at once.
func Open(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is read more than once, so it has to be a regular file", path)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}
