package log

import (
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"maps"
	"path/filepath"
	"strings"
)

// IgnoresCase reports whether the file system takes names that differ only in case for the same file, as macOS does by
// default. The topics Orders and orders would then share their directories.
func (d *Dir) IgnoresCase() bool { return d.caseless }

// probeCase looks for the lock file under its name in upper case.
func (d *Dir) probeCase() error {
	_, err := d.fs.Stat(filepath.Join(d.path, strings.ToUpper(lockFile)))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	d.caseless = err == nil
	return err
}

// checkCaseLocked returns an error if a log would get the directory of another. The node that creates a topic checks its
// name, but that node may have another file system, and requests can race.
func (d *Dir) checkCaseLocked(key checkpointKey) error {
	if !d.caseless {
		return nil
	}
	for _, keys := range []iter.Seq[checkpointKey]{maps.Keys(d.logs), maps.Keys(d.found)} {
		for other := range keys {
			if other.partition == key.partition && other.topic != key.topic && strings.EqualFold(other.topic, key.topic) {
				return fmt.Errorf("the file system ignores case, and topic %s has the directory: delete one of the two topics", other.topic)
			}
		}
	}
	return nil
}
