// Package localsocket creates and dials a Unix socket that only the owner of its directory can reach. Socket paths are
// limited to about 100 bytes, so longer ones go through a short path to the directory.
package localsocket

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"github.com/chronik-stream/chronik/internal/base/platform"
)

// longest is the socket path length that every system accepts.
const longest = 100

// backlog is how many connections may wait to be accepted. The kernel lowers it to its own limit.
const backlog = 4096

// Listen creates the socket and replaces an existing one. The caller must ensure that no other process uses it.
func Listen(path string) (net.Listener, error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	short, done, err := shorten(path)
	if err != nil {
		return nil, err
	}
	ln, err := listenPrivately(short)
	if err != nil {
		return nil, errors.Join(&fs.PathError{Op: "listen", Path: path, Err: err}, done())
	}
	return &listener{ln, path}, done()
}

// listenPrivately sets the socket's mode between bind and listen, when it cannot accept connections yet. Package net has
// no hook there, and only Linux can set the mode earlier.
func listenPrivately(path string) (net.Listener, error) {
	syscall.ForkLock.RLock() // so that no child process inherits the descriptor
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fd)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, err
	}
	socket := os.NewFile(uintptr(fd), path)
	defer socket.Close() // the listener has a duplicate
	if err := syscall.Bind(fd, &syscall.SockaddrUnix{Name: path}); err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, err
	}
	if err := syscall.Listen(fd, backlog); err != nil {
		return nil, err
	}
	return net.FileListener(socket)
}

type listener struct {
	net.Listener
	path string
}

// Close also removes the socket file.
func (l *listener) Close() error {
	err := l.Listener.Close()
	if err == nil {
		err = os.Remove(l.path)
	}
	return err
}

// Dial connects to a socket.
func Dial(ctx context.Context, path string) (net.Conn, error) {
	short, done, err := shorten(path)
	if err != nil {
		return nil, err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "unix", short)
	return conn, errors.Join(err, done())
}

// shorten returns a short path to the same file. It is valid until done is called.
func shorten(path string) (short string, done func() error, err error) {
	if len(path) <= longest {
		return path, func() error { return nil }, nil
	}
	dir, done, err := platform.ShortPath(filepath.Dir(path))
	return filepath.Join(dir, filepath.Base(path)), done, err
}
