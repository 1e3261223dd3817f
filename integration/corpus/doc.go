// Package corpus provides the records for search tests and benchmarks: Debian's packages, which thousands of people have
// described and tagged, and two generated log streams, of JSON and of plain lines.
//
// Line i of a stream is always the same, and so is the generated package set that is used without apt. The real set
// changes daily, so print the set's Origin with every result.
package corpus
