package chunk

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"github.com/chronik-stream/chronik/index/mapping"
)

// sealedRow is the index of another replica. [0, 100), [100, 200) and [200, 300) are sealed, and [300, 350) is being
// built.
func sealedRow(t *testing.T, l *modelLog) *Set {
	t.Helper()
	s := open(t, testOptions(t, t.TempDir()))
	l.catchUp(t, s)
	sealAll(t, s)
	return s
}

func denseLog() *modelLog { return &modelLog{end: 350, border: 100, dense: true} }

func offerOf(t testing.TB, s *Set, offset int64) *Offer {
	t.Helper()
	data, err := s.Offer(t.Context(), offset)
	if err != nil || data == nil {
		t.Fatalf("no offer for %d: %v", offset, err)
	}
	o, err := ParseOffer(data)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func from(s *Set) func(context.Context, Piece) ([]byte, error) {
	return func(_ context.Context, p Piece) ([]byte, error) { return s.Read(p) }
}

// copiesLeft lists the leftovers of unfinished copies.
func copiesLeft(t *testing.T, s *Set) []string {
	t.Helper()
	left, err := filepath.Glob(filepath.Join(s.opt.Dir, copiedPrefix+"*"))
	if err != nil {
		t.Fatal(err)
	}
	return left
}

// A copy replaces the range that it covers, and leaves the rest to be indexed.
func TestCopyFindsItsPlace(t *testing.T) {
	l := denseLog()
	peer := sealedRow(t, l)
	for name, c := range map[string]struct {
		border, start, indexed int64 // of the set that receives copies
		copies                 []int64
		refused                []int64
		next                   int64
		pending                []Range
	}{
		"an empty index":            {copies: []int64{0, 100, 200}, refused: []int64{0, 200}, next: 300},
		"one that has begun":        {indexed: 50, copies: []int64{0}, next: 100},
		"out of order":              {copies: []int64{200, 0, 100}, next: 300},
		"a gap is left":             {indexed: 50, copies: []int64{200}, refused: []int64{200}, next: 300, pending: []Range{{50, 200}}},
		"borders of its own":        {border: 125, indexed: 150, copies: []int64{200}, refused: []int64{0, 100}, next: 300, pending: []Range{{150, 200}}},
		"begun where the log is":    {start: 50, copies: []int64{0, 100}, next: 200},
		"begins within, has more":   {start: 50, indexed: 125, refused: []int64{0}, copies: []int64{200}, next: 300, pending: []Range{{125, 200}}},
		"is as far as the copy is":  {indexed: 100, refused: []int64{0}, copies: []int64{100}, next: 200},
		"is further than all there": {indexed: 325, refused: []int64{0, 100, 200}, next: 325},
	} {
		t.Run(name, func(t *testing.T) {
			o := testOptions(t, t.TempDir())
			o.Start = c.start
			s := open(t, o)
			mine := denseLog()
			mine.start, mine.border = c.start, max(c.border, 100)
			for s.Next() < c.indexed {
				mustIndex(t, s, mine.batch(s.Next(), c.indexed))
			}
			for _, at := range c.copies {
				if err := s.Copy(t.Context(), offerOf(t, peer, at), from(peer)); err != nil {
					t.Fatalf("copy at %d: %v", at, err)
				}
			}
			for _, at := range c.refused {
				if err := s.Copy(t.Context(), offerOf(t, peer, at), from(peer)); !errors.Is(err, Overlaps) {
					t.Errorf("copy at %d: %v", at, err)
				}
			}
			if s.Next() != c.next || !slices.Equal(s.Pending(), c.pending) {
				t.Errorf("next = %d, pending %v", s.Next(), s.Pending())
			}
			if err := s.DeleteBefore(t.Context(), c.start); err != nil {
				t.Fatal(err)
			}
			mine.catchUp(t, s)
			sealAll(t, s)
			mine.check(t, s)
			closeSet(t, s)
			mine.check(t, open(t, o))
		})
	}
}

// The process crashes and restarts at every step of a copy.
func TestCrashWhileCopying(t *testing.T) {
	l := denseLog()
	peer := sealedRow(t, l)
	for _, at := range []struct{ start, indexed, copied int64 }{{0, 25, 0}, {50, 75, 0}, {0, 25, 100}} {
		mine := denseLog()
		mine.start = at.start
		o := testOptions(t, t.TempDir())
		o.Start = at.start
		met := 0
		o.AtStep = func(step string) {
			met++
			mine.comesBackFrom(t, step, copyDir(t, o.Dir))
		}
		s := open(t, o)
		mustIndex(t, s, mine.batch(at.start, at.indexed))
		if err := s.Copy(t.Context(), offerOf(t, peer, at.copied), from(peer)); err != nil {
			t.Fatal(err)
		}
		if met < 3 {
			t.Errorf("%d steps", met)
		}
		mine.comesBackFrom(t, "copied", copyDir(t, o.Dir))
	}
}

// An invalid copy leaves the index unchanged, and nothing on the disk.
func TestCopyIsRejected(t *testing.T) {
	errLink := errors.New("the link is cut")
	holes := denseLog()
	holes.gone = map[int64]bool{7: true}
	other, err := mapping.ParseConfig(map[string]string{mapping.KeyFields: "msg:text"})
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		log    *modelLog
		change func(peer *Set, o *Options)
		read   func(peer *Set, p Piece) ([]byte, error)
		want   error
	}{
		"a flipped bit": {read: func(peer *Set, p Piece) ([]byte, error) {
			data, err := peer.Read(p)
			data[len(data)/2] ^= 1
			return data, err
		}, want: Corrupt},
		"too many bytes": {read: func(_ *Set, p Piece) ([]byte, error) { return make([]byte, p.Bytes+1), nil }, want: Corrupt},
		"a peer that dies": {read: func(peer *Set, p Piece) ([]byte, error) {
			if p.File == boltName {
				return nil, errLink
			}
			return peer.Read(p)
		}, want: errLink},
		"a chunk that goes": {read: func(peer *Set, p Piece) ([]byte, error) {
			if err := peer.DeleteBefore(context.Background(), 100); err != nil {
				return nil, err
			}
			return peer.Read(p)
		}, want: Gone},
		"a chunk that is written to": {read: func(peer *Set, p Piece) ([]byte, error) {
			if err := peer.DeleteBefore(context.Background(), 10); err != nil {
				return nil, err
			}
			return peer.Read(p)
		}, want: Gone},
		"another mapping":   {change: func(_ *Set, o *Options) { o.Config = other }, want: OtherMapping},
		"another topic":     {change: func(_ *Set, o *Options) { o.TopicID = "topic-2" }, want: OtherTopic},
		"a compacted chunk": {log: holes, want: Incomplete},
	} {
		t.Run(name, func(t *testing.T) {
			l := denseLog()
			if c.log != nil {
				l = c.log
			}
			peer, o := sealedRow(t, l), testOptions(t, t.TempDir())
			if c.change != nil {
				c.change(peer, &o)
			}
			s := open(t, o)
			mustIndex(t, s, l.batch(0, 25))
			read := from(peer)
			if c.read != nil {
				read = func(_ context.Context, p Piece) ([]byte, error) { return c.read(peer, p) }
			}
			if err := s.Copy(t.Context(), offerOf(t, peer, 0), read); !errors.Is(err, c.want) {
				t.Errorf("error %v, want %v", err, c.want)
			}
			if left := copiesLeft(t, s); len(left) > 0 || s.Next() != 25 {
				t.Errorf("next = %d, and there are %v", s.Next(), left)
			}
			l.catchUp(t, s)
			l.check(t, s)
		})
	}
}

