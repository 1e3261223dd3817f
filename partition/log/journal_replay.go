package log

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// journalFiles have names that cannot be mistaken for a log. They remain when the broker stops.
var journalFiles = [2]string{"commit-journal-0", "commit-journal-1"}

// create creates the files if they do not exist. It fills them with zeros, because writing to unallocated space is as
// slow as growing a file.
func (j *journal) create() error {
	j.mu.Lock()
	missing := j.files[1].f == nil
	j.mu.Unlock()
	if !missing {
		return nil
	}
	if usage, err := j.dir.Usage(); err != nil || usage.Free/journalFreeShare < 2*j.size {
		return errors.Join(err, fmt.Errorf("%w: %d bytes are free, and it must not take more than one in %d", ErrDiskFull, usage.Free, journalFreeShare))
	}
	var made [2]vfs.File
	for i, name := range journalFiles {
		j.dir.space.free.Add(-j.size) // counted now, or writers could use up the reserve before free space is next measured
		f, err := j.createFile(filepath.Join(j.dir.path, name))
		if err != nil {
			if i > 0 {
				err = errors.Join(err, made[0].Close())
			}
			return err
		}
		made[i] = f
	}
	if err := j.dir.syncNames(j.dir.path); err != nil {
		return errors.Join(err, made[0].Close(), made[1].Close())
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.files[0].f, j.files[1].f = made[0], made[1]
	return nil
}

func (j *journal) createFile(name string) (f vfs.File, err error) {
	f, err = j.dir.fs.OpenFile(name+vfs.TempSuffix, os.O_CREATE|os.O_RDWR|os.O_TRUNC)
	if err != nil {
		return nil, err
	}
	zeroes := make([]byte, min(j.size, 1<<20))
	for pos := int64(0); pos < j.size && err == nil; pos += int64(len(zeroes)) {
		_, err = f.WriteAt(zeroes[:min(int64(len(zeroes)), j.size-pos)], pos)
		if err == nil {
			err = f.Sync() // in steps, so that other syncs do not wait for the whole file
		}
	}
	if err == nil {
		err = j.dir.fs.Rename(name+vfs.TempSuffix, name)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close(), removeIfThere(j.dir.fs, name+vfs.TempSuffix))
	}
	return f, nil
}

// journalChain describes the contiguous records of one file.
type journalChain struct {
	file        int
	first, last uint64 // sequences; 0 if there is no record
	oldest      uint64 // the oldest record that a replay needs, according to the last record
	end         int64
}

// open finds existing journal files, and replays them into the segments. No log may be open yet.
func (j *journal) open() error {
	there := 0
	for i, name := range journalFiles {
		f, err := j.dir.fs.OpenFile(filepath.Join(j.dir.path, name), os.O_RDWR)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		j.files[i].f = f
		there++
	}
	if there == 0 {
		return nil
	}
	needed, err := j.neededRecords()
	if err != nil {
		return err
	}
	if len(needed) > 0 {
		j.wipeAt = time.Now() // the age of the records is not known
	}
	if j.damaged {
		j.dir.distrust()
	}
	if err := j.replay(needed); err != nil {
		return fmt.Errorf("write back from the commit journal: %w", err)
	}
	return j.dropUnfit()
}

// neededRecords determines which records to replay, and prepares the journal to continue after them.
func (j *journal) neededRecords() (needed []journalChain, err error) {
	var chains [2]journalChain
	for i := range chains {
		chains[i].file = i
		if r, ok, err := j.read(i, 0); err != nil {
			return nil, err
		} else if ok {
			chains[i].first = r.sequence
		}
	}
	before, newest := &chains[0], &chains[1]
	if before.first > newest.first {
		before, newest = newest, before
	}
	if newest.first == 0 {
		return nil, nil
	}
	if err := j.follow(newest); err != nil {
		return nil, err
	}
	j.active, j.sequence = newest.file, newest.last+1
	j.files[newest.file].first, j.files[newest.file].end = max(newest.first, newest.oldest), newest.end
	j.damaged = j.damaged || !j.dir.previous.Clean && j.resumes(newest)
	if newest.oldest < newest.first {
		if err := j.follow(before); err != nil {
			return nil, err
		}
		j.files[before.file].first = newest.oldest
		j.damaged = j.damaged || before.first == 0 || before.first > newest.oldest || before.last+1 != newest.first
		needed = append(needed, *before)
	}
	return append(needed, *newest), nil
}

// follow reads a chain to its end.
func (j *journal) follow(c *journalChain) error {
	return j.walk(c, func(r journalRecord) error {
		c.last, c.oldest, c.end = r.sequence, r.oldest, r.next
		return nil
	})
}

func (j *journal) walk(c *journalChain, fn func(r journalRecord) error) error {
	next := c.first
	for pos := int64(0); next != 0; next++ {
		r, ok, err := j.read(c.file, pos)
		if err != nil || !ok || r.sequence != next {
			return err
		}
		pos = r.next
		if err := fn(r); err != nil {
			return err
		}
	}
	return nil
}

