// Command search measures what it costs to have topics searchable, and how fast they answer, beside the bars that were set
// for it. `make bench-search` builds the broker and runs it; --help lists the flags. The nodes are processes of this machine,
// asked through their Kafka and HTTP ports.
//
//	fresh      how long after its acknowledgement a record is found. Some 20 records a second of a stream, at random moments,
//	           have a key of their own, which is searched for from the acknowledgement on. The node answers once its index is
//	           that far, so a figure is too high by the time of one answer, a millisecond or two
//	cost       search is turned on for a topic that is full, with all the CPU there is: documents for each second of the
//	           broker's CPU, until the last chunk is sealed, less what the idle broker used before; the size of the index on
//	           disk to that of the values; documents a second until all can be found
//	produce    latency and throughput of a stream into a topic that is indexed, and into one that is not, in turns, on one
//	           node and on three. The rate is one that the budget can index: the index must have kept up
//	latency    searches one after the other, over HTTP, from the request to the last byte of the answer
//	relevance  whether scores agree across chunks. Everyone who tagged Debian's packages is the judge: the description of a
//	           package is the query, and a hit is worth the part of both packages' tags that they share. nDCG@10 over 60
//	           partitions of neighbouring packages, whose words differ most, is divided by that over one index of all
//	storm      a stream while clients search as fast as they are answered, and how a search that is too expensive is refused
//	peer       the index alone beside Tantivy's, on the same documents and queries: CPU, memory and size. cargo builds Tantivy, the
//	           first time for some minutes; where there is no cargo this is left out
//	opensearch the same log lines through _bulk into OpenSearch and Chronik, with default mappings: CPU to index and to
//	           search, memory and disk. Both must return the same counts. micromamba installs OpenSearch, unless
//	           $CHRONIK_OPENSEARCH names an installation
//
// The corpora are those of integration/corpus. Figures depend on what else the machine does: how busy others kept it stands in
// every row. The cost in CPU depends on it least.
package main
