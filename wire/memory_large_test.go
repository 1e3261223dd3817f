package wire

import (
	"runtime"
	"testing"
)

func TestALargeChunkIsReusedForASimilarSize(t *testing.T) {
	const size = 9 << 20
	for n, reused := range map[int]bool{size: true, 8 << 20: true, 8<<20 - 1: false, size + 1: false} {
		var l largeChunks
		released := l.take(size)
		released.b = released.b[:100] // a reply that was shorter than expected
		l.put(released)
		got := l.take(n)
		if (got == released) != reused || len(got.b) != n {
			t.Errorf("take(%d): %d bytes, reused: %v", n, len(got.b), got == released)
		}
		if l.take(n) == got {
			t.Errorf("take(%d) returns a chunk that is in use", n)
		}
	}
}

func TestReleasedLargeChunksAreCollected(t *testing.T) {
	var l largeChunks
	for range 2 * maxLargeChunks {
		l.put(&chunk{b: make([]byte, 100)})
	}
	if len(l.released) != maxLargeChunks {
		t.Errorf("%d chunks are remembered, want %d", len(l.released), maxLargeChunks)
	}
	runtime.GC()
	if l.remove(100, 100) != nil {
		t.Error("a released chunk survived a collection")
	}
}

func TestALargeChunkIsReusedOnlyAfterItsLastRelease(t *testing.T) {
	const size = 1<<maxClass + 1
	c := newChunk(size)
	c.retain()
	c.release()
	if newChunk(size) == c {
		t.Fatal("a chunk with a reference was reused")
	}
	c.release()
	if got := newChunk(size); got != c || got.refs.Load() != 1 {
		t.Error("a released chunk was not reused with one reference")
	}
}
