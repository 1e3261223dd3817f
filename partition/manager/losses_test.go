package manager

import (
	"log/slog"
	"reflect"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition/log"
)

func TestLossesNoticeEveryFlip(t *testing.T) {
	m, quiet := memfs.New(), slog.New(slog.DiscardHandler)
	testutil.Must(t, m.MkdirAll("/data"))
	want, err := OpenLosses(m, "/data", quiet)
	testutil.Must(t, err)
	want.note(Key{uuid.ID{1}, 3}, Loss{Topic: "t", TopicID: uuid.ID{1}.String(), Partition: 3, Missing: "some", Hole: true, Holes: []offsetRange{{4, 9}}})
	testutil.Must(t, want.save())
	file, err := vfs.ReadFile(m, want.path, maxLossesBytes)
	testutil.Must(t, err)
	if _, err := OpenLosses(m, "/data", quiet); err != nil {
		t.Fatal(err)
	}
	for bit := range 8 * len(file) {
		file[bit/8] ^= 1 << (bit % 8)
		testutil.Must(t, vfs.WriteFileAtomic(m, want.path, file))
		if got, err := OpenLosses(m, "/data", quiet); err == nil && !reflect.DeepEqual(got.of, want.of) {
			t.Errorf("accepted %s", file)
		}
		file[bit/8] ^= 1 << (bit % 8)
	}
}

func TestEmptyDirectoryOutlivesRewording(t *testing.T) {
	m, key := memfs.New(), Key{uuid.ID{1}, 3}
	testutil.Must(t, m.MkdirAll("/data"))
	for _, c := range []struct {
		fields    string
		elsewhere bool
	}{
		{`"missing": "the directory of the logs lacked records: it is empty; unless a disk was replaced, check --data-dir and the mount"`, true},
		{`"missing": "a segment"`, false},
		{`"missing": "any words", "reason": "empty_directory"`, true},
	} {
		text := `[{"topic": "t", "topic_id": "` + key.Topic.String() + `", "partition": 3, ` + c.fields + `}]`
		testutil.Must(t, vfs.WriteFileAtomic(m, "/data/"+LossesFile, []byte(text)))
		for range 2 { // the second start reads what the first has saved
			losses, err := OpenLosses(m, "/data", slog.New(slog.DiscardHandler))
			testutil.Must(t, err)
			if got := losses.pending(key).Elsewhere; got != c.elsewhere {
				t.Errorf("%s: %v", c.fields, got)
			}
			testutil.Must(t, losses.save())
		}
	}
}

// A hole is accepted exactly if the replica has led without all of its offsets, whatever the words, and whichever release stored it.
func TestAnAcceptedLossCoversOnlyItsOffsets(t *testing.T) {
	m, key := memfs.New(), Key{uuid.ID{1}, 3}
	testutil.Must(t, m.MkdirAll("/data"))
	for _, fields := range []string{
		`"missing": "any words", "holes": [{"from": 10, "to": 20}]`,
		`"missing": "the records from offset 10 to 19 are missing"`,
		`"missing": "the records from offset 10 to 19 are missing; the records from offset 20 to 29 are missing at its end"`,
		`"missing": "some of the records from offset 10 to 19 are missing or unreadable: EOF"`,
		`"missing": "/elsewhere/0.log is corrupt: it ends at offset 20, but the next segment begins at 10"`,
	} {
		text := `[{"topic": "t", "topic_id": "` + key.Topic.String() + `", "partition": 3, "served": true, ` + fields + `}]`
		testutil.Must(t, vfs.WriteFileAtomic(m, "/data/"+LossesFile, []byte(text)))
		for range 2 { // the second start reads what the first has saved
			losses, err := OpenLosses(m, "/data", slog.New(slog.DiscardHandler))
			testutil.Must(t, err)
			for to := range int64(30) {
				for from := range to {
					if got := losses.accepted(key, &log.Lack{Hole: true, From: from, To: to}); got != (from >= 10 && to <= 20) {
						t.Fatalf("%s: [%d, %d) is accepted: %t", fields, from, to, got)
					}
				}
			}
			testutil.Must(t, losses.save())
		}
	}
}
