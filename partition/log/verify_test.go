package log

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/wire/record"
)

// TestStateFilesNoticeEveryFlip flips each bit of each file and truncates it at each byte. The file must be rejected or
// decode to the original content.
func TestStateFilesNoticeEveryFlip(t *testing.T) {
	m, dir := testDir(t)
	must(t, writeManifest(m, dir, []int64{10, 1500}))
	manifest, err := vfs.ReadFile(m, segmentPath(dir, 10, swapSuffix), maxManifestBytes)
	must(t, err)
	for name, c := range map[string]struct {
		file []byte
		read func([]byte) (any, error)
	}{
		"checkpoint": {encodeCheckpoint(map[checkpointKey]int64{{"a", 0}: 10, {"b", 1}: 7}), func(file []byte) (any, error) {
			offsets, err := decodeCheckpoint(file)
			if len(offsets) == 0 {
				return nil, errStateFile // the same as no file
			}
			return [2]int64{offsets[checkpointKey{"a", 0}], offsets[checkpointKey{"b", 1}]}, err
		}},
		"epochs": {(&epochCache{[]epochEntry{{1, 0}, {4, 20}}}).encode(), func(file []byte) (any, error) {
			must(t, vfs.WriteFileAtomic(m, filepath.Join(dir, epochFile), file))
			epochs, _, err := loadEpochs(m, dir)
			epochs.truncateFrom(1 << 40) // as recovery does
			return epochs, err
		}},
		"swap": {manifest, func(file []byte) (any, error) {
			bases, err := decodeManifest(file)
			return slices.DeleteFunc(bases, func(base int64) bool { return base > 1<<40 }), err // no segment has such a name
		}},
	} {
		want, err := c.read(c.file)
		must(t, err)
		for bit := range 8 * len(c.file) {
			flipped := bytes.Clone(c.file)
			flipped[bit/8] ^= 1 << (bit % 8)
			for _, file := range [][]byte{flipped, c.file[:bit/8]} {
				if got, err := c.read(file); err == nil && fmt.Sprint(got) != fmt.Sprint(want) {
					t.Errorf("%s: %q is read as %v, want %v", name, file, got, want)
				}
			}
		}
	}
}

// TestCheckpointsOfEarlierReleases checks that old checkpoints are read and get a checksum, even if release 0.3 has
// carried over an outdated checksum.
func TestCheckpointsOfEarlierReleases(t *testing.T) {
	m, dir := testDir(t)
	name := filepath.Join(dir, logStartFile)
	const outdated = "!crc32c 0 9000000003439296577\n"
	for text, want := range map[string]int64{"0\n1\na 0 10\n": 10, "0\n2\n" + outdated + "a 0 12\n": 12, "0\n1\n" + outdated: 0} {
		must(t, vfs.WriteFileAtomic(m, name, []byte(text)))
		got, err := readCheckpoint(m, name)
		if err != nil || got[checkpointKey{"a", 0}] != want || len(got) > 1 {
			t.Errorf("%q: %v, %v", text, got, err)
		}
		file, err := vfs.ReadFile(m, name, maxCheckpointBytes)
		must(t, err)
		if want > 0 && !bytes.Equal(file, encodeCheckpoint(got)) {
			t.Errorf("%q became %q", text, file)
		}
	}
}

// TestBusyReadersCheckHeaders flips each bit outside the CRC, on a node that has no allowance to verify whole batches. Fetch
// never sends a batch with wrong offsets, and reports the segment.
func TestBusyReadersCheckHeaders(t *testing.T) {
	w, name := damagedWorld(t)
	must(t, w.d.Close())
	end := w.l.list()[1].base
	stored, pos := w.history.bytes(0, end), int64(0)
	for rest := stored; len(rest) > 0; {
		b, after, err := record.Next(rest)
		must(t, err)
		for bit := range int64(8 * record.PrefixSize) {
			flip(t, w.m, name, pos+bit/8, 1<<(bit%8))
			must(t, w.open())
			w.d.allowance.Take(1<<40, verifiedBytesPerSecond, w.now)
			if got := sendAll(t, w.l, end); !bytes.HasPrefix(stored, got) {
				t.Fatalf("bit %d of the batch at %d is sent", bit, pos)
			}
			if w.l.Failed() == nil && w.l.Lacks() == nil && len(w.d.scrubber.suspects) == 0 {
				t.Fatalf("bit %d of the batch at %d is not reported", bit, pos)
			}
			must(t, w.d.Close())
			flip(t, w.m, name, pos+bit/8, 1<<(bit%8))
		}
		rest, pos = after, pos+int64(len(b))
	}
}

