package log

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/trailer"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/wire/batches"
)

// A log directory that has lost files, or was replaced by an older copy, can look complete, because its checkpoints are
// lost or outdated too. Two outside sources reveal that. The cluster knows the node's last incarnation, which the
// directory must also know. And a set of external checkpoints, the witness, lists the logs with their offsets.
//
// After a start, the external checkpoint stays unchanged until the cluster has been notified of what may be missing, so
// that a crash in between does not erase the evidence.
const (
	runFile      = "chronik.run"
	maxRunBytes  = 4 << 10
	knownEndFile = "known-end-offset-checkpoint" // like syncedFile, but lists empty logs too
	// knownStartFile is a second copy of logStartFile.
	knownStartFile = "known-start-offset-checkpoint"
	// knownSegmentFile has the base offset of each log's newest segment. It is written at each roll, because that
	// segment may soon hold records that no other checkpoint covers.
	knownSegmentFile = "known-segment-offset-checkpoint"
	// knownAbortFile has 1 for each log with aborted transactions. Otherwise losing all their files would go unnoticed.
	knownAbortFile = "known-abort-offset-checkpoint"
)

// runTrailer is the last field of the JSON object.
var runTrailer = trailer.Format{Prefix: `,"crc32c":"`, Suffix: `"}`}

// witnessFiles are kept outside of the directory.
var witnessFiles = []string{knownEndFile, knownStartFile, knownSegmentFile, knownAbortFile}

// runInfo is what an incarnation of the node records for the next one.
type runInfo struct {
	Version int    `json:"version"`
	BootID  string `json:"bootId"`
	// Run is the last incarnation that tried to register with the cluster, and Before is the one that was registered
	// before it. Both are kept, because the registration of Run may have failed.
	Run    string `json:"run,omitempty"`
	Before string `json:"before,omitempty"`
	Unused bool   `json:"unused,omitempty"` // no incarnation has registered yet
	// Unreported is how an earlier run ended, if the cluster has not been told yet that it was a crash.
	Unreported Stop `json:"unreported,omitzero"`
}

// loadRun reads the previous incarnation's runInfo. It returns the zero value if there is none.
func (d *Dir) loadRun() (before runInfo, _ error) {
	name := filepath.Join(d.path, runFile)
	data, err := vfs.ReadFile(d.fs, name, maxRunBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return runInfo{Unused: true}, nil
	}
	if err != nil {
		return before, fmt.Errorf("read run file: %w", err)
	}
	_, summed, err := runTrailer.Verify(data)
	if err == nil {
		err = json.Unmarshal(data, &before)
	}
	switch {
	case err != nil:
		d.logger.Error("the record of the last run is corrupt; replicas must catch up before they can lead", "file", name, "err", err)
		return runInfo{}, nil
	case !summed:
		addChecksum(d.fs, name, before.encode())
	}
	return before, nil
}

func (r runInfo) encode() []byte {
	data, _ := json.Marshal(r) // strings, numbers and booleans cannot fail
	return runTrailer.Append(data[:len(data)-1])
}

func (d *Dir) writeRun() error {
	return vfs.WriteFileAtomic(d.fs, filepath.Join(d.path, runFile), d.run.encode())
}

// Unused reports whether no node has ever registered with a cluster using this directory.
func (d *Dir) Unused() bool { return d.run.Unused }

// Knows reports whether run, the incarnation that the cluster last registered, used this directory. If not, the
// directory is an older copy.
func (d *Dir) Knows(run uuid.ID) bool {
	return d.run.Run == run.String() || d.run.Before == run.String()
}

// BeginRun durably records that run is about to register. last is the incarnation that the cluster currently knows.
func (d *Dir) BeginRun(run, last uuid.ID) error {
	before := ""
	if d.Knows(last) {
		before = last.String()
	}
	d.run.Run, d.run.Before = run.String(), before
	return d.writeRun()
}

// Registered records that the cluster knows this incarnation, and any data that its logs may have lost. From then on,
// the external checkpoints are updated.
func (d *Dir) Registered() error {
	if d.run.Unused || d.run.Unreported != (Stop{}) {
		d.run.Unused, d.run.Unreported = false, Stop{}
		if err := d.writeRun(); err != nil {
			return err
		}
	}
	d.told.Store(true)
	_ = d.checkSpace() // the tenants' sizes are known only now; maintenance reports an error
	return d.writeCheckpoints(slices.Concat([]string{logStartFile}, witnessFiles)...)
}

// ForgetWitness discards the external checkpoints, because the previous release did not update them. No log may be open.
func (d *Dir) ForgetWitness() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, name := range witnessFiles {
		clear(d.saved.files[name].closed)
	}
}

// ForgetAbsent removes the checkpoint entries of logs that have no directory. Call it after all of the node's logs have
// been opened.
func (d *Dir) ForgetAbsent() error {
	var absent []checkpointKey
	d.mu.Lock()
	for _, c := range d.saved.files {
		for key := range c.closed {
			if _, there := d.found[key]; !there {
				absent = append(absent, key)
			}
		}
	}
	d.mu.Unlock()
	return d.forgetDurably(absent...)
}

