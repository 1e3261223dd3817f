package tenants

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/partition/manager"
)

func TestIdleIndexesAreMeasuredRarely(t *testing.T) {
	key, status := manager.Key{Number: 3}, apitypes.Index{}
	sizes := indexSizes{dir: t.TempDir(), statusOf: func(manager.Key) *apitypes.Index { return new(status) }}
	chunk := filepath.Join(sizes.dir, key.Topic.String()+"-3", "chunk")
	if err := os.MkdirAll(chunk, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ second, indexedTo, onDisk, want int64 }{
		{0, 0, 10, 10},
		{1, 0, 20, 20},
		{4, 0, 30, 30},
		{7, 0, 40, 30}, // idle for 4 s when it was last measured
		{8, 0, 40, 40},
		{9, 1, 50, 50}, // a change is measured at once
		{600, 1, 60, 60},
		{659, 1, 70, 60},
		{660, 1, 70, 70},
	} {
		if err := os.WriteFile(filepath.Join(chunk, "segment"), make([]byte, step.onDisk), 0o600); err != nil {
			t.Fatal(err)
		}
		status.IndexedTo, status.LagMS = step.indexedTo, step.second
		sizes.nextRound()
		if got := sizes.of(key, time.Unix(step.second, 0)); got != step.want {
			t.Errorf("%+v: %d", step, got)
		}
	}
}
