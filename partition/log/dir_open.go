package log

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/base/trailer"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

const (
	lockFile           = ".lock"
	metaFile           = "meta.properties"
	failedFile         = "failed" // left by a run in which a write or sync failed
	unknownBrokerEpoch = -1
	strayKind          = "-stray"     // its topic ID is unknown, or a new topic has taken the name
	damagedKind        = "-damaged"   // replaced by a copy from another replica
	truncatedKind      = "-truncated" // see Log.SaveTail
	deleteKind         = "-delete"
)

// OpenDir creates a data directory if necessary, locks it, and reads the state that its logs share. Use Open to open
// each log. OpenDir removes the clean shutdown marker first, so that a later crash is not mistaken for a clean stop
// (replication.md 5.1). It fails with vfs.ErrLocked if another process has the directory open.
func OpenDir(o DirOptions) (*Dir, error) {
	o = o.withDefaults()
	d := &Dir{
		options:    o,
		path:       o.Path,
		fs:         o.FS,
		now:        o.Now,
		logger:     o.Logger,
		started:    o.Now(),
		files:      newFileCache(o.FS, o.MaxOpenFiles),
		commits:    newCommitQueue(),
		writeback:  writeback{queue: make(chan writebackRange, writebackQueue)},
		scrubber:   newScrubber(o.ScrubBytesPerSecond),
		haveRolled: make(chan struct{}, 1),
		logs:       map[checkpointKey]*Log{},
		found:      map[checkpointKey]foundLog{},
		strays:     map[Ident]string{},
		damaged:    map[string]Ident{},
	}
	d.fs = vfs.Patient{FS: o.FS, Relieve: d.files.relieve}
	d.freeing = o.Ballast.Freeing(d.fs)
	d.files.fs, d.files.most = d.fs, o.MaxUsedFiles
	d.journal = newJournal(d, o.JournalBytes)
	d.elapsed = func() time.Duration { return d.now().Sub(d.started) }
	d.names.sync = func() error { return d.syncNames(d.path) }
	d.listed.sync = d.listNew
	d.metrics = newMetrics(o.Registerer, d)
	if err := d.fs.MkdirAll(d.path); err != nil {
		return nil, fmt.Errorf("open data directory: %w", err)
	}
	lock, err := d.fs.Lock(filepath.Join(d.path, lockFile))
	if err != nil {
		return nil, fmt.Errorf("open data directory %s: %w", d.path, err)
	}
	d.lock = lock
	if err := d.load(); err != nil {
		return nil, errors.Join(fmt.Errorf("open data directory %s: %w", d.path, err), d.journal.close(), lock.Close())
	}
	return d, nil
}

func (d *Dir) load() error {
	if err := d.probeCase(); err != nil {
		return err
	}
	_, clean, err := takeCleanShutdown(d.fs, d.path)
	if err != nil {
		return err
	}
	if err := d.loadMeta(clean); err != nil {
		return err
	}
	if err := d.loadCheckpoints(); err != nil {
		return err
	}
	d.cleaner, err = newCleaner(d, d.path, d.options.CleanerDedupeBytes, d.options.CleanerBytesPerSecond)
	if err != nil {
		return err
	}
	if err := d.checkSpace(); err != nil {
		return err
	}
	if err := d.findLogs(); err != nil {
		return err
	}
	return d.journal.open()
}

// loadMeta reads or chooses the storage id, classifies the previous stop, and records this run.
func (d *Dir) loadMeta(clean bool) error {
	first, err := d.loadID()
	if err != nil {
		return err
	}
	before, err := d.loadRun()
	if err != nil {
		return err
	}
	_, err = d.fs.Stat(filepath.Join(d.path, failedFile))
	failed := err == nil
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	d.sameBoot = d.options.BootID != "" && before.BootID == d.options.BootID
	switch {
	case failed || before.Unreported.Suspect:
		d.previous.Suspect = true
	case (clean || first) && !before.Unreported.Intact:
		d.previous.Clean = true
	case d.sameBoot:
		d.previous.Intact = true
	default:
		d.previous.Suspect = true
	}
	d.run = before
	if d.untold() && !d.previous.Clean {
		d.run.Unreported = d.previous
	}
	if d.sameBoot && !before.Unused && d.run == before {
		return nil // the file already has these contents
	}
	d.run.BootID = d.options.BootID
	return d.writeRun()
}

// loadID reads the storage ID, Kafka's directory.id, from meta.properties, or generates one if the directory has none.
// A corrupt ID is also replaced, and the directory then counts as a different disk.
func (d *Dir) loadID() (first bool, err error) {
	name := filepath.Join(d.path, metaFile)
	data, err := vfs.ReadFile(d.fs, name, maxMetaBytes)
	first = errors.Is(err, fs.ErrNotExist)
	switch {
	case first:
	case err != nil:
		return false, err
	default:
		_, summed, err := trailer.Comment.Verify(data)
		if err == nil {
			d.id, err = parseID(string(data))
		}
		if err == nil {
			if !summed {
				addChecksum(d.fs, name, encodeID(d.id))
			}
			return false, nil
		}
		d.logger.Error("the log directory's id is corrupt; generated a new one, and its replicas must catch up before they can lead", "file", name, "err", err)
	}
	d.id, err = uuid.New(nil)
	if err != nil {
		return false, err
	}
	if err := vfs.WriteFileAtomic(d.fs, name, encodeID(d.id)); err != nil {
		return false, err
	}
	return first, d.fs.SyncDir(filepath.Dir(filepath.Clean(d.path)))
}

