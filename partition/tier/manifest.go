package tier

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/epochs"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

const (
	// The versions of lists. The second is that of a manifest or page with a compressed object, which release 0.6 must not use.
	plainFormat, compressedFormat = 1, 2
	// maxListBytes bounds a list after decompression.
	maxListBytes = 64 << 20

	logFolder   = "log/"
	indexFolder = "index/"
)

// folder holds the objects of one partition. Their names are relative to it, so a restore copies them unchanged.
type folder struct {
	store  objstore.Store
	prefix string
}

func folderOf(store objstore.Store, cluster, topic uuid.ID, partition int32) folder {
	return folder{store, fmt.Sprintf("%s%s/%d/", Prefix(cluster), topic, partition)}
}

// newName returns a random name, because a deposed leader or an abandoned request may write with the same number.
func newName(subfolder string, seq uint64, kind string) string {
	return fmt.Sprintf("%s%d-%s.%s", subfolder, seq, rand.Text()[:12], kind)
}

// seqOf returns the number in the name of an object.
func seqOf(name string) (seq uint64, ok bool) {
	number, _, found := strings.Cut(path.Base(name), "-")
	seq, err := strconv.ParseUint(number, 10, 64)
	return seq, found && err == nil
}

// list returns the size of each object by its name.
func (f folder) list(ctx context.Context) (map[string]int64, error) {
	return objstore.Sizes(ctx, f.store, f.prefix)
}

func (f folder) corrupt(name string, cause any) error {
	return fmt.Errorf("%s%s: %w: %v", f.prefix, name, objstore.ErrCorrupt, cause)
}

// versioned holds the first fields of every list.
type versioned struct {
	Version int `json:"version"`
}

func (v *versioned) version() *int { return &v.Version }

type list interface{ version() *int }

// putList stores JSON with gzip, whose checksum getList verifies.
func (f folder) putList(ctx context.Context, name string, l list) error {
	*l.version() = plainFormat
	if m, is := l.(*manifest); is && slices.ContainsFunc(m.Extents, extent.isCompressed) {
		m.Version = compressedFormat
	}
	var packed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed) // the level is valid
	if err := errors.Join(json.NewEncoder(w).Encode(l), w.Close()); err != nil {
		return err
	}
	return f.store.Put(ctx, f.prefix+name, objstore.Bytes(packed.Bytes()))
}

// getList decodes a list into l, and returns its size as JSON.
func (f folder) getList(ctx context.Context, name string, l list) (int64, error) {
	packed, err := f.getSmall(ctx, name)
	if err != nil {
		return 0, err
	}
	return f.decodeList(name, packed, l)
}

func (f folder) decodeList(name string, packed []byte, l list) (int64, error) {
	var text []byte
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err == nil {
		text, err = io.ReadAll(io.LimitReader(r, maxListBytes))
	}
	if err == nil {
		err = json.Unmarshal(text, l)
	}
	switch {
	case err != nil:
		return 0, f.corrupt(name, err)
	case *l.version() != plainFormat && *l.version() != compressedFormat:
		return 0, fmt.Errorf("%s%s has format %d, and this release reads up to %d: use a newer one",
			f.prefix, name, *l.version(), compressedFormat)
	}
	return int64(len(text)), nil
}

func (f folder) getSmall(ctx context.Context, name string) ([]byte, error) {
	content, err := f.store.Get(ctx, f.prefix+name)
	if err != nil {
		return nil, err
	}
	defer content.Close()
	return io.ReadAll(io.LimitReader(content, maxListBytes))
}

// extent is an object or a page, with the records of the offsets [From, Next).
type extent struct {
	Name    string `json:"name"`
	From    int64  `json:"from"`
	Next    int64  `json:"next"`
	Bytes   int64  `json:"bytes"`    // of the batches, as they are in a log
	MaxTime int64  `json:"max_time"` // the largest timestamp, or -1
	Newest  int64  `json:"newest"`   // for retention: MaxTime, or else the time of the upload

	CompressedBytes int64  `json:"compressed_bytes,omitempty"` // of the batches; 0 unless the object is compressed
	FooterBytes     int64  `json:"footer_bytes,omitempty"`     // 0 in a page
	MD5             []byte `json:"md5,omitempty"`              // of the whole object
}

