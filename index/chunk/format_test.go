package chunk

import "testing"

// A large batch is written in pieces, each of them atomically.
func TestLargeBatch(t *testing.T) {
	s := open(t, testOptions(t, t.TempDir()))
	defer closeSet(t, s)
	l := &modelLog{end: 3*pieceRecords + 10, dense: true}
	b := Batch{To: l.end}
	for offset := range l.end {
		b.Records = append(b.Records, l.record(offset))
	}
	mustIndex(t, s, b)
	l.check(t, s)
	if n := s.Stats().Batches; n != 4 {
		t.Errorf("%d pieces, not 4", n)
	}
	if c := s.Checkpoint(); c.Next != l.end {
		t.Errorf("the index is at %d, not %d", c.Next, l.end)
	}
}
