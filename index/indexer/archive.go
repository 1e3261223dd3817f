package indexer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/partition/tier"
)

// The index of a tiered partition follows its records into the object store. A replica uploads its sealed chunks in
// order, once their records are tiered and therefore final. The catalog in the store is shared by all replicas, which
// drop what it covers below the start of their logs. So a new replica indexes only the tail.
//
// Replicas end their chunks at different offsets, so chunks can overlap: see cover.go. Whatever is in neither the
// catalog nor the local index, for example after a change of the mapping or the layout, is indexed again from the tiered
// records.

const (
	// standInAfter is how long a replica leaves an upload to the replica that is responsible for it.
	standInAfter   = 15 * time.Second
	uploadRetry    = 5 * time.Second
	chunksPerCache = 3 // measured by their input; the index is usually a quarter of that
	// maxWaitingChunks bounds the disk space of an index that catches up from the store.
	maxWaitingChunks = 4
	maxLearned       = 2000
)

// archive is a parsed, immutable catalog.
type archive struct {
	name   string // of the catalog
	chunks []StoredChunk
	fields archivedFields
}

// archivedFields are what the chunks of the newest fingerprint have learned.
type archivedFields struct {
	Fingerprint uint32          `json:"layout"`
	Learned     []mapping.Field `json:"learned"`
}

// StoredChunk is a chunk in tiered storage.
type StoredChunk struct {
	chunk.Summary
	object tier.Chunk
}

func parseCatalog(name string, c *tier.Catalog) (*archive, error) {
	a := &archive{name: name, chunks: make([]StoredChunk, len(c.Chunks))}
	for i, object := range c.Chunks {
		if err := json.Unmarshal(object.Summary, &a.chunks[i].Summary); err != nil {
			return nil, err
		}
		a.chunks[i].object = object
	}
	if len(c.Fields) == 0 {
		return a, nil
	}
	return a, json.Unmarshal(c.Fields, &a.fields)
}

// reach returns the end of the gapless run of current chunks that starts at from.
func (a *archive) reach(from int64, current func(*chunk.Summary) bool) int64 {
	for i := range a.chunks { // by Base
		if c := &a.chunks[i].Summary; c.Base <= from && c.End > from && current(c) {
			from = c.End
		}
	}
	return from
}

// catalog returns the archive without expired or replaced chunks, and with one more chunk unless that is nil.
func (a *archive) catalog(
	start int64, current func(*chunk.Summary) bool, add *StoredChunk, learned []mapping.Field,
) (*tier.Catalog, error) {
	next := archive{chunks: slices.Clone(a.chunks), fields: a.fields}
	if add != nil {
		next.chunks = append(next.chunks, *add)
		slices.SortStableFunc(next.chunks, func(a, b StoredChunk) int { return cmp.Compare(a.Base, b.Base) })
		if a.fields.Fingerprint != add.Fingerprint {
			next.fields = archivedFields{Fingerprint: add.Fingerprint}
		}
		if union := mapping.Union(next.fields.Learned, learned); len(union) <= maxLearned {
			next.fields.Learned = union
		} else {
			next.fields.Learned = learned // a topic that uses ids as JSON keys has different fields in each chunk
		}
	}
	c := new(tier.Catalog)
	for _, stored := range next.chunks {
		from := max(stored.Base, start)
		replaced := !current(&stored.Summary) && next.reach(from, current) >= stored.End
		if from < stored.End && !replaced {
			c.Chunks = append(c.Chunks, stored.object)
		}
	}
	var err error
	c.Fields, err = json.Marshal(next.fields)
	return c, err
}

// tiered returns the partition's tiered range. ok is false if it has none.
func (s *Shard) tiered() (_ tier.Partition, ok bool) {
	if t := s.keeper.opt.Tier; t != nil && t.HasRecords(s.id.Topic, s.id.Partition) {
		return t.Partition(s.Partition().Replica.Log().Ident()), true
	}
	return tier.Partition{}, false
}

// refresh returns the archive of p. If that has to be downloaded first, it returns the last one, or an empty one, and an
// error.
func (s *Shard) refresh(p tier.Partition) (*archive, error) {
	last := cmp.Or(s.archive.Load(), new(archive))
	if last.name == p.Head().Index.Name {
		return last, nil
	}
	c, err := p.Catalog()
	if err != nil {
		return last, err
	}
	next, err := parseCatalog(p.Head().Index.Name, c)
	if err != nil {
		return last, err
	}
	s.archive.Store(next)
	return next, nil
}

// origin is where the index of the whole partition has to begin.
func (s *Shard) origin(set *chunk.Set, a *archive, p tier.Partition) int64 {
	unknown := a.name == "" && p.Head().Index.Name != ""
	if s.Partition().Config.Start != mapping.StartLatest || unknown {
		return p.Head().Start
	}
	first := set.Start()
	if len(a.chunks) > 0 {
		first = min(first, a.chunks[0].Base)
	}
	return max(first, p.Head().Start)
}

// limitChunks keeps the chunks of a tiered partition small enough for the cache to hold several.
func (k *Keeper) limitChunks(set *chunk.Set, p Partition) {
	if k.opt.Tier != nil && p.Replica.IsTiered() {
		set.SetMaxBytes(min(cmp.Or(k.limits.chunkBytes, math.MaxInt64), k.opt.Tier.CacheBytes()/chunksPerCache))
	}
}

