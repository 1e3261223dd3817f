// Package regular reads files that a node reloads periodically. It accepts only regular files, because opening a named
// pipe would block the reader with no deadline.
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
