// Package exec runs a search over chunks, which are indexes over ranges of a partition, and merges
// their results. It has no access to the disk, the network or logs. Invariants:
//
//   - A Plan is built once per topic and search, and is safe for concurrent use. A Partial is the result of one chunk,
//     or of several merged. Merging is associative, and its order never affects a result. Nor does Trim, unless Doubt says so.
//   - Hits have a total order: their sort key, then topic, partition and offset. A sort key's byte order matches its value order, so merging needs no mapping.
//   - Scores are comparable across chunks once their Statistics are merged: BM25 from the counts of all of
//     them, with nothing that depends on a chunk's own size.
//   - A chunk may be skipped (Prune, Done) only if its records cannot change the result.
//   - What a search would expand to is bounded before it is read, by Limits; exceeding one is a *dsl.Error
//     that names it.
//   - Memory that a request or the records can multiply is added to a Meter first; memory.go has the costs.
//
// Scores. Terms of text score by BM25 (k1 1.2, b 0.75), the length and number of documents being those that have the
// field. Keywords and booleans have neither frequency nor length and score their idf. A phrase scores as its terms
// together, a fuzzy term 1/(1+edits), and everything else 1. Bleve's own scorers are not used: they square and normalize
// weights per chunk and round the average length, which would have to be undone chunk by chunk, and they have no
// dis_max.
package exec