func (e extent) isCompressed() bool { return e.CompressedBytes > 0 }
func (e extent) isPage() bool       { return e.FooterBytes == 0 }
func (e extent) footerPos() int64   { return cmp.Or(e.CompressedBytes, e.Bytes) }
func (e extent) size() int64        { return e.footerPos() + e.FooterBytes }

// manifest lists the objects of a partition in the order of their offsets. A page is a manifest with only Extents, all
// of which are objects. Offsets that no object covers have no records.
type manifest struct {
	versioned
	Writer  int32          `json:"writer,omitempty"` // the leader epoch
	Start   int64          `json:"start"`
	End     int64          `json:"end"`
	Epochs  epochs.History `json:"epochs,omitempty"`
	Extents []extent       `json:"extents"` // pages of the older objects, then the newer objects

	uploadedEnd int64 // set by discover: the end of its objects, before they are cut to the part that the log continues
}

// manifests reads a manifest or a page by its name. The result may be shared.
type manifests func(name string) (*manifest, error)

// manifests reads each manifest once, and does not use the node's cache. The result belongs to one goroutine.
func (f folder) manifests(ctx context.Context) manifests {
	known := map[string]*manifest{}
	return func(name string) (*manifest, error) {
		if m := known[name]; m != nil {
			return m, nil
		}
		m := new(manifest)
		_, err := f.getList(ctx, name, m)
		if err == nil && !strings.HasSuffix(name, ".page") { // there can be thousands of those
			known[name] = m
		}
		return m, err
	}
}

// above returns the extents that have offsets at or above start.
func above(extents []extent, start int64) []extent {
	at, _ := slices.BinarySearchFunc(extents, start, func(e extent, start int64) int {
		if e.Next <= start {
			return -1
		}
		return 1
	})
	return extents[at:]
}

func bytesOf(extents []extent) (bytes int64) {
	for _, e := range extents {
		bytes += e.Bytes
	}
	return bytes
}

// each visits the pages and objects of a manifest that have offsets at or above start, a page before its objects.
func (read manifests) each(name string, start int64, visit func(extent) error) error {
	if name == "" {
		return nil
	}
	m, err := read(name)
	if err != nil {
		return err
	}
	for _, e := range above(m.Extents, start) {
		err = visit(e)
		if err == nil && e.isPage() {
			err = read.each(e.Name, start, visit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// putPage stores a page of objects.
func (f folder) putPage(ctx context.Context, seq uint64, objects []extent) (extent, error) {
	page := extent{
		Name: newName(logFolder, seq, "page"), From: objects[0].From, Next: objects[len(objects)-1].Next,
		Bytes: bytesOf(objects), MaxTime: -1,
	}
	for _, o := range objects {
		page.MaxTime, page.Newest = max(page.MaxTime, o.MaxTime), max(page.Newest, o.Newest)
	}
	return page, f.putList(ctx, page.Name, &manifest{Extents: objects})
}

// paged returns the extents with at most perPage objects outside of pages, so that each upload rewrites only a short
// manifest.
func (f folder) paged(ctx context.Context, seq uint64, extents []extent, perPage int) ([]extent, error) {
	pages := 0
	for pages < len(extents) && extents[pages].isPage() {
		pages++
	}
	result, objects := slices.Clone(extents[:pages]), extents[pages:]
	for ; len(objects) > perPage; objects = objects[perPage:] {
		page, err := f.putPage(ctx, seq, objects[:perPage])
		if err != nil {
			return nil, err
		}
		result = append(result, page)
	}
	return append(result, objects...), nil
}

// trimmed returns the extents without any object that lies below start. It may have to store a shorter first page.
func (f folder) trimmed(ctx context.Context, read manifests, seq uint64, extents []extent, start int64) ([]extent, error) {
	extents = slices.Clone(above(extents, start))
	if len(extents) == 0 || !extents[0].isPage() || extents[0].From >= start {
		return extents, nil
	}
	page, err := read(extents[0].Name)
	if err != nil {
		return nil, err
	}
	if left := above(page.Extents, start); len(left) < len(page.Extents) {
		extents[0], err = f.putPage(ctx, seq, left)
	}
	return extents, err
}
