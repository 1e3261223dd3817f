// Package index is the distributed search engine. Any node can coordinate a search: it parses the request, picks an
// indexed replica of each partition, sends one request to each node, merges the results, and reads the top records from
// the logs. A result is either complete or lists the incomplete partitions with a reason for each.
package index
