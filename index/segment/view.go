package segment

import (
	"errors"

	"github.com/RoaringBitmap/roaring/v2"
	segmentapi "github.com/blevesearch/scorch_segment_api/v2"
)

// IDField is Bleve's name for the document ID field.
const IDField = "_id"

// view is what Bleve needs of a segment to list it, merge it and delete from it. Searches read a Snapshot.
type view struct{ *Segment }

func (v view) Count() uint64 { return uint64(v.docs) }
func (v view) Size() int     { return len(v.data) }

func (v view) DocNumbers(ids []string) (*roaring.Bitmap, error) {
	found := roaring.New()
	for _, text := range ids {
		if id, ok := ParseID([]byte(text)); ok {
			if doc, ok := v.Find(id); ok {
				found.Add(doc)
			}
		}
	}
	return found, nil
}

// Only Bleve's own searches and statistics use the rest of its interface.

func (view) Dictionary(string) (segmentapi.TermDictionary, error) { return nil, errors.ErrUnsupported }
func (view) DocID(uint64) ([]byte, error)                         { return nil, errors.ErrUnsupported }
func (view) VisitStoredFields(uint64, segmentapi.StoredFieldValueVisitor) error {
	return errors.ErrUnsupported
}
func (view) Fields() []string      { return nil }
func (view) BytesRead() uint64     { return 0 }
func (view) ResetBytesRead(uint64) {}
func (view) BytesWritten() uint64  { return 0 }
