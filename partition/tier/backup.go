package tier

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"io"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Stored is the tiered records of one partition as a backup refers to them.
type Stored struct {
	Store   objstore.Store
	Cluster uuid.ID
	Head    *raftmeta.Tier // may be nil
}

// Prefix is where a cluster has its tiered objects.
func Prefix(cluster uuid.ID) string { return "tier/" + cluster.String() + "/" }

func (s Stored) folder() folder {
	return folderOf(s.Store, s.Cluster, s.Head.TopicID, s.Head.Partition)
}

// FolderKey is the prefix of the partition's objects.
func (s Stored) FolderKey() string { return s.folder().prefix }

// ManifestKey is the key of the object that CopyTo writes last. The head must have records.
func (s Stored) ManifestKey() string { return s.folder().prefix + s.Head.Log.Name }

// Check returns the error of the first lost object. It passes the size of each intact object to checked.
func (s Stored) Check(ctx context.Context, audit *objstore.Audit, checked func(bytes int64)) error {
	if !s.Head.HasRecords() {
		return nil
	}
	f := s.folder()
	lost, err := f.losses(ctx, f.manifests(ctx), audit, s.Head, checked)
	if err == nil && len(lost) > 0 {
		err = lost[0].err
	}
	return err
}

// lostExtent is an object, a page or a manifest that cannot be read.
type lostExtent struct {
	extent
	err error
}

// root returns the manifest of a head as an extent that covers all its records.
func root(head *raftmeta.Tier) extent {
	return extent{Name: head.Log.Name, From: head.Start, Next: head.End}
}

// losses checks every object that a head refers to.
func (f folder) losses(
	ctx context.Context, read manifests, audit *objstore.Audit, head *raftmeta.Tier, checked func(bytes int64),
) (lost []lostExtent, err error) {
	if !head.HasRecords() {
		return nil, nil
	}
	for pending := []extent{root(head)}; len(pending) > 0; {
		e := pending[0]
		pending = pending[1:]
		if e.isPage() {
			var m *manifest
			m, err = read(e.Name)
			if err == nil {
				pending = append(pending, above(m.Extents, head.Start)...)
			} else if objstore.IsLost(err) {
				audit.Note(f.prefix+e.Name, err)
			}
		} else {
			err = audit.Check(f.prefix+e.Name, e.size(), func() error { return f.verify(ctx, e.Name, e.size(), e.MD5) })
			if err == nil {
				checked(e.Bytes)
			}
		}
		if objstore.IsLost(err) {
			lost = append(lost, lostExtent{e, err})
		} else if err != nil {
			return nil, err
		}
	}
	return lost, nil
}

// verify downloads and checks an object. Chunks from release 0.3 have no checksum, so only their size is checked.
func (f folder) verify(ctx context.Context, name string, size int64, sum []byte) error {
	content, err := f.store.Get(ctx, f.prefix+name)
	if err != nil {
		return err
	}
	defer content.Close()
	found := md5.New()
	n, err := io.Copy(found, content)
	if err == nil && (n != size || sum != nil && !bytes.Equal(found.Sum(nil), sum)) {
		err = f.corrupt(name, "it does not match its checksum")
	}
	return err
}

// Copy says where Stored.CopyTo puts the objects.
type Copy struct {
	Store          objstore.Store
	Cluster, Topic uuid.ID
	Copied         func(bytes int64) // is called for each object with records, also if it was there
	// Skip, if set, receives each lost object, and the copy continues. The partition then keeps the records that its
	// leader can still find; see leader.discover.
	Skip func(error)
}

// CopyTo skips the objects that already exist, so it can resume after an interruption. It writes each list after the
// objects that the list refers to.
func (s Stored) CopyTo(ctx context.Context, c Copy) error {
	if !s.Head.HasRecords() {
		return nil
	}
	from, to := s.folder(), folderOf(c.Store, c.Cluster, c.Topic, s.Head.Partition)
	sizes, err := to.list(ctx)
	if err != nil {
		return err
	}
	var visit func(extent) error
	visit = func(e extent) (err error) {
		size, exists := sizes[e.Name]
		switch {
		case e.isPage():
			err = from.eachOf(ctx, e, s.Head.Start, visit)
			if err == nil && !exists {
				err = from.copyTo(ctx, e, to)
			}
		case size != e.size():
			err = from.copyTo(ctx, e, to)
			fallthrough
		default:
			c.Copied(e.Bytes)
		}
		if c.Skip == nil || !objstore.IsLost(err) {
			return err
		}
		c.Skip(err)
		if e.Name == s.Head.Log.Name && !exists {
			return to.putList(ctx, e.Name, &manifest{Start: s.Head.End, End: s.Head.End})
		}
		return nil
	}
	return visit(root(s.Head))
}

func (f folder) eachOf(ctx context.Context, list extent, start int64, visit func(extent) error) error {
	m, err := f.manifests(ctx)(list.Name)
	if err != nil {
		return err
	}
	for _, e := range above(m.Extents, start) {
		if err := visit(e); err != nil {
			return err
		}
	}
	return nil
}

// copyTo streams an object. The destination checks the checksum that the manifest has.
func (f folder) copyTo(ctx context.Context, o extent, to folder) error {
	if o.isPage() {
		packed, err := f.getSmall(ctx, o.Name)
		if err == nil {
			_, err = f.decodeList(o.Name, packed, new(manifest))
		}
		if err != nil {
			return err
		}
		return to.store.Put(ctx, to.prefix+o.Name, objstore.Bytes(packed))
	}
	if len(o.MD5) != md5.Size {
		return f.corrupt(o.Name, "the manifest has no checksum of it")
	}
	first, err := f.store.Get(ctx, f.prefix+o.Name) // here, so that an upload is not retried for a missing source
	if err != nil {
		return err
	}
	downloads, opened := []io.ReadCloser{first}, 0
	defer func() {
		for _, d := range downloads {
			_ = d.Close() // it was only read
		}
	}()
	err = to.store.Put(ctx, to.prefix+o.Name, objstore.Body{Size: o.size(), MD5: [md5.Size]byte(o.MD5), Open: func() io.Reader {
		opened++
		if opened > 1 {
			again, err := f.store.Get(ctx, f.prefix+o.Name)
			if err != nil {
				return failingReader{err}
			}
			downloads = append(downloads, again)
		}
		return io.LimitReader(downloads[len(downloads)-1], o.size()) // without Close, which the upload would call
	}})
	if err != nil && ctx.Err() == nil {
		err = errors.Join(f.verify(ctx, o.Name, o.size(), o.MD5), err) // this shows whether the source is corrupt
	}
	return err
}

type failingReader struct{ err error }

func (r failingReader) Read([]byte) (int, error) { return 0, r.err }

// Garbage returns the keys that neither this head nor a later one refers to. All keys are in the partition's folder.
func (s Stored) Garbage(ctx context.Context, keys []string) (garbageKeys []string, _ error) {
	if s.Head == nil {
		return nil, nil
	}
	f, head := s.folder(), *s.Head
	head.Index.Name = "" // backups have no chunks
	c := claim{head: &head, alive: true}
	needed, err := c.references(ctx, f, f.manifests(ctx))
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		if name := strings.TrimPrefix(key, f.prefix); !needed[name] && c.judge(name) == garbage {
			garbageKeys = append(garbageKeys, key)
		}
	}
	return garbageKeys, nil
}