func encodeID(id uuid.ID) []byte {
	return trailer.Comment.Append(fmt.Appendf(nil, "version=1\ndirectory.id=%s\n", id))
}

func parseID(properties string) (uuid.ID, error) {
	for line := range strings.Lines(properties) {
		if text, ok := strings.CutPrefix(strings.TrimSpace(line), "directory.id="); ok {
			return uuid.Parse(text)
		}
	}
	return uuid.ID{}, fmt.Errorf("%w: no directory.id", errStateFile)
}

func (d *Dir) markFailed() error {
	return vfs.WriteFileAtomic(d.fs, filepath.Join(d.path, failedFile), []byte(d.Failed().Error()+"\n"))
}

// foundLog is a partition's directory that was there at the start and is not open.
type foundLog struct {
	ident Ident
	path  string
	known bool // ident has the topic id
}

// findLogs lists the partitions, and what was being removed when the last run ended.
func (d *Dir) findLogs() error {
	entries, err := d.listDurably(d.path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := e.Name()
		switch {
		case strings.HasSuffix(name, vfs.TempSuffix):
			err = removeIfThere(d.fs, filepath.Join(d.path, name))
		case e.IsDir() && strings.HasPrefix(name, "@"):
			err = d.findTenantLogs(name[1:])
		case e.IsDir():
			err = d.findLog("", d.path, name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// listDurably lists a directory of logs, and syncs it. After a process crash, the name of a new log may exist only in
// the page cache, and later writes to that log would not make it durable.
func (d *Dir) listDurably(path string) ([]fs.DirEntry, error) {
	if !d.previous.Clean {
		if err := d.syncNames(path); err != nil {
			return nil, err
		}
	}
	return d.fs.ReadDir(path)
}

func (d *Dir) findTenantLogs(tenant string) error {
	parent := filepath.Join(d.path, "@"+tenant)
	entries, err := d.listDurably(parent)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.IsDir() {
			if err := d.findLog(tenant, parent, e.Name()); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *Dir) findLog(tenant, parent, name string) error {
	path := filepath.Join(parent, name)
	if strings.HasSuffix(name, deleteKind) {
		d.unlinkLater(0, path)
		return nil
	}
	if isAside(name) {
		d.findAside(tenant, path)
		return nil
	}
	topic, partition, ok := parseDirName(name)
	if !ok {
		return nil // moved aside, or not a log
	}
	f := foundLog{ident: Ident{Tenant: tenant, Topic: topic, Partition: partition}, path: path}
	id, err := readPartitionMetadata(d.fs, path)
	switch {
	case err == nil:
		f.ident.TopicID, f.known = id, true
	case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errStateFile):
		return err
	}
	d.found[f.ident.key()] = f
	return nil
}

func parseDirName(name string) (topic string, partition int32, ok bool) {
	dash := strings.LastIndexByte(name, '-')
	if dash <= 0 {
		return "", 0, false
	}
	n, err := strconv.ParseInt(name[dash+1:], 10, 32)
	if err != nil || n < 0 || strconv.FormatInt(n, 10) != name[dash+1:] {
		return "", 0, false
	}
	return name[:dash], int32(n), true
}

func (d *Dir) parentOf(id Ident) string {
	if id.Tenant == "" {
		return d.path
	}
	return filepath.Join(d.path, "@"+id.Tenant)
}

// Open opens the log of a partition, making it if it is not there, and recovers it. When Open returns, the log's
// contents are durable, except in mode os. Several logs may be opened at once. A directory of that name which belongs to
// another topic id is moved aside, and one of this id that was moved aside is taken back. A corrupt log is opened too,
// but quarantined, and so is one with a corrupt topic id: see Log.Failed. An error says that the disk could not be used,
// or that the log is open already.
func (d *Dir) Open(id Ident, cfg Config) (*Log, error) {
	if id.Topic == "" || id.TopicID.IsZero() || id.Partition < 0 || strings.ContainsAny(id.Tenant+id.Topic, `/\`) {
		return nil, fmt.Errorf("open log: %+v names no partition", id)
	}
	if err := d.Failed(); err != nil {
		return nil, err
	}
	key := id.key()
	d.mu.Lock()
	_, open := d.logs[key]
	closed, collision := d.closed, d.checkCaseLocked(key)
	if !open && !closed && collision == nil {
		d.logs[key] = nil
	}
	found, there := d.found[key]
	d.mu.Unlock()
	if closed {
		return nil, ErrClosed
	}
	if open {
		return nil, fmt.Errorf("open log %s: it is open already", id)
	}
	if collision != nil {
		return nil, fmt.Errorf("open log %s: %w", id, collision)
	}
	l, err := d.open(id, cfg.withDefaults(), found, there)
	d.mu.Lock()
	if err != nil {
		delete(d.logs, key)
		d.mu.Unlock()
		return nil, fmt.Errorf("open log %s: %w", id, err)
	}
	d.logs[key] = l
	delete(d.found, key)
	d.forgetSavedLocked(key)
	d.mu.Unlock()
	if err := d.witnessNew(l); err != nil {
		return nil, errors.Join(fmt.Errorf("open log %s: %w", id, err), d.release(l))
	}
	return l, nil
}

// release closes a log that was never handed out, so that it can be opened again.
func (d *Dir) release(l *Log) error {
	err := l.close(false)
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.logs, l.key)
	d.found[l.key] = foundLog{ident: l.id, path: l.path, known: true}
	return err
}

func (d *Dir) open(id Ident, cfg Config, found foundLog, there bool) (*Log, error) {
	l := &Log{dir: d, id: id, key: id.key(), path: filepath.Join(d.parentOf(id), fmt.Sprintf("%s-%d", id.Topic, id.Partition))}
	l.cfg.Store(&cfg)
	l.producerMemory, _ = d.options.ProducerMemory.Reserve(id.Tenant, 0) // a reservation of 0 bytes cannot fail
	l.segmentCount, _ = d.options.Segments.Reserve(id.Tenant, 0)
	vacant, replaced := !there, false // replaced means that another topic had a directory of this name
	if there && found.ident.TopicID != id.TopicID {
		usable, err := d.isUnused(found)
		if err != nil {
			return nil, err
		}
		if !usable && (!found.known || isCorruptCopy(found.ident.TopicID, id.TopicID)) { // an empty log would hide the data
			l.quarantineFor(corruptTopicID(found.path, id.TopicID), d.savedOf(l.key))
			return l, nil
		}
		if !usable {
			if err := d.moveStray(found); err != nil {
				return nil, err
			}
			d.logger.Warn("a directory of another topic id was moved aside", "log", id.String(), "wanted", id.TopicID, "found", found.ident.TopicID)
			if err := d.forgetDurably(l.key); err != nil {
				return nil, err
			}
			vacant = true
		}
		there, replaced = false, true
	}
	var err error
	if vacant {
		there, err = d.takeBack(l)
		if err != nil {
			return nil, err
		}
	}
	if there {
		err = l.recover(d.savedOf(l.key), false)
	} else {
		l.created = true
		if vacant && !replaced {
			l.lack = lostDirectory(l.path, d.savedOf(l.key))
		}
		err = l.create()
	}
	if err != nil {
		return nil, errors.Join(err, l.close(false))
	}
	return l, nil
}

// isUnused reports whether a directory without a topic ID is empty, as after a crash during its creation.
func (d *Dir) isUnused(f foundLog) (bool, error) {
	if f.known {
		return false, nil
	}
	entries, err := d.fs.ReadDir(f.path)
	if err != nil {
		return false, err
	}
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			return false, err
		}
		if info.IsDir() || info.Size() > 0 && !strings.HasSuffix(e.Name(), vfs.TempSuffix) {
			return false, nil
		}
	}
	return true, nil
}

// create creates a new log. The topic ID is written last: until then, the directory belongs to no topic.
func (l *Log) create() error {
	d := l.dir
	if err := l.admitCreation(); err != nil {
		return err
	}
	if err := d.forgetDurably(l.key); err != nil {
		return err
	}
	if err := d.cleaner.lower(l, 0); err != nil {
		return err
	}
	if err := d.fs.MkdirAll(l.path); err != nil {
		return d.stateError(err)
	}
	if err := l.recover(savedOffsets{}, true); err != nil {
		return d.stateError(err)
	}
	if err := writePartitionMetadata(d.fs, l.path, l.id.TopicID); err != nil { // syncs l.path
		return d.stateError(err)
	}
	if l.id.Tenant != "" {
		if err := d.syncNames(d.parentOf(l.id)); err != nil {
			return err
		}
	}
	return d.names.wait()
}

// nameSyncer lets concurrent callers share the syncs of one directory.
type nameSyncer struct {
	sync func() error

	mu    sync.Mutex // guards asked
	asked int64

	syncing sync.Mutex // guards the fields below; held during the sync
	done    int64      // requests that a sync has covered
	err     error
}

// wait returns when the names changed before the call are durable.
func (n *nameSyncer) wait() error {
	n.mu.Lock()
	n.asked++
	mine := n.asked
	n.mu.Unlock()
	n.syncing.Lock()
	defer n.syncing.Unlock()
	if n.done >= mine {
		return n.err
	}
	n.mu.Lock()
	covered := n.asked
	n.mu.Unlock()
	n.err = n.sync()
	n.done = covered
	return n.err
}
