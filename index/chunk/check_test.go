package chunk

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

func TestAMissingSegmentDoesNotRollTheIndexBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := testOptions(t, t.TempDir())
		o.PersistEvery = time.Second
		s := open(t, o)
		for range 15 { // few enough for Bleve to keep its older snapshots
			addDocs(t, s, 5)
			time.Sleep(310 * time.Millisecond)
		}
		time.Sleep(600 * time.Millisecond)
		synctest.Wait()
		next := s.Next()
		if s.Unwritten(next) != 0 {
			t.Fatal("the last batch is not on disk")
		}
		crashed := copyDir(t, o.Dir)
		closeSet(t, s)
		rebuilt, intact := 0, 0
		for _, file := range files(t, crashed) {
			if filepath.Ext(file) != segmentSuffix {
				continue
			}
			dir := copyDir(t, crashed)
			testutil.Must(t, os.Remove(filepath.Join(dir, file)))
			s := open(t, testOptions(t, dir))
			switch quarantined := len(s.Stats().Quarantined) > 0; {
			case quarantined && s.Next() == 0:
				rebuilt++
			case !quarantined && s.Next() == next: // it had been merged into another
				intact++
			default:
				t.Errorf("without %s the index is at %d of %d, quarantined: %v", file, s.Next(), next, quarantined)
			}
			closeSet(t, s)
		}
		if rebuilt == 0 || intact == 0 {
			t.Errorf("%d segments were needed and %d were not, want some of each", rebuilt, intact)
		}
	})
}
