package record

import (
	"errors"
	"testing"

	"pgregory.net/rapid"
)

// TestRecordsByOffset checks that lookups in any order find the same records as a full walk.
func TestRecordsByOffset(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		spec := genSpec(t)
		spec.Codec = rapid.SampledFrom(allCodecs).Draw(t, "codec")
		records := genRecords(spec.BaseOffset, true, true).Draw(t, "records")
		b := build(t, spec, records)
		at := map[int64]Record{}
		for _, r := range b.all(t) {
			at[r.Offset] = r
		}
		r, err := b.Open(Limits{})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		for range 20 {
			offset := rapid.Int64Range(b.BaseOffset()-2, b.LastOffset()+2).Draw(t, "offset")
			got, err := r.Find(offset)
			want, there := at[offset]
			if err != nil || (got != nil) != there {
				t.Fatalf("offset %d: %v, %v, there %v", offset, got, err, there)
			}
			if there {
				mustEqual(t, "record", got.clone(), want)
			}
		}
	})
}

// TestRecordsBeforeCorruption checks that the records before a corrupt one are readable.
func TestRecordsBeforeCorruption(t *testing.T) {
	b := build(t, Spec{}, simpleRecords(3, 0))
	length, size := varint(b.Payload())
	b.Payload()[size+int(length)] = 1 // the second record has the length -1
	r, err := b.Open(Limits{})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for _, last := range []bool{false, true, false} {
		got, err := r.Find(b.BaseOffset())
		if err != nil || got == nil {
			t.Errorf("the first record: %v, %v", got, err)
		}
		got, err = r.Find(b.BaseOffset() + 1)
		if got != nil || err != nil && !errors.Is(err, ErrCorrupt) {
			t.Errorf("the damaged one: %v, %v", got, err)
		}
		if last && err != nil {
			t.Errorf("the damage is met again: %v", err)
		}
	}
}

// findEach checks that a Reader returns the records of a valid batch. For a corrupt batch it may return any records, but
// no unexpected error.
func findEach(t *testing.T, b Batch, records []Record, sound bool) {
	judge := func(err error) {
		if err != nil && sound {
			t.Fatal(err)
		} else if err != nil {
			oneOf(t, err, ErrCorrupt, ErrTooLarge, ErrUnsupported)
		}
	}
	r, err := b.Open(Limits{MaxBytes: 1 << 20})
	judge(err)
	if err != nil {
		return
	}
	defer r.Close()
	for _, offset := range []int64{b.BaseOffset() + 1, b.LastOffset(), b.BaseOffset()} {
		_, err := r.Find(offset)
		judge(err)
	}
	for i := 0; sound && i < len(records); i++ {
		got, err := r.Find(records[i].Offset)
		judge(err)
		if got == nil {
			t.Fatalf("offset %d is not found", records[i].Offset)
		}
		mustEqual(t, "record", got.clone(), records[i])
	}
}
