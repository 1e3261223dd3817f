package vfs

import (
	"errors"
	"io"
	"io/fs"
	"slices"
	"syscall"
	"time"
)

// Passing reports whether err is transient: the call did nothing because file descriptors or memory ran out, or a
// signal interrupted it, and a retry can succeed. A failed sync is not transient, because its effect is unknown, unless
// it only lacked a descriptor.
func Passing(err error) bool {
	if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
		return true
	}
	var at *fs.PathError
	if errors.As(err, &at) && slices.Contains([]string{"sync", "fsync", "fdatasync"}, at.Op) {
		return false
	}
	return errors.Is(err, syscall.ENOMEM) || errors.Is(err, syscall.EINTR) || errors.Is(err, syscall.EAGAIN)
}

// NoSpace reports whether an error means that the disk or a quota is full.
func NoSpace(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// Patient is an FS for callers that must survive a temporary shortage of file descriptors. Calls that need a descriptor
// are retried for several seconds.
type Patient struct {
	FS
	// Relieve closes files that are not currently in use.
	Relieve func()
}

const (
	firstPause = time.Millisecond
	longPause  = 100 * time.Millisecond
	patience   = 5 * time.Second
)

func (p Patient) insist(call func() error) error {
	began := time.Now()
	for pause := firstPause; ; pause = min(2*pause, longPause) {
		err := call()
		if !Passing(err) || time.Since(began) >= patience {
			return err
		}
		p.Relieve()
		time.Sleep(pause)
	}
}

// OpenFile implements FS.
func (p Patient) OpenFile(name string, flag int) (f File, err error) {
	err = p.insist(func() error { f, err = p.FS.OpenFile(name, flag); return err })
	return f, err
}

// ReadDir implements FS.
func (p Patient) ReadDir(name string) (list []fs.DirEntry, err error) {
	err = p.insist(func() error { list, err = p.FS.ReadDir(name); return err })
	return list, err
}

// SyncDir implements FS.
func (p Patient) SyncDir(name string) error {
	return p.insist(func() error { return p.FS.SyncDir(name) })
}

// RemoveAll implements FS.
func (p Patient) RemoveAll(name string) error {
	return p.insist(func() error { return p.FS.RemoveAll(name) })
}

// Lock implements FS.
func (p Patient) Lock(name string) (c io.Closer, err error) {
	err = p.insist(func() error { c, err = p.FS.Lock(name); return err })
	return c, err
}
