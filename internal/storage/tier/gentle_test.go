package tier

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/partition/log"
)

func TestUploadsPauseUnlessBehind(t *testing.T) {
	content := bytes.Repeat([]byte("records"), gentleStepBytes+1) // seven steps and a little
	for isBehind, want := range map[bool]time.Duration{false: 7 * gentlePause, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			var behind atomic.Bool
			behind.Store(isBehind)
			began := time.Now()
			got, err := io.ReadAll(&gentleReader{ctx: t.Context(), from: bytes.NewReader(content), behind: &behind})
			if took := time.Since(began); err != nil || !bytes.Equal(got, content) || took != want {
				t.Errorf("behind %v: read %d of %d bytes in %v, want %v: %v", isBehind, len(got), len(content), took, want, err)
			}
		})
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := io.ReadAll(&gentleReader{ctx: ctx, from: bytes.NewReader(content), behind: new(atomic.Bool)})
		if !errors.Is(err, context.Canceled) {
			t.Errorf("a canceled upload returns %v", err)
		}
	})
}

func TestBacklogCountsDueSegments(t *testing.T) {
	segments := []log.Segment{{Next: 10, Bytes: 100, Closed: true}, {Next: 20, Bytes: 50, Closed: true}, {Next: 30, Bytes: 7}}
	for stable, want := range map[int64]backlog{5: {}, 15: {100, 1}, 30: {150, 2}} {
		if _, got := uploadLimit(segments, stable, config.TierConfig{CopyLagBytes: -1}); got != want {
			t.Errorf("last stable offset %d: %+v, want %+v", stable, got, want)
		}
	}
}
