package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/internal/api/alerts"
	"github.com/chronik-stream/chronik/internal/api/console"
	"github.com/chronik-stream/chronik/internal/api/elastic"
	"github.com/chronik-stream/chronik/internal/api/ingest"
	"github.com/chronik-stream/chronik/internal/api/registry"
	"github.com/chronik-stream/chronik/internal/api/rest"
)

func allRoutes() []string {
	return slices.Compact(slices.Concat(elastic.Endpoints(), ingest.Endpoints(), rest.Routes(), registry.Routes(), console.Routes(), alerts.Routes()))
}

// pathValues fills in the path of a route that only reads, and that routeExamples lacks.
var pathValues = strings.NewReplacer(
	"{topics}", "logs", "{topic}", "logs", "{subject}", "s1-value", "{version}", "1", "{group}", "readers", "ids/{id}", "ids/1",
	"_doc/{id}", "_doc/0-1", "_source/{id}", "_source/0-1", "records/{id}", "records/0-1", "{id}", "all-logs",
)

// routeExamples returns the requests for the routes that need more than that. The last request is measured, and the others prepare it.
func routeExamples() map[string][]string {
	var bulk, otlp []string
	for g := newLogLines(1000); g.next < g.total; {
		line := string(g.appendNext(nil))
		bulk = append(bulk, `{"create":{"_index":"scratch"}}`+"\n"+line+"\n")
		otlp = append(otlp, `{"timeUnixNano":"1735689600000000000","severityText":"INFO","body":{"stringValue":`+strconv.Quote(line)+`}}`)
	}
	const (
		api      = "/console/api/"
		search   = `{"query":{"match":{"message":"timeout"}}}`
		multi    = "{\"index\":\"logs\"}\n" + search + "\n{\"index\":\"logs\"}\n{}\n"
		document = `{"message":"one line"}`
		create   = "PUT /scratch-{n}"
		schema   = `{"schema":"{\"type\":\"record\",\"name\":\"R1\",\"fields\":[]}"}`
		register = `POST /registry/subjects/scratch-{n}/versions {"schema":"{\"type\":\"fixed\",\"name\":\"F{n}\",\"size\":1}"}`
		level    = ` {"compatibility":"BACKWARD"}`
		mode     = ` {"mode":"READWRITE"}`
		stream   = `PUT /_index_template/scratch-stream {"index_patterns":["scratch-stream-*"],"data_stream":{},"priority":9}`
		saved    = `/scratch {"topics":["logs"],"query":"timeout"}`
	)
	lines, logs := "?refresh=true "+strings.Join(bulk, ""), ` {"resourceLogs":[{"scopeLogs":[{"logRecords":[`+strings.Join(otlp, ",")+`]}]}]}`
	all := map[string][]string{
		"GET /_search": {"POST /_search " + search}, "GET /{topics}/_search": {"POST /logs/_search " + search},
		"GET /_count": {"POST /_count " + search}, "GET /{topics}/_count": {"POST /logs/_count " + search},
		"GET /_msearch": {"POST /_msearch " + multi}, "GET /{topics}/_msearch": {"POST /logs/_msearch " + multi},
		"GET /_field_caps": {"GET /_field_caps?fields=*"}, "GET /{topics}/_field_caps": {"GET /logs/_field_caps?fields=*"},
		"GET /_mget":                           {`POST /_mget {"docs":[{"_index":"docs","_id":"d1"},{"_index":"docs","_id":"d2"}]}`},
		"GET /_chronik/query":                  {`POST /_chronik/query {"text":"level:error timeout"}`},
		"HEAD /{topics}":                       {"HEAD /logs"},
		"GET /{topic}/_doc/{id}":               {"GET /docs/_doc/d1"},
		"GET /{topic}/_source/{id}":            {"GET /docs/_source/d1"},
		"GET /v1/topics/{topic}/record":        {"GET /v1/topics/docs/record?key=d1"},
		"GET /v1/searches/{id}":                {"PUT /v1/searches" + saved, "GET /v1/searches/scratch"},
		"POST /{topics}/_search/point_in_time": {"POST /logs/_search/point_in_time?keep_alive=1s"},
		"DELETE /_search/point_in_time":        {`DELETE /_search/point_in_time {"pit_id":["any"]}`},
		"POST /{topic}/_chronik/rebuild":       {create, "POST /scratch-{n}/_chronik/rebuild"},

		"POST /_bulk": {"POST /_bulk" + lines}, "POST /{index}/_bulk": {"POST /scratch/_bulk" + lines},
		"POST /{index}/{type}/_bulk": {"POST /scratch/line/_bulk" + lines}, "POST /{index}/_doc/_bulk": {"POST /scratch/_doc/_bulk" + lines},
		"POST /v1/logs": {"POST /v1/logs" + logs}, "POST /{index}/v1/logs": {"POST /scratch-otlp/v1/logs" + logs},
		"POST /{index}/_doc": {"POST /scratch/_doc " + document}, "POST /{index}/{type}": {"POST /scratch/line " + document},
		"POST /{index}/_doc/{id}": {"PUT /scratch-ids/_doc/{n} " + document}, "POST /{index}/_create/{id}": {"PUT /scratch-ids/_create/{n} " + document},
		"PUT /{index}": {create}, "DELETE /{index}": {create, "DELETE /scratch-{n}"},
		"PUT /{index}/_mapping":         {create, `PUT /scratch-{n}/_mapping {"properties":{"a":{"type":"long"}}}`},
		"PUT /{index}/_settings":        {`PUT /scratch/_settings {"refresh_interval":"5s"}`},
		"POST /_aliases":                {`POST /_aliases {"actions":[{"add":{"index":"scratch","alias":"alias-{n}"}}]}`},
		"POST /{index}/_alias/{name}":   {"PUT /scratch/_alias/alias-{n}"},
		"POST /{index}/_aliases/{name}": {"PUT /scratch/_aliases/alias-{n}"},
		"PUT /_data_stream/{name}":      {stream, "PUT /_data_stream/scratch-stream-{n}"},
		"GET /_data_stream/{name}":      {stream, "PUT /_data_stream/scratch-stream-{n}", "GET /_data_stream/scratch-stream-{n}"},
		"DELETE /_data_stream/{index}":  {stream, "PUT /_data_stream/scratch-stream-{n}", "DELETE /_data_stream/scratch-stream-{n}"},
		"GET /_cat/templates/{name}":    {"GET /_cat/templates/scratch*"},

		"PUT /_index_template/{name}":     {`PUT /_index_template/scratch {"index_patterns":["template-{n}"]}`},
		"PUT /_component_template/{name}": {`PUT /_component_template/scratch {"template":{},"version":{n}}`},
		"PUT /_template/{name}":           {`PUT /_template/scratch {"index_patterns":["legacy-{n}"]}`},
		"PUT /_ilm/policy/{name}":         {`PUT /_ilm/policy/scratch {"policy":{"phases":{"delete":{"min_age":"{n}d","actions":{"delete":{}}}}}}`},

		"GET /registry/schemas/guids/{guid}":                                 {"GET /registry/schemas/ids/1", "GET /registry/schemas/guids/{saved}"},
		"GET /registry/schemas/guids/{guid}/ids":                             {"GET /registry/schemas/ids/1", "GET /registry/schemas/guids/{saved}/ids"},
		"GET /registry/topics/{subject}/origin":                              {"GET /registry/topics/logs/origin"},
		"POST /registry/subjects/{subject}":                                  {"POST /registry/subjects/s1-value " + schema},
		"POST /registry/subjects/{subject}/versions":                         {register},
		"DELETE /registry/subjects/{subject}":                                {register, "DELETE /registry/subjects/scratch-{n}"},
		"DELETE /registry/subjects/{subject}/versions/{version}":             {register, "DELETE /registry/subjects/scratch-{n}/versions/1"},
		"POST /registry/compatibility/subjects/{subject}/versions":           {"POST /registry/compatibility/subjects/s1-value/versions " + schema},
		"POST /registry/compatibility/subjects/{subject}/versions/{version}": {"POST /registry/compatibility/subjects/s1-value/versions/1 " + schema},

		"POST " + api + "topics/{topic}/scan":      {"POST " + api + `topics/logs/scan {"limit":100}`},
		"POST " + api + "topics/{topic}/records":   {"POST " + api + `topics/scratch/records {"records":[{"value":"bGluZQ=="}]}`},
		"GET " + api + "group":                     {"GET " + api + "group?name=readers"},
		"POST " + api + "query":                    {"POST " + api + `query {"text":"level:error timeout"}`},
		"POST " + api + "search/{topics}":          {"POST " + api + "search/logs " + search},
		"GET " + api + "topics/{topic}/record":     {"GET " + api + "topics/docs/record?key=d1"},
		"GET " + api + "fields/{topics}":           {"GET " + api + "fields/logs?fields=*"},
		"GET " + api + "subjects/{subject}/config": {"GET " + api + "subjects/s1-value/config?defaultToGlobal=true"},
		"PUT " + api + "searches/{name}":           {"PUT " + api + "searches" + saved},
		"DELETE " + api + "searches/{name}":        {"PUT " + api + "searches" + saved, "DELETE " + api + "searches/scratch"},
	}
	const alert = ` {"topics":["logs"],"query":"timeout","window":"5m","above":1000000}`
	all["POST /{topic}/_chronik/parse"] = []string{"POST /logs/_chronik/parse {}"}
	all["POST "+api+"parse/{topic}"] = []string{"POST " + api + "parse/logs {}"}
	for _, prefix := range []string{" /v1/alerts/", " " + api + "alerts/"} {
		all["POST"+prefix+"preview"] = []string{"POST" + prefix + "preview" + alert}
	}
	for setting, body := range map[string]string{"config": level, "mode": mode} {
		for pattern, path := range map[string]string{"": "", "/{subject}": "/s1-value"} {
			pattern, path = " /registry/"+setting+pattern, " /registry/"+setting+path
			all["PUT"+pattern] = []string{"PUT" + path + body}
			all["GET"+pattern] = []string{"PUT" + path + body, "GET" + path}
			all["DELETE"+pattern] = []string{"PUT" + path + body, "DELETE" + path}
		}
	}
	return all
}

