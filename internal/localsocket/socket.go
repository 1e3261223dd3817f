// Package localsocket creates and dials a Unix socket that only the owner of its directory can reach. Socket paths are
// limited to about 100 bytes, so longer ones go through a descriptor of the directory.
package localsocket

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// longest is the socket path length that every system accepts.
const longest = 100

// Listen creates the socket and replaces an existing one. The caller must ensure that no other process uses it.
func Listen(ctx context.Context, path string) (net.Listener, error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	short, done, err := shorten(path)
	if err != nil {
		return nil, err
	}
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		var failed error // the mode is set before the socket becomes visible
		err := c.Control(func(fd uintptr) { failed = unix.Fchmod(int(fd), 0o600) })
		return errors.Join(err, failed)
	}}
	ln, err := config.Listen(ctx, "unix", short)
	if err != nil {
		return nil, errors.Join(err, done())
	}
	ln.(*net.UnixListener).SetUnlinkOnClose(false) // it would unlink the short path, which no longer exists by then
	return &listener{ln, path}, done()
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
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return "", nil, err
	}
	return fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(path)), dir.Close, nil
}
