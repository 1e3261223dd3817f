package chunk

import (
	"context"
	"os"
	"path/filepath"
	"time"

	segmentapi "github.com/blevesearch/scorch_segment_api/v2"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

const (
	// mergeTenant holds the memory of merges, which Bleve starts on its own.
	mergeTenant = "(index merges)"
	// A merge holds the dictionary of one field and the posting lists that can be shared, which together are about as
	// large as its input at most, and some numbers for each document.
	mergeDocBytes = 64
	// mergeRetry is how often a merge that waits for disk space checks again.
	mergeRetry = time.Second
)

// admitMerge implements writer.Admit. A merge of files waits for memory, and for as much disk space as they have.
// Failing it instead would make Bleve retry without a pause. A merge of segments in memory is how Bleve persists
// batches, which were admitted when they were indexed.
func (p *Pool) admitMerge(segments []segmentapi.Segment, closed <-chan struct{}) (done func(), err error) {
	var bytes, docs int64
	for _, s := range segments {
		if file, ok := s.(segmentapi.PersistedSegment); ok {
			bytes, docs = bytes+fileSize(file.Path()), docs+int64(s.Count())
		}
	}
	if docs == 0 {
		return func() {}, nil
	}
	for {
		written, err := p.limits.Disk.Reserve(bytes)
		if err == nil {
			var memory budget.Reservation
			memory, err = p.waitForMemory(bytes + mergeDocBytes*docs)
			if err == nil {
				return func() { memory.Release(); written() }, nil
			}
			written()
		}
		select {
		case <-closed:
			return nil, segmentapi.ErrClosed
		case <-time.After(mergeRetry):
		}
	}
}

// waitForMemory reserves at most what a merge can get: a chunk that a node with more memory wrote must be merged, too.
func (p *Pool) waitForMemory(bytes int64) (budget.Reservation, error) {
	ctx, cancel := context.WithTimeout(context.Background(), mergeRetry)
	defer cancel()
	return p.limits.Memory.Wait(ctx, mergeTenant, min(bytes, p.limits.Memory.Most()/2))
}

// roomToMerge fails if the disk has no room for merging the named segments of h.
func (p *Pool) roomToMerge(h *handle, segments []string) error {
	var bytes int64
	for _, name := range segments {
		bytes += fileSize(filepath.Join(h.dir, name))
	}
	return p.limits.Disk.Check(bytes)
}

// fileSize returns 0 for a file that is gone, as a segment is once it has been merged.
func fileSize(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}
