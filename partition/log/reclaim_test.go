package log

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/wire/record"
)

// smallDisk has a log with the default segment size, in which record i is 100 kB of the byte i, and is 1000-i hours old.
type smallDisk struct {
	t   *testing.T
	mem *memfs.FS
	dir *Dir
	log *Log
}

const smallDiskBytes = 64 << 20

var keepAll = Config{Delete: true, Retention: -1, RetentionBytes: -1}

func openSmallDisk(t *testing.T, m *memfs.FS) *smallDisk {
	m.SetCapacity(smallDiskBytes)
	must(t, m.MkdirAll("/data"))
	must(t, m.SyncDir("/"))
	ballast := budget.OpenBallast(m, "/data/ballast")
	dir, err := OpenDir(DirOptions{Path: "/data/log", FS: m, Now: func() time.Time { return testNow }, Ballast: ballast})
	must(t, err)
	must(t, ballast.Refill())
	l, err := dir.Open(compactIdent("t"), keepAll)
	must(t, err)
	must(t, l.Failed())
	return &smallDisk{t, m, dir, l}
}

// write appends up to n records, until the disk is full.
func (s *smallDisk) write(n int64) {
	for i := range n {
		builder := record.NewBuilder(record.Spec{})
		age := time.Duration(1000-i) * time.Hour
		must(s.t, builder.Add(&record.Record{Key: []byte{byte(i % 200)}, Timestamp: testNow.Add(-age).UnixMilli(), Value: bytes.Repeat([]byte{byte(i)}, 100_000)}))
		b, err := builder.Build(nil)
		must(s.t, err)
		if _, err := s.log.Append(b, AppendOptions{LeaderEpoch: 1}); err != nil {
			break
		}
	}
	must(s.t, s.log.Sync())
	s.log.SetHighWatermark(s.log.EndOffset())
}

// takeLastByte is another program.
func (s *smallDisk) takeLastByte() {
	usage, err := s.dir.Usage()
	must(s.t, err)
	s.mem.SetCapacity(usage.Total - usage.Free)
	must(s.t, s.dir.checkSpace())
}

// useUpBallast is another program that also takes what the node gives up.
func (s *smallDisk) useUpBallast() {
	for s.takeLastByte(); s.dir.options.Ballast.Spare() > 0; s.takeLastByte() {
		s.dir.options.Ballast.ReleaseForDeletion(0)
	}
	usage, err := s.dir.Usage()
	must(s.t, err)
	s.mem.SetCapacity(usage.Total + 60_000) // room for a checkpoint, and not for a batch
}

// check reads all records, which must begin at start or earlier.
func (s *smallDisk) check(start, end int64) {
	s.t.Helper()
	if s.log.StartOffset() > start || s.log.EndOffset() != end {
		s.t.Fatalf("the log has [%d, %d), want at least [%d, %d)", s.log.StartOffset(), s.log.EndOffset(), start, end)
	}
	for at := s.log.StartOffset(); at < end; at++ {
		v, err := s.log.Read(at, end, 1, true)
		must(s.t, err)
		data, err := v.Bytes(nil)
		v.Release()
		if err != nil || record.Batch(data).BaseOffset() != at || data[len(data)/2] != byte(at) {
			s.t.Fatalf("record %d is wrong: %v", at, err)
		}
	}
	must(s.t, s.dir.Scrub(s.t.Context()))
	must(s.t, s.log.Damaged())
}

func TestFullDiskIsFreedWithDefaultSegments(t *testing.T) {
	for name, free := range map[string]func(l *Log, start int64){
		"retention.bytes": func(l *Log, start int64) {
			l.SetConfig(Config{Delete: true, Retention: -1, RetentionBytes: (l.EndOffset() - start) * 100_000})
		},
		"retention.ms": func(l *Log, start int64) {
			l.SetConfig(Config{Delete: true, Retention: time.Duration(1000-start) * time.Hour, RetentionBytes: -1})
		},
		"DeleteBefore": func(l *Log, start int64) { must(t, l.DeleteBefore(start)) },
	} {
		for filler, c := range map[string]struct{ written, kept int64 }{"producer": {1000, 100}, "other program": {100, 5}, "other program, most stays": {300, 225}} {
			t.Run(name+"/"+filler, func(t *testing.T) {
				s := openSmallDisk(t, memfs.New())
				s.write(c.written)
				if filler != "producer" {
					s.takeLastByte()
				}
				end := s.log.EndOffset()
				if full, _ := s.dir.Full(); !full {
					t.Fatal("the disk is not full")
				}
				free(s.log, end-c.kept)
				must(t, s.dir.reclaim(t.Context()))
				if full, stuck := s.dir.Full(); full || stuck != "" || s.log.Size() > min(2*c.kept, c.kept+c.written/10)*100_000 {
					t.Errorf("full: %v %s, and the log has %d bytes", full, stuck, s.log.Size())
				}
				s.check(end-c.kept, end)
				must(t, s.dir.Close())
				openSmallDisk(t, s.mem).check(end-c.kept, end)
			})
		}
	}
}

