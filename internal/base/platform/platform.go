// Package platform holds the system calls that differ between Linux and macOS.
//
// macOS is supported for development only, and uses the slower implementations in portable.go. The build tag portable
// selects those on Linux too, and turns off package wire's sendfile, so that they can be tested without a Mac.
package platform

import (
	"os"

	"golang.org/x/sys/unix"
)

// IsTerminal reports whether f is a terminal that is still open.
func IsTerminal(f *os.File) bool {
	_, err := unix.IoctlGetTermios(int(f.Fd()), getTermios)
	return err == nil
}

// HideInput keeps a terminal from showing what is typed, until show is called. It does nothing to other files.
func HideInput(f *os.File) (show func()) {
	fd := int(f.Fd())
	before, err := unix.IoctlGetTermios(fd, getTermios)
	if err != nil {
		return func() {}
	}
	hidden := *before
	hidden.Lflag &^= unix.ECHO
	_ = unix.IoctlSetTermios(fd, setTermios, &hidden)
	return func() { _ = unix.IoctlSetTermios(fd, setTermios, before) }
}
