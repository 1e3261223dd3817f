package config

import "strconv"

// The topic configs for searching that several packages read.
const (
	SearchMappingMeta  = "search.mapping.meta"
	SearchIndexName    = "search.index.name" // the name of the index behind a write alias
	SearchLatest       = "search.latest"
	SearchIDPartitions = "search.id.partitions"
)

// IDPartitions returns SearchIDPartitions of a topic's overrides, or 0.
func IDPartitions(overrides map[string]string) int {
	n, _ := strconv.Atoi(overrides[SearchIDPartitions])
	return max(n, 0)
}

// searchTopicKeys control whether and how a topic is indexed. Package index/mapping validates search.fields, so any text
// is accepted here.
func searchTopicKeys() []*Key {
	return []*Key{
		key("search.enable", TypeBoolean, "false",
			"Whether the topic can be searched. Turning it on indexes existing records from search.start on; turning it off deletes the index."),
		key("search.fields", TypeString, "_value:text,*",
			"Mapping of JSON fields, each as path:type. The types are text, keyword, long, double, date, boolean and ip. text takes options: msg:text(analyzer=en,positions=true). _value is the text of the whole value; * indexes all other fields, each value as its JSON type. Searches of fields that are not indexed read the records."),
		key(SearchIndexName, TypeString, "",
			"A second name of the topic in the Elasticsearch API. Creating an index with a write alias sets it: the topic has the name of the alias, and this is the name of the index."),
		key(SearchMapping, TypeString, "",
			"The fields of a mapping that search.fields cannot hold, compressed. The Elasticsearch API sets it, and its value is not shown.",
			func(k *Key) { k.Sensitive = true }),
		key(SearchMappingMeta, TypeString, "", "The _meta of the mapping, as JSON. The Elasticsearch API stores and returns it, and nothing else reads it.", since(8)),
		key("search.format", TypeString, "auto",
			"How values are read. auto: as JSON if they are, else as text. none: not at all, only keys, headers and times can be searched.",
			oneOf("auto", "json", "text", "none")),
		key("search.parse", TypeString, "",
			"Reads fields out of text, as a list of FIELD:FORMAT such as _value:combined or log:logfmt. The formats are json, logfmt, combined, syslog, cri, dissect(PATTERN) and grok(PATTERN). _value is a record that is not JSON. A change indexes the existing records again."),
		key("search.time.field", TypeString, "",
			"The field with the time of the event, which searches then use as @timestamp. It may be a field of search.parse. A change indexes the existing records again."),
		key("search.time.zone", TypeString, "",
			"The time zone of the values of search.time.field that name none, such as Europe/Berlin. By default UTC."),
		key("search.key", TypeBoolean, "true", "Whether keys can be searched, as _key."),
		key(SearchLatest, TypeBoolean, "false",
			"Whether searches find only the latest record for each key, and none after a tombstone. It implies search.key. The default is true for compacted topics. Documents that are written with an _id always replace each other."),
		key(SearchIDPartitions, TypeInt, "0",
			"How many partitions the documents with an _id are spread over. The first such document sets it, so that adding partitions does not separate the versions of a document.",
			atLeast(0)),
		key("search.key.raw", TypeBoolean, "false",
			"Whether keys are indexed as their bytes, even if they seem to name a schema, as large 64-bit numbers do."),
		key("search.headers", TypeBoolean, "false", "Whether headers can be searched, as _header.NAME."),
		key("search.dynamic", TypeBoolean, "false",
			"Whether fields that search.fields does not name are mapped dynamically. true is the same as * in search.fields."),
		key("search.max.fields", TypeInt, "256",
			"How many fields * in search.fields and search.headers add to each index chunk. Searches of further fields read the records.",
			between(1, 1000)),
		key("search.linger.ms", TypeLong, "100",
			"Maximum time that indexing waits to collect a batch of records, in ms.", between(5, 10_000)),
		key("search.start", TypeString, "earliest",
			"Where indexing starts in a topic that already has records.", oneOf("earliest", "latest")),
	}
}

// searchBrokerKeys limit the resources of indexing and searching on a node. A rejected search names the key that it
// exceeded.
func searchBrokerKeys() []*Key {
	return append(append(indexingKeys(), searchRequestKeys()...), searchTimeKeys()...)
}

