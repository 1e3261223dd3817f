package tier

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"io"

	"github.com/chronik-stream/chronik/internal/storage/objstore"
	"github.com/chronik-stream/chronik/internal/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Stored is the tiered records of one partition as a backup refers to them.
type Stored struct {
	Store   objstore.Store
	Cluster uuid.ID
	Head    *raftmeta.Tier // may be nil
}

func (s Stored) folder() folder {
	return folderOf(s.Store, s.Cluster, s.Head.TopicID, s.Head.Partition)
}

// Verify downloads and checks all objects, and reports the size of each to checked.
func (s Stored) Verify(ctx context.Context, checked func(bytes int64)) error {
	if !s.Head.HasRecords() {
		return nil
	}
	f := s.folder()
	return f.manifests(ctx).each(s.Head.Log.Name, s.Head.Start, func(e extent) error {
		if e.isPage() {
			return nil
		}
		err := f.verify(ctx, e)
		if err == nil {
			checked(e.Bytes)
		}
		return err
	})
}

func (f folder) verify(ctx context.Context, o extent) error {
	content, err := f.store.Get(ctx, f.prefix+o.Name)
	if err != nil {
		return err
	}
	defer content.Close()
	sum := md5.New()
	if _, err := io.Copy(sum, content); err != nil {
		return err
	}
	if !bytes.Equal(sum.Sum(nil), o.MD5) {
		return f.corrupt(o.Name, "it does not match its checksum")
	}
	return nil
}

// CopyTo gives a restored cluster its own copy of the objects, and reports the size of each to copied. It skips those
// that exist, so it continues after an interruption, and replicas share the work.
func (s Stored) CopyTo(ctx context.Context, store objstore.Store, cluster uuid.ID, copied func(bytes int64)) error {
	if !s.Head.HasRecords() {
		return nil
	}
	from, to := s.folder(), folderOf(store, cluster, s.Head.TopicID, s.Head.Partition)
	sizes, err := to.list(ctx)
	if err != nil {
		return err
	}
	copyList := func(name string) error {
		data, err := from.getSmall(ctx, name)
		if err != nil {
			return err
		}
		return store.Put(ctx, to.prefix+name, objstore.Bytes(data))
	}
	err = from.manifests(ctx).each(s.Head.Log.Name, s.Head.Start, func(e extent) (err error) {
		if e.isPage() {
			return copyList(e.Name)
		}
		if sizes[e.Name] != e.Bytes+e.FooterBytes {
			err = from.copyObject(ctx, e, to)
		}
		copied(e.Bytes)
		return err
	})
	if err != nil {
		return err
	}
	return copyList(s.Head.Log.Name)
}

// copyObject streams an object. The destination checks the checksum that the manifest has.
func (f folder) copyObject(ctx context.Context, o extent, to folder) error {
	if len(o.MD5) != md5.Size {
		return f.corrupt(o.Name, "the manifest has no checksum of it")
	}
	var downloads []io.Closer
	defer func() {
		for _, d := range downloads {
			_ = d.Close() // it was only read
		}
	}()
	body := objstore.Body{Size: o.Bytes + o.FooterBytes, MD5: [md5.Size]byte(o.MD5), Open: func() io.Reader {
		content, err := f.store.Get(ctx, f.prefix+o.Name)
		if err != nil {
			return failingReader{err}
		}
		downloads = append(downloads, content)
		return io.LimitReader(content, o.Bytes+o.FooterBytes) // without Close, which the upload would call
	}}
	err := to.store.Put(ctx, to.prefix+o.Name, body)
	if err != nil {
		err = errors.Join(f.verify(ctx, o), err) // which says whether the source is to blame
	}
	return err
}

type failingReader struct{ err error }

func (r failingReader) Read([]byte) (int, error) { return 0, r.err }
