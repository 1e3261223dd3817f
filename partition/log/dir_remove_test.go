package log

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
)

func TestRemovingManyTopicsWritesCheckpointsOnce(t *testing.T) {
	writes := func(topics int) int64 {
		w, _ := newTestWorld(t, testConfig())
		ids := map[uuid.ID]bool{}
		for i := range topics {
			l, err := w.d.Open(Ident{Topic: fmt.Sprint("doomed", i), TopicID: uuid.ID{0xff, byte(i)}}, w.cfg)
			must(t, err)
			ids[l.id.TopicID], w.d.cleaner.cleanedTo[l.key] = true, 1
		}
		var n atomic.Int64
		w.m.OnOp(func(op memfs.Op) error {
			if strings.Contains(op.Name, "offset-checkpoint") {
				n.Add(1)
			}
			return nil
		})
		if errs := w.d.RemoveTopics(ids); len(errs) > 0 || len(w.d.Logs()) != 1 || len(w.d.cleaner.cleanedTo) > 0 {
			t.Errorf("errors %v, remaining logs %v", errs, w.d.Logs())
		}
		return n.Load()
	}
	if one, many := writes(1), writes(100); one == 0 || many != one {
		t.Errorf("%d operations on checkpoints for one topic, %d for a hundred", one, many)
	}
}
