package indexer

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

func gone(name string) error {
	if _, err := os.Stat(name); !errors.Is(err, fs.ErrNotExist) {
		return errors.Join(errors.New("it is still there"), err)
	}
	return nil
}

func TestReleaseKeepsTheIndexAndDropRemovesIt(t *testing.T) {
	w := newWorld(t, log.Config{})
	s := w.run(Settings{})
	end := w.append(record.Spec{}, text("a", "b")...)
	w.wait(s, end)
	w.keeper.Release(w.id)
	if w.keeper.Shard(w.id) != nil {
		t.Error("a released partition is listed")
	}
	w.keeper.Keep(w.partition())
	s = w.shard()
	w.wait(s, end)
	if got, _ := indexed(t, s); !slices.Equal(got, []int64{0, 1}) {
		t.Errorf("found %v", got)
	}
	w.keeper.Drop(w.id)
	eventually(t, func() (bool, error) { return true, gone(w.keeper.dir(w.id)) })
}

func TestSweepRemovesOrphanedIndexes(t *testing.T) {
	w := newWorld(t, log.Config{})
	w.run(Settings{})
	stray := w.keeper.dir(ID{uuid.ID{7}, 3})
	if err := os.MkdirAll(stray, 0o750); err != nil {
		t.Fatal(err)
	}
	if err := w.keeper.Sweep(); err != nil {
		t.Fatal(err)
	}
	eventually(t, func() (bool, error) { return true, gone(stray) })
	if gone(w.keeper.dir(w.id)) == nil {
		t.Error("the index of a partition that is kept is gone")
	}
}
