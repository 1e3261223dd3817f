package tenants

import (
	"io/fs"
	"path/filepath"
	"strconv"
	"time"

	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/partition/manager"
)

// maxSizeAge is how long the measured size of an idle search index is used.
const maxSizeAge = time.Minute

// indexSizes measures the search indexes on this node by their files (docs/internals/format/index.md). The indexer's own count
// lacks the chunks that are not sealed yet. It belongs to Keeper.Run.
type indexSizes struct {
	dir         string
	statusOf    func(manager.Key) *apitypes.Index
	last, sizes map[manager.Key]indexSize // of the previous round, and of this one
}

type indexSize struct {
	bytes             int64
	status            apitypes.Index
	changed, measured time.Time
}

// nextRound forgets the indexes that the round before did not ask for.
func (s *indexSizes) nextRound() {
	clear(s.last)
	s.last, s.sizes = s.sizes, s.last
}

// of returns the bytes of a partition's index. Files are still written and merged for a while after the status has
// changed, so an index is measured at doubling intervals from then on.
func (s *indexSizes) of(key manager.Key, now time.Time) int64 {
	if s.statusOf == nil {
		return 0
	}
	status := s.statusOf(key)
	if status == nil {
		return 0
	}
	status.LagMS = 0 // it changes while the files do not
	size, known := s.last[key]
	if !known || size.status != *status {
		size = indexSize{status: *status, changed: now}
	}
	if size.measured.IsZero() || now.Sub(size.measured) >= min(size.measured.Sub(size.changed), maxSizeAge) {
		size.bytes, size.measured = bytesIn(filepath.Join(s.dir, key.Topic.String()+"-"+strconv.Itoa(int(key.Number)))), now
	}
	if s.sizes == nil {
		s.sizes = map[manager.Key]indexSize{}
	}
	s.sizes[key] = size
	return size.bytes
}

// bytesIn adds up the files below dir. It skips those that are removed meanwhile.
func bytesIn(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			if info, err := entry.Info(); err == nil {
				bytes += info.Size()
			}
		}
		return nil
	})
	return bytes
}
