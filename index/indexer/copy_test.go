package indexer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

// twins are two replicas with the same 300 records. The first has them in three sealed chunks, and the second has not
// started indexing. change may make them differ beforehand.
func twins(t *testing.T, change func(first, second *world)) (first, second *world) {
	t.Helper()
	first, second = newWorld(t, log.Config{}), newWorld(t, log.Config{})
	first.small, second.small = true, true
	if change != nil {
		change(first, second)
	}
	s := first.run(Settings{CPUPercent: 10_000})
	for i := range 3 {
		values := make([]string, 100)
		for j := range values {
			values[j] = fmt.Sprintf("record %d of chunk %d", j, i)
		}
		records := text(values...)
		second.append(record.Spec{}, slices.Clone(records)...)
		first.wait(s, first.append(record.Spec{}, records...))
	}
	eventually(t, func() (bool, error) {
		if st := s.index().Stats(); st.Sealed < 3 {
			return false, fmt.Errorf("not all is sealed: %+v", st)
		}
		return true, nil
	})
	second.peer = first.keeper
	return first, second
}

// Chunks that another replica has sealed are copied instead of indexed.
func TestAnIndexIsCopied(t *testing.T) {
	_, w := twins(t, nil)
	s := w.run(Settings{CPUPercent: 10_000})
	w.wait(s, 300)
	w.waitIndexed(s)
	if st := s.Status(); st.Lag != 0 || st.Docs != 300 {
		t.Errorf("%+v", st)
	}
	w.halt() // a chunk is counted after it becomes searchable
	m := w.keeper.metrics
	indexed, copied, bytes := testutil.ToFloat64(m.records), testutil.ToFloat64(m.copied), testutil.ToFloat64(m.copiedBytes)
	if copied != 3 || bytes == 0 || indexed != 0 {
		t.Errorf("%v records were indexed, and %v chunks of %v bytes copied", indexed, copied, bytes)
	}
	end := w.append(record.Spec{}, text("new")...)
	s = w.run(Settings{CPUPercent: 10_000})
	w.wait(s, end)
	w.waitIndexed(s)
}

// A peer ends its last chunk for a replica that lacks nearly all of it, if it is large enough to be worth that.
func TestTheLastChunkIsCopied(t *testing.T) {
	for last, wantIndexed := range map[int]float64{39: 39, 40: 0, 99: 0} {
		first, w := twins(t, nil)
		records := text(slices.Repeat([]string{"a record of the last chunk"}, last)...)
		w.append(record.Spec{}, slices.Clone(records)...)
		end := first.append(record.Spec{}, records...)
		first.wait(first.shard(), end)
		s := w.run(Settings{CPUPercent: 10_000})
		w.wait(s, end)
		w.waitIndexed(s)
		w.halt()
		if indexed := testutil.ToFloat64(w.keeper.metrics.records); indexed != wantIndexed {
			t.Errorf("with %d records in the last chunk, %v were indexed", last, indexed)
		}
		end = first.append(record.Spec{}, text("new")...)
		first.wait(first.shard(), end)
		first.waitIndexed(first.shard())
	}
}

// badLink is a connection that corrupts or loses pieces.
type badLink struct {
	Peer
	read func(ctx context.Context, data []byte) ([]byte, error)
}

func (l badLink) Read(ctx context.Context, p chunk.Piece) ([]byte, error) {
	data, err := l.Peer.Read(ctx, p)
	if err != nil {
		return nil, err
	}
	return l.read(ctx, data)
}

func TestWhatCannotBeCopiedIsIndexed(t *testing.T) {
	over := func(read func(context.Context, []byte) ([]byte, error)) func(_, second *world) {
		return func(_, second *world) { second.link = func(p Peer) Peer { return badLink{p, read} } }
	}
	for reason, change := range map[string]func(first, second *world){
		"history": func(_, second *world) { second.lead() },
		"mapping": func(first, _ *world) { first.config.Key = false },
		"corrupt": over(func(_ context.Context, data []byte) ([]byte, error) {
			data[len(data)/2] ^= 1
			return data, nil
		}),
		"gone":   over(func(context.Context, []byte) ([]byte, error) { return nil, nil }),
		"failed": over(func(context.Context, []byte) ([]byte, error) { return nil, errors.New("the link is cut") }),
	} {
		t.Run(reason, func(t *testing.T) {
			_, w := twins(t, change)
			s := w.run(Settings{CPUPercent: 10_000})
			w.wait(s, 300)
			w.waitIndexed(s)
			m := w.keeper.metrics
			if n := testutil.ToFloat64(m.copyRefused.WithLabelValues(reason)); n == 0 || testutil.ToFloat64(m.copied) > 0 {
				t.Errorf("refused %v times, copied %v", n, testutil.ToFloat64(m.copied))
			}
		})
	}
}

// A hanging peer does not delay the node's shutdown.
func TestAPeerThatHangs(t *testing.T) {
	_, w := twins(t, nil)
	reading := make(chan struct{}, 1)
	w.link = func(p Peer) Peer {
		return badLink{p, func(ctx context.Context, _ []byte) ([]byte, error) {
			reading <- struct{}{}
			<-ctx.Done()
			return nil, ctx.Err()
		}}
	}
	s := w.run(Settings{CPUPercent: 10_000})
	<-reading
	s.mu.Lock()
	copying := s.copying
	s.mu.Unlock()
	w.halt()
	if copying != (chunk.Range{End: 100}) || s.index().Next() != 0 {
		t.Errorf("%v was being copied, and the index is at %d", copying, s.index().Next())
	}
}
