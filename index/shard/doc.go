// Package shard searches the partitions of this node. A Server handles the requests of package message, and never calls
// another node or knows who coordinates. Package index describes a whole search.
//
// For a search, the Server admits the request (limiter.go), takes a view of each partition's chunks, and drops those that
// cannot match (execution.go). It hides replaced documents (versions.go), searches local chunks and then tiered ones
// (execution_stored.go) in time slices, and merges their results (search.go). The records of the hits are a separate
// request (fetch.go). These always hold:
//
//   - A partition's result says what is missing from it, if the search may need that. A chunk that fails, even with a
//     panic, makes only its own partition incomplete.
//   - A search that exceeds a limit fails as a whole, because every other replica would reject it too.
//   - At most one chunk for each core is searched at a time, and tenants get equal shares. A search that waits for tiered
//     storage gives up its slot.
//   - The coordinator has authorized the request. The Server checks no permissions.
package shard
