// Package differential generates JSON documents and searches from a seed. Its tests send them to Chronik and to a real
// OpenSearch, both with default mappings, and compare the responses. They also compare topics that hold the same
// documents in different layouts.
//
// Where Chronik differs on purpose, a Rule names the difference, and OpenSearch gets the search that has Chronik's
// documented meaning. So the results must still be equal.
//
// Where docs/migrate/elasticsearch.md lists a difference, OpenSearch gets the search that has Chronik's meaning, or the generator
// avoids the case. Percentiles are estimates on both sides, so Chronik's are checked against the exact values. Each search
// must also give the same result with five partitions and shuffled records, with search.max.fields=2, and with
// search.fields=_value:text. make integration runs a short version of that part.
//
//	CHRONIK_SEED                               the seed of the first data set; a failure prints it
//	DIFFERENTIALFLAGS='-sets 1 -searches 200'  a shorter run
//	CHRONIK_OPENSEARCH                         where OpenSearch is installed; as root, all users must be able to read it
//	CHRONIK_OPENSEARCH_URL                     a running OpenSearch to use; the tests create and delete the indexes
//	                                           chronik-differential-*, and set search.max_aggregation_rewrite_filters to 0
package differential
