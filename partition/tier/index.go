package tier

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/raftmeta"
)

// maxOpenChunks bounds the chunks in the cache, because each is open and takes some memory.
const maxOpenChunks = 512

// Catalog lists the index chunks of a partition. This package stores the index's description of each chunk without
// interpreting it.
type Catalog struct {
	versioned
	Chunks []Chunk         `json:"chunks"`
	Fields json.RawMessage `json:"fields,omitempty"`
}

// Chunk is the index of the records below End.
type Chunk struct {
	Name    string          `json:"name"`
	End     int64           `json:"end"`
	Bytes   int64           `json:"bytes"`
	MD5     []byte          `json:"md5,omitempty"` // release 0.3 did not write it
	Summary json.RawMessage `json:"summary"`
}

// Catalog returns the shared catalog that the head names, or a *Pending.
func (p Partition) Catalog() (*Catalog, error) {
	return reader{Partition: p}.catalog(p.head.Index.Name)
}

func (r reader) catalog(name string) (*Catalog, error) {
	if name == "" {
		return new(Catalog), nil
	}
	return decoded(r, name, usualListBytes, func(ctx context.Context) (*Catalog, int64, error) {
		c := new(Catalog)
		size, err := r.folder.getList(ctx, name, c)
		return c, size, err
	})
}

// UploadsChunks reports whether this node is the first choice for uploading the partition's chunks: the first in-sync
// follower, because followers do the indexing, or else the leader.
func (p Partition) UploadsChunks() bool {
	topic, ok := p.node.o.Meta.Image().TopicByID(p.id.TopicID)
	if !ok {
		return false
	}
	state := &topic.Partitions[p.id.Partition]
	at := slices.IndexFunc(state.ISR, func(id int32) bool { return id != state.Leader })
	return at < 0 || state.ISR[at] == p.node.o.NodeID
}

// PutChunk uploads a chunk. It takes effect once CommitCatalog of the same Partition lists it.
func (p Partition) PutChunk(ctx context.Context, open func() io.Reader) (c Chunk, err error) {
	if _, err := p.waiting(ctx).manifest(p.head.Log.Name); err != nil { // this node may have another store
		return c, err
	}
	sum := md5.New()
	c.Bytes, err = io.Copy(sum, open())
	if err != nil {
		return c, err
	}
	c.Name, c.MD5 = newName(indexFolder, p.head.Index.Seq+1, "chunk"), sum.Sum(nil)
	return c, p.node.put(ctx, p.folder, c.Name, objstore.Body{Open: open, Size: c.Bytes, MD5: [md5.Size]byte(c.MD5)})
}

// CommitCatalog replaces the catalog that the head names. It fails if another replica was faster.
func (p Partition) CommitCatalog(ctx context.Context, c *Catalog) error {
	list := raftmeta.TierList{Seq: p.head.Index.Seq + 1}
	for _, chunk := range c.Chunks {
		list.Bytes += chunk.Bytes
	}
	if len(c.Chunks) > 0 {
		list.Name = newName(indexFolder, list.Seq, "catalog")
		if err := p.folder.putList(ctx, list.Name, c); err != nil {
			return err
		}
		if _, err := p.waiting(ctx).catalog(list.Name); err != nil { // the next upload then finds it in the cache
			return err
		}
	}
	return p.propose(ctx, &raftmeta.AlterTier{Step: raftmeta.TierCommitIndex, After: p.head.Index.Seq, List: list})
}

// DropCatalog discards all chunks, including those that another replica commits concurrently.
func (p Partition) DropCatalog(ctx context.Context) error {
	for ; p.head.Index.Name != ""; p = p.node.Partition(p.id) {
		if err := p.CommitCatalog(ctx, new(Catalog)); !errors.Is(err, raftmeta.ErrPartitionEpoch) {
			return err
		}
	}
	return nil
}

// ReportIndexUpload counts and logs a failure of PutChunk or CommitCatalog, unless it only lost a race.
func (p Partition) ReportIndexUpload(err error) {
	if !lostRace(err) {
		p.node.report("index", "failed to upload a search index to tiered storage; will retry", p.id.String(), err)
	}
}

// The chunks that searches are reading may use at most half of the cache, counted in thousandths. A search also needs
// room for records. Without this limit it could wait for space that it holds itself, and block consumers too.
const cacheShares, chunkShares = 1000, 500

// OpenChunk returns the result of open for a chunk and a new cache file. The result stays cached until release, and is
// closed when it is evicted. Space for the whole chunk is reserved first, so that a search cannot run out of it halfway.
// Every wait runs inside aside.
func (p Partition) OpenChunk(
	ctx context.Context, c Chunk, aside func(wait func()), open func(ctx context.Context, path string) (io.Closer, error),
) (_ io.Closer, release func(), err error) {
	n := p.node
	cacheBytes := max(n.CacheBytes(), 1)
	cost := max(c.Bytes, cacheBytes/maxOpenChunks)
	shares := min(cost*cacheShares/cacheBytes+1, chunkShares)
	if !n.reading.Try(shares) {
		aside(func() { err = n.reading.Take(ctx, p.id.Tenant, shares) })
		if err != nil {
			return nil, nil, fmt.Errorf("waiting for room in the cache: %w", err)
		}
	}
	var e *entry
	get := func() { e, err = p.chunkEntry(ctx, c, cost, open) }
	if p.HasChunk(c) {
		get()
	} else {
		aside(get)
	}
	if err != nil {
		n.reading.Give(shares)
		return nil, nil, err
	}
	return e.value.(io.Closer), func() {
		n.files.release(e)
		n.reading.Give(shares)
	}, nil
}

func (p Partition) chunkEntry(
	ctx context.Context, c Chunk, cost int64, open func(ctx context.Context, path string) (io.Closer, error),
) (*entry, error) {
	n := p.node
	return p.waiting(ctx).get(n.files, c.Name, cost,
		func(ctx context.Context) (loaded, error) {
			return n.loadFile(func(path string) (any, error) {
				opened, err := open(ctx, path)
				if err != nil {
					return nil, fmt.Errorf("%s%s: %w", p.folder.prefix, c.Name, err)
				}
				return opened, nil
			})
		})
}

// HasChunk reports whether OpenChunk would not have to wait for a download.
func (p Partition) HasChunk(c Chunk) bool { return p.node.files.ready(p.folder.prefix + c.Name) }

// ReadChunk passes a range of a chunk to read.
func (p Partition) ReadChunk(ctx context.Context, c Chunk, offset, length int64, read func(io.Reader) error) error {
	n := p.node
	if err := n.ranges.Take(ctx, p.id.Tenant, 1); err != nil {
		return err
	}
	defer n.ranges.Give(1)
	content, err := n.download(ctx, p.folder, c.Name, offset, length)
	if err == nil {
		defer content.Close()
		err = read(content)
	}
	if err == nil || ctx.Err() != nil {
		return cmp.Or(ctx.Err(), err)
	}
	// Without %w, so that a timeout of the store is not mistaken for the search's own.
	err = fmt.Errorf("read %s%s: %v", p.folder.prefix, c.Name, err)
	if offset > 0 { // the cache reports a failure of OpenChunk
		n.readFailed(err)
		p.suspect(c.Name)
	}
	return err
}
