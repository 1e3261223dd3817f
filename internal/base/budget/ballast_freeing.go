package budget

import "github.com/chronik-stream/chronik/internal/base/vfs"

// Insist calls a step toward more free space, and repeats it with more room for as long as it fails for lack of space. On
// btrfs, even a truncation or a rename needs some, and neither statfs nor the size of the files shows how much. The step must not
// sync, because a failed sync cannot be repeated.
func (b *Ballast) Insist(step func() error) error {
	err := step()
	if b == nil || !vfs.NoSpace(err) {
		return err
	}
	b.insisting.Lock() // the room that is made for one caller may do for all
	defer b.insisting.Unlock()
	vfs.CommitDeletions(b.fs, b.dir)
	for {
		if err := step(); !vfs.NoSpace(err) || !b.releaseOne(keptForRestart) {
			return err
		}
	}
}

// Freeing returns an FS for the small changes that lead to more free space. It calls Insist for each.
func (b *Ballast) Freeing(fsys vfs.FS) vfs.FS { return freeingFS{fsys, b} }

type freeingFS struct {
	vfs.FS
	ballast *Ballast
}

// OpenFile implements vfs.FS.
func (f freeingFS) OpenFile(name string, flag int) (vfs.File, error) {
	var file vfs.File
	err := f.ballast.Insist(func() (err error) {
		file, err = f.FS.OpenFile(name, flag)
		return err
	})
	if err != nil {
		return nil, err
	}
	return freeingFile{file, f.ballast}, nil
}

// Rename implements vfs.FS.
func (f freeingFS) Rename(oldName, newName string) error {
	return f.ballast.Insist(func() error { return f.FS.Rename(oldName, newName) })
}

type freeingFile struct {
	vfs.File
	ballast *Ballast
}

// WriteAt implements vfs.File.
func (f freeingFile) WriteAt(p []byte, off int64) (n int, err error) {
	err = f.ballast.Insist(func() (err error) {
		n, err = f.File.WriteAt(p, off)
		return err
	})
	return n, err
}

// Truncate implements vfs.File.
func (f freeingFile) Truncate(size int64) error {
	return f.ballast.Insist(func() error { return f.File.Truncate(size) })
}
