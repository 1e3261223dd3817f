package vfs

import (
	"io/fs"
	"sync/atomic"
)

// Watched is an FS that can tell whether one of its calls hangs. It reads no clock, which keeps a call cheap and makes a pause
// of the whole process count as no time. Instead each call joins one of two counters, and Poll switches to the other one once
// that has drained.
type Watched struct {
	FS

	current       atomic.Uint32 // its lowest bit selects the counter for new calls
	running       [2]atomic.Int64
	wrote, synced atomic.Bool
}

// Activity is what happened between two calls of Poll.
type Activity struct {
	Blocked bool // a call that began before the previous Poll has not returned
	Wrote   bool // a write has returned
	Synced  bool // a sync has returned
}

// Poll must be called from one goroutine, at regular intervals.
func (w *Watched) Poll() Activity {
	blocked := w.running[(w.current.Load()+1)%2].Load() > 0
	if !blocked {
		w.current.Add(1)
	}
	return Activity{Blocked: blocked, Wrote: w.wrote.Swap(false), Synced: w.synced.Swap(false)}
}

// begin counts a call. The caller subtracts it from the result when the call returns.
func (w *Watched) begin() *atomic.Int64 {
	running := &w.running[w.current.Load()%2]
	running.Add(1)
	return running
}

// OpenFile implements FS.
func (w *Watched) OpenFile(name string, flag int) (File, error) {
	defer w.begin().Add(-1)
	f, err := w.FS.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	if real, ok := f.(OSFile); ok {
		return watchedOSFile{watchedFile{f, w}, real}, nil
	}
	return watchedFile{f, w}, nil
}

// MkdirAll implements FS.
func (w *Watched) MkdirAll(name string) error {
	defer w.begin().Add(-1)
	return w.FS.MkdirAll(name)
}

// ReadDir implements FS.
func (w *Watched) ReadDir(name string) ([]fs.DirEntry, error) {
	defer w.begin().Add(-1)
	return w.FS.ReadDir(name)
}

// Stat implements FS.
func (w *Watched) Stat(name string) (fs.FileInfo, error) {
	defer w.begin().Add(-1)
	return w.FS.Stat(name)
}

// Rename implements FS.
func (w *Watched) Rename(oldName, newName string) error {
	defer w.begin().Add(-1)
	return w.FS.Rename(oldName, newName)
}

// Remove implements FS.
func (w *Watched) Remove(name string) error {
	defer w.begin().Add(-1)
	return w.FS.Remove(name)
}

// RemoveAll implements FS.
func (w *Watched) RemoveAll(name string) error {
	defer w.begin().Add(-1)
	return w.FS.RemoveAll(name)
}

// SyncDir implements FS. It does not count as a sync, because that of an unchanged directory needs no disk.
func (w *Watched) SyncDir(name string) error {
	defer w.begin().Add(-1)
	return w.FS.SyncDir(name)
}

// Usage implements FS.
func (w *Watched) Usage(name string) (Usage, error) {
	defer w.begin().Add(-1)
	return w.FS.Usage(name)
}

type watchedFile struct {
	File
	w *Watched
}

type watchedOSFile struct {
	watchedFile
	OSFile
}

func (f watchedFile) ReadAt(p []byte, off int64) (int, error) {
	defer f.w.begin().Add(-1)
	return f.File.ReadAt(p, off)
}

func (f watchedFile) WriteAt(p []byte, off int64) (int, error) {
	defer f.w.begin().Add(-1)
	defer f.w.wrote.Store(true)
	return f.File.WriteAt(p, off)
}

func (f watchedFile) Sync() error {
	defer f.w.begin().Add(-1)
	defer f.w.synced.Store(true)
	return f.File.Sync()
}

func (f watchedFile) Truncate(size int64) error {
	defer f.w.begin().Add(-1)
	return f.File.Truncate(size)
}

func (f watchedFile) Preallocate(size int64) error {
	defer f.w.begin().Add(-1)
	return f.File.Preallocate(size)
}

func (f watchedFile) Close() error {
	defer f.w.begin().Add(-1)
	return f.File.Close()
}