func TestRetentionSaysWhyItFreesNothing(t *testing.T) {
	s := openSmallDisk(t, memfs.New())
	s.write(100)
	must(t, s.log.DeleteBefore(50))
	s.useUpBallast()
	must(t, s.dir.reclaim(t.Context()))
	if _, stuck := s.dir.Full(); !strings.Contains(stuck, "needs more free space") {
		t.Errorf("the reason is %q", stuck)
	}
	s.check(50, 100)
	s.log.SetConfig(Config{Compact: true, RetentionBytes: 1})
	must(t, s.dir.reclaim(t.Context()))
	if _, stuck := s.dir.Full(); !strings.Contains(stuck, "only compacted") {
		t.Errorf("the reason is %q", stuck)
	}
}

func TestRetentionDeletesNothingInVain(t *testing.T) {
	s := openSmallDisk(t, memfs.New())
	s.write(1000)
	s.useUpBallast()
	end := s.log.EndOffset()
	retain := func(bytes int64) (full bool, stuck string) {
		s.log.SetConfig(Config{Delete: true, Retention: -1, RetentionBytes: bytes})
		must(t, s.dir.reclaim(t.Context()))
		return s.dir.Full()
	}
	_, stuck := retain(s.log.Size() * 9 / 10)
	s.check(0, end)
	_, advice, _ := strings.Cut(stuck, "retention.bytes to ")
	var megabytes int64
	if _, err := fmt.Sscanf(advice, "%dMB", &megabytes); err != nil {
		t.Fatalf("the reason is %q", stuck)
	}
	if full, stuck := retain(megabytes * 1e6); full || stuck != "" {
		t.Errorf("with %d MB, full: %v %s", megabytes, full, stuck)
	}
}

func TestCompactionFreesAFullDisk(t *testing.T) {
	s := openSmallDisk(t, memfs.New())
	s.log.SetConfig(Config{Compact: true, RetentionBytes: -1})
	s.write(1000)
	must(t, s.log.advanceRecoveryPoint(false))
	before := s.log.Size()
	_, err := s.log.Compact(t.Context())
	must(t, err)
	if s.log.Size() > before*2/3 {
		t.Errorf("%d of %d bytes are left", s.log.Size(), before)
	}
}

func TestCrashWhileASegmentIsTrimmed(t *testing.T) {
	s := openSmallDisk(t, memfs.New())
	s.write(6)
	s.takeLastByte()
	s.log.SetConfig(Config{Delete: true, Retention: -1, RetentionBytes: 200_000})
	var crashes []*memfs.FS
	rng := rand.New(rand.NewPCG(1, 2))
	s.mem.OnOp(func(memfs.Op) error {
		crashes = append(crashes, s.mem.Crash(rng))
		return nil
	})
	must(t, s.dir.reclaim(t.Context()))
	if s.log.Size() > 250_000 {
		t.Fatalf("the log has %d bytes", s.log.Size())
	}
	for _, m := range crashes {
		openSmallDisk(t, m).check(4, 6)
	}
}

func TestExpiredBytesOfAnOpenSegment(t *testing.T) {
	s := openSmallDisk(t, memfs.New())
	s.write(100)
	s.takeLastByte()
	for want, cfg := range map[int64]Config{
		0:         keepAll,
		4_000_000: {Delete: true, Retention: 960 * time.Hour, RetentionBytes: -1},
		7_000_000: {Delete: true, Retention: 960 * time.Hour, RetentionBytes: 3_000_000},
	} {
		s.log.SetConfig(cfg)
		s.dir.measureExpired()
		if got := s.dir.ExpiredBytes(); got < want-250_000 || got > want+250_000 {
			t.Errorf("%d bytes have expired, want about %d", got, want)
		}
	}
}

func TestCrashWhileASegmentIsSplit(t *testing.T) {
	s := openSmallDisk(t, memfs.New())
	s.write(16)
	s.takeLastByte()
	s.log.SetConfig(Config{Delete: true, Retention: -1, RetentionBytes: 1_200_000})
	var crashes []*memfs.FS
	rng := rand.New(rand.NewPCG(1, 2))
	s.mem.OnOp(func(op memfs.Op) error {
		if op.Kind != memfs.OpRead {
			crashes = append(crashes, s.mem.Crash(rng))
		}
		return nil
	})
	must(t, s.dir.reclaim(t.Context()))
	s.mem.OnOp(nil)
	if s.log.Size() > 1_250_000 || len(s.log.SegmentOffsets()) < 4 {
		t.Fatalf("the log has %d bytes in the segments %d", s.log.Size(), s.log.SegmentOffsets())
	}
	for _, m := range crashes {
		after := openSmallDisk(t, m)
		after.check(4, 16)
		for at := after.log.StartOffset(); at < 16; at++ {
			found, _, err := after.log.OffsetForTime(testNow.Add(-time.Duration(1000-at)*time.Hour).UnixMilli(), 16)
			if err != nil || found.Offset != at {
				t.Fatalf("the time of record %d finds %+v: %v", at, found, err)
			}
		}
	}
}
