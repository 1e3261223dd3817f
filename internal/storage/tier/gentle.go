package tier

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/internal/deadline"
)

// An upload at full speed keeps a core busy for whole time slices, and a produce request that meets it waits for
// milliseconds, even if the upload has a lower priority. A step takes about 0.2 ms, and each of
// the two passes over an object gets about 100 MB/s.
const (
	gentleStepBytes = 128 << 10
	gentlePause     = time.Millisecond
)

// gentleReader pauses after each step, unless the node is behind with its uploads.
type gentleReader struct {
	ctx    context.Context
	from   io.Reader
	behind *atomic.Bool
	done   int // bytes of this step
}

func (r *gentleReader) Read(p []byte) (int, error) {
	if r.done == gentleStepBytes {
		if r.done = 0; !r.behind.Load() {
			if err := deadline.Sleep(r.ctx, gentlePause); err != nil {
				return 0, err
			}
		}
	}
	n, err := r.from.Read(p[:min(len(p), gentleStepBytes-r.done)])
	r.done += n
	return n, err
}