// Close ends a copy, and waits until nothing is written any more.
func TestCloseEndsACopy(t *testing.T) {
	peer := sealedRow(t, denseLog())
	s := open(t, testOptions(t, t.TempDir()))
	offer, reading, copied := offerOf(t, peer, 0), make(chan struct{}), make(chan error, 1)
	go func() {
		copied <- s.Copy(context.Background(), offer, func(ctx context.Context, _ Piece) ([]byte, error) {
			close(reading)
			<-ctx.Done()
			return nil, ctx.Err()
		})
	}()
	<-reading
	closeSet(t, s)
	if left := copiesLeft(t, s); len(left) > 0 {
		t.Errorf("there are %v", left)
	}
	if err := <-copied; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	if err := s.Copy(t.Context(), offer, from(peer)); !errors.Is(err, ErrClosed) {
		t.Errorf("a copy into a closed index: %v", err)
	}
}

// This measures the cost per record of copying a chunk, for comparison with BenchmarkIndex. It includes both ends, but
// not the network.
func BenchmarkCopy(b *testing.B) {
	const records = 50_000
	o := testOptions(b, b.TempDir())
	o.RollDocs, o.MaxDocs = records, 0
	peer := open(b, o)
	l := &modelLog{end: records, border: records, dense: true}
	l.catchUp(b, peer)
	sealAll(b, peer)
	offer := offerOf(b, peer, 0)
	for b.Loop() {
		s := open(b, testOptions(b, b.TempDir()))
		if err := s.Copy(b.Context(), offer, from(peer)); err != nil {
			b.Fatal(err)
		}
		closeSet(b, s)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*records), "ns/record")
	b.ReportMetric(float64(offer.Bytes)/records, "B/record")
}

// A replica that has a tenth of the last chunk does not end it.
func TestOnlyANewReplicaEndsTheLastChunk(t *testing.T) {
	l := &modelLog{end: 90, border: 1000, dense: true}
	s := sealedRow(t, l)
	if offer, err := s.Offer(t.Context(), 9); offer != nil || err != nil {
		t.Fatalf("offered %s: %v", offer, err)
	}
	if o := offerOf(t, s, 8); o.Base != 0 || o.End != 90 {
		t.Errorf("offered %+v", o)
	}
}
