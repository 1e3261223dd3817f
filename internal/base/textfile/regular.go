package textfile

import (
	"fmt"
	"os"
	"syscall"
)

// OpenRegular is os.Open for a file that a node reloads periodically. It accepts only a regular file or a link to one,
// because opening a named pipe would block with no deadline.
func OpenRegular(path string) (*os.File, error) {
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
