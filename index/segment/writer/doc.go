// Package writer writes index segments, from a batch of documents or by merging segments. Package segment reads them.
// Bleve's own builders and format take several times the CPU and twice the space.
//
//	documents   ->   columns: terms, and entries (term, document, frequency) in document order
//	            ->   entries in term order   ->   posting lists, dictionary, values
//	segments    ->   merged terms   ->   the same
package writer
