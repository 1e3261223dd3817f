package log

import (
	"bytes"
	"errors"
	"io"
	"time"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// A record stays in a journal file until a later one overwrites it, which on a quiet node is never. It would outlive
// its compaction and the deletion of its topic, so the files are overwritten with zeros.
const (
	// wipeAfter is how long a record stays in the journal, at most.
	wipeAfter = time.Hour
	wipeStep  = 1 << 20
	// wipeRounds bounds the attempts to find each file free. Two suffice, unless commits fill a file in between.
	wipeRounds = 6
)

func (j *journal) wipeIsDue() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.files[1].f != nil && !j.wipeAt.IsZero() && !time.Now().Before(j.wipeAt)
}

// wipe removes all records that were written before the call. It only writes to the free file, which a synced record
// in the active one has declared obsolete, so a crash at any step loses nothing.
func (j *journal) wipe() (err error) {
	j.mu.Lock()
	j.wipeAt = time.Time{}
	j.mu.Unlock()
	var wiped [2]bool
	for round := 0; round < wipeRounds && err == nil && wiped != [2]bool{true, true}; round++ {
		err = j.retire()
		if err == nil {
			err = j.wipeFree(&wiped)
		}
	}
	if wiped != [2]bool{true, true} {
		j.mu.Lock()
		j.wipeAt = time.Now().Add(wipeAfter / 4)
		j.mu.Unlock()
	}
	return err
}

// wipeFree does nothing if no file is free. A commit that needs the file meanwhile syncs its logs one by one.
func (j *journal) wipeFree(wiped *[2]bool) error {
	j.freeing.Lock()
	defer j.freeing.Unlock()
	j.mu.Lock()
	other := 1 - j.active
	f := j.files[other].f
	free := f != nil && j.files[other].first == 0
	j.wiping = free
	j.mu.Unlock()
	if !free {
		return nil
	}
	err := zeroFile(f, j.size)
	wiped[other] = err == nil
	j.mu.Lock()
	defer j.mu.Unlock()
	j.wiping = false
	return err
}

// zeroFile writes only where the file is not zero yet. It syncs in steps, so that other syncs do not wait for all of it.
func zeroFile(f vfs.File, size int64) error {
	found, zeros := make([]byte, min(size, wipeStep)), make([]byte, min(size, wipeStep))
	for pos := int64(0); pos < size; pos += wipeStep {
		n, err := f.ReadAt(found, pos)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if bytes.Equal(found[:n], zeros[:n]) {
			continue
		}
		if _, err := f.WriteAt(zeros[:n], pos); err != nil {
			return err
		}
		if err := f.Sync(); err != nil {
			return err
		}
	}
	return nil
}
