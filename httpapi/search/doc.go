// Package search is the Elasticsearch-compatible API in front of an index.Searcher. A topic is an index, a partition a
// shard, and a record a document with the id "partition-offset". Invariants:
//
//   - No part of a request is ignored. An unsupported parameter, clause or endpoint is rejected by name, unless it
//     cannot change the result (see noMatter).
//   - A response is complete, or it says what is missing, in _shards and in _chronik.
//   - The official Elasticsearch clients accept every response, errors included.
//   - Writes are rejected: records arrive only through the Kafka port.
//   - Request and response bodies are bounded, after decompression and in total.
package search
