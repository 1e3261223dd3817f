package log

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// syncedFile is a checkpoint of the offset below which each log's batches are on disk. It is ahead of the recovery
// point, which also covers indexes and snapshots. Recovery scans from the recovery point, and treats a bad batch below
// the synced offset as corruption instead of a torn tail.
const syncedFile = "synced-offset-checkpoint"

// checkpointFiles lists all offset checkpoints, including the external ones of witness.go, in the order in which they
// are written. A log's start must be on disk before any checkpoint that claims synced records.
var checkpointFiles = []string{logStartFile, recoveryPointFile, syncedFile, highWatermarkFile, knownEndFile, knownStartFile, knownSegmentFile, knownAbortFile}

// checkpoints tracks the contents of the checkpoint files, and the pending changes.
type checkpoints struct {
	writing sync.Mutex // guards the fields below; held during I/O
	files   map[string]*checkpoint

	unlisted      []*Log      // created, and waiting for listNew; guarded by Dir.mu
	listingFailed atomic.Bool // the last listNew failed, so some logs may be missing from both the file and unlisted
}

type checkpoint struct {
	path    string                  // empty if this checkpoint is disabled
	zeroes  bool                    // logs at offset 0 are listed too
	changed atomic.Bool             // since it was written
	written map[checkpointKey]int64 // guarded by checkpoints.writing
	added   newLogs                 // of knownEndFile only; written includes them
	closed  map[checkpointKey]int64 // offsets of logs that are not open; guarded by Dir.mu
	value   func(l *Log) int64      // 0 is omitted, unless zeroes is set
}

// loadCheckpoints reads the files. It ignores a file that is missing or corrupt.
func (d *Dir) loadCheckpoints() error {
	values := map[string]func(l *Log) int64{
		recoveryPointFile: func(l *Log) int64 { return l.recovery.Load() },
		syncedFile:        func(l *Log) int64 { return l.synced.Load() },
		logStartFile: func(l *Log) int64 {
			if l.lack != nil && d.untold() {
				return l.savedStart // otherwise the next start would not notice that the log's beginning is missing
			}
			return l.start.Load()
		},
		highWatermarkFile: func(l *Log) int64 { return l.hw.Load() },
		knownEndFile:      func(l *Log) int64 { return l.synced.Load() },
		knownStartFile:    func(l *Log) int64 { return l.start.Load() },
		knownSegmentFile:  func(l *Log) int64 { return l.newest.Load() },
		knownAbortFile: func(l *Log) int64 {
			if l.hasAborted.Load() {
				return 1
			}
			return 0
		},
	}
	d.saved = &checkpoints{files: map[string]*checkpoint{}}
	for _, name := range checkpointFiles {
		c := &checkpoint{path: d.checkpointPath(name), zeroes: name == knownEndFile, value: values[name], closed: map[checkpointKey]int64{}}
		d.saved.files[name] = c
		if c.path == "" {
			continue
		}
		offsets, err := readCheckpoint(d.fs, c.path)
		switch {
		case errors.Is(err, errStateFile):
			d.logger.Error("an offset checkpoint is corrupt; logs are recovered without it", "err", err)
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return fmt.Errorf("read checkpoint: %w", err)
		}
		c.written = offsets
		if name == knownEndFile {
			if err := d.loadNew(c); err != nil {
				return err
			}
		}
		maps.Copy(c.closed, c.written)
	}
	return nil
}

// changed notes that the file has to be written with the next checkpoint.
func (d *Dir) changed(name string) { d.saved.files[name].changed.Store(true) }

// savedOf returns the checkpointed offsets of a log that is not open.
func (d *Dir) savedOf(key checkpointKey) savedOffsets {
	d.mu.Lock()
	defer d.mu.Unlock()
	start := d.saved.files[logStartFile].closed[key]
	if start == 0 { // the log starts at 0, or the checkpoint was lost
		start = d.saved.files[knownStartFile].closed[key]
	}
	knownEnd, listed := d.saved.files[knownEndFile].closed[key]
	return savedOffsets{
		listed:        listed,
		aborted:       d.saved.files[knownAbortFile].closed[key] > 0,
		knownSegment:  d.saved.files[knownSegmentFile].closed[key],
		knownEnd:      knownEnd,
		recovery:      d.saved.files[recoveryPointFile].closed[key],
		synced:        d.saved.files[syncedFile].closed[key],
		start:         start,
		highWatermark: d.saved.files[highWatermarkFile].closed[key],
	}
}

// forgetSavedLocked drops the checkpointed offsets of a log that was removed, or that is now open and reports its own.
// The caller holds Dir.mu.
func (d *Dir) forgetSavedLocked(key checkpointKey) {
	for _, c := range d.saved.files {
		delete(c.closed, key)
	}
}

// forgetDurably removes keys from the checkpoint files. Call it before a new log reuses such a name, because the old
// log's offsets would make the new one look corrupt.
func (d *Dir) forgetDurably(keys ...checkpointKey) error {
	d.mu.Lock()
	for _, key := range keys {
		d.forgetSavedLocked(key)
	}
	d.mu.Unlock()
	for _, name := range checkpointFiles {
		d.saved.writing.Lock()
		written := d.saved.files[name].written
		there := slices.ContainsFunc(keys, func(key checkpointKey) bool { _, there := written[key]; return there })
		d.saved.writing.Unlock()
		if !there {
			continue
		}
		if err := d.writeCheckpoints(name); err != nil {
			return err
		}
	}
	return nil
}

// writeCheckpoints writes the named files, unless their contents are unchanged.
func (d *Dir) writeCheckpoints(names ...string) error {
	d.saved.writing.Lock()
	defer d.saved.writing.Unlock()
	if err := d.Failed(); err != nil {
		return err
	}
	for _, name := range names {
		c := d.saved.files[name]
		if c.path == "" || d.untold() && slices.Contains(witnessFiles, name) {
			continue
		}
		c.changed.Store(false) // cleared first, so a concurrent change causes another write and is not lost
		offsets := d.collect(c)
		if !c.added.exists && maps.Equal(offsets, c.written) {
			continue
		}
		fsys := d.fs
		if name == logStartFile {
			d.options.Ballast.ReleaseForDeletion(0)
			fsys = d.freeing
		}
		err := writeCheckpoint(fsys, c.path, offsets)
		if err == nil {
			err = d.removeNew(c)
		}
		if err != nil {
			c.changed.Store(true)
			return fmt.Errorf("write checkpoint: %w", d.stateError(err))
		}
		c.written = offsets
	}
	return nil
}

// collect returns what a checkpoint should hold. The caller holds checkpoints.writing.
func (d *Dir) collect(c *checkpoint) map[checkpointKey]int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	offsets := make(map[checkpointKey]int64, len(c.written))
	maps.Copy(offsets, c.closed)
	for key, l := range d.logs {
		if l == nil || l.doomed.Load() {
			continue
		}
		if offset := c.value(l); offset > 0 || c.zeroes {
			offsets[key] = offset
		} else {
			delete(offsets, key)
		}
	}
	return offsets
}

// writeChanged writes the checkpoints in which something changed.
func (d *Dir) writeChanged() error {
	for _, name := range checkpointFiles {
		if !d.saved.files[name].changed.Load() {
			continue
		}
		if err := d.writeCheckpoints(name); err != nil {
			return err
		}
	}
	return nil
}
