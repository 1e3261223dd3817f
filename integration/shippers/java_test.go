package shippers

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/api/elastic"
	"github.com/chronik-stream/chronik/internal/api/ingest"
)

// javaCall is a request, and the class that each client parses its response into, below the client's package. The
// class of the OpenSearch client is the same if it is empty; "-" means that a client does not have the API.
type javaCall struct{ request, body, elastic, open string }

const (
	javaMapping = `{"properties":{"host":{"type":"keyword"},"ip":{"type":"ip"},"msg":{"type":"text","analyzer":"english"},` +
		`"h":{"type":"alias","path":"host"}},"dynamic_templates":[{"k":{"path_match":"labels.*","mapping":{"type":"keyword"}}}]}`
	javaSearch = `{"sort":["n"],"highlight":{"fields":{"*":{}}},"version":true,"aggs":{"t":{"terms":{"field":"host"},"aggs":{` +
		`"s":{"extended_stats":{"field":"n"}},"b":{"bucket_script":{"buckets_path":"s.sum","script":"params._value"}}}},` +
		`"l":{"terms":{"field":"n"}},"r":{"rare_terms":{"field":"host"}},"rl":{"rare_terms":{"field":"n"}},` +
		`"m":{"multi_terms":{"terms":[{"field":"host"},{"field":"n"}]}},"p":{"percentiles":{"field":"n"}},` +
		`"pr":{"percentile_ranks":{"field":"n","values":[1]}},"c":{"composite":{"sources":[{"h":{"terms":{"field":"host"}}}]}},` +
		`"d":{"date_histogram":{"field":"@timestamp","fixed_interval":"1h"},"aggs":{"x":{"derivative":{"buckets_path":"_count"}}}},` +
		`"a":{"auto_date_histogram":{"field":"@timestamp"}},"top":{"top_hits":{}},"mx":{"max_bucket":{"buckets_path":"t>_count"}},` +
		`"g":{"range":{"field":"n","ranges":[{"to":5}]}},"f":{"filters":{"filters":{"all":{"match_all":{}}}}}}}`
)

var javaCalls = []javaCall{
	{"GET /", "", "core.InfoResponse", ""},
	{"GET /_license", "", "license.GetLicenseResponse", "-"},
	{"GET /_xpack", "", "xpack.XpackInfoResponse", "-"},
	{"PUT /_ilm/policy/p", `{"policy":{"phases":{"delete":{"min_age":"1d","actions":{"delete":{}}}}}}`, "ilm.PutLifecycleResponse", "-"},
	{"GET /_ilm/policy/p", "", "ilm.GetLifecycleResponse", "-"},
	{"PUT /_component_template/c", `{"template":{"mappings":` + javaMapping + `}}`, "cluster.PutComponentTemplateResponse", ""},
	{"GET /_component_template/c", "", "cluster.GetComponentTemplateResponse", ""},
	{"PUT /_index_template/i", `{"index_patterns":"t*","composed_of":["c"],"template":{"lifecycle":{"data_retention":"1d"},` +
		`"settings":{"number_of_shards":2,"lifecycle.name":"p"}}}`, "indices.PutIndexTemplateResponse", ""},
	{"GET /_index_template/i", "", "indices.GetIndexTemplateResponse", ""},
	{"PUT /_template/l", `{"index_patterns":"l*","mappings":` + javaMapping + `}`, "indices.PutTemplateResponse", ""},
	{"GET /_template/l", "", "indices.GetTemplateResponse", ""},
	{"GET /_cat/templates/l?format=json", "", "cat.TemplatesResponse", ""},
	{"PUT /t", "", "indices.CreateIndexResponse", ""},
	{"PUT /t/_mapping", `{"properties":{"n":{"type":"long"}}}`, "indices.PutMappingResponse", ""},
	{"PUT /t/_settings", `{"refresh_interval":"5s"}`, "indices.PutIndicesSettingsResponse", ""},
	{"PUT /_data_stream/s", "", "indices.CreateDataStreamResponse", ""},
	{"GET /_data_stream/s", "", "indices.GetDataStreamResponse", ""},
	{"POST /t/_bulk?refresh", ndjson(`{"index":{}}`, `{"host":"a","n":1,"x":"y"}`, `{"index":{}}`, `{`, `{"delete":{"_id":"1"}}`), "core.BulkResponse", ""},
	{"PUT /t/_doc/k?refresh", `{"host":"b","n":2}`, "core.IndexResponse", ""},
	{"PUT /t/_create/j?refresh", `{"host":"b","n":3}`, "core.CreateResponse", ""},
	{"GET /t/_doc/k", "", "core.GetResponse", ""},
	{"GET /t/_source/k", "", "core.GetSourceResponse", "-"},
	{"DELETE /t/_doc/j", "", "core.DeleteResponse", ""},
	{"POST /_aliases", `{"actions":[{"add":{"index":"t","alias":"a"}}]}`, "indices.UpdateAliasesResponse", ""},
	{"PUT /t/_alias/b", `{"is_write_index":true}`, "indices.PutAliasResponse", ""},
	{"GET /_cat/aliases?format=json", "", "cat.AliasesResponse", ""},
	{"GET /_resolve/index/*", "", "indices.ResolveIndexResponse", ""},
	{"GET /t/_doc/missing", "", "core.GetResponse", ""},
	{"POST /_mget", `{"docs":[{"_index":"t","_id":"k"},{"_index":"t","_id":"x"},{"_index":"none","_id":"x"}]}`, "core.MgetResponse", ""},
	{"POST /t/_refresh", "", "indices.RefreshResponse", ""},
	{"POST /t/_search?typed_keys", javaSearch, "core.SearchResponse", ""},
	{"POST /t/_search?scroll=1m", "", "core.ScrollResponse", ""},
	{"DELETE /_search/scroll", `{"scroll_id":"x"}`, "core.ClearScrollResponse", ""},
	{"POST /_msearch?typed_keys", ndjson(`{"index":"t"}`, javaSearch, `{"index":"none"}`, `{}`), "core.MsearchResponse", ""},
	{"GET /t/_count", "", "core.CountResponse", ""},
	{"POST /t/_pit?keep_alive=1m", "", "core.OpenPointInTimeResponse", "-"},
	{"DELETE /_pit", `{"id":"x"}`, "core.ClosePointInTimeResponse", "-"},
	{"POST /t/_search/point_in_time?keep_alive=1m", "", "-", "core.CreatePitResponse"},
	{"DELETE /_search/point_in_time", `{"pit_id":["x"]}`, "-", "core.DeletePitResponse"},
	{"GET /t/_validate/query?q=n:x&explain", "", "indices.ValidateQueryResponse", ""},
	{"GET /t", "", "indices.GetIndexResponse", ""},
	{"GET /t/_mapping", "", "indices.GetMappingResponse", ""},
	{"GET /t/_settings", "", "indices.GetIndicesSettingsResponse", ""},
	{"GET /t/_alias", "", "indices.GetAliasResponse", ""},
	{"GET /_aliases", "", "indices.GetAliasResponse", ""},
	{"GET /t/_field_caps?fields=*", "", "core.FieldCapsResponse", ""},
	{"GET /_cluster/health", "", "cluster.HealthResponse", ""},
	{"GET /_nodes", "", "nodes.NodesInfoResponse", ""},
	{"GET /_nodes/http", "", "nodes.NodesInfoResponse", ""},
	{"GET /_nodes/_all/http", "", "nodes.NodesInfoResponse", ""},
	{"GET /_cat/indices?format=json", "", "cat.IndicesResponse", ""},
	{"GET /_cat/health?format=json", "", "cat.HealthResponse", ""},
	{"GET /_cat/nodes?format=json", "", "cat.NodesResponse", ""},
	{"GET /_cat/count?format=json", "", "cat.CountResponse", ""},
	{"GET /_cat/shards?format=json", "", "cat.ShardsResponse", ""},
	{"GET /_security/_authenticate", "", "security.AuthenticateResponse", "-"},
	{"POST /_security/api_key", `{"name":"k","role_descriptors":{"r":{"indices":[{"names":["t"],"privileges":["read"]}]}}}`,
		"security.CreateApiKeyResponse", "-"},
	{"GET /_security/api_key", "", "security.GetApiKeyResponse", "-"},
	{"DELETE /_security/api_key", `{"name":"k"}`, "security.InvalidateApiKeyResponse", "-"},
	{"POST /_sql", "{}", "_types.ErrorResponse", ""},
	{"DELETE /_data_stream/s", "", "indices.DeleteDataStreamResponse", ""},
	{"DELETE /t", "", "indices.DeleteIndexResponse", ""},
	{"DELETE /_index_template/i", "", "indices.DeleteIndexTemplateResponse", ""},
}