// TestBaseOffsetsInGaps flips the low bits of each base offset in compacted segments, where gaps hide many of the flips from
// the order of the batches. No reader gets or copies such a batch, and a scrub finds it.
func TestBaseOffsetsInGaps(t *testing.T) {
	m := testMem(t)
	c := openCompacted(t, m)
	rng := rand.New(rand.NewPCG(1, 1))
	c.write(t, c.log, rng, 60)
	_, err := c.log.Compact(background)
	must(t, err)
	c.write(t, c.log, rng, 1)
	end, list := c.log.EndOffset(), c.log.list()
	stored := sendAll(t, c.log, end)
	must(t, c.dir.Close())
	for _, s := range list[:len(list)-2] {
		file, err := vfs.ReadFile(m, s.path(logSuffix), 1<<20)
		must(t, err)
		for pos := 0; pos < len(file); pos += record.Batch(file[pos:]).Size() {
			for bit := range 4 {
				disk := m.CrashKeepAll()
				flip(t, disk, s.path(logSuffix), int64(pos)+7, 1<<bit)
				c := openCompacted(t, disk)
				c.log.SetHighWatermark(end)
				c.dir.allowance.Take(int64(bit%2)<<40, verifiedBytesPerSecond, testNow)
				if sent := sendAll(t, c.log, end); !bytes.HasPrefix(stored, sent) {
					t.Errorf("segment %d, byte %d, bit %d: sent", s.base, pos, bit)
				}
				if _, err := c.log.Compact(background); err == nil || len(c.dir.scrubber.suspects) == 0 {
					t.Errorf("segment %d, byte %d, bit %d: compacted, or not reported: %v", s.base, pos, bit, err)
				}
				must(t, c.dir.Scrub(background))
				if c.log.Damaged() == nil {
					t.Errorf("segment %d, byte %d, bit %d: the scrub finds nothing", s.base, pos, bit)
				}
				must(t, c.dir.Close())
			}
		}
	}
}

// TestBaseIndexIsRestored: a compacted segment without a valid base index is readable, and the next compaction writes one.
func TestBaseIndexIsRestored(t *testing.T) {
	m := testMem(t)
	c := openCompacted(t, m)
	rng := rand.New(rand.NewPCG(1, 1))
	c.write(t, c.log, rng, 8)
	_, err := c.log.Compact(background)
	must(t, err)
	values, name := c.values, c.log.list()[0].path(baseIndexSuffix)
	must(t, c.dir.Close())
	file, err := vfs.ReadFile(m, name, 1<<20)
	must(t, err)
	for at := range int64(len(file)) {
		disk := m.CrashKeepAll()
		flip(t, disk, name, at, 1)
		c := openCompacted(t, disk)
		c.values = values
		c.check(t)
		must(t, c.dir.Close())
	}
	must(t, m.Remove(name))
	c = openCompacted(t, m)
	cfg := compactConfig
	cfg.SegmentBytes = c.log.list()[0].size.Load() // it merges with no other segment
	c.log.SetConfig(cfg)
	_, err = c.log.Append(keyedBatch(t, "other"), AppendOptions{LeaderEpoch: 1})
	must(t, err)
	c.write(t, c.log, rng, 0)
	_, err = c.log.Compact(background)
	must(t, err)
	if again, err := vfs.ReadFile(m, name, 1<<20); err != nil || !bytes.Equal(again, file) {
		t.Errorf("the base index after a compaction: %x, %v; want %x", again, err, file)
	}
	must(t, c.dir.Close())
}

func keyedBatch(t *testing.T, key string) record.Batch {
	builder := record.NewBuilder(record.Spec{})
	must(t, builder.Add(&record.Record{Timestamp: testNow.UnixMilli(), Key: []byte(key), Value: []byte("v")}))
	b, err := builder.Build(nil)
	must(t, err)
	return b
}

// sendAll returns the bytes that sendfile would send of the offsets below end, until the first error.
func sendAll(t *testing.T, l *Log, end int64) (sent []byte) {
	for from := int64(0); from < end; {
		v, err := l.Read(from, l.EndOffset(), 1500, true)
		if err != nil || v.Size() == 0 {
			break
		}
		r := v.Ranges()[0]
		data := make([]byte, r.Len)
		_, err = r.File.ReadAt(data, r.Off)
		must(t, err)
		v.Release()
		sent = append(sent, data...)
		for b, rest, err := record.Next(data); err == nil; b, rest, err = record.Next(rest) {
			from = b.NextOffset()
		}
	}
	return sent
}