func indexingKeys() []*Key {
	return []*Key{
		key("search.cpu.percent", TypeInt, "40", "CPU that indexing may use, in percent of one core for every two cores.", between(1, 200)),
		key("search.yield.ms", TypeLong, "5", "If requests wait longer than this, in ms, indexing halves its CPU share.", between(1, 10_000)),
		key("search.memory.bytes", TypeLong, "268435456", "Memory for index data that is not yet on disk, in bytes. Indexing waits when it is full.", atLeast(1<<20)),
		key("search.max.open.chunks", TypeInt, "256", "How many sealed index chunks are kept open. Each takes a file descriptor and about 50 KiB.", atLeast(1), readOnly),
		key("search.max.queue", TypeInt, "128", "Maximum number of queued searches on this node. Further ones are rejected with 429.", atLeast(1)),
	}
}

func searchRequestKeys() []*Key {
	return []*Key{
		key("search.max.result.window", TypeInt, "10000", "Maximum value of from + size in a search. Use search_after to page further.", between(1, 100_000)),
		key("search.max.bool.depth", TypeInt, "20", "How deep the clauses of a query may be nested.", between(1, 100)),
		key("search.max.clauses", TypeInt, "1024", "Maximum number of clauses in a search.", between(1, 100_000)),
		key("search.max.terms", TypeInt, "8192", "Maximum number of values in a terms or ids query.", between(1, 1_000_000)),
		key("search.max.regexp.bytes", TypeInt, "256", "Maximum length of a regular expression, in bytes.", between(1, 10_000)),
		key("search.max.query.string.bytes", TypeInt, "262144", "Maximum length of a query_string, simple_query_string or q, in bytes.", between(1, 1<<24)),
		key("search.max.fuzziness", TypeInt, "2", "Maximum edit distance of a fuzzy query.", between(0, 2)),
		key("search.min.prefix.length", TypeInt, "0", "Number of leading characters that must match exactly in a fuzzy query.", between(0, 100)),
		key("search.max.agg.depth", TypeInt, "8", "How deep aggregations may be nested.", between(1, 10)),
		key("search.max.aggs", TypeInt, "256", "Maximum number of aggregations in a search.", between(1, 10_000)),
		key("search.max.buckets", TypeInt, "65535", "Maximum number of buckets in a response.", between(1, 1_000_000)),
		key("search.max.request.fields", TypeInt, "256", "Maximum number of names in a list of fields, highlights or sort keys.", between(1, 10_000)),
		key("search.max.msearch", TypeInt, "100", "Maximum number of searches in an _msearch request.", between(1, 10_000)),
		key("search.max.request.bytes", TypeInt, "16777216", "Maximum size of a search request after decompression, in bytes.", between(1<<10, 1<<26)),
		key("search.max.response.bytes", TypeInt, "33554432", "Maximum size of a search response before compression, in bytes.", between(1<<10, 1<<30)),
		key("search.max.expansions", TypeInt, "1024", "Maximum number of terms that a range or the end of a phrase prefix opens one by one. With more, the search takes a slower way.", between(1, 100_000)),
		key("search.max.leaf.terms", TypeInt, "8192", "Maximum number of terms that a search reads from one index chunk.", between(1, 1_000_000)),
		key("search.max.leading.wildcard.terms", TypeInt, "2147483647", "A pattern that begins with a wildcard is rejected if one index chunk has this many distinct terms in its field. By default only the timeout limits it.", atLeast(0)),
	}
}

func searchTimeKeys() []*Key {
	return []*Key{
		key("search.timeout", TypeLong, "5000", "Default timeout of a search, in ms.", between(1, 600_000)),
		key("search.max.timeout", TypeLong, "60000", "Longest timeout that a search may ask for, in ms.", between(1, 600_000)),
		key("search.wait.timeout", TypeLong, "1000", "Default wait_timeout of a search with min_offset or wait, in ms.", between(1, 600_000)),
		key("search.max.wait.timeout", TypeLong, "30000", "Longest wait_timeout that a search may ask for, in ms.", between(1, 600_000)),
	}
}
