// Package mapping maps records to index documents, and query values to the terms that those documents hold.
// Invariants:
//
//   - Nothing is stored twice: a document has terms and doc values, and no stored field but Bleve's own _id.
//     What a record holds is read from the record again (Source, Texts).
//   - A mapped field has one Kind. A value that does not fit it is left out of the document and counted (Skipped); it
//     never fails the record. Any other JSON path is a Dynamic field, whose terms do not depend on other records.
//   - Values of a Dynamic field or a header that a chunk does not index are still in its records, and Mapping.Coverage
//     reports that.
//   - Terms of numbers, dates and addresses have a fixed width and sort in the order of their values.
//   - Every term of a field with doc values is valid UTF-8: Bleve separates doc values by the byte 0xff.
//   - The same record and the same Mapping give the same document, except for the encoding of FieldsField
//     (HasField), which paths are learned, which strings are LongValue, and which words are in templates. Mapping.String
//     identifies the mapping and the document layout.
//
// It touches no file and starts no goroutine. A Mapping may be shared by goroutines, a Builder may not.
package mapping
