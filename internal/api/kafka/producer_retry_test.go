package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/wire/record"
)

func TestNextRequestLeavesNoGapInTheSequence(t *testing.T) {
	w := batchWriter{next: record.Producer{ID: 7, Epoch: 1, Sequence: 32}, errs: []error{nil, nil}}
	if got := w.leftOver(); got != w.next {
		t.Errorf("after a request that was stored: %+v, want %+v", got, w.next)
	}
	w.errs[0] = kerr.NotEnoughReplicas
	if got, want := w.leftOver(), (record.Producer{ID: 7, Epoch: 2}); got != want {
		t.Errorf("after a failed batch: %+v, want %+v", got, want)
	}
}
