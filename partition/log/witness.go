package log

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/chronik-stream/chronik/internal/storage/trailer"
	"github.com/chronik-stream/chronik/internal/uuid"
	"github.com/chronik-stream/chronik/internal/vfs"
)

// A directory that has lost something, or is an older copy of itself, can look whole: its checkpoints are lost or old with
// it. So two others are asked what it held. The cluster knows which run of the node took part last, and the directory has to
// know that run too. And a witness, the checkpoints outside of the directory, lists the logs with their offsets.
//
// After a start, the external checkpoint stays unchanged until the cluster has been notified of what may be missing, so
// that a crash in between does not erase the evidence.
const (
	runFile      = "chronik.run"
	maxRunBytes  = 4 << 10
	knownEndFile = "known-end-offset-checkpoint" // like syncedFile, but lists empty logs too
	// knownStartFile helps where logStartFile is lost.
	knownStartFile = "known-start-offset-checkpoint"
	// knownSegmentFile has the first offset of the newest segment. It is written when a log begins one: that one may hold records
	// which no other checkpoint knows of yet.
	knownSegmentFile = "known-segment-offset-checkpoint"
	// knownAbortFile has 1 for a log with aborted transactions. Without it, the loss of all their files would look like none.
	knownAbortFile = "known-abort-offset-checkpoint"
)

// runTrailer is the last field of the JSON object.
var runTrailer = trailer.Format{Prefix: `,"crc32c":"`, Suffix: `"}`}

// witnessFiles are kept outside of the directory.
var witnessFiles = []string{knownEndFile, knownStartFile, knownSegmentFile, knownAbortFile}

// runInfo is what a run leaves for the next one to judge it by.
type runInfo struct {
	Version int    `json:"version"`
	BootID  string `json:"bootId"`
	// Run is the run that has asked last to take part in the cluster, and Before the one that took part before it: whether the
	// cluster has heard of Run is not known.
	Run    string `json:"run,omitempty"`
	Before string `json:"before,omitempty"`
	Unused bool   `json:"unused,omitempty"` // none has taken part yet
	// Unreported is how an earlier run ended, if the cluster has not been told yet that it was a crash.
	Unreported Stop `json:"unreported,omitzero"`
}

// loadRun reads what the last run has left. Of one that left nothing nothing is known.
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

// Unused tells whether no run has taken part in a cluster with this directory: it was made by this run, or by one that did
// not get so far.
func (d *Dir) Unused() bool { return d.run.Unused }

// Knows tells whether a run that took part in the cluster was the last one on this directory. If it was not, the
// directory is an older copy.
func (d *Dir) Knows(run uuid.ID) bool {
	return d.run.Run == run.String() || d.run.Before == run.String()
}

// BeginRun notes, durably, that run is about to take part in the cluster, which knows last as the one before.
func (d *Dir) BeginRun(run, last uuid.ID) error {
	before := ""
	if d.Knows(last) {
		before = last.String()
	}
	d.run.Run, d.run.Before = run.String(), before
	return d.writeRun()
}

// Registered says that the cluster knows of this run, and of all that its logs may lack. From now on the witness follows the
// logs.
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

// ForgetWitness is for a directory that was last used by a release which kept no witness. No log may be open.
func (d *Dir) ForgetWitness() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, name := range witnessFiles {
		clear(d.saved.files[name].closed)
	}
}

// ForgetAbsent drops what the checkpoints say of logs that have no directory. It is for when all that the node should have were opened.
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

// checkpointPath is where a checkpoint is kept; empty for those of a witness that there is not.
func (d *Dir) checkpointPath(name string) string {
	switch {
	case !slices.Contains(witnessFiles, name):
		return filepath.Join(d.path, name)
	case d.options.Witness == "":
		return ""
	}
	return filepath.Join(d.options.Witness, name)
}

// untold tells whether the cluster has yet to hear what the logs may lack. Until then the witness and all that speaks of a
// lack stay as they are.
func (d *Dir) untold() bool { return d.options.Witness != "" && !d.told.Load() }

// Lack describes what a log may have lost even though its remaining data is valid: files are missing, or were replaced
// by an older copy. The log serves the rest. Its owner restores the records from other replicas, or reports that none
// has them (replication.md 14.4).
type Lack struct {
	What string // for people
	// Hole: it is not missing at the end of the log, so that following a leader does not bring it back.
	Hole bool
}

// Lacks returns what the log was found to lack when it was opened, nil if that is nothing.
func (l *Log) Lacks() *Lack { return l.lack }

// lostDirectory judges a log that has no directory by what is known of it.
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

// missing compares the segments that were found with each other and with what is known of the log. A segment ends where the
// next begins, after compaction too.
func (r *recovery) missing() (*Lack, error) {
	l, list := r.log, r.log.list()
	// A loss of power during a reset leaves any of the old segments, but before a reset nothing is known to be synced any more.
	if list[0].base > r.start && (l.dir.sameBoot || max(r.synced, r.knownEnd) > r.start) {
		return gap(r.start, list[0].base), nil
	}
	for i, s := range list[:min(r.unscanned, len(list)-1)] {
		end, err := s.lastEnd()
		if err != nil && !errors.Is(err, ErrCorrupt) { // a segment that is cut off ends with its last whole batch
			return nil, err
		}
		if next := list[i+1].base; end != next {
			return gap(end, next), nil
		}
	}
	end := l.end.Load()
	switch {
	case r.gap != nil:
		return r.gap, nil
	case end < r.knownEnd:
		return &Lack{What: fmt.Sprintf("the records from offset %d to %d are missing at its end", end, r.knownEnd-1)}, nil
	case list[len(list)-1].base < r.knownSegment || r.emptied:
		return &Lack{What: fmt.Sprintf("the newest segment is missing, with all records from offset %d on", end)}, nil
	}
	return nil, nil
}

func gap(from, to int64) *Lack {
	return &Lack{What: fmt.Sprintf("the records from offset %d to %d are missing", from, to-1), Hole: true}
}

// passGap tells whether recovery goes on at s though what lies before is gone. After a loss of power the name of a new
// segment may be missing, or the end of the one before, and then what follows was never acknowledged. Any other gap is a loss, and no
// reason to throw the rest away.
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

// lastEnd is where a closed segment ends, by its last batches.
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
	if pos == 0 && size > s.interval { // the index is lost: there is more to look at
		w.done()
		w = s.scan(f, size)
	}
	for pos < size {
		b, err := w.at(pos)
		if err != nil {
			return end, err
		}
		end, pos = b.header.NextOffset(), b.next()
	}
	return end, nil
}
