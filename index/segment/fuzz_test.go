package segment_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/index/segment/writer"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

func sampleSegment(t testing.TB, docs int) []byte {
	values := make([]map[string]any, docs)
	for i := range values {
		values[i] = map[string]any{"n": i % 300, "tag": []string{"x", "y"}[:i%3], "text": "disk full, disk gone", "said": "disk disk"}
		values[i]["zone"], values[i]["region"] = []string{"a-disk", "b", "c"}[i%3], []string{"eu", "eu", "us"}[i%3]
		if i%70 == 20 {
			values[i]["text"] = fmt.Sprintf("disk 1 2 3 4 A%d 7 7 is gone\n at disk 7 of disk %d", i, i%3)
		}
	}
	path := filepath.Join(t.TempDir(), "s")
	if err := writtenEagerly(t, 0, values, true).Persist(path); err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return whole
}

// FuzzSegment reads a segment in which some bytes are others, and merges it. Whatever they say, that ends, and stays inside.
func FuzzSegment(f *testing.F) {
	whole := sampleSegment(f, 1100)
	many := slices.Repeat([]byte{0xff}, 9)
	f.Add(uint32(0), []byte{0})
	f.Add(uint32(len(whole)-300), []byte{0xff, 0xff, 0xff})
	f.Add(uint32(len(whole)/2), append(many, 1))
	f.Add(uint32(len(whole)-20), many[:8])
	f.Add(uint32(9126), []byte("0")) // puts the documents of a term out of order
	testutil.Fuzz(f, func(t *testing.T, at uint32, bytes []byte) { readCorrupt(t, whole, at, bytes) })
}

// Sums of stored numbers must not wrap around, wherever such a number stands.
func TestLargestNumbersAnywhereInASegment(t *testing.T) {
	whole := sampleSegment(t, 140)
	for at := range uint32(len(whole)) {
		for _, number := range []uint64{math.MaxUint64, math.MaxUint64 - 20, math.MaxInt64, math.MaxUint32} {
			readCorrupt(t, whole, at, binary.AppendUvarint(nil, number))
		}
	}
}

// A flag must not be trusted to agree with the other flags, or a count with its data.
func TestEveryBitOfASegmentFlipped(t *testing.T) {
	whole := sampleSegment(t, 140)
	for at, b := range whole {
		for bit := range 8 {
			readCorrupt(t, whole, uint32(at), []byte{b ^ 1<<bit})
		}
	}
}

// readCorrupt overwrites bytes of a segment and reads all of it.
func readCorrupt(t *testing.T, whole []byte, at uint32, bytes []byte) {
	data := slices.Clone(whole)
	copy(data[int(at)%len(data):], bytes)
	opened, err := segment.Open(data)
	if err != nil {
		return
	}
	s := segment.NewSnapshot()
	if err := s.Add(opened, nil); err != nil {
		t.Fatal(err)
	}
	for field, term := range map[string]string{
		"tag": "x", "text": "disk", "said": "disk", "n": mapping.LongTerm(7), "_timestamp": "", "_value": "disk", "=region": "seu",
	} {
		if p, err := s.Postings(field, []byte(term)); err == nil {
			readAll(t, p)
		}
		if p, err := s.Postings(field, []byte(term)); err == nil && p.Skip(uint64(at)%1100) == nil {
			readAll(t, p)
		}
		visited := 0
		_ = s.EachTerm(field, nil, nil, func([]byte, uint64) error {
			visited++
			if visited > len(data) {
				return errors.New("more terms than bytes")
			}
			return nil
		})
		if visited > len(data) {
			t.Fatal("a dictionary does not end")
		}
		c := s.Column(field)
		for doc := range s.Docs() {
			_, _ = c.Terms(doc)
		}
	}
	if p, err := s.Postings("text", []byte("7")); err == nil {
		readAll(t, p)
	}
	texts := mapping.NewTexts(s, mapping.Field{Path: "text", Kind: mapping.Text}, 1000)
	for doc := range min(s.Docs(), 21) {
		_, _, _ = texts.Of(doc)
	}
	m := s.NewMarker(make([]uint64, s.Docs()/64+1))
	for _, field := range []string{"n", "tag", "_value"} {
		_ = m.AddAll(field, segment.Selection{Text: segment.Contained{Bytes: []byte("x")}, Accept: func([]byte) (bool, error) { return true, nil }})
		if p, _, err := s.Between(field, nil, nil); err == nil {
			readAll(t, p)
		}
	}
	_, _ = m.Finish()
	var merged counter
	_, _, _ = writer.Merge([]*segment.Segment{opened}, nil, &merged, nil)
	if int(merged) > 100*len(data) {
		t.Fatalf("%d bytes were merged into %d", len(data), merged)
	}
}

type counter int

func (c *counter) Write(p []byte) (int, error) {
	*c += counter(len(p))
	return len(p), nil
}

func readAll(t *testing.T, p *segment.Postings) {
	total := 0
	for n, err := p.Next(); n > 0 && err == nil; n, err = p.Next() {
		for i := range n {
			p.Freq(i)
			p.Length(i)
			_, _ = p.AppendPlaces(nil, i)
		}
		total += n
		if total > 1<<20 {
			t.Fatal("a list of a small segment does not end")
		}
	}
}
