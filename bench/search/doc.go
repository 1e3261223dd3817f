// Command search measures the cost and speed of searchable topics, and compares them with their targets.
// `make bench-search` builds the broker and runs it; --help lists the flags. The nodes are local processes, which it
// uses through their Kafka and HTTP ports.
//
//	layouts    the same lines on three nodes with twelve partitions and on one node with one: CPU of all nodes for ingest,
//	           the screens of the console and Grafana, top values, paging and GET by id. Then twelve requests over 100
//	           small topics and over one, and with --layouts-opensearch beside as many shards. The answers must be equal
//	fresh      how long after its acknowledgment a record is searchable. About 20 random records a second get a unique
//	           key, which is searched for as soon as the record is acknowledged. The result includes the time of one
//	           response, which is a millisecond or two
//	cost       enables search on a full topic, with no CPU limit. It reports documents per CPU-second until the last
//	           chunk is sealed (without the broker's idle CPU), index bytes per value byte, and documents per second
//	produce    latency and throughput of a stream into an indexed and an unindexed topic in turn, on one node and on
//	           three. The index must keep up with the rate
//	latency    sequential searches over HTTP, from the request to the last byte of the response
//	relevance  whether scores are consistent across chunks. A package's description is the query, and a hit scores the
//	           fraction of Debian tags that the two packages share. The result is nDCG@10 over 60 partitions of
//	           neighboring packages, divided by nDCG@10 over a single index
//	storm      a stream while clients search as fast as possible, and the rejection of searches that are too expensive
//	peer       the index alone against Tantivy, on the same documents and queries: CPU, memory and size. The first
//	           build of Tantivy takes several minutes. This part is omitted without cargo
//	opensearch the same log lines through _bulk into OpenSearch and Chronik, with default mappings: CPU for indexing
//	           and searching, memory and disk. Both must return the same counts. micromamba installs OpenSearch, unless
//	           $CHRONIK_OPENSEARCH names an installation
//	logs       log lines with ids through _bulk into one node: CPU for indexing, index bytes, and CPU for each kind of
//	           search, substrings included. With --beside, it alternates with another Chronik binary, which must return
//	           the same results, and reports the median ratio of the pairs
//	peers      application lines, Kubernetes lines with a shipper's metadata, or the lines of a file, through _bulk into one
//	           node: CPU, memory, disk, and up to twelve requests. It alternates with the binaries that --beside and
//	           --victorialogs name, and with OpenSearch if --peers-opensearch is set. All must return the same counts,
//	           except that other products may split real text differently, which it prints
//	store      millions of those lines, which stay in the directory that --store names for the next run. It sends the
//	           requests of the console and of Grafana for 15 minutes, a day and all time, first after a restart and then
//	           warm. With --beside, the other binary loads the lines, and this one searches a copy of its data. All
//	           servers must return the same hits and buckets. This part runs only with --store
//	features   each command that moves data, each HTTP route, and each type of query and aggregation, at two sizes and
//	           beside a reference: OpenSearch, kcat, or Chronik's own fast path. Searches also run on three nodes with
//	           twelve partitions. This part runs only if --only names it, as `make bench-features` does
//
// The corpora come from integration/corpus. Each row shows how busy other processes kept the machine. CPU costs
// depend least on that.
package main
