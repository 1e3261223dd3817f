// Package stats has the arithmetic of aggregations. Package exec decides which values go into which bucket, and keeps one of
// these summaries for each metric of a bucket:
//
//	Figures  count, sum, minimum, maximum and variance
//	Sketch   the number of distinct values
//	Digest   percentiles
//
// Summaries of different chunks and nodes can be merged, and their Code methods define the bytes between nodes. Rounding
// divides time into the buckets of a date histogram. No type is safe for concurrent use.
package stats
