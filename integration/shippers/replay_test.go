package shippers

import (
	"fmt"
	"strings"
	"testing"
)

// step is a request as a tool's source code builds it, and what the tool needs in the response.
type step struct {
	request, body string
	headers       []string
	status        int
	contains      string
}

func ndjson(lines ...string) string { return strings.Join(lines, "\n") + "\n" }

const (
	// bulkFilter is what Filebeat and Logstash ask for.
	bulkFilter = "filter_path=errors%2Citems.%2A.error%2Citems.%2A.status"
	version8   = `"number":"8.`
)

var (
	asNDJSON  = []string{"Content-Type", "application/x-ndjson"}
	gzipped   = []string{"Content-Encoding", "gzip"}
	fromBeats = []string{
		"Content-Type", "application/json; charset=UTF-8", "Content-Encoding", "gzip", "X-Elastic-Product-Origin", "beats",
	}
)

// Fluent Bit reads only the start of a long response, and looks for this text in it.
func fluentBit() []step {
	const line = `{"@timestamp":"2026-01-15T12:00:00.123Z","log":"replayed by fluentbit"}`
	const success = `"errors":false,"items":[`
	asNDJSON := append([]string{"User-Agent", "Fluent-Bit"}, asNDJSON...)
	return []step{
		{"POST /_bulk", ndjson(`{"create":{"_index":"fluent-bit","_type":"_doc"}}`, line), asNDJSON, 200, success},
		{"POST /_bulk", ndjson( // with generate_id, logstash_format and compress
			`{"create":{"_index":"logstash-2026.01.15","_type":"_doc","_id":"5b8efff7-9803-8103-d269-b633813fc60c"}}`, line),
			append(gzipped, asNDJSON...), 200, success},
	}
}

func vector() []step {
	const line = `{"host":"web-1","message":"replayed by vector","timestamp":"2026-01-15T12:00:00.123456789Z"}`
	return []step{
		{"GET /", "", nil, 200, version8},
		{"GET /_cluster/health", "", nil, 200, ""},
		{"POST /_bulk?timeout=60s", ndjson(`{"index":{"_index":"vector-2026.01.15"}}`, line),
			asNDJSON, 200, `"errors":false`},
		{"POST /_bulk?timeout=60s", ndjson(`{"create":{"_index":"logs-generic-default","_type":"_doc"}}`, line),
			append(gzipped, asNDJSON...), 200, `"errors":false`},
	}
}

// Filebeat's template names thousands of fields, in its mappings and in a setting.
func filebeat() []step {
	var names, properties []string
	for i := range 5000 {
		names = append(names, fmt.Sprintf(`"module.field_%d"`, i))
		properties = append(properties, fmt.Sprintf(`"field_%d":{"ignore_above":1024,"type":"keyword"}`, i))
	}
	template := `{"data_stream":{},"index_patterns":["filebeat-8.19.0"],"priority":150,"template":{"mappings":{` +
		`"_meta":{"beat":"filebeat"},"date_detection":false,"properties":{` + strings.Join(properties, ",") + `}},` +
		`"settings":{"index":{"lifecycle":{"name":"filebeat"},"mapping":{"total_fields":{"limit":12500}},` +
		`"max_docvalue_fields_search":200,"query":{"default_field":[` + strings.Join(names, ",") + `]},` +
		`"refresh_interval":"5s"}}}}`
	const policy = `{"policy":{"phases":{"hot":{"actions":{"rollover":` +
		`{"max_age":"30d","max_primary_shard_size":"50gb"}}}}}}`
	item := ndjson(`{"create":{"_index":"filebeat-8.19.0"}}`,
		`{"@timestamp":"2026-01-15T12:00:00.123Z","message":"replayed by filebeat","log":{"offset":0}}`)
	return []step{
		{"GET /", "", nil, 200, `"build_flavor":"default"`},
		{"GET /_license?human=false", "", nil, 200, `"status":"active"`},
		{"GET /_ilm/policy/filebeat", "", nil, 404, ""},
		{"PUT /_ilm/policy/filebeat", policy, fromBeats, 200, ""},
		{"HEAD /_index_template/filebeat-8.19.0", "", nil, 404, ""},
		{"PUT /_index_template/filebeat-8.19.0", template, fromBeats, 200, ""},
		{"GET /_data_stream/filebeat-8.19.0", "", nil, 404, ""},
		{"PUT /_data_stream/filebeat-8.19.0", "", nil, 200, ""},
		{"POST /_bulk?" + bulkFilter, item + item, fromBeats, 200,
			`"items":[{"create":{"status":201}},{"create":{"status":201}}]`},

		{"GET /_ilm/policy/filebeat", "", nil, 200, ""}, // after a restart
		{"HEAD /_index_template/filebeat-8.19.0", "", nil, 200, ""},
		{"GET /_data_stream/filebeat-8.19.0", "", nil, 200, ""},
	}
}

