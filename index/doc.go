// Package index is the coordinator of the distributed search engine. Any node can coordinate a search, and the result is
// either complete, or lists the incomplete partitions with a reason for each.
//
// The engine has three parts. The coordinator and the shard side do not import each other:
//
//	index          receives a search, and makes one result from those of the nodes
//	index/message  the requests and responses between the two, and their bytes
//	index/shard    searches the partitions of its own node, for any coordinator
//
// The coordinator reaches other nodes through Cluster, and its own shard side through Local, with the same messages. Both
// sides parse the request with package dsl, and plan it with package exec, which also searches a chunk and merges results.
// Package indexer builds the indexes from the logs. internal/service/search connects all of them.
//
// A search has these steps:
//
//  1. Resolve names, patterns and aliases to the topics that the caller may read (topics.go).
//  2. Plan the search for each topic, with the fields that any node has learned (gather.go).
//  3. Choose a replica of each partition (replicas.go), by the polled status of the other nodes (peers.go).
//  4. If the request asks for it, wait until those replicas have indexed an offset (wait.go).
//  5. Scatter one request to each node, and retry or hedge on other replicas (scatter.go). Scores take an earlier round,
//     for the term statistics.
//  6. Merge the results, which have only the positions and sort keys of hits (gather.go). Search again if they leave the top
//     terms in doubt (exact.go).
//  7. Fetch the records of the page from the logs (fetch.go), and convert them to hits (result.go, present.go).
//
// Lookups by key and checks for existing ids are searches too. The polled status also decides whether a leader indexes
// (leader_indexing.go), and when a write with refresh returns (refresh.go).
package index
