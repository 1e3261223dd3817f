package log

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/wire/record"
)

// btrfsQuota fails like a full qgroup: every change needs space, even a truncation or a rename, and only unlinking does not.
type btrfsQuota struct {
	left       int  // changes until it is full
	perBallast int  // changes that fit into the space of a ballast file
	tears      bool // a write is let through, to end at the capacity of the file system
}

func (q *btrfsQuota) admit(op memfs.Op) error {
	switch {
	case op.Kind == memfs.OpRemove && strings.Contains(op.Name, "ballast"):
		q.left += q.perBallast
	case op.Kind == memfs.OpRemove && strings.Contains(op.Name, logSuffix) && !strings.HasSuffix(op.Name, cleanedSuffix):
		q.left += 1000
	case op.Kind == memfs.OpWrite && q.tears:
	case op.Kind == memfs.OpCreate, op.Kind == memfs.OpWrite, op.Kind == memfs.OpTruncate, op.Kind == memfs.OpRename, op.Kind == memfs.OpPreallocate:
		if q.left == 0 {
			return syscall.EDQUOT
		}
		q.left--
	}
	return nil
}

// Wherever in a deletion the quota fills up, the directory does not fail, and the space is freed.
func TestFreeingSpaceNeedsNoSpace(t *testing.T) {
	const written = 12
	for name, free := range map[string]struct {
		kept int64
		run  func(s *smallDisk)
	}{
		"whole segments": {4, func(s *smallDisk) { s.log.SetConfig(Config{Delete: true, Retention: -1, RetentionBytes: 400_000}) }},
		"part of one":    {10, func(s *smallDisk) { s.log.SetConfig(Config{Delete: true, Retention: -1, RetentionBytes: 1_000_000}) }},
		"all records":    {0, func(s *smallDisk) { s.log.SetConfig(Config{Delete: true, Retention: 0, RetentionBytes: -1}) }},
		"DeleteBefore":   {4, func(s *smallDisk) { must(s.t, s.log.DeleteBefore(written-4)) }},
		"topic":          {-1, func(s *smallDisk) { must(s.t, s.dir.Remove(s.log)) }},
	} {
		for left := range 30 {
			t.Run(fmt.Sprint(name, "/", left), func(t *testing.T) {
				s := openSmallDisk(t, memfs.New())
				s.log.SetConfig(Config{Delete: true, Retention: -1, RetentionBytes: -1, SegmentBytes: 450_000})
				s.write(written)
				s.takeLastByte()
				s.mem.OnOp((&btrfsQuota{left: left, perBallast: 8}).admit)
				free.run(s)
				for range 3 {
					_ = s.dir.reclaim(t.Context()) // a round may be cut short
				}
				s.mem.OnOp(nil)
				must(t, s.dir.Failed())
				if bytes := s.segmentBytes(); bytes > (max(free.kept, 0)+1)*100_000 {
					t.Errorf("%d bytes are left", bytes)
				}
				if free.kept >= 0 {
					s.check(written-free.kept, written)
					openSmallDisk(t, s.mem.CrashKeepAll()).check(written-free.kept, written)
				}
			})
		}
	}
}

// segmentBytes counts the files of segments, also those that wait to be unlinked.
func (s *smallDisk) segmentBytes() (bytes int64) {
	logs, err := s.mem.ReadDir("/data/log")
	must(s.t, err)
	for _, log := range logs {
		files, _ := s.mem.ReadDir("/data/log/" + log.Name()) // not each is a directory
		for _, file := range files {
			if info, err := file.Info(); err == nil && strings.Contains(file.Name(), logSuffix) {
				bytes += info.Size()
			}
		}
	}
	return bytes
}

// A write ends at the quota, and there is no space to truncate it. Whatever happens next, its bytes never become records or corruption.
func TestAFailedWriteThatCannotBeTruncated(t *testing.T) {
	r := rand.New(rand.NewPCG(testutil.Seed(t), 0))
	for range 50 {
		s := openSmallDisk(t, memfs.New())
		s.write(3)
		usage, err := s.dir.Usage()
		must(t, err)
		s.dir.options.SoftFreeBytes = -1 // statfs does not show the quota
		s.mem.SetCapacity(usage.Total - usage.Free + 1 + r.Int64N(99_000))
		quota := &btrfsQuota{perBallast: r.IntN(2), tears: true} // another program may take the ballast's space
		s.mem.OnOp(quota.admit)
		s.write(1)
		must(t, s.dir.Failed())
		if ragged := s.segmentBytes() > s.log.Size(); ragged != (quota.perBallast == 0) {
			t.Fatalf("with %+v, the files have %d bytes, and the log %d", quota, s.segmentBytes(), s.log.Size())
		}
		if err := s.log.Roll(); quota.perBallast == 0 && !errors.Is(err, ErrDiskFull) {
			t.Fatalf("a segment with a failed write was closed: %v", err)
		}
		s.check(0, 3)
		s.mem.OnOp(nil)
		s.mem.SetCapacity(smallDiskBytes)
		switch r.IntN(3) {
		case 0:
			s.mem = s.mem.Crash(r)
		case 1:
			must(t, s.log.Roll())
			fallthrough
		default:
			must(t, s.dir.Close())
		}
		s = openSmallDisk(t, s.mem)
		s.check(0, 3)
		if s.segmentBytes() != s.log.Size() {
			t.Fatalf("the files have %d bytes, and the log %d", s.segmentBytes(), s.log.Size())
		}
	}
}

// After a crash, the journal overwrites bytes that the segments may already have. On btrfs that needs space.
func TestTheJournalIsWrittenBackOnAFullQuota(t *testing.T) {
	open := func(m *memfs.FS) (*Dir, *budget.Ballast) {
		ballast := budget.OpenBallast(m, "/data/ballast")
		dir, err := OpenDir(DirOptions{Path: "/data/log", FS: m, Ballast: ballast, JournalBytes: testJournalBytes, SoftFreeBytes: -1})
		must(t, err)
		return dir, ballast
	}
	m := memfs.New()
	m.SetCapacity(smallDiskBytes)
	must(t, m.MkdirAll("/data"))
	dir, ballast := open(m)
	must(t, ballast.Refill())
	must(t, dir.journal.create())
	var logs []*Log
	for i := range directSyncs + 1 {
		l, err := dir.Open(Ident{Topic: "t", TopicID: compactIdent("t").TopicID, Partition: int32(i)}, keepAll)
		must(t, err)
		logs = append(logs, l)
	}
	for range 2 { // a log that has begun a segment is synced without the journal
		for _, l := range logs {
			builder := record.NewBuilder(record.Spec{})
			must(t, builder.Add(&record.Record{Value: []byte("v")}))
			b, err := builder.Build(nil)
			must(t, err)
			_, err = l.Append(b, AppendOptions{LeaderEpoch: 1})
			must(t, err)
		}
		dir.commit(logs)
	}
	after, quota, refused := m.CrashKeepAll(), &btrfsQuota{perBallast: 2}, 0
	after.OnOp(func(op memfs.Op) error {
		if op.Kind == memfs.OpRemove || op.Kind == memfs.OpWrite && strings.HasSuffix(op.Name, logSuffix) {
			if err := quota.admit(op); err != nil {
				refused++
				return err
			}
		}
		return nil
	})
	open(after)
	if refused == 0 {
		t.Error("the journal wrote nothing back")
	}
}
