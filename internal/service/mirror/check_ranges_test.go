package mirror

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

// TestEachCommittedOnEveryKindOfRange uses a log of four segments with one batch each, and all records have the same key:
//
//	0 plain | 1 in a transaction | 2 its marker | 3 plain
func TestEachCommittedOnEveryKindOfRange(t *testing.T) {
	for name, c := range map[string]struct {
		commit  bool
		prepare func(*testing.T, *log.Log)
		want    []int64
		err     error
	}{
		"committed": {commit: true, want: []int64{0, 1, 3}},
		"aborted":   {want: []int64{0, 3}},
		"compacted": {commit: true, want: []int64{3}, prepare: func(t *testing.T, l *log.Log) {
			l.SetConfig(log.Config{FlushMode: log.OS, Compact: true, Retention: -1, RetentionBytes: -1})
			testutil.Eventually(t, 20*time.Second, "the log is not compacted", func() bool {
				stats, err := l.Compact(t.Context())
				testutil.Must(t, err)
				return stats.CleanedTo == l.EndOffset()
			})
		}},
		// The check does not read tiered storage, so it must not take the records there for removed ones.
		"no longer local": {err: log.ErrOffsetOutOfRange, prepare: func(t *testing.T, l *log.Log) { testutil.Must(t, l.DeleteBefore(3)) }},
		"corrupt": {want: []int64{0}, err: log.ErrCorrupt, prepare: func(t *testing.T, l *log.Log) {
			f, err := os.OpenFile(filepath.Join(l.Path(), "00000000000000000003.log"), os.O_WRONLY, 0)
			testutil.Must(t, err)
			_, err = f.WriteAt([]byte{0xff}, record.HeaderSize)
			testutil.Must(t, errors.Join(err, f.Close()))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			l := logWithTransaction(t, c.commit)
			if c.prepare != nil {
				c.prepare(t, l)
			}
			var got []int64
			err := eachCommitted(l, 0, l.EndOffset(), func(b record.Batch) error {
				got = append(got, b.BaseOffset())
				return nil
			})
			if !slices.Equal(got, c.want) || !errors.Is(err, c.err) {
				t.Errorf("visited %v, %v; want %v, %v", got, err, c.want, c.err)
			}
		})
	}
}

func logWithTransaction(t *testing.T, commit bool) *log.Log {
	dir, err := log.OpenDir(log.DirOptions{Path: t.TempDir(), CleanerDedupeBytes: 4 << 10})
	testutil.Must(t, err)
	stopped := make(chan error)
	go func() { stopped <- dir.Run(t.Context()) }() // it prepares closed segments for compaction
	t.Cleanup(func() { testutil.Must(t, errors.Join(<-stopped, dir.Close())) })
	l, err := dir.Open(log.Ident{Topic: "t", TopicID: uuid.ID{1}}, log.Config{FlushMode: log.OS, Retention: -1, RetentionBytes: -1})
	testutil.Must(t, err)
	now := time.Now().UnixMilli()
	build := func(spec record.Spec) []byte {
		builder := record.NewBuilder(spec)
		testutil.Must(t, builder.Add(&record.Record{Timestamp: now, Key: []byte("k"), Value: []byte("v")}))
		batch, err := builder.Build(nil)
		testutil.Must(t, err)
		return batch
	}
	producer := record.Producer{ID: 7}
	marker, err := record.AppendMarker(nil, producer, record.Marker{Commit: commit}, now)
	testutil.Must(t, err)
	for _, batch := range [][]byte{build(record.Spec{}), build(record.Spec{Producer: &producer, Transactional: true}), marker, build(record.Spec{})} {
		_, err := l.Append(batch, log.AppendOptions{})
		testutil.Must(t, err)
		testutil.Must(t, l.Roll())
	}
	l.SetHighWatermark(l.EndOffset())
	return l
}
