package chunk

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/rate"
)

// Scrub reads the files of all chunks at bytesPerSecond (0 means no limit), and quarantines chunks whose files have
// changed since they were written. Bleve itself never checks a CRC. It starts with the newest chunks, because after
// a start searches have to check what they read of a chunk until Scrub has verified it.
func (s *Set) Scrub(ctx context.Context, bytesPerSecond int64) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	p := rate.NewLimiter(float64(bytesPerSecond))
	for _, c := range slices.Backward(s.chunks(true)) {
		if err := c.scrub(ctx, p); err != nil {
			return err
		}
	}
	return s.expireQuarantined()
}

func (c *chunk) scrub(ctx context.Context, p *rate.Limiter) error {
	s := c.set
	s.mu.Lock()
	dir, files, dropped := filepath.Join(c.dir, indexName), c.files, c.dropped
	s.mu.Unlock()
	if dropped {
		return nil
	}
	if files == nil {
		return c.scrubUnsealed(ctx, dir, p)
	}
	got, err := sumFiles(ctx, dir, nil, p)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err == nil && !maps.Equal(got, files) {
		err = errors.New("files are not what was sealed")
	}
	s.count(func(st *Stats) { st.Scrubbed++ })
	if err != nil {
		err = damaged(dir, err)
		if !isDamaged(err) {
			return err
		}
	}
	if enterErr := c.gate.enter(ctx); enterErr != nil {
		return enterErr
	}
	defer c.gate.leave()
	s.mu.Lock()
	same := !c.dropped && maps.Equal(files, c.files) // it was not written to in the meantime
	s.mu.Unlock()
	switch {
	case same && err == nil:
		c.verified.Store(true)
		c.updatePages()
	case same:
		s.count(func(st *Stats) { st.ScrubBad++ })
		c.quarantine("scrub", err)
	}
	return nil
}

// scrubUnsealed checks the segments of a chunk that is still being built, or has been idle since. Bleve may write and remove
// files meanwhile, so only a segment that the index has afterwards counts as corrupt.
func (c *chunk) scrubUnsealed(ctx context.Context, dir string, p *rate.Limiter) error {
	entries, _ := os.ReadDir(dir) // the chunk may have been removed
	for _, e := range entries {
		if filepath.Ext(e.Name()) != segmentSuffix {
			continue
		}
		_, matches, err := sumFile(ctx, filepath.Join(dir, e.Name()), p)
		if err == nil && !matches {
			err = c.quarantineIfCorrupt(ctx, filepath.Join(dir, e.Name()))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// quarantineIfCorrupt checks a segment again once it is known to be complete.
func (c *chunk) quarantineIfCorrupt(ctx context.Context, path string) error {
	if err := c.gate.enter(ctx); err != nil {
		return err
	}
	defer c.gate.leave()
	h, r, err := c.reopenEntered(ctx)
	if err != nil {
		return err
	}
	found, err := h.content()
	if err := errors.Join(err, r.Close()); err != nil || !slices.Contains(found.segments, filepath.Base(path)) {
		return err
	}
	_, matches, err := sumFile(ctx, path, nil)
	if err == nil && !matches {
		c.set.count(func(st *Stats) { st.ScrubBad++ })
		c.quarantine("scrub", damaged(filepath.Dir(path), fmt.Errorf("%s does not match its CRC", filepath.Base(path))))
	}
	return err
}