// outruns reports whether indexing at an offset has to wait for uploads. Records in the local log never do, so that
// they stay searchable while the store is down.
func outruns(set *chunk.Set, p Partition, offset int64) bool {
	return p.Replica.IsTiered() && offset < p.Replica.Log().StartOffset() && set.Exportable() >= maxWaitingChunks
}

// archiveAll keeps the indexes of tiered partitions small, one upload at a time.
func (k *Keeper) archiveAll(ctx context.Context) {
	k.tick(ctx, func() {
		for progress := k.opt.Tier.InUse(); progress && ctx.Err() == nil; {
			progress = false
			for _, s := range k.Shards() {
				progress = s.archiveNext(ctx) || progress
			}
		}
	})
}

// stays returns a function that reports whether a stored chunk is not to be replaced now.
func (k *Keeper) stays(set *chunk.Set) func(*chunk.Summary) bool {
	current, upgraded := set.Current(), k.opt.Upgraded()
	return func(c *chunk.Summary) bool { return current(c) || !c.Readable() && !upgraded }
}

// archiveNext reports whether it has changed the catalog.
func (s *Shard) archiveNext(ctx context.Context) bool {
	k, set := s.keeper, s.index()
	p, ok := s.tiered()
	if !ok {
		s.archive.Store(nil)
		return false
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	a, err := s.refresh(p)
	if err != nil { // the download is still running, or its error has been reported
		return false
	}
	reach := a.reach(s.origin(set, a, p), k.stays(set))
	if err := s.meet(set, reach); err != nil && ctx.Err() == nil && !atLimit(err) {
		k.opt.Logger.Warn("failed to align an index with tiered storage; will retry", "partition", s.name(), "err", err)
	}
	if k.opt.Now().Before(s.uploadAt) {
		return false
	}
	changed, err := s.upload(ctx, set, a, p, reach)
	if err != nil && ctx.Err() == nil && !errors.Is(err, chunk.Gone) {
		s.uploadAt = k.opt.Now().Add(uploadRetry)
		p.ReportIndexUpload(err)
	}
	return changed && err == nil
}

// meet makes the local index begin where the archive ends, or earlier while the log has the records.
func (s *Shard) meet(set *chunk.Set, reach int64) error {
	p := s.Partition()
	s.busy.Lock()
	defer s.busy.Unlock()
	if reach < set.Start() && p.Active {
		defer s.call()
		return set.Rebuild(s.life, chunk.Range{From: reach, End: reach})
	}
	return set.DropBefore(s.life, min(reach, p.Replica.Log().StartOffset()))
}

// upload commits the chunk that continues at reach, or a catalog without expired chunks.
func (s *Shard) upload(ctx context.Context, set *chunk.Set, a *archive, p tier.Partition, reach int64) (bool, error) {
	head, export := p.Head(), set.Export(reach)
	if export != nil && (export.End > head.End ||
		export.Epoch != head.Epochs.At(export.End-1) && head.Epochs.At(export.End-1) >= 0) {
		export = nil // its records are not final, or the log has lost them, which align will detect
	}
	expired := slices.ContainsFunc(a.chunks, func(c StoredChunk) bool { return c.End <= head.Start })
	now := s.keeper.opt.Now()
	if export == nil && !expired || s.dueSince.IsZero() || s.dueFor != a.name {
		s.dueSince, s.dueFor = now, a.name
	}
	if export == nil && !expired || !p.UploadsChunks() && now.Sub(s.dueSince) < standInAfter {
		return false, nil
	}
	var add *StoredChunk
	var learned []mapping.Field
	if export != nil {
		if err := export.Prepare(ctx); err != nil {
			return false, err
		}
		object, err := p.PutChunk(ctx, export.Open)
		if err != nil {
			return false, err
		}
		object.Summary, err = json.Marshal(export.Summary)
		if err != nil {
			return false, err
		}
		object.End = export.End
		add, learned = &StoredChunk{export.Summary, object}, export.Learned
	}
	c, err := a.catalog(head.Start, s.keeper.stays(set), add, learned)
	if err != nil {
		return false, err
	}
	return true, p.CommitCatalog(ctx, c)
}

// addArchive extends the status of the local index to the whole partition.
func (s *Shard) addArchive(st *Status, set *chunk.Set) {
	p, ok := s.tiered()
	if !ok {
		return
	}
	a := cmp.Or(s.archive.Load(), new(archive))
	st.From = s.origin(set, a, p)
	if gap := (chunk.Range{From: a.reach(st.From, set.Current()), End: set.Start()}); gap.From < gap.End {
		st.Missing = append(st.Missing, gap)
	}
	for _, c := range a.chunks {
		if c.End > st.From && c.Base < set.Start() {
			docs := min(c.Docs, c.End-st.From) // excludes deleted records, but may count transaction markers
			st.Chunks, st.Docs, st.IndexBytes = st.Chunks+1, st.Docs+docs, st.IndexBytes+c.object.Bytes
			st.Degraded = st.Degraded || c.Omitted.From < c.Omitted.End
		}
	}
}

// archivedFields returns learned with the fields of the archive.
func (s *Shard) archivedFields(learned []mapping.Field, m *mapping.Mapping) []mapping.Field {
	switch a := s.archive.Load(); {
	case a == nil:
	case a.fields.Fingerprint == s.index().Fingerprint():
		return mapping.Union(learned, a.fields.Learned)
	case m.Dynamic():
		return mapping.Union(learned, mapping.Uncertain(a.fields.Learned))
	}
	return learned
}
