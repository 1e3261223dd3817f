package broker

import (
	"path/filepath"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/memfs"
)

// TestDataDirSurvives checks that a power loss after the first start removes no directory on the data directory's path.
// A node that lost its identity would be unknown to the other voters.
func TestDataDirSurvives(t *testing.T) {
	for _, existing := range []string{"/", "/srv", "/srv/chronik", "/srv/chronik/data"} {
		m := memfs.New()
		if err := m.MkdirAll(existing); err != nil {
			t.Fatal(err)
		}
		for dir := existing; ; dir = filepath.Dir(dir) { // as if it had existed for a long time
			if err := m.SyncDir(dir); err != nil {
				t.Fatal(err)
			}
			if dir == "/" {
				break
			}
		}
		if err := makeDurable(m, "/srv/chronik/data", "/srv/chronik/data/log"); err != nil {
			t.Fatal(err)
		}
		if _, err := m.CrashLoseAll().Stat("/srv/chronik/data/log"); err != nil {
			t.Errorf("with %s there before: %v", existing, err)
		}
	}
}
