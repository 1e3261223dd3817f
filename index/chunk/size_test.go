package chunk

import (
	"fmt"
	"slices"
	"testing"

	"github.com/chronik-stream/chronik/index/mapping"
)

// A value that only one record has needs a dictionary entry but no posting list. Most ids, measurements and times are
// like that.
func TestValuesOfOneRecordAreCheap(t *testing.T) {
	const records, batch = 4000, 1000
	bytesOf := func(values int64) int64 {
		o := testOptions(t, t.TempDir())
		o.MaxDocs = records
		s := open(t, o)
		for from := int64(0); from < records; from += batch {
			b := Batch{From: from, To: from + batch}
			for offset := b.From; offset < b.To; offset++ {
				value := fmt.Appendf(nil, `{"level":"%08d"}`, offset%values)
				b.Records = append(b.Records, mapping.Record{Offset: offset, Timestamp: mapping.NoTimestamp, Value: value})
			}
			mustIndex(t, s, b)
		}
		sealAll(t, s)
		bytes := int64(0)
		for name, file := range s.row[0].files {
			if name != boltName {
				bytes += file.Bytes
			}
		}
		return bytes
	}
	if more := float64(bytesOf(records)-bytesOf(1)) / records; more > 8 {
		t.Errorf("a value of its own costs %.1f bytes more than one that all share", more)
	}
}

// A span id has 8 bytes of entropy, and its digits are packed although they are not the only terms of their field.
func TestHexIDsArePacked(t *testing.T) {
	const records = 2000
	o := testOptions(t, t.TempDir())
	o.MaxDocs, o.Config = records, mapping.DefaultConfig()
	s, b := open(t, o), Batch{To: records}
	for offset := range b.To {
		value := fmt.Appendf(nil, `{"span":"%016x"}`, uint64(offset)*0x9e3779b97f4a7c15)
		b.Records = append(b.Records, mapping.Record{Offset: offset, Timestamp: mapping.NoTimestamp, Value: value})
	}
	mustIndex(t, s, b)
	sealAll(t, s)
	for name, file := range s.row[0].files {
		if each := float64(file.Bytes) / records; name != boltName && each > 16 {
			t.Errorf("an id takes %.1f bytes", each)
		}
	}
}

// Neighbors in the log are neighbors in the index.
func TestDocumentsOfABatchAreInOrder(t *testing.T) {
	s := open(t, testOptions(t, t.TempDir()))
	l := &modelLog{end: 25}
	l.catchUp(t, s)
	v, err := s.Acquire(0, l.end)
	if err != nil {
		t.Fatal(err)
	}
	defer v.Release()
	r, err := v.Parts[0].Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if got, want := r.IDs(0, openEnd), l.offsets(0, l.end); !slices.Equal(got, want) {
		t.Fatalf("the documents are%s, want%s", spans(got), spans(want))
	}
}
