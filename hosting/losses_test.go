package hosting

import (
	"log/slog"
	"maps"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/internal/uuid"
	"github.com/chronik-stream/chronik/internal/vfs"
)

func TestLossesNoticeEveryFlip(t *testing.T) {
	m, quiet := vfs.NewMem(), slog.New(slog.DiscardHandler)
	testutil.Must(t, m.MkdirAll("/data"))
	want, err := OpenLosses(m, "/data", quiet)
	testutil.Must(t, err)
	want.note(Key{uuid.ID{1}, 3}, Loss{Topic: "t", TopicID: uuid.ID{1}.String(), Partition: 3, Missing: "some", Hole: true})
	testutil.Must(t, want.save())
	file, err := vfs.ReadFile(m, want.path, maxLossesBytes)
	testutil.Must(t, err)
	if _, err := OpenLosses(m, "/data", quiet); err != nil {
		t.Fatal(err)
	}
	for bit := range 8 * len(file) {
		file[bit/8] ^= 1 << (bit % 8)
		testutil.Must(t, vfs.WriteFileAtomic(m, want.path, file))
		if got, err := OpenLosses(m, "/data", quiet); err == nil && !maps.Equal(got.of, want.of) {
			t.Errorf("accepted %s", file)
		}
		file[bit/8] ^= 1 << (bit % 8)
	}
}