// apiOf returns the segments of a path that name its API, such as _cat/health.
func apiOf(request string) string {
	_, path, _ := strings.Cut(request, " ")
	path, _, _ = strings.Cut(path, "?")
	return strings.Join(slices.DeleteFunc(strings.Split(path, "/"), func(s string) bool { return len(s) < 2 || s[0] == '{' }), "/")
}

func TestJavaCallsCoverEveryAPI(t *testing.T) {
	for _, route := range slices.Concat(elastic.Endpoints(), ingest.Endpoints()) {
		api := strings.TrimPrefix(apiOf(route), "_doc/")
		ours := strings.HasPrefix(api, "v1/") || strings.HasPrefix(api, "_chronik/")
		if !ours && !slices.ContainsFunc(javaCalls, func(c javaCall) bool { return apiOf(c.request) == api }) {
			t.Errorf("%s: add a request to javaCalls", route)
		}
	}
}

func TestJavaClientsParseEveryResponse(t *testing.T) {
	r := newRig(t)
	r.run(binary, "user", "create", "alice", "--new-password-file", r.write("password", "a long password"), "--http", r.url)
	login := "Basic " + base64.StdEncoding.EncodeToString([]byte("alice:a long password"))
	var responses strings.Builder
	for _, c := range javaCalls {
		status, text, err := send(t.Context(), r.node, c.request, c.body, "Authorization", login)
		if err != nil || status >= 300 && !strings.Contains(c.request, "missing") && c.elastic != "_types.ErrorResponse" {
			t.Fatalf("%s: status %d, %v: %s", c.request, status, err, text)
		}
		for client, class := range map[string]string{
			"co.elastic.clients.elasticsearch": c.elastic, "org.opensearch.client.opensearch": cmp.Or(c.open, c.elastic),
		} {
			if class != "-" {
				fmt.Fprintf(&responses, "%s\t%s.%s\t%s\n", c.request, client, class, text)
			}
		}
	}
	if failures := r.run("java", "-cp", installed("java/*"), "tools/Parse.java", r.write("responses", responses.String())); failures != "" {
		t.Error(failures)
	}
}
