// Package index is the distributed search engine. Any node can coordinate a search: it parses the request, picks an
// indexed replica of each partition, sends one request to each node, merges the results, and reads the top records from
// the logs. A result is complete, or it says which partitions are not and why.
package index
