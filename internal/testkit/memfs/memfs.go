// Package memfs is a vfs.FS in memory for tests, which can crash, fill up, or fail on request.
package memfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// FS is a file system in memory for tests. It gives only the durability that POSIX guarantees. Crash simulates a power
// loss, and CrashKeepAll a killed process. OnOp observes and fails operations, and SetCapacity simulates a small disk.
//
// Relative names start at the root, which always exists and is durable. Files end at 4 GiB.
type FS struct {
	ops  atomic.Int64
	hook atomic.Pointer[func(Op) error]

	mu       sync.Mutex // guards the fields below and every inode; never held while a hook runs
	root     *inode
	changes  []*nameChange // not durable, oldest first
	locks    map[*inode]bool
	capacity int64 // 0 = unlimited
	used     int64 // sum of space() over alive files
}

// maxMemFile keeps a wrong offset from exhausting the machine's memory.
const maxMemFile = 4 << 30

// unlimitedTotal is the size that Usage shows when there is no capacity.
const unlimitedTotal = 1 << 50

// New returns an empty file system without a limit.
func New() *FS { return &FS{root: newDir(), locks: map[*inode]bool{}} }

// SetCapacity limits the sum of all files to bytes; 0 removes the limit. A write that would exceed it writes what fits
// and fails with syscall.ENOSPC; Preallocate and a lengthening Truncate fail whole. A limit below what is used already
// only stops growth. Names take no space, holes do.
func (m *FS) SetCapacity(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.capacity = max(bytes, 0)
}

// Usage implements vfs.FS. Reserved space counts as used.
func (m *FS) Usage(name string) (vfs.Usage, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := m.findLocked(name); err != nil {
		return vfs.Usage{}, &fs.PathError{Op: "statfs", Path: name, Err: err}
	}
	total := m.capacity
	if total == 0 {
		total = unlimitedTotal
	}
	return vfs.Usage{Total: total, Free: max(total-m.used, 0)}, nil
}

// OpenFile implements vfs.FS.
func (m *FS) OpenFile(name string, flag int) (vfs.File, error) {
	f, err := m.open(name, flag)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return f, nil
}

func (m *FS) open(name string, flag int) (*memFile, error) {
	if flag&os.O_APPEND != 0 {
		return nil, syscall.EINVAL
	}
	m.mu.Lock()
	_, err := m.findLocked(name)
	m.mu.Unlock()
	op := Op{Kind: OpOpen, Name: name}
	switch {
	case err == nil && flag&os.O_TRUNC != 0:
		op.Kind = OpTruncate
	case errors.Is(err, fs.ErrNotExist) && flag&os.O_CREATE != 0:
		op.Kind = OpCreate
	}
	if err := m.before(op); err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	node, err := m.findOrCreateLocked(name, flag)
	if err != nil {
		return nil, err
	}
	f := &memFile{m: m, node: node, name: name, flag: flag}
	if node.isDir {
		return nil, syscall.EISDIR
	}
	if flag&os.O_TRUNC != 0 && f.writable() && node.now.space() > 0 {
		m.changeFileLocked(node, fileOp{kind: fileTruncate})
	}
	node.opens++
	return f, nil
}

func (m *FS) findOrCreateLocked(name string, flag int) (*inode, error) {
	node, err := m.findLocked(name)
	switch {
	case err == nil && flag&os.O_CREATE != 0 && flag&os.O_EXCL != 0:
		return nil, fs.ErrExist
	case err == nil, !errors.Is(err, fs.ErrNotExist), flag&os.O_CREATE == 0:
		return node, err
	}
	dir, base, err := m.parentLocked(name)
	if err != nil {
		return nil, err
	}
	node = newFile()
	m.changeNamesLocked(nameEdit{dir, base, node})
	return node, nil
}

// MkdirAll implements vfs.FS. Each directory it makes is durable after SyncDir of its own parent.
func (m *FS) MkdirAll(name string) error {
	parts := splitName(name)
	for i := range parts {
		prefix := string(filepath.Separator) + filepath.Join(parts[:i+1]...)
		if err := m.mkdir(prefix); err != nil {
			return &fs.PathError{Op: "mkdir", Path: name, Err: err}
		}
	}
	return nil
}

// mkdir makes one directory unless it exists.
func (m *FS) mkdir(name string) error {
	exists := func() (bool, error) {
		node, err := m.findLocked(name)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return false, nil
		case err == nil && !node.isDir:
			return false, syscall.ENOTDIR
		}
		return true, err
	}
	m.mu.Lock()
	done, err := exists()
	m.mu.Unlock()
	if done || err != nil {
		return err
	}
	if err := m.before(Op{Kind: OpMkdir, Name: name}); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if done, err := exists(); done || err != nil {
		return err
	}
	dir, base, err := m.parentLocked(name)
	if err != nil {
		return err
	}
	m.changeNamesLocked(nameEdit{dir, base, newDir()})
	return nil
}

// ReadDir implements vfs.FS.
func (m *FS) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := m.readDir(name)
	if err != nil {
		return nil, &fs.PathError{Op: "readdir", Path: name, Err: err}
	}
	return entries, nil
}

