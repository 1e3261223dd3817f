package mirror

import (
	"slices"
	"testing"

	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

// A response has a character for each offset: a batch of that producer, or a gap. a and b have lost their markers.
func TestAbortMarkersComeBeforeTheNextBatchOfTheirProducer(t *testing.T) {
	for response, want := range map[string]string{
		"..ab":  "ABab",
		".b.a":  "BbAa",
		"x.bx.": "xBbxA",
		"...":   "AB.",
		".ab.":  "",
		".a":    "",
	} {
		got := fetched{next: int64(len(response))}
		for offset, id := range response {
			if id != '.' {
				spec := record.Spec{BaseOffset: int64(offset), Producer: &record.Producer{ID: int64(id)}, Transactional: true}
				got.batches = append(got.batches, batchOf(spec, "v"))
			}
		}
		lost := []log.ProducerInfo{{ID: 'a'}, {ID: 'b'}}
		var written []byte
		w := writer{lost: lost, put: func(data []byte) (err error) {
			for len(data) > 0 && err == nil {
				var b record.Batch
				b, data, err = record.Next(data)
				switch {
				case b.Count() == 0:
					written = append(written, '.')
				case b.IsControl():
					written = append(written, byte(b.ProducerID())-'a'+'A')
				default:
					written = append(written, byte(b.ProducerID()))
				}
			}
			return err
		}}
		if got.arrange(lost, 0) {
			w.write(got)
		}
		if w.err != nil || !slices.Equal(written, []byte(want)) {
			t.Errorf("%s: wrote %s, want %s: %v", response, written, want, w.err)
		}
	}
}

func TestAnEmptiedMarkerMayHaveCommittedDeletedRecords(t *testing.T) {
	open := []log.ProducerInfo{{ID: 5, TxnStartOffset: 3}}
	for start, want := range map[int64]bool{3: false, 4: true} {
		got := fetched{start: start, batches: []record.Batch{abortAt(4, 5, 0)}}
		if got.abortsDeleted(open, nil) != want {
			t.Errorf("with the log start %d, want %t", start, want)
		}
	}
}
