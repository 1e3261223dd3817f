package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestStoreOfThePreviousRelease reads and restores a store that the previous release wrote, and has that release read
// the objects that this one adds. Once the feature level is raised, that release refuses the new points.
func TestStoreOfThePreviousRelease(t *testing.T) {
	previous, current := os.Getenv("CHRONIK_PREVIOUS"), binary
	if previous == "" {
		t.Skip("run `make upgrade-test`")
	}
	defer func() { binary = current }()
	store, dir := t.TempDir(), filepath.Join(t.TempDir(), "data")
	open := func(release string) *site {
		binary = release
		s := newSiteIn(t, store, 1, func(int32) string { return dir }, quickly(store, "--set", "remote.cache.bytes=1048576")...)
		s.run("chronik serve ")
		return s
	}
	const each = 4000
	written, upgraded := 0, false
	extend := func(s *site) {
		client := s.client(kgo.ProducerBatchMaxBytes(8000))
		s.produce(client, "logs", written, written+each)
		s.produce(client, "plain", written, written+each)
		written += each
		s.awaitTiered(client, "logs", int64(written))
		s.expectLines("logs", written)
		if binary == previous || upgraded {
			s.awaitCount(1, "logs", written)
		} else { // the stored index chunks have another layout, and the previous release still needs them
			s.eventually(func() error {
				if _, err := s.search(1, "logs", `{}`); !strings.Contains(fmt.Sprint(err), "chronik cluster upgrade") {
					return fmt.Errorf("the search does not say what it lacks: %v", err)
				}
				return nil
			})
		}
		s.run("chronik backup now", "chronik backup verify")
	}
	restore := func(release string) {
		binary = release
		own := t.TempDir()
		s := newSite(t, own, 1, quickly(own, "--restore", store)...)
		s.run("chronik serve ")
		s.expectLines("logs", written)
		s.expectLines("plain", written)
		testutil.Must(t, s.Stop(s.bounded()))
	}
	s := open(previous)
	s.run("chronik topic create logs -c search.enable=true -c segment.bytes=100000"+tiering, "chronik topic create plain")
	extend(s)
	oldPoint := s.points()[0]
	testutil.Must(t, s.Stop(s.bounded()))
	restore(current)

	s = open(current)
	extend(s)
	s.run("chronik backup verify --repair | grep ' 0 objects'", "chronik status --check")
	testutil.Must(t, s.Stop(s.bounded()))
	restore(previous)

	s = open(previous)
	extend(s)
	testutil.Must(t, s.Stop(s.bounded()))

	s = open(current)
	s.run("chronik cluster upgrade", "chronik backup restore logs --as copy --point="+oldPoint, "chronik status --check")
	s.expectLines("copy", each)
	s.awaitCount(1, "logs", written)
	upgraded = true
	extend(s) // with compressed objects
	testutil.Must(t, s.Stop(s.bounded()))
	restore(current)

	binary = previous
	own := t.TempDir()
	newSite(t, own, 1, quickly(own, "--restore", store)...).failsToStart("use a newer one")
}
