// Package writer writes index segments, from a batch of documents or by merging segments. Package segment reads them.
// Bleve's own builders and format take several times the CPU and the space.
//
//	documents   ->   columns: terms, and entries (term, document) in document order
//	            ->   sorted terms   ->   a dictionary, and either posting lists or a column of ordinals
//	segments    ->   merged terms   ->   the same
package writer