// routesWithoutRows says why the routes that contain a text have no row.
var routesWithoutRows = map[string]string{
	"/backups": "they need an object store; bench-tier measures it", "/adopt-store": "it needs an object store",
	"POST /v1/mirrors": "they need another cluster; bench-mirror measures it",
	"/_security/":      "they need authentication; bench-security measures it", "/api/keys": "likewise", "/api/users": "likewise",
	"/api/why": "likewise", "POST /console/api/session": "likewise", "DELETE /console/api/session": "likewise",
	"/tenants":      "they need authentication; bench-tenants measures it",
	"/debug/bundle": "it takes a CPU profile of a fixed length", "/transactions/{transaction}": "it needs an open transaction",
	"/subjects/{subject}/metadata": "no schema has metadata",
	"/api/kafka/":                  "it passes on a request of Kafka's protocol", "/config/preview": "it plans one change of a setting",
	"/group/preview": "it plans the offsets of one group", "/targets/{name}/test": "it needs a receiver", "/alerts/silences/": "they need a receiver",
	"/api/group/reset": "it changes the offsets of one group",
}

// routeFeatures has a row for each route that the others do not cover, and that has a request.
func routeFeatures(others []feature) (all []feature) {
	examples := routeExamples()
	for _, route := range allRoutes() {
		requests := examples[route]
		if requests == nil && strings.HasPrefix(route, "GET ") {
			requests = []string{pathValues.Replace(route)}
		}
		covers := func(f feature) bool { return slices.Contains(f.covers, route) }
		if requests == nil || hasNoRow(route) || slices.ContainsFunc(others, covers) || slices.ContainsFunc(all, covers) {
			continue
		}
		last := len(requests) - 1
		f := feature{name: route, covers: []string{route}, reference: openSearch, most: otherTarget, run: sending(requests[last])}
		f.writes = last > 0 || !strings.HasPrefix(route, "GET ")
		switch {
		case strings.Contains(route, "/v1/logs"), strings.Contains(route, "/{type}/_bulk"), strings.Contains(route, "/_doc/_bulk"):
			f.reference = "POST /_bulk"
		case strings.Contains(route, " /v1/"), strings.Contains(route, " /registry"), strings.Contains(route, " /console"):
			f.reference = listing
		}
		f.prepare = func(c *featureClient) error {
			for _, request := range requests[:last] {
				text, err := c.do(request)
				if err != nil {
					return fmt.Errorf("prepare: %w", err)
				}
				c.saved = stringAfter(text, "guid")
			}
			return nil
		}
		all = append(all, f)
	}
	return all
}

func hasNoRow(route string) bool {
	for text := range routesWithoutRows {
		if strings.Contains(route, text) {
			return true
		}
	}
	return false
}
