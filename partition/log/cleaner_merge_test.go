package log

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/wire/record"
)

func TestCompactionFreesSegmentsWithoutAnotherRoll(t *testing.T) {
	for name, c := range map[string]struct {
		segments   *budget.Pool
		freeInodes int64
		merges     bool
	}{
		"at the limit of segments": {segments: budget.NewPool("segments", 40), freeInodes: 1000, merges: true},
		"with few inodes":          {freeInodes: 200, merges: true},
		"at no limit":              {segments: budget.NewPool("segments", 4000), freeInodes: 1000},
	} {
		t.Run(name, func(t *testing.T) {
			m := memfs.New()
			options := DirOptions{
				Path: "/log", FS: &laggingInodes{m, c.freeInodes}, Segments: c.segments, Now: func() time.Time { return testNow },
			}
			d, err := OpenDir(options)
			must(t, err)
			defer func() { must(t, d.Close()) }()
			l, err := d.Open(compactIdent("t"), compactConfig)
			must(t, err)
			values := map[string]string{}
			write := func(i int) error {
				key, value := fmt.Sprint("key-", i%3), fmt.Sprint(strings.Repeat("v", 600), i)
				builder := record.NewBuilder(record.Spec{})
				must(t, builder.Add(&record.Record{Timestamp: testNow.UnixMilli(), Key: []byte(key), Value: []byte(value)}))
				b, err := builder.Build(nil)
				must(t, err)
				_, err = l.Append(b, AppendOptions{})
				if err == nil {
					values[key] = value
				}
				return err
			}
			for i := range 40 {
				if err := write(i); !errors.Is(err, ErrDiskFull) {
					must(t, err)
				}
			}
			must(t, errors.Join(l.Sync(), l.advanceRecoveryPoint(true)))
			l.SetHighWatermark(l.EndOffset())

			before := len(l.list())
			for range 3 {
				must(t, d.cleaner.cleanDue(t.Context()))
			}
			if after := len(l.list()); (after < before/3) != c.merges {
				t.Errorf("%d segments became %d", before, after)
			}
			if d.cleaner.dirtiest(nil) != nil {
				t.Error("the log is still due")
			}
			must(t, write(40))
			for _, fsys := range []vfs.FS{nil, m.CrashKeepAll()} {
				if fsys != nil {
					options.FS = fsys
					again, err := OpenDir(options)
					must(t, err)
					defer func() { must(t, again.Close()) }()
					l, err = again.Open(compactIdent("t"), compactConfig)
					must(t, err)
				}
				got, _, err := readValues(l)
				if err != nil || !maps.Equal(got, values) {
					t.Errorf("the log has other values than were written: %v", err)
				}
			}
		})
	}
}

func TestTheManifestOfAnyGroupCanBeReadBack(t *testing.T) {
	segments := make([]sealedSegment, 100_000)
	for i := range segments {
		segments[i] = sealedSegment{base: 1e18 + int64(i), next: 1e18 + int64(i) + 1, size: record.HeaderSize}
	}
	var bases []int64
	for _, s := range groupSegments(segments, 2e18, compactionConfig{segmentBytes: 1 << 30})[0] {
		bases = append(bases, s.base)
	}
	m := memfs.New()
	must(t, m.MkdirAll("/log"))
	must(t, writeManifest(m, "/log", bases))
	_, err := vfs.ReadFile(m, segmentPath("/log", bases[0], swapSuffix), maxManifestBytes)
	must(t, err)
}
