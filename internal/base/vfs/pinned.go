package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// ErrReplaced means that the path of an open directory leads to another one, or to none.
var ErrReplaced = errors.New("the directory has been replaced while the node was running")

// Pinned is the operating system's FS for a process that owns some directories. A mount or a rename can put another directory
// at the same path, and that one may hold data. From then on, Pinned opens and changes nothing by name.
type Pinned struct {
	FS
	dirs   []*os.File // open, so that their inode numbers stay the same and are not reused
	opened []fs.FileInfo
}

// Pin opens a directory, and others inside it. If one of those is missing later, that is not ErrReplaced.
func Pin(dirs ...string) (*Pinned, error) {
	p := &Pinned{FS: WatchQuota(OS{}, dirs[0])}
	for _, dir := range dirs {
		f, err := os.Open(dir)
		if err != nil {
			return nil, errors.Join(err, p.Close())
		}
		p.dirs = append(p.dirs, f)
		info, err := f.Stat()
		if err != nil {
			return nil, errors.Join(err, p.Close())
		}
		p.opened = append(p.opened, info)
	}
	return p, nil
}

// Close closes the directories.
func (p *Pinned) Close() (err error) {
	for _, dir := range p.dirs {
		err = errors.Join(err, dir.Close())
	}
	return err
}

// Check returns ErrReplaced or nil. It leaves other errors to the calls that meet them.
func (p *Pinned) Check() error {
	for i, dir := range p.dirs {
		named, err := os.Stat(dir.Name())
		gone := i == 0 && errors.Is(err, fs.ErrNotExist)
		if gone || (err == nil && !os.SameFile(p.opened[i], named)) {
			return fmt.Errorf("%s: %w", dir.Name(), ErrReplaced)
		}
	}
	return nil
}

// OpenFile implements FS.
func (p *Pinned) OpenFile(name string, flag int) (File, error) {
	if err := p.Check(); err != nil {
		return nil, err
	}
	return p.FS.OpenFile(name, flag)
}

// MkdirAll implements FS.
func (p *Pinned) MkdirAll(name string) error { return p.change(p.FS.MkdirAll, name) }

// Remove implements FS.
func (p *Pinned) Remove(name string) error { return p.change(p.FS.Remove, name) }

// RemoveAll implements FS.
func (p *Pinned) RemoveAll(name string) error { return p.change(p.FS.RemoveAll, name) }

// Rename implements FS.
func (p *Pinned) Rename(oldName, newName string) error {
	return p.change(func(name string) error { return p.FS.Rename(name, newName) }, oldName)
}

func (p *Pinned) change(do func(string) error, name string) error {
	if err := p.Check(); err != nil {
		return err
	}
	return do(name)
}
