// Package elastic compares the search results of a running broker with its log. Stock clients write the records and read
// them back, and the model in index/exec/brute computes the expected results. The tests query every node over HTTP, also
// while nodes die and indexes are corrupted.
package search
