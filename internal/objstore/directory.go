package objstore

import (
	"context"
	"crypto/md5"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"math"
	"os"
	"path/filepath"

	"github.com/chronik-stream/chronik/internal/vfs"
)

// directory keeps each object in a file. A crash can leave a file whose name is a key plus ".tmp" and a random text.
// It is listed like an object, so that it can be deleted like one.
type directory string

// maxReserve is the most that Put leaves free. It is above the reserve of a node, which may share the file system.
const maxReserve = 1 << 30

func (d directory) String() string { return string(d) }

func (d directory) path(key string) (string, error) {
	if !filepath.IsLocal(key) {
		return "", fmt.Errorf("%q is not a valid key", key)
	}
	return filepath.Join(string(d), filepath.FromSlash(key)), nil
}

func (d directory) Put(ctx context.Context, key string, body Body) error {
	path, err := d.path(key)
	if err != nil {
		return err
	}
	f, err := create(path + ".tmp" + rand.Text())
	if err != nil {
		return err
	}
	err = errors.Join(write(ctx, f, body), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	for dir := filepath.Dir(path); ; dir = filepath.Dir(dir) { // any of them may be new
		if err := (vfs.OS{}).SyncDir(dir); err != nil || dir == string(d) {
			return err
		}
	}
}

// create tries again if a Delete removes the empty directory in between.
func create(path string) (f *os.File, err error) {
	for range 3 {
		if err = os.MkdirAll(filepath.Dir(path), 0o750); err == nil {
			f, err = os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o640)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return f, err
}

func write(ctx context.Context, f *os.File, body Body) error {
	usage, err := vfs.OS{}.Usage(filepath.Dir(f.Name()))
	if reserve := min(usage.Total/10, maxReserve); err == nil && usage.Free-body.Size < reserve {
		return fmt.Errorf("the file system of the object store is nearly full: %d MiB are free, and %d MiB must stay free",
			usage.Free>>20, reserve>>20)
	}
	sum := md5.New()
	n, err := io.Copy(io.MultiWriter(f, sum), &watchedReader{ctx: ctx, from: body.Open(), progress: func() {}})
	switch {
	case err != nil:
		return err
	case n != body.Size || [md5.Size]byte(sum.Sum(nil)) != body.MD5:
		return errors.New("the content changed while it was written")
	}
	return f.Sync()
}

func (d directory) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	return d.GetRange(ctx, key, 0, math.MaxInt64)
}

func (d directory) GetRange(_ context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	path, err := d.path(key)
	if err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", path, ErrNotFound)
	} else if err != nil {
		return nil, err
	}
	return download{io.NewSectionReader(f, offset, length), f, func() {}}, nil
}

func (d directory) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		err := fs.WalkDir(os.DirFS(string(d)), filepath.Clean(prefix), func(key string, entry fs.DirEntry, err error) error {
			var info fs.FileInfo
			if err == nil && !entry.IsDir() {
				info, err = entry.Info()
			}
			switch {
			case errors.Is(err, fs.ErrNotExist): // never created, or just deleted
			case err != nil:
				return err
			case info != nil && !yield(Object{key, info.Size()}, nil):
				return fs.SkipAll
			}
			return ctx.Err()
		})
		if err != nil {
			yield(Object{}, fmt.Errorf("list %s: %w", d, err))
		}
	}
}

func (d directory) Delete(_ context.Context, key string) error {
	path, err := d.path(key)
	if err != nil {
		return err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for dir := filepath.Dir(path); dir != string(d) && os.Remove(dir) == nil; { // as far as they are empty
		dir = filepath.Dir(dir)
	}
	return nil
}
