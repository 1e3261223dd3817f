package backup

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"

	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// The versions of catalogs and of the objects that they refer to.
const (
	plainFormat      = 1
	compressedFormat = 2 // its own objects, and those of tiered storage, may be compressed
)

// formatOf returns the version of a point with this metadata. Release 0.6 can restore every point of its feature level.
func formatOf(img *raftmeta.Image) int {
	if img.FeatureLevel() < raftmeta.ResilienceLevel {
		return plainFormat
	}
	return compressedFormat
}

// catalog lists the partitions of a point.
type catalog struct {
	Version    int     `json:"version"`
	Partitions []entry `json:"partitions"`
	Topics     []Topic `json:"topics,omitempty"` // release 0.3 did not write it
	// Dropped lists the topics that are in the point's metadata but were not backed up, because they were deleted during
	// the backup or were still being restored.
	Dropped []uuid.ID `json:"dropped,omitempty"`
}

// Topic is a topic of a point.
type Topic struct {
	ID         uuid.ID `json:"id"`
	Tenant     string  `json:"tenant,omitempty"`
	Name       string  `json:"name"`
	Partitions int     `json:"partitions"`
	Bytes      int64   `json:"bytes"`
}

// contents is a point with its metadata and its partitions.
type contents struct {
	Point
	store   objstore.Store
	img     *raftmeta.Image
	entries []entry
}

func (p Point) open(ctx context.Context, store objstore.Store) (*contents, error) {
	img, err := p.readMetadata(ctx, store)
	if err != nil {
		return nil, err
	}
	c, err := p.readCatalog(ctx, store)
	if err != nil {
		return nil, err
	}
	for _, id := range c.Dropped {
		img, _, _ = raftmeta.Apply(img, img.Index()+1, img.Term(), &raftmeta.DeleteTopic{ID: id}) // it exists
	}
	return &contents{p, store, img, c.Partitions}, nil
}

// Topics returns the topics of a point, sorted by tenant and name.
func (p Point) Topics(ctx context.Context, store objstore.Store) ([]Topic, error) {
	if c, err := p.readCatalog(ctx, store); err != nil || len(c.Topics) > 0 {
		return c.Topics, err
	}
	c, err := p.open(ctx, store)
	if err != nil {
		return nil, err
	}
	return c.topics(), nil
}

func (c *contents) topics() []Topic {
	sizes, topics := map[uuid.ID]int64{}, []Topic{}
	for _, e := range c.entries {
		sizes[e.Topic] += e.Bytes + tieredBytes(c.img, e.partitionID)
	}
	for t := range c.img.AllTopics() {
		if bytes, ok := sizes[t.ID]; ok {
			topics = append(topics, Topic{t.ID, t.Tenant, t.Name, len(t.Partitions), bytes})
		}
	}
	return topics
}

type partitionID struct {
	Topic  uuid.ID `json:"topic"`
	Number int32   `json:"partition"`
}

// entry is the copy of one partition: the records in [Start, End).
type entry struct {
	partitionID
	Start     int64  `json:"start"`
	End       int64  `json:"end"`
	LastEpoch int32  `json:"last_epoch"`         // the leader epoch of the record before End
	Manifest  string `json:"manifest,omitempty"` // empty if there are no records
	Bytes     int64  `json:"bytes"`              // of the manifest's objects

	// Purged and Purges are the results of log.Log.Purged on the leader of LeaderEpoch.
	Purged      int64 `json:"purged,omitempty"`
	Purges      int64 `json:"purges,omitempty"`
	LeaderEpoch int32 `json:"leader_epoch"`

	// Since is when the oldest object was uploaded, in ms. Cleaned is what log.Log.Cleaned returned then, or -1 if the
	// copy may have records that the log has removed since.
	Since   int64 `json:"since,omitempty"`
	Cleaned int64 `json:"cleaned,omitempty"`
	// TieredCopy names the manifest of tiered storage that was copied to the point's store, if that is a second one.
	TieredCopy string `json:"tiered_copy,omitempty"`

	// Failure explains why the copy does not reach the cut. It makes the point partial.
	Failure string `json:"failure,omitempty"`
}

