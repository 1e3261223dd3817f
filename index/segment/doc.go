// Package segment reads the index segments that package writer writes. A segment holds documents in the order of their
// ids, which are log offsets. For each field it has the terms, and either a posting list for each, or a column with each
// document's values.
// docs/internals/format/index.md describes the bytes.
//
// Invariants:
//
//   - Segments are untrusted input: every read is bounds-checked, and every list and column ends. Bytes that do not fit
//     the format give an ErrFormat.
//   - A Snapshot, and everything obtained from it, reads memory-mapped files. It is valid until it is closed.
//
// Bleve keeps the list of segments and schedules their merges. It sees a segment as a File, or as a Memory until the
// segment is on disk. A Sparse is a segment in tiered storage, which is read without Bleve.
package segment
