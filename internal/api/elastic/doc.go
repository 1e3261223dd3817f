// Package elastic is the Elasticsearch-compatible API in front of an index.Searcher. A topic is an index, a partition a
// shard, and a record a document with the id "partition-offset". Invariants:
//
//   - No part of a request is ignored. An unsupported parameter, clause or endpoint is rejected by name, unless it
//     cannot change the result (see noMatter).
//   - A response is complete, or it says what is missing, in _shards and in _chronik.
//   - The official Elasticsearch clients accept every response, errors included.
//   - It changes no records. Package ingest has the routes that append them; other writes are rejected here.
//   - Request and response bodies are bounded, after decompression and in total.
package elastic