// manifest lists the objects of a partition in order. Each continues where the one before ends.
type manifest struct {
	Objects []object `json:"objects"`
}

// object holds the batches of the offsets [From, Next), as the log stores them.
type object struct {
	Key  string `json:"key"`
	From int64  `json:"from"`
	Next int64  `json:"next"`
	Size int64  `json:"size"`   // of the batches
	CRC  uint32 `json:"crc32c"` // of the object: the CRC of a batch does not cover its offset
	// CompressedSize is the size of the object, if that is compressed.
	CompressedSize int64 `json:"compressed_size,omitempty"`
	// Tail marks a small object that ends at a cut. Several in a row are later merged into one.
	Tail bool `json:"tail,omitempty"`
}

// stored returns the size of the object in the store.
func (o object) stored() int64 { return cmp.Or(o.CompressedSize, o.Size) }

func sizeOf(objects []object) (size int64) {
	for _, o := range objects {
		size += o.Size
	}
	return size
}

// putCompressed stores the output of write with gzip. getCompressed verifies the gzip checksum.
func putCompressed(ctx context.Context, store objstore.Store, key string, write func(io.Writer) error) error {
	var packed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed) // the level is valid
	if err := write(w); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	return store.Put(ctx, key, objstore.Bytes(packed.Bytes()))
}

func getCompressed(ctx context.Context, store objstore.Store, key string, read func(io.Reader) error) error {
	content, err := store.Get(ctx, key)
	if err != nil {
		return err
	}
	defer content.Close()
	packed := &objstore.Source{Reader: content}
	r, err := gzip.NewReader(packed)
	if err == nil {
		err = read(r)
	}
	if err == nil {
		_, err = io.Copy(io.Discard, r) // the checksum comes last
	}
	if packed.Err == nil && err != nil {
		return fmt.Errorf("%s: %w: %v", key, objstore.ErrCorrupt, err)
	}
	return packed.Err
}

func putJSON(ctx context.Context, store objstore.Store, key string, v any) error {
	return putCompressed(ctx, store, key, func(w io.Writer) error { return json.NewEncoder(w).Encode(v) })
}

func getJSON(ctx context.Context, store objstore.Store, key string, v any) error {
	return getCompressed(ctx, store, key, func(r io.Reader) error { return json.NewDecoder(r).Decode(v) })
}

func (p Point) readCatalog(ctx context.Context, store objstore.Store) (c catalog, err error) {
	err = getJSON(ctx, store, p.catalogKey(), &c)
	if err == nil && c.Version != plainFormat && c.Version != compressedFormat {
		err = fmt.Errorf("point %s has format %d, and this release reads up to %d: use a newer one", p.ID(), c.Version, compressedFormat)
	}
	return c, err
}

func (p Point) readMetadata(ctx context.Context, store objstore.Store) (img *raftmeta.Image, _ error) {
	err := getCompressed(ctx, store, p.metadataKey(), func(r io.Reader) (err error) {
		img, err = raftmeta.ReadImage(r)
		return err
	})
	return img, err
}

func (e *entry) readObjects(ctx context.Context, store objstore.Store) ([]object, error) {
	if e.Manifest == "" {
		return nil, nil
	}
	var m manifest
	err := getJSON(ctx, store, e.Manifest, &m)
	return m.Objects, err
}

// nameIn returns the name of a partition for messages.
func (id partitionID) nameIn(img *raftmeta.Image) string {
	t, ok := img.TopicByID(id.Topic)
	switch {
	case !ok:
		return fmt.Sprintf("%s:%d", id.Topic, id.Number)
	case t.Tenant != "":
		return fmt.Sprintf("%s/%s:%d", t.Tenant, t.Name, id.Number)
	}
	return fmt.Sprintf("%s:%d", t.Name, id.Number)
}
