package mapping

import (
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/index/segment/writer"
)

// A record that was written with an _id has that id as its key, and IDHeader. The index only notes which records those are,
// and which are tombstones. Package latest decides from that what a search sees.
const (
	// IDHeader has an empty value, IsPosition, or what tells apart the records from which a document may have been copied.
	IDHeader = "__chronik_id"
	// IsPosition means that the id is also PARTITION-OFFSET, the id of a record that was written without one.
	IsPosition = "position"

	// IdentifiedField is a column that the records with IDHeader have. Its term is IsPosition, or that of a flag.
	IdentifiedField = ":id"
	// TombstoneField is a column that the records with a key and a null value have.
	TombstoneField = ":tombstone"

	flagTerm = "true"
)

// ID returns the id that r was written with, or nil.
func (r *Record) ID() []byte {
	if _, has := r.IDHeader(); has {
		return r.Key
	}
	return nil
}

// IDHeader returns the value of that header, if r has it and a key.
func (r *Record) IDHeader() (value []byte, has bool) {
	for _, h := range r.Headers {
		if h.IsID() {
			return h.Value, r.Key != nil
		}
	}
	return nil, false
}

// IsID reports whether h is IDHeader, which searches neither index nor show.
func (h Header) IsID() bool { return string(h.Name) == IDHeader }

// addVersion adds to the current document of batch what makes r a version. An id is indexed even without search.key.
func (b *Builder) addVersion(batch *writer.Batch, r *Record) {
	if value, has := r.IDHeader(); has {
		term := flagTerm
		if string(value) == IsPosition {
			term = IsPosition
		}
		batch.Column(&b.identified, IdentifiedField, segment.HasValues).AddString(term)
		if b.key == none {
			batch.Column(&b.ids, KeyField, segment.HasValues).AddString(KeyTerm(r.Key))
		}
	}
	if r.Key != nil && r.Value == nil {
		batch.Column(&b.tombstones, TombstoneField, segment.HasValues).AddString(flagTerm)
	}
}
