package log

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// knownNewFile has the lines of knownEndFile for the logs that were created since that was written. It is appended to,
// because rewriting knownEndFile for each new log would make the creation of many quadratic.
const knownNewFile = "known-new-logs"

// newLogs is the state of knownNewFile. It is guarded by checkpoints.writing.
type newLogs struct {
	exists bool  // or may exist
	size   int64 // where to append; 0 if the file may have a torn end
}

func (d *Dir) knownNewPath() string { return filepath.Join(d.options.Witness, knownNewFile) }

// witnessNew adds a new log to the external checkpoint, before its first record is acknowledged.
func (d *Dir) witnessNew(l *Log) error {
	if !l.created || d.untold() || d.options.Witness == "" {
		return nil
	}
	d.mu.Lock()
	d.saved.unlisted = append(d.saved.unlisted, l)
	d.mu.Unlock()
	return d.listed.wait()
}

// listNew durably adds the waiting logs to the external checkpoint.
func (d *Dir) listNew() error {
	done, err := d.appendUnlisted()
	if !done && err == nil {
		err = d.writeCheckpoints(knownEndFile)
	}
	d.saved.listingFailed.Store(err != nil)
	return err
}

// appendUnlisted reports whether all logs that were created are listed now. If not, knownEndFile has to be written.
func (d *Dir) appendUnlisted() (done bool, _ error) {
	d.saved.writing.Lock()
	defer d.saved.writing.Unlock()
	d.mu.Lock()
	logs := d.saved.unlisted
	d.saved.unlisted = nil
	d.mu.Unlock()
	c := d.saved.files[knownEndFile]
	stale := func(l *Log) bool { return c.written[l.key] > 0 || l.doomed.Load() }
	torn := c.added.exists && c.added.size == 0
	if c.written == nil || torn || d.saved.listingFailed.Load() || d.Failed() != nil || slices.ContainsFunc(logs, stale) {
		return false, nil
	}
	if len(logs) == 0 {
		return true, nil
	}
	var lines []byte
	for _, l := range logs {
		lines = appendCheckpointLine(lines, l.key, 0)
		c.written[l.key] = 0 // a failed write may have reached the disk too, and forgetDurably has to know that
	}
	c.changed.Store(true)
	at := c.added.size
	c.added = newLogs{exists: true}
	if err := appendDurably(d.fs, d.knownNewPath(), lines, at); err != nil {
		return false, fmt.Errorf("list new logs: %w", d.stateError(err))
	}
	c.added.size = at + int64(len(lines))
	return true, nil
}

// appendDurably adds data to a file of the given size, or creates it if that is 0.
func appendDurably(fsys vfs.FS, name string, data []byte, size int64) error {
	f, err := fsys.OpenFile(name, os.O_CREATE|os.O_RDWR)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, size)
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err != nil || size > 0 {
		return err
	}
	return fsys.SyncDir(filepath.Dir(name))
}

// loadNew adds the logs of knownNewFile to c, which was read from knownEndFile. It skips lines that a crash has torn:
// their logs have no records.
func (d *Dir) loadNew(c *checkpoint) error {
	data, err := vfs.ReadFile(d.fs, d.knownNewPath(), maxCheckpointBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return fmt.Errorf("read the list of new logs: %w", err)
	}
	all := map[checkpointKey]int64{}
	for line := range bytes.Lines(data) {
		one, _ := decodeCheckpoint(append(appendTextHeader(nil, 1), line...))
		for key := range one {
			all[key] = 0
		}
	}
	maps.Copy(all, c.written)
	c.written, c.added = all, newLogs{exists: true}
	return nil
}

// removeNew removes knownNewFile once c has been written in full. Otherwise it could bring back a deleted log's name.
func (d *Dir) removeNew(c *checkpoint) error {
	if !c.added.exists {
		return nil
	}
	c.added.size = 0
	err := removeIfThere(d.fs, d.knownNewPath())
	if err == nil {
		err = d.fs.SyncDir(d.options.Witness)
	}
	c.added.exists = err != nil
	return err
}