// TestRetentionVerifiesTheTimeIndex: a last entry that is too old, or missing, deletes nothing.
func TestRetentionVerifiesTheTimeIndex(t *testing.T) {
	for name, corrupt := range map[string]func(index []byte) []byte{
		"flipped": func(index []byte) []byte {
			last := index[len(index)-timeEntrySize:] // alone, so that its order shows nothing
			last[2] ^= 1
			return last
		},
		"truncated": func(index []byte) []byte { return index[:timeEntrySize] },
	} {
		cfg := testConfig()
		cfg.IndexIntervalBytes, cfg.Retention = 1, time.Hour
		w, _ := newTestWorld(t, cfg)
		for _, age := range []time.Duration{4 * time.Hour, 3 * time.Hour, time.Minute} {
			_, err := w.l.Append(timedBatch(t, w.now.Add(-age), 10), AppendOptions{})
			must(t, err)
		}
		w.l.SetHighWatermark(w.l.EndOffset())
		must(t, errors.Join(w.l.Roll(), w.d.Close()))
		path := segmentPath(w.l.path, 0, timeIndexSuffix)
		index, err := vfs.ReadFile(w.m, path, maxIndexFileBytes)
		must(t, err)
		must(t, vfs.WriteFileAtomic(w.m, path, corrupt(index)))
		must(t, w.open())
		must(t, w.d.retain())
		if start := w.l.StartOffset(); start != 0 {
			t.Errorf("%s: the log starts at %d", name, start)
		}
	}
}

// TestCompactionPassesBadBatches: neither a batch that cannot be decoded nor a corrupt segment keeps the others from being
// compacted.
func TestCompactionPassesBadBatches(t *testing.T) {
	for _, onDisk := range []bool{false, true} {
		m, rng := testMem(t), rand.New(rand.NewPCG(1, 1))
		c := openCompacted(t, m)
		bad := record.Batch(timedBatch(t, testNow, 10))
		bad[batchAttributesPos+1] = byte(record.Gzip)
		bad.Seal()
		_, err := c.log.Append(bad, AppendOptions{LeaderEpoch: 1})
		must(t, errors.Join(err, c.log.Roll()))
		c.write(t, c.log, rng, 60)
		if onDisk {
			flip(t, m, c.log.list()[0].path(logSuffix), 7, 64)
			if _, err := c.log.Compact(t.Context()); !errors.Is(err, ErrCorrupt) || len(c.dir.scrubber.suspects) != 1 {
				t.Fatalf("the corruption is not reported: %v", err)
			}
			must(t, c.dir.Scrub(t.Context()))
		}
		stats, err := c.log.Compact(t.Context())
		if err != nil || stats.CleanedTo != c.log.EndOffset() || stats.RecordsKept > 16 {
			t.Errorf("corrupt on disk %v: %+v, %v", onDisk, stats, err)
		}
		if !onDisk && !strings.HasPrefix(string(sendAll(t, c.log, 1)), string(bad)) {
			t.Error("the batch that cannot be decoded was changed")
		}
		must(t, c.dir.Close())
	}
}

func TestLossOfAllAbortFilesIsNoticed(t *testing.T) {
	w, rng := newTestWorld(t, testConfig())
	w.txns = true
	for len(abortedIn(w.l.list(), 0, w.end())) == 0 {
		must(t, w.append(rng))
	}
	want := abortedIn(w.l.list(), 0, w.end())
	must(t, errors.Join(w.sync(), w.d.Close(), w.m.Remove(filepath.Join(w.l.path, abortedCheckpoint))))
	for _, s := range w.l.list() {
		must(t, removeIfThere(w.m, s.path(txnIndexSuffix)))
	}
	must(t, w.open())
	if got := abortedIn(w.l.list(), 0, w.end()); !slices.Equal(got, want) {
		t.Errorf("aborted: %v, want %v", got, want)
	}
}

// TestCheckpointWithinAGap: compaction removes the batches at which the checkpoints were written, and the node is killed.
func TestCheckpointWithinAGap(t *testing.T) {
	m, rng := testMem(t), rand.New(rand.NewPCG(1, 1))
	c := openCompacted(t, m)
	c.write(t, c.log, rng, 3)
	must(t, c.dir.writeCheckpoints(checkpointFiles...))
	c.write(t, c.log, rng, 60)
	for range 2 { // the second run merges the segments that the first has emptied
		c.write(t, c.log, rng, 1)
		_, err := c.log.Compact(t.Context())
		must(t, err)
	}
	again := openCompacted(t, m.CrashKeepAll())
	if end, want := again.log.EndOffset(), c.log.EndOffset(); end != want || again.log.Lacks() != nil {
		t.Errorf("the log ends at %d, want %d; lacks %v", end, want, again.log.Lacks())
	}
	must(t, errors.Join(c.dir.Close(), again.dir.Close()))
}
