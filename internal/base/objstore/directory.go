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
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// directory keeps each object in a file. A crash can leave a file whose name is a key plus ".tmp" and a random text.
// It is listed like an object, so that it can be deleted like one.
type directory struct {
	root string
	*mount
}

// maxReserve caps the space that Put leaves free. It exceeds a node's disk reserve, because a node may share the file
// system.
const maxReserve = 1 << 30

func (d directory) String() string { return d.root }

func (d directory) path(key string) (string, error) {
	if !filepath.IsLocal(key) {
		return "", fmt.Errorf("%q is not a valid key", key)
	}
	return filepath.Join(d.root, filepath.FromSlash(key)), nil
}

func (d directory) Put(ctx context.Context, key string, body Body) error {
	path, err := d.path(key)
	if err != nil {
		return err
	}
	content := body.Open()
	return d.call(ctx, func(ctx context.Context, progress func()) error {
		return d.put(path, &watchedReader{ctx, content, progress}, body)
	})
}

func (d directory) put(path string, content io.Reader, body Body) error {
	f, err := create(path + ".tmp" + rand.Text())
	if err != nil {
		return err
	}
	err = errors.Join(write(f, content, body), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	for dir := filepath.Dir(path); ; dir = filepath.Dir(dir) { // any of them may be new
		if err := (vfs.OS{}).SyncDir(dir); err != nil || dir == d.root {
			return err
		}
	}
}

// create tries again if a Delete removes the empty directory in between.
func create(path string) (f *os.File, err error) {
	for range 3 {
		err = os.MkdirAll(filepath.Dir(path), 0o750)
		if err == nil {
			f, err = os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o640)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return f, err
}

func write(f *os.File, content io.Reader, body Body) error {
	usage, err := vfs.OS{}.Usage(filepath.Dir(f.Name()))
	if reserve := min(usage.Total/10, maxReserve); err == nil && usage.Free-body.Size < reserve {
		return fmt.Errorf("the file system of the object store is nearly full: an object of %s does not fit, because %s are free and %s must stay free",
			humanize.IBytes(uint64(body.Size)), humanize.IBytes(uint64(usage.Free)), humanize.IBytes(uint64(reserve)))
	}
	sum := md5.New()
	n, err := io.Copy(io.MultiWriter(f, sum), content)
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

func (d directory) GetRange(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	path, err := d.path(key)
	if err != nil {
		return nil, err
	}
	var f *os.File // if the call is abandoned, the garbage collector closes it
	err = d.call(ctx, func(context.Context, func()) (err error) {
		f, err = os.Open(path)
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", path, ErrNotFound)
	} else if err != nil {
		return nil, err
	}
	return &fileReader{ctx: ctx, mount: d.mount, content: io.NewSectionReader(f, offset, length), Closer: f}, nil
}

// fileReader reads into a buffer of its own, because an abandoned call may still write to it.
type fileReader struct {
	io.Closer
	ctx     context.Context
	mount   *mount
	content io.Reader
	buffer  []byte
	err     error
}

func (r *fileReader) Read(p []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	if want := min(len(p), 1<<20); len(r.buffer) < want {
		r.buffer = make([]byte, want)
	}
	var n int
	var readErr error
	r.err = r.mount.run(r.ctx, func(context.Context, func()) error {
		n, readErr = r.content.Read(r.buffer[:min(len(p), len(r.buffer))])
		return nil
	})
	if r.err != nil {
		return 0, r.err
	}
	return copy(p, r.buffer[:n]), readErr
}

func (d directory) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		for pending := []string{filepath.Clean(prefix)}; len(pending) > 0; {
			folder := pending[len(pending)-1]
			var objects []Object
			var folders []string
			if err := d.call(ctx, func(ctx context.Context, progress func()) (err error) {
				objects, folders, err = d.readFolder(ctx, folder, progress)
				return err
			}); err != nil {
				yield(Object{}, fmt.Errorf("list %s: %w", d, err))
				return
			}
			for _, o := range objects {
				if !yield(o, nil) {
					return
				}
			}
			slices.Reverse(folders)
			pending = append(pending[:len(pending)-1], folders...)
		}
	}
}

// readFolder treats a missing folder as empty.
func (d directory) readFolder(
	ctx context.Context, folder string, progress func(),
) (objects []Object, folders []string, _ error) {
	entries, err := fs.ReadDir(os.DirFS(d.root), folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	for _, entry := range entries {
		key := filepath.Join(folder, entry.Name())
		if entry.IsDir() {
			folders = append(folders, key)
		} else if info, err := entry.Info(); err == nil {
			objects = append(objects, Object{key, info.Size()})
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, nil, err
		}
		progress()
		if ctx.Err() != nil {
			break
		}
	}
	return objects, folders, context.Cause(ctx)
}

func (d directory) Delete(ctx context.Context, key string) error {
	path, err := d.path(key)
	if err != nil {
		return err
	}
	return d.call(ctx, func(context.Context, func()) error {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for dir := filepath.Dir(path); dir != d.root && os.Remove(dir) == nil; { // as far as they are empty
			dir = filepath.Dir(dir)
		}
		return nil
	})
}
