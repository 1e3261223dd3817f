package log

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/internal/base/trailer"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

const (
	// asideRetention is how long directories are kept that were moved aside (replication.md 13.4).
	asideRetention = 7 * 24 * time.Hour
	// asideFile, in such a directory, records when that period began.
	asideFile     = "moved-aside"
	maxAsideBytes = 1 << 10
)

// Disown moves aside the directory of a log whose topic is unknown. The directory is kept for a week. If the log is
// opened within that time, it is restored along with its checkpoint entries, unless another log has used the name in
// between. An open log is not moved.
func (d *Dir) Disown(id Ident) error {
	d.mu.Lock()
	found, there := d.found[id.key()]
	d.mu.Unlock()
	if !there || found.ident != id {
		return nil
	}
	if err := d.moveStray(found); err != nil {
		return fmt.Errorf("move log %s aside: %w", id, err)
	}
	return nil
}

func (d *Dir) moveStray(found foundLog) error {
	to, err := d.moveAway(found.path, strayKind)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.found, found.ident.key())
	d.strays[found.ident] = to
	return nil
}

// takeBack restores a log's directory that was moved aside as a stray. The caller has checked that the name is free. In
// a race with expireDir, the first rename wins.
func (d *Dir) takeBack(l *Log) (back bool, _ error) {
	d.mu.Lock()
	path, ok := d.strays[l.id]
	delete(d.strays, l.id)
	d.mu.Unlock()
	if !ok {
		return false, nil
	}
	switch err := d.fs.Rename(path, l.path); {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, d.stateError(err)
	}
	d.mu.Lock()
	d.found[l.key] = foundLog{ident: l.id, path: l.path, known: true} // for the next try, if this one fails
	d.mu.Unlock()
	d.logger.Warn("the topic of a directory that was moved aside is known again, it is back in use", "log", l.id.String(), "topic_id", l.id.TopicID)
	if err := removeIfThere(d.fs, filepath.Join(l.path, asideFile)); err != nil {
		return false, d.stateError(err)
	}
	return true, d.syncNames(filepath.Dir(l.path))
}

// findAside registers a directory that was moved aside before the restart, if its topic ID is readable.
func (d *Dir) findAside(tenant, path string) {
	name := filepath.Base(path)
	topic, partition, ok := parseDirName(name[:max(0, strings.LastIndexByte(name, '.'))])
	topicID, err := readPartitionMetadata(d.fs, path)
	switch id := (Ident{Tenant: tenant, Topic: topic, Partition: partition, TopicID: topicID}); {
	case !ok || err != nil:
	case strings.HasSuffix(name, strayKind):
		d.strays[id] = path
	case strings.HasSuffix(name, damagedKind):
		d.damaged[path] = id
	}
}

// trimDamaged frees space on a full disk, so that the old copy of a corrupt log does not block its rebuild. It removes
// only segments that the new log has replicated again. A later one may hold the only valid copy of a batch.
func (d *Dir) trimDamaged() (err error) {
	if !d.full.Load() {
		return nil
	}
	copied := map[string]int64{}
	d.mu.Lock()
	for path, id := range d.damaged {
		if l := d.logs[id.key()]; l != nil && l.id == id && l.Damaged() == nil {
			copied[path] = l.HighWatermark()
		}
	}
	d.mu.Unlock()
	for path, end := range copied {
		err = errors.Join(err, d.removeSegmentsBelow(path, end))
	}
	return err
}

// removeSegmentsBelow removes the files of the segments in a directory that end at or before an offset.
func (d *Dir) removeSegmentsBelow(path string, end int64) error {
	entries, err := d.fs.ReadDir(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	bases, keepFrom := map[string]int64{}, int64(0)
	for _, e := range entries {
		digits, suffix, _ := strings.Cut(e.Name(), ".")
		if base, err := strconv.ParseInt(digits, 10, 64); err == nil && base <= end {
			bases[e.Name()] = base
			if "."+suffix == logSuffix {
				keepFrom = max(keepFrom, base)
			}
		}
	}
	for name, base := range bases {
		if base < keepFrom {
			err = errors.Join(err, removeIfThere(d.fs, filepath.Join(path, name)))
		}
	}
	return err
}

func isAside(name string) bool {
	return strings.HasSuffix(name, strayKind) || strings.HasSuffix(name, damagedKind) || strings.HasSuffix(name, truncatedKind)
}

// expireAside removes the directories that were moved aside a week ago, by the clock of retention.
func (d *Dir) expireAside() error {
	if err := d.Failed(); err != nil {
		return err
	}
	entries, err := d.fs.ReadDir(d.path)
	if err != nil {
		return err
	}
	var errs []error
	for _, e := range entries {
		path := filepath.Join(d.path, e.Name())
		switch {
		case !e.IsDir():
		case isAside(e.Name()):
			errs = append(errs, d.expireDir(path))
		case strings.HasPrefix(e.Name(), "@"):
			ofTenant, err := d.fs.ReadDir(path)
			errs = append(errs, err)
			for _, e := range ofTenant {
				if isAside(e.Name()) {
					errs = append(errs, d.expireDir(filepath.Join(path, e.Name())))
				}
			}
		}
	}
	return errors.Join(errs...)
}

// expireDir schedules a directory for removal once its week is over. The week starts when the directory is first seen
// here, and restarts if the clock goes back before that time.
func (d *Dir) expireDir(path string) error {
	now := d.retentionClock()
	since, err := d.asideSince(path)
	switch {
	case err != nil:
		return err
	case since.IsZero() || since.After(now):
		line := fmt.Appendf(nil, "%s %s\n", filepath.Base(path), now.UTC().Format(time.RFC3339))
		err := vfs.WriteFileAtomic(d.fs, filepath.Join(path, asideFile), trailer.Comment.Append(line))
		if errors.Is(err, fs.ErrNotExist) {
			return nil // it was taken back just now
		}
		return d.stateError(err)
	case now.Sub(since) < asideRetention:
		return nil
	}
	d.forgetStray(path)
	doomed, err := d.moveAway(path, deleteKind)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	d.unlinkLater(0, doomed)
	d.logger.Info("a directory that was moved aside is removed", "path", path, "since", since)
	return nil
}

// asideSince returns when a directory's retention period began, or zero. The file includes the directory's name, so a
// file from an earlier time that it was moved aside is ignored.
func (d *Dir) asideSince(path string) (since time.Time, _ error) {
	data, err := vfs.ReadFile(d.fs, filepath.Join(path, asideFile), maxAsideBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return since, nil
	}
	if err != nil {
		return since, err
	}
	data, summed, err := trailer.Comment.Verify(data)
	if err != nil || !summed {
		return since, nil // the week begins again
	}
	text, own := strings.CutPrefix(string(data), filepath.Base(path)+" ")
	if at, err := time.Parse(time.RFC3339, strings.TrimSpace(text)); own && err == nil {
		since = at
	}
	return since, nil
}

// forgetStray prevents a half-removed directory from being restored, and removes it from the checkpoints.
func (d *Dir) forgetStray(path string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.damaged, path)
	for id, at := range d.strays {
		if at != path {
			continue
		}
		delete(d.strays, id)
		_, open := d.logs[id.key()]
		if _, found := d.found[id.key()]; !open && !found {
			d.forgetSavedLocked(id.key())
			for _, name := range checkpointFiles {
				d.changed(name)
			}
		}
	}
}
