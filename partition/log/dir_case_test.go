package log

import (
	"io/fs"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// caselessFS answers the probe as a file system that ignores case does.
type caselessFS struct{ vfs.FS }

func (f caselessFS) Stat(name string) (fs.FileInfo, error) {
	return f.FS.Stat(strings.Replace(name, ".LOCK", lockFile, 1))
}

func TestTopicsThatDifferInCaseNeverShareADirectory(t *testing.T) {
	lower, upper := Ident{Topic: "orders", TopicID: uuid.ID{1}}, Ident{Topic: "Orders", TopicID: uuid.ID{2}}
	o := DirOptions{Path: t.TempDir(), FS: caselessFS{vfs.OS{}}}
	d, err := OpenDir(o)
	must(t, err)
	_, err = d.Open(lower, testConfig())
	must(t, err)
	for _, state := range []string{"open", "on disk"} {
		if _, err := d.Open(upper, testConfig()); err == nil || !strings.Contains(err.Error(), "ignores case") {
			t.Errorf("while the other log is %s: %v", state, err)
		}
		must(t, d.Close())
		d, err = OpenDir(o)
		must(t, err)
	}
	must(t, d.RemoveTopic(lower.TopicID))
	_, err = d.Open(upper, testConfig())
	must(t, err)
	must(t, d.Close())
}