// Filebeat 7 does not send to an index that is in the place of its alias.
func filebeat7() []step {
	const template = `{"index_patterns":["filebeat-7.14.0-*"],"order":1,"mappings":{"properties":{"network":{"type":"ip_range"}}}}`
	item := ndjson(`{"create":{"_index":"filebeat-7.14.0"}}`, `{"message":"replayed by filebeat7"}`)
	return []step{
		{"GET /_cat/templates/filebeat-7.14.0", "", nil, 200, "[]"},
		{"PUT /_template/filebeat-7.14.0", template, fromBeats, 200, ""},
		{"GET /_cat/templates/filebeat-7.14.0", "", nil, 200, "filebeat-7.14.0"},
		{"GET /_alias/filebeat-7.14.0", "", nil, 404, ""},
		{"HEAD /filebeat-7.14.0", "", nil, 404, ""},
		{"PUT /%3Cfilebeat-7.14.0-%7Bnow%2Fd%7D-000001%3E", `{"aliases":{"filebeat-7.14.0":{"is_write_index":true}}}`, fromBeats, 200, ""},
		{"POST /_bulk", item + item, fromBeats, 200, `"errors":false`},
		{"GET /_alias/filebeat-7.14.0", "", nil, 200, `-000001":{"aliases":{"filebeat-7.14.0":{"is_write_index":true}}}`}, // after a restart
	}
}

func logstash() []step {
	const line = `{"@timestamp":"2026-01-15T12:00:00.123456Z","@version":"1","message":"replayed by logstash"}`
	const template = `{"index_patterns":"ecs-logstash-*","version":80001,"priority":200,"_meta":{},"template":{` +
		`"settings":{"index.refresh_interval":"5s","number_of_shards":1,"index.lifecycle.name":"logstash-policy",` +
		`"index.lifecycle.rollover_alias":"ecs-logstash"},"mappings":{"properties":{"@timestamp":{"type":"date"}}}}}`
	const policy = `{"policy":{"phases":{"hot":{"actions":{"rollover":{"max_size":"50gb","max_age":"30d"}}}}}}`
	const index = "PUT /%3Cecs-logstash-%7Bnow%2Fd%7D-000001%3E"
	const alias = `{"aliases":{"ecs-logstash":{"is_write_index":true}}}`
	bulk := func(action, name string) step {
		body := ndjson(`{"`+action+`":{"_id":null,"_index":"`+name+`","routing":null}}`, line)
		created := `{"errors":false,"items":[{"` + action + `":{"status":201}}]}`
		return step{"POST /_bulk?" + bulkFilter, body, gzipped, 200, created}
	}
	return []step{
		{"HEAD /", "", nil, 200, ""},
		{"GET /", "", nil, 200, version8},
		{"GET /_license", "", nil, 200, `"status":"active"`},
		bulk("create", "logs-generic-default"),

		{"HEAD /_index_template/ecs-logstash", "", nil, 404, ""}, // without data streams
		{"PUT /_index_template/ecs-logstash", template, nil, 200, ""},
		{"HEAD /ecs-logstash", "", nil, 404, ""},
		{index, alias, nil, 200, ""},
		{index, alias, nil, 400, ""}, // from a second instance, which takes 400 to mean that the alias exists
		{"GET /_ilm/policy/logstash-policy", "", nil, 404, ""},
		{"PUT /_ilm/policy/logstash-policy", policy, nil, 200, ""},
		bulk("index", "ecs-logstash"),
		{"HEAD /ecs-logstash", "", nil, 200, ""},
		{"GET /ecs-logstash-*/_count?wait=hw", "", nil, 200, `"count":1`}, // the pattern of its template
	}
}

