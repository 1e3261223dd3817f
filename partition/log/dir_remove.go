package log

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// maxNameBytes is how long a file name may be.
const maxNameBytes = 255

// Remove takes a log out of service and deletes it: its directory is renamed at once, durably, and
// unlinked after FileDeleteDelay, or at the next start. Views of the log stay readable until then.
func (d *Dir) Remove(l *Log) error {
	l.doomed.Store(true)
	if err := l.close(false); err != nil && !vfs.NoSpace(err) { // on a full disk, its indexes cannot be flushed
		return fmt.Errorf("remove log %s: %w", l.id, err)
	}
	l.saving.Lock()
	defer l.saving.Unlock()
	if err := d.discard(l.key, l.path, l.config().FileDeleteDelay); err != nil {
		return fmt.Errorf("remove log %s: %w", l.id, err)
	}
	if err := d.journal.forget(l, l.list()); err != nil {
		return fmt.Errorf("remove log %s: %w", l.id, err)
	}
	d.mu.Lock()
	delete(d.logs, l.key)
	d.mu.Unlock()
	return d.cleaner.lower(l, 0)
}

// SetAside takes a corrupt log out of service, renames its directory, and keeps it for a week for diagnosis. The next
// Open of the partition starts with an empty log, which its owner replicates from a peer (replication.md 14.4).
func (d *Dir) SetAside(l *Log) error {
	if err := l.close(false); err != nil && !errors.Is(err, ErrQuarantined) && !vfs.NoSpace(err) {
		return fmt.Errorf("set log %s aside: %w", l.id, err)
	}
	l.saving.Lock()
	defer l.saving.Unlock()
	path, err := d.moveAway(l.path, damagedKind)
	if err != nil {
		return fmt.Errorf("set log %s aside: %w", l.id, err)
	}
	if err := d.journal.forget(l, l.list()); err != nil {
		return fmt.Errorf("set log %s aside: %w", l.id, err)
	}
	d.mu.Lock()
	delete(d.logs, l.key)
	d.damaged[path] = l.id
	d.forgetSavedLocked(l.key)
	d.mu.Unlock()
	for _, name := range checkpointFiles {
		d.changed(name)
	}
	return nil
}

// RemoveTopic removes every log of a topic id, open or not.
func (d *Dir) RemoveTopic(id uuid.ID) error {
	return d.RemoveTopics(map[uuid.ID]bool{id: true})[id]
}

// RemoveTopics is RemoveTopic for many, and returns the errors by topic. It writes the checkpoints, which list all
// logs, once instead of once for each topic.
func (d *Dir) RemoveTopics(ids map[uuid.ID]bool) map[uuid.ID]error {
	return d.removeAll(func(log Ident) bool { return ids[log.TopicID] })
}

// RemovePartition removes the log of one partition of a topic id, open or not.
func (d *Dir) RemovePartition(id uuid.ID, partition int32) error {
	return d.removeAll(func(log Ident) bool { return log.TopicID == id && log.Partition == partition })[id]
}

// parallelRemovals is how many logs share one sync of their parent directory.
const parallelRemovals = 16

func (d *Dir) removeAll(doomed func(Ident) bool) map[uuid.ID]error {
	d.mu.Lock()
	var open []*Log
	for _, l := range d.logs {
		if l != nil && doomed(l.id) {
			l.doomed.Store(true) // all first, so that the checkpoints are written once
			open = append(open, l)
		}
	}
	var closed []foundLog
	for _, f := range d.found {
		if f.known && doomed(f.ident) {
			d.forgetSavedLocked(f.ident.key())
			closed = append(closed, f)
		}
	}
	d.mu.Unlock()
	var (
		work errgroup.Group
		mu   sync.Mutex // guards errs
		errs = map[uuid.ID]error{}
	)
	note := func(id Ident, err error) error {
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			errs[id.TopicID] = errors.Join(errs[id.TopicID], err)
		}
		return nil
	}
	work.SetLimit(parallelRemovals)
	d.cleaner.forget(open)
	for _, l := range open {
		work.Go(func() error { return note(l.id, d.Remove(l)) })
	}
	for _, f := range closed {
		work.Go(func() error { return note(f.ident, d.discard(f.ident.key(), f.path, 0)) })
	}
	_ = work.Wait() // note keeps the errors
	return errs
}

// discard renames a directory so that it can be unlinked later. It first removes the log from the checkpoints.
// Otherwise, after a crash, the next topic of that name would seem to have lost data.
func (d *Dir) discard(key checkpointKey, path string, delay time.Duration) error {
	d.mu.Lock()
	delete(d.found, key)
	d.mu.Unlock()
	for _, name := range checkpointFiles {
		d.changed(name)
	}
	_ = d.forgetDurably(key) // this can fail on a full disk, where deleting must still work; it is retried later
	to, err := d.moveAway(path, deleteKind)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	d.unlinkLater(delay, to)
	return nil
}

// moveAway renames TOPIC-P to TOPIC-P.<random><kind>, as Kafka names them, durably.
func (d *Dir) moveAway(path, kind string) (string, error) {
	if err := d.Failed(); err != nil {
		return "", err
	}
	to, err := asidePath(path, kind)
	if err != nil {
		return "", err
	}
	if err := d.freeing.Rename(path, to); err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		return "", d.stateError(err)
	}
	if err := d.syncNames(filepath.Dir(path)); err != nil {
		return "", err
	}
	return to, nil
}

// asidePath returns an unused path next to a log's directory that ends in kind.
func asidePath(path, kind string) (string, error) {
	id, err := uuid.New(nil)
	if err != nil {
		return "", err
	}
	parent, name := filepath.Split(path)
	suffix := "." + strings.ReplaceAll(id.String(), "-", "_") + kind // a name that ends in '-' and a number would look like a partition
	return filepath.Join(parent, name[:min(len(name), maxNameBytes-len(suffix))]+suffix), nil
}

// unlink is a file or directory that is scheduled for removal.
type unlink struct {
	due  time.Time
	path string
}

// unlinkLater has Run remove paths. If the process ends before, the next start finds them by their
// names.
func (d *Dir) unlinkLater(delay time.Duration, paths ...string) {
	due := d.now().Add(delay)
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, path := range paths {
		d.unlinks = append(d.unlinks, unlink{due, path})
	}
}

// maxUnlinks bounds the deleted files that wait for file.delete.delay.ms.
const maxUnlinks = 4096

// unlinkDue removes the paths whose delay has passed. It removes all of them if space is short or too many are waiting.
func (d *Dir) unlinkDue() {
	now := d.now()
	d.mu.Lock()
	var due []string
	rest, urgent := d.unlinks[:0], d.isNearlyFull() || d.space.heavy.Load() != nil || len(d.unlinks) > maxUnlinks
	for _, u := range d.unlinks {
		if u.due.After(now) && !urgent {
			rest = append(rest, u)
		} else {
			due = append(due, u.path)
		}
	}
	clear(d.unlinks[len(rest):])
	d.unlinks = rest
	d.mu.Unlock()
	for _, path := range due {
		if err := d.fs.RemoveAll(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			d.logger.Warn("a deleted file could not be unlinked; the next start tries again", "path", path, "err", err)
		}
	}
}

func (d *Dir) hasUnlinks() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.unlinks) > 0
}

func compareIdents(a, b Ident) int {
	return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}
