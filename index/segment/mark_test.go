package segment_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/internal/testkit/indextest"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// Skipping blocks of the dictionary loses no term, whether the text is in a packed id, or in a start or an ending that
// a term shares with the previous one.
func TestMarkContaining(t *testing.T) {
	var tags []string
	var values []map[string]any
	for i := range 2000 {
		tag := fmt.Sprintf("s%016x", uint64(i)*0x9e3779b97f4a7c15)
		switch {
		case i%7 == 0:
			tag = fmt.Sprint(i)
		case i%11 == 0:
			tag = fmt.Sprintf("order %d of a customer was declined", i)
		case i%997 == 0:
			tag = fmt.Sprint(i, "é-")
		}
		tags, values = append(tags, tag), append(values, map[string]any{"tag": tag})
	}
	s := segment.NewSnapshot()
	testutil.Must(t, s.Add(written(t, 0, values[:1300]).Segment, nil))
	testutil.Must(t, s.Add(written(t, 1300, values[1300:]).Segment, nil))
	for _, text := range []string{"", "declined", "order 1", "é-", "s9e", "abc", "7", "missing"} {
		for _, within := range [][2]string{{"", ""}, {"2", "order 2"}, {"order 15", "s8"}} {
			got, want, read := make([]uint64, len(tags)/64+1), make([]uint64, len(tags)/64+1), 0
			for doc, tag := range tags {
				if strings.Contains(tag, text) && tag >= within[0] && (within[1] == "" || tag < within[1]) {
					want[doc/64] |= 1 << (doc % 64)
				}
			}
			accept := func(term []byte) (bool, error) {
				read++
				return bytes.Contains(term, []byte(text)), nil
			}
			m := s.NewMarker(got)
			known := segment.Contained{Bytes: []byte(text)}
			if within[1] == "s8" { // as of a fuzzy term
				known = segment.Contained{Bytes: []byte("Q" + text + "Z"), Lacking: 2}
			}
			testutil.Must(t, m.AddAll("tag", segment.Selection{Lo: []byte(within[0]), End: []byte(within[1]), Text: known, Accept: accept}))
			_, err := m.Finish()
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%q within %q: other documents than expected, %v", text, within, err)
			}
			if text == "missing" && read > len(tags)/2 {
				t.Errorf("%d of %d terms were read for a text that none has", read, len(tags))
			}
		}
	}
}

// A dictionary of hex ids is skipped for a word, and only as long as no term of a merged segment can have it.
func TestMarkSkipsIDsForAWord(t *testing.T) {
	var ids []map[string]any
	for i := range 500 {
		ids = append(ids, map[string]any{"tag": fmt.Sprintf("s%016x-%d", uint64(i)*0x9e3779b97f4a7c15, i)})
	}
	onlyIDs, word := written(t, 0, ids).Segment, written(t, 500, []map[string]any{{"tag": "s0declined"}}).Segment
	for name, test := range map[string]struct {
		in          *segment.Segment
		text        string
		lacking     int
		read, found bool
	}{
		"a word in ids":         {onlyIDs, "declined", 0, false, false},
		"a first byte of ids":   {onlyIDs, "s9e", 0, true, true},
		"a fuzzy term of an id": {onlyIDs, "s9xy", 2, true, false},
		"a word among ids":      {indextest.Merge(t, []*segment.Segment{onlyIDs, word}, nil), "declined", 0, true, true},
	} {
		s, read := segment.NewSnapshot(), false
		testutil.Must(t, s.Add(test.in, nil))
		m := s.NewMarker(make([]uint64, 8))
		testutil.Must(t, m.AddAll("tag", segment.Selection{
			Text: segment.Contained{Bytes: []byte(test.text), Lacking: test.lacking},
			Accept: func(term []byte) (bool, error) {
				read = true
				return bytes.Contains(term, []byte(test.text)), nil
			},
		}))
		if docs, err := m.Finish(); err != nil || read != test.read || docs > 0 != test.found {
			t.Errorf("%s: read %v, %d documents, %v", name, read, docs, err)
		}
	}
}