func (m *FS) readDir(name string) ([]fs.DirEntry, error) {
	if err := m.before(Op{Kind: OpReadDir, Name: name}); err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	dir, err := m.findDirLocked(name)
	if err != nil {
		return nil, err
	}
	entries := make([]fs.DirEntry, 0, len(dir.names))
	for _, base := range sortedNames(dir.names) {
		entries = append(entries, fs.FileInfoToDirEntry(dir.names[base].info(base)))
	}
	return entries, nil
}

// Stat implements vfs.FS.
func (m *FS) Stat(name string) (fs.FileInfo, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	node, err := m.findLocked(name)
	if err != nil {
		return nil, &fs.PathError{Op: "stat", Path: name, Err: err}
	}
	return node.info(filepath.Base(name)), nil
}

// SyncDir implements vfs.FS. A failed one leaves the names as they were, not durable; a later one can make
// them so.
func (m *FS) SyncDir(name string) error {
	if err := m.syncDir(name); err != nil {
		return &fs.PathError{Op: "sync", Path: name, Err: err}
	}
	return nil
}

func (m *FS) syncDir(name string) error {
	if err := m.before(Op{Kind: OpSyncDir, Name: name}); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	dir, err := m.findDirLocked(name)
	if err != nil {
		return err
	}
	for _, change := range m.changes {
		change.edits = slices.DeleteFunc(change.edits, func(e nameEdit) bool {
			if e.dir == dir {
				setName(dir.durable, e.name, e.to)
			}
			return e.dir == dir
		})
	}
	m.changes = slices.DeleteFunc(m.changes, func(c *nameChange) bool { return len(c.edits) == 0 })
	return nil
}

// Lock implements vfs.FS. Handles of one FS conflict as processes do; a crash frees all locks.
func (m *FS) Lock(name string) (io.Closer, error) {
	lock, err := m.lock(name)
	if err != nil {
		return nil, &fs.PathError{Op: "lock", Path: name, Err: err}
	}
	return lock, nil
}

func (m *FS) lock(name string) (*memLock, error) {
	if err := m.before(Op{Kind: OpLock, Name: name}); err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	node, err := m.findOrCreateLocked(name, os.O_CREATE)
	switch {
	case err != nil:
		return nil, err
	case node.isDir:
		return nil, syscall.EISDIR
	case m.locks[node]:
		return nil, vfs.ErrLocked
	}
	m.locks[node] = true
	return &memLock{m: m, node: node}, nil
}

type memLock struct {
	m    *FS
	node *inode // nil once closed
}

func (l *memLock) Close() error {
	l.m.mu.Lock()
	defer l.m.mu.Unlock()
	if l.node == nil {
		return fs.ErrClosed
	}
	delete(l.m.locks, l.node)
	l.node = nil
	return nil
}

// changeFileLocked applies one change to a file and accounts for its space.
func (m *FS) changeFileLocked(node *inode, op fileOp) {
	m.used -= node.now.space()
	node.do(op)
	m.used += node.now.space()
}

// changeNamesLocked applies edits as one change that a crash keeps or loses whole, as long as no SyncDir
// has covered a part of it.
func (m *FS) changeNamesLocked(edits ...nameEdit) {
	for _, e := range edits {
		if old := e.dir.names[e.name]; old != nil {
			old.links--
		}
		if e.to != nil {
			e.to.links++
		}
		e.dir.modTime = time.Now()
	}
	for _, e := range edits {
		old := e.dir.names[e.name]
		setName(e.dir.names, e.name, e.to)
		if old != nil && !old.isDir && !old.alive() {
			m.used -= old.now.space()
		}
	}
	m.changes = append(m.changes, &nameChange{edits: edits})
}

func setName(names map[string]*inode, name string, to *inode) {
	if to == nil {
		delete(names, name)
	} else {
		names[name] = to
	}
}

func (m *FS) findLocked(name string) (*inode, error) {
	if name == "" {
		return nil, fs.ErrNotExist
	}
	node := m.root
	for _, part := range splitName(name) {
		if !node.isDir {
			return nil, syscall.ENOTDIR
		}
		node = node.names[part]
		if node == nil {
			return nil, fs.ErrNotExist
		}
	}
	return node, nil
}

func (m *FS) findDirLocked(name string) (*inode, error) {
	node, err := m.findLocked(name)
	if err == nil && !node.isDir {
		err = syscall.ENOTDIR
	}
	return node, err
}

// parentLocked finds the directory that holds name, or would. The root has none.
func (m *FS) parentLocked(name string) (dir *inode, base string, err error) {
	parts := splitName(name)
	if len(parts) == 0 {
		return nil, "", fs.ErrInvalid
	}
	last := len(parts) - 1
	dir, err = m.findDirLocked(string(filepath.Separator) + filepath.Join(parts[:last]...))
	return dir, parts[last], err
}

// splitName gives the parts of a name from the root; none for the root itself.
func splitName(name string) []string {
	clean := filepath.Clean(string(filepath.Separator) + name)
	return strings.FieldsFunc(clean, func(r rune) bool { return r == filepath.Separator })
}

func sortedNames(names map[string]*inode) []string {
	sorted := make([]string, 0, len(names))
	for name := range names {
		sorted = append(sorted, name)
	}
	slices.Sort(sorted)
	return sorted
}