// resumes reports whether newer records follow the end of a chain. Each record is synced before the next is written, so
// only the last can be torn. A bad record between good ones is therefore corruption.
func (j *journal) resumes(c *journalChain) bool {
	for pos := c.end; pos < j.size; pos += journalBlock {
		if r, ok, err := j.read(c.file, pos); err != nil || ok && r.sequence > c.last {
			return true
		}
	}
	return false
}

// distrust handles unreadable journal records. Their data may be missing from any log, even below its recovery point. So
// all logs are scanned from their start, and are treated as possibly incomplete.
func (d *Dir) distrust() {
	d.logger.Error("the commit journal is corrupt; all logs are verified from their start", "path", d.path)
	d.previous = Stop{Suspect: true}
	clear(d.saved.files[recoveryPointFile].closed)
}

// replay writes the journal's data to the segments and syncs them. It skips segments that were since removed or
// rewritten, and is idempotent.
func (j *journal) replay(needed []journalChain) error {
	each := func(fn func(sequence uint64, e journalEntry) error) error {
		for i := range needed {
			err := j.walk(&needed[i], func(r journalRecord) error {
				if r.sequence < needed[len(needed)-1].oldest {
					return nil
				}
				return r.each(func(e journalEntry) error { return fn(r.sequence, e) })
			})
			if err != nil {
				return err
			}
		}
		return nil
	}
	forgotten, entries := map[journalKey]uint64{}, 0
	err := each(func(sequence uint64, e journalEntry) error {
		entries++
		if len(e.data) == 0 {
			forgotten[e.journalKey] = sequence
		}
		return nil
	})
	if err != nil || entries == 0 {
		return err
	}
	w := j.dir.newRewriter()
	defer w.close()
	err = each(func(sequence uint64, e journalEntry) error {
		if sequence <= forgotten[e.journalKey] {
			return nil
		}
		return w.write(e)
	})
	if err != nil {
		return err
	}
	if err := w.sync(); err != nil {
		return err
	}
	j.dir.logger.Info("wrote back what the commit journal held", "path", j.dir.path, "segments", len(w.files), "bytes", w.bytes)
	return j.retire()
}

// dropUnfit removes the files if they do not match the configured size. It removes the newer one last, because the older
// one alone would look current.
func (j *journal) dropUnfit() error {
	fit := !j.damaged
	for _, file := range j.files {
		size := int64(-1)
		if file.f != nil {
			var err error
			size, err = file.f.Size()
			if err != nil {
				return err
			}
		}
		fit = fit && size == j.size
	}
	if fit {
		return nil
	}
	active := j.active
	if err := j.close(); err != nil {
		return err
	}
	for _, i := range []int{1 - active, active} {
		if err := removeIfThere(j.dir.fs, filepath.Join(j.dir.path, journalFiles[i])); err != nil {
			return err
		}
		if err := j.dir.syncNames(j.dir.path); err != nil {
			return err
		}
	}
	j.files = [2]journalFile{}
	return nil
}

// rewriter writes to segments before their logs are opened.
type rewriter struct {
	dir   *Dir
	paths map[journalKey]string // directory of each log; the key's base is 0
	files map[journalKey]*handle
	order []*handle
	bytes int64
}

func (d *Dir) newRewriter() *rewriter {
	w := &rewriter{dir: d, paths: map[journalKey]string{}, files: map[journalKey]*handle{}}
	for _, f := range d.found {
		if f.known {
			w.paths[journalKey{topic: f.ident.TopicID, partition: f.ident.Partition}] = f.path
		}
	}
	return w
}

// write puts the bytes where they were. A log or segment that is not there any more was removed.
func (w *rewriter) write(e journalEntry) error {
	path, ok := w.paths[journalKey{topic: e.topic, partition: e.partition}]
	if !ok {
		return nil
	}
	h := w.files[e.journalKey]
	if h == nil {
		h = w.dir.files.handle(segmentPath(path, e.base, logSuffix), nil, nil)
	}
	f, err := h.acquire()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer h.release()
	if w.files[e.journalKey] == nil {
		w.files[e.journalKey] = h
		w.order = append(w.order, h)
	}
	w.bytes += int64(len(e.data))
	return w.dir.options.Ballast.Insist(func() error { // on btrfs, even overwriting needs space
		_, err := f.WriteAt(e.data, e.pos)
		return err
	})
}

func (w *rewriter) sync() error {
	for _, h := range w.order {
		f, err := h.acquire()
		if err != nil {
			return err
		}
		err = f.Sync()
		h.release()
		if err != nil {
			return err
		}
	}
	return nil
}

func (w *rewriter) close() {
	for _, h := range w.order {
		h.retire()
	}
}