// Grafana checks its data source, and then shows log lines and their volume.
func grafana() []step {
	line := `{"@timestamp":"2026-01-15T12:00:30Z","level":"error","message":"replayed by grafana"}`
	const header = `{"ignore_unavailable":true,"index":"dashboard","search_type":"query_then_fetch"}`
	const query = `"query":{"bool":{"filter":[{"range":{"@timestamp":{"format":"epoch_millis","gte":1768478400000,` +
		`"lte":1768478460000}}},{"query_string":{"analyze_wildcard":true,"query":"level:error"}}]}}`
	const histogram = `"aggs":{"1":{"date_histogram":{"field":"@timestamp","fixed_interval":"30s",` +
		`"format":"epoch_millis","min_doc_count":0,"extended_bounds":{"min":1768478400000,"max":1768478460000}}}}`
	const logs = `"size":500,"sort":{"@timestamp":{"order":"desc","unmapped_type":"boolean"},"_doc":{"order":"desc"}},` +
		`"docvalue_fields":["@timestamp"],"script_fields":{},` +
		`"fields":[{"field":"@timestamp","format":"strict_date_optional_time_nanos"}],` +
		`"highlight":{"fields":{"*":{}},"fragment_size":2147483647,"pre_tags":["@HIGHLIGHT@"],"post_tags":["@/HIGHLIGHT@"]}`
	// The log volume panel counts by level and time. "unknown" stands for records without a level.
	const volume = `"aggs":{"2":{"terms":{"field":"level.keyword","size":500,"order":{"_count":"desc"},"min_doc_count":0,` +
		`"missing":"unknown"},` + histogram + `}}`
	// A panel with the last value per level. The data source quotes the size.
	const latest = `"aggs":{"2":{"terms":{"field":"level.keyword","size":10,"order":{"_key":"desc"}},"aggs":{"1":{"top_metrics":` +
		`{"metrics":[{"field":"message.keyword"}],"size":"1","sort":[{"@timestamp":"desc"}]}}}}}`
	const search = "POST /_msearch?max_concurrent_shard_requests=5"
	return []step{
		{"POST /dashboard/_bulk?refresh=wait_for", ndjson(`{"index":{}}`, line, `{"index":{}}`, line), nil, 200, ""},
		{"GET /_cluster/health?wait_for_status=yellow", "", nil, 200, ""},
		{"GET /dashboard/_field_caps?fields=@timestamp", "", nil, 200, `"type":"date"`},
		{"GET /dashboard/_mapping", "", nil, 200, `"level":{"type":"text"`},
		{search, ndjson(header, "{"+logs+","+query+","+histogram+"}"), asNDJSON, 200, `@HIGHLIGHT@error@/HIGHLIGHT@`},
		{search, ndjson(header, `{"size":0,`+query+","+histogram+"}"), asNDJSON, 200, `"key":1768478430000,"doc_count":2`},
		{search, ndjson(header, `{"size":0,`+query+","+volume+"}"), asNDJSON, 200, `"key":"error","doc_count":2,"1":{"buckets"`},
		{search, ndjson(header, `{"size":0,`+query+","+latest+"}"), asNDJSON, 200, `"sort":["2026-01-15T12:00:30.000Z"]`},
	}
}

func TestReplays(t *testing.T) {
	n := start(t, 1).Node(1)
	for tool, steps := range map[string][]step{
		"fluentbit": fluentBit(), "vector": vector(), "filebeat": filebeat(), "logstash": logstash(), "grafana": grafana(),
		"filebeat7": filebeat7(),
	} {
		t.Run(tool, func(t *testing.T) {
			replay(t, n, steps...)
			finds(t, n, "*", "replayed AND "+tool, 2)
		})
	}
}