// checkpointPath returns the path of a checkpoint. It is empty for an external checkpoint if those are disabled.
func (d *Dir) checkpointPath(name string) string {
	switch {
	case !slices.Contains(witnessFiles, name):
		return filepath.Join(d.path, name)
	case d.options.Witness == "":
		return ""
	}
	return filepath.Join(d.options.Witness, name)
}

// untold reports whether the cluster has not yet been notified of possible data loss. Until it has, all evidence of the
// loss must be left unchanged.
func (d *Dir) untold() bool { return d.options.Witness != "" && !d.told.Load() }

// Lack describes what a log may have lost even though its remaining data is valid: files are missing, or were replaced
// by an older copy. The log serves the rest. Its owner restores the records from other replicas, or reports that none
// has them (replication.md 14.4).
type Lack struct {
	What string // a description for the operator
	// Hole means that the missing records are not at the end of the log, so fetching from the leader does not restore
	// them. It is then at the offsets [From, To).
	Hole     bool
	From, To int64
	// Elsewhere means that the whole directory was empty, so the records may be on a volume that is not mounted.
	Elsewhere bool
}

// Lacks returns what the log was found to lack when it was opened, nil if that is nothing.
func (l *Log) Lacks() *Lack { return l.lack }

// lostDirectory returns what a log without a directory has lost, according to its checkpoints.
func lostDirectory(path string, s savedOffsets) *Lack {
	end := max(s.knownEnd, s.synced, s.recovery, s.highWatermark, s.start)
	if end == 0 && !s.listed {
		return nil
	}
	what := fmt.Sprintf("the directory %s is gone", path)
	if end > 0 {
		what += fmt.Sprintf(", which held the records up to offset %d", end-1)
	}
	return &Lack{What: what}
}

// missing looks for lost segments, by comparing the existing ones with each other and with the checkpoints. Each segment
// must end where the next begins, even after compaction.
func (r *recovery) missing() (*Lack, error) {
	l, list := r.log, r.log.list()
	// A power loss during a reset can leave any subset of the old segments. That is not data loss, and a reset clears
	// the synced offset first to show it.
	if list[0].base > r.start && (l.dir.sameBoot || max(r.synced, r.knownEnd) > r.start) {
		return gap(r.start, list[0].base), nil
	}
	for i, s := range list[:min(r.unscanned, len(list)-1)] {
		end, err := s.lastEnd()
		switch next := list[i+1].base; {
		case err != nil && !errors.Is(err, ErrCorrupt):
			return nil, err
		case end == next:
		case end > next:
			l.dir.metrics.damaged.Inc()
			what := fmt.Sprintf("%s is corrupt: it ends at offset %d, but the next segment begins at %d", s.path(logSuffix), end, next)
			return &Lack{What: what, Hole: true, From: next, To: end}, nil
		case err != nil: // a file that is cut off looks the same as one with a corrupt length
			l.dir.metrics.damaged.Inc()
			what := fmt.Sprintf("some of the records from offset %d to %d are missing or unreadable: %v", end, next-1, err)
			return &Lack{What: what, Hole: true, From: end, To: next}, nil
		default:
			return gap(end, next), nil
		}
	}
	end := l.end.Load()
	switch {
	case r.gap != nil:
		return r.gap, nil
	case r.corruptTail != nil:
		return &Lack{What: fmt.Sprintf("the records from offset %d on were cut off: %v", end, r.corruptTail)}, nil
	case end < r.knownEnd:
		return &Lack{What: fmt.Sprintf("the records from offset %d to %d are missing at its end", end, r.knownEnd-1)}, nil
	case list[len(list)-1].base < r.knownSegment || r.emptied:
		return &Lack{What: fmt.Sprintf("the newest segment is missing, with all records from offset %d on", end)}, nil
	}
	return nil, nil
}

func gap(from, to int64) *Lack {
	return &Lack{What: fmt.Sprintf("the records from offset %d to %d are missing", from, to-1), Hole: true, From: from, To: to}
}

// passGap reports whether recovery continues at s although the records before it are missing. A power loss can leave
// such a gap above the synced offset, and what follows it was never acknowledged. Any other gap is data loss, and the
// later segments are kept.
func (r *recovery) passGap(s *segment) bool {
	if s.base < r.end || r.end >= max(r.synced, r.knownEnd) && !r.log.dir.sameBoot {
		return false
	}
	if r.gap == nil {
		r.gap = gap(r.end, s.base)
	}
	r.end = s.base
	return true
}

// lastEnd returns the end offset of a closed segment, according to its last batch.
func (s *segment) lastEnd() (int64, error) {
	f, err := s.file.acquire()
	if err != nil {
		return 0, err
	}
	defer s.file.release()
	size := s.size.Load()
	w := s.walk(f, size)
	defer func() { w.done() }()
	end, pos := s.base, int64(0)
	if offset, at, ok, err := s.offsets.last(); err == nil && ok && at < size {
		if b, err := w.at(at); err == nil && b.header.LastOffset() == offset {
			pos = at
		}
	}
	if pos == 0 && size > s.interval { // the index is missing, so the whole segment must be read
		w.done()
		w = s.scan(f, size)
	}
	for pos < size {
		b, err := w.at(pos)
		if err != nil {
			return end, err
		}
		if err := batches.From(end).Check(b.header); err != nil {
			return end, s.corrupt(pos, err)
		}
		end, pos = b.header.NextOffset(), b.next()
	}
	return end, nil
}
