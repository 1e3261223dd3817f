package chunk

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// Deleting a document only marks it. Its terms stay in the segment until the chunk is built again.

// quarantineRetention is how long a corrupt chunk is kept for diagnosis. With the time between two scrubs, it is less
// than a week.
const quarantineRetention = 6 * 24 * time.Hour

// SetEraseAfter makes a chunk stale once it has had deleted documents for that long. 0 is never.
func (s *Set) SetEraseAfter(d time.Duration) { s.eraseAfter.Store(int64(d)) }

// eraseIsDueLocked takes the deletions of an earlier release, which have no time, to be old.
func (s *Set) eraseIsDueLocked(c *chunk) bool {
	after, st := time.Duration(s.eraseAfter.Load()), &c.state
	return after > 0 && (st.DeletedSince > 0 || st.Deleted > 0) && s.opt.Now().Sub(time.UnixMilli(st.DeletedSince)) >= after
}

// EraseIsDue reports whether Erase has something to do.
func (s *Set) EraseIsDue() bool { return s.nextToErase() != nil }

func (s *Set) nextToErase() *chunk {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.row {
		if s.eraseIsDueLocked(c) || c.old != nil && s.eraseIsDueLocked(c.old) {
			return c
		}
	}
	return nil
}

// Erase replaces the chunks whose deleted documents are due by empty ones. It is for an index that its owner does not
// keep up, and would therefore never rebuild.
func (s *Set) Erase(ctx context.Context) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	defer s.writer.leave()
	for c := s.nextToErase(); c != nil; c = s.nextToErase() {
		s.mu.Lock()
		end := c.end
		s.mu.Unlock()
		fresh := s.newChunk(c.base, end)
		if err := fresh.create(); err != nil {
			return errors.Join(err, removeAll(fresh))
		}
		s.replace(c, fresh)
		if err := s.dropWithOld(c); err != nil {
			return err
		}
	}
	return nil
}

// moveToQuarantine renames a corrupt chunk. The modification time of its directory says when.
func (s *Set) moveToQuarantine(dir string) (string, error) {
	dir, err := moveAside(dir, quarantinedPrefix)
	if err != nil {
		return dir, err
	}
	return dir, errors.Join(os.Chtimes(dir, time.Time{}, s.opt.Now()), removeOldQuarantined(s.opt.Dir))
}

func (s *Set) expireQuarantined() error {
	entries, err := os.ReadDir(s.opt.Dir)
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), quarantinedPrefix) {
			continue
		}
		if info, statErr := e.Info(); statErr == nil && s.opt.Now().Sub(info.ModTime()) >= quarantineRetention {
			err = errors.Join(err, os.RemoveAll(filepath.Join(s.opt.Dir, e.Name())))
		}
	}
	return err
}
