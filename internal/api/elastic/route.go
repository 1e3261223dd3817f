package elastic

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/api/eshttp"
)

// endpoint is one route of the API.
type endpoint struct {
	name    string // label of the metrics
	path    string // {topics}, {topic} and {id} are one segment each
	methods string
	serve   func(*handler, context.Context, *request) (reply, error)
	cost    func(*request) int64 // memory to reserve before serve, which reserves the rest itself
}

const (
	reads    = "GET HEAD"
	searches = "GET HEAD POST" // a search has a body, and not every client can send one with GET
)

// endpoints is the whole API. The first matching path wins, so Elasticsearch's names come before topics. A topic may
// still be called _cat, and is then searched at /_cat/_search.
var endpoints = []endpoint{
	{"info", "/", reads, (*handler).info, parsedHere},
	{"search", "/_search", searches, (*handler).search, parsedLater},
	{"count", "/_count", searches, (*handler).count, parsedLater},
	{"msearch", "/_msearch", searches, (*handler).multiSearch, parsedHere},
	{"mapping", "/_mapping", reads, (*handler).mapping, parsedHere},
	{"field_caps", "/_field_caps", searches, (*handler).fieldCaps, parsedHere},
	{"cat", "/_cat/indices", reads, (*handler).catIndices, parsedHere},
	{"cat", "/_cat/health", reads, (*handler).catHealth, parsedHere},
	{"cat", "/_cat/nodes", reads, (*handler).catNodes, parsedHere},
	{"cat", "/_cat/count", searches, (*handler).catCount, parsedHere},
	{"cat", "/_cat/aliases", reads, (*handler).catAliases, parsedHere},
	{"cat", "/_cat/aliases/{id}", reads, (*handler).catAliases, parsedHere},
	{"alias", "/_resolve/index/{topics}", reads, (*handler).resolveIndex, parsedHere},
	{"cat", "/_cat/shards", reads, (*handler).catShards, parsedHere},
	{"health", "/_cluster/health", reads, (*handler).health, parsedHere},
	{"authenticate", "/_security/_authenticate", reads, (*handler).authenticate, parsedHere},
	{"api_key", "/_security/api_key", "GET HEAD POST PUT DELETE", (*handler).apiKey, parsedHere},
	{"scroll", "/_search/scroll", searches + " DELETE", (*handler).scroll, parsedHere},
	{"scroll", "/_search/scroll/{id}", searches + " DELETE", (*handler).scroll, parsedHere},
	{"pit", "/_pit", "DELETE", (*handler).closeCursor, parsedHere},
	{"pit", "/_search/point_in_time", "DELETE", (*handler).closePointInTime, parsedHere},
	{"mget", "/_mget", searches, (*handler).multiGet, parsedHere},
	{"refresh", "/_refresh", searches, (*handler).refresh, parsedHere},
	{"validate", "/_validate/query", searches, (*handler).validate, parsedHere},
	{"validate", "/_chronik/query", searches, (*handler).readQuery, parsedHere},
	{"settings", "/_settings", reads, (*handler).indexSettings, parsedHere},
	{"alias", "/_alias", reads, (*handler).aliases, parsedHere},
	{"alias", "/_aliases", reads, (*handler).aliases, parsedHere},
	{"nodes", "/_nodes", reads, (*handler).nodes, parsedHere},
	{"nodes", "/_nodes/http", reads, (*handler).sniff, parsedHere},
	{"nodes", "/_nodes/_all/http", reads, (*handler).sniff, parsedHere},
	{"record", "/v1/topics/{topic}/record", reads, (*handler).latestRecord, parsedHere},
	{"saved", "/v1/searches", reads, (*handler).listSaved, parsedHere},
	{"saved", "/v1/searches/{id}", reads + " PUT DELETE", (*handler).saved, parsedHere},
	{"search", "/{topics}/_search", searches, (*handler).search, parsedLater},
	{"count", "/{topics}/_count", searches, (*handler).count, parsedLater},
	{"msearch", "/{topics}/_msearch", searches, (*handler).multiSearch, parsedHere},
	{"mapping", "/{topics}/_mapping", reads, (*handler).mapping, parsedHere},
	{"field_caps", "/{topics}/_field_caps", searches, (*handler).fieldCaps, parsedHere},
	{"pit", "/{topics}/_pit", "POST", (*handler).openPIT, parsedHere},
	{"pit", "/{topics}/_search/point_in_time", "POST", (*handler).openPointInTime, parsedHere},
	{"mget", "/{topic}/_mget", searches, (*handler).multiGet, parsedHere},
	{"refresh", "/{topics}/_refresh", searches, (*handler).refresh, parsedHere},
	{"validate", "/{topics}/_validate/query", searches, (*handler).validate, parsedHere},
	{"settings", "/{topics}/_settings", reads, (*handler).indexSettings, parsedHere},
	{"alias", "/{topics}/_alias", reads, (*handler).aliases, parsedHere},
	{"alias", "/{topics}/_alias/{id}", reads, (*handler).aliases, parsedHere},
	{"alias", "/_alias/{id}", reads, (*handler).aliases, parsedHere},
	{"cat", "/_cat/indices/{topics}", reads, (*handler).catIndices, parsedHere},
	{"cat", "/_cat/count/{topics}", searches, (*handler).catCount, parsedHere},
	{"cat", "/_cat/shards/{topics}", reads, (*handler).catShards, parsedHere},
	{"health", "/_cluster/health/{topics}", reads, (*handler).health, parsedHere},
	{"doc", "/{topic}/_doc/{id}", reads, (*handler).document, parsedHere},
	{"doc", "/{topic}/_source/{id}", reads, (*handler).source, parsedHere},
	{"status", "/{topic}/_chronik/status", reads, (*handler).status, parsedHere},
	{"parse", "/{topic}/_chronik/parse", "POST", (*handler).previewParse, parsedHere},
	{"rebuild", "/{topic}/_chronik/rebuild", "POST", (*handler).rebuild, parsedHere},
	{"exists", "/{topics}", "HEAD", (*handler).exists, parsedHere},
	{"index", "/{topics}", "GET", (*handler).describe, parsedHere},
}

// target is what a URL names.
type target struct {
	topics []string // as index.Request has them
	id     string
	values url.Values
}

// find returns the endpoint for a request. The endpoint has a name even if there is an error.
func find(r *http.Request) (endpoint, target, error) {
	unknown := endpoint{name: "unknown"}
	segments, err := segmentsOf(r.URL)
	if err != nil {
		return unknown, target{}, err
	}
	to := target{}
	to.values, err = url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return unknown, target{}, dsl.Errorf(dsl.IllegalArgument, "malformed parameters: %s", err)
	}
	allowed, matched := "", ""
	for _, e := range endpoints {
		if matched != "" && e.path != matched || !e.matches(segments, &to) {
			continue
		}
		if slices.Contains(strings.Fields(e.methods), r.Method) {
			if slices.Contains([]string{"search", "count", "msearch"}, e.name) {
				to.takeMinOffset(r.Header)
			}
			return e, to, to.takeIndex()
		}
		allowed, matched = strings.TrimSpace(allowed+" "+e.methods), e.path
	}
	if advice := adviceFor(r.Method, segments); advice != "" {
		return unknown, to, notAllowed(reads, "uri [%s] with method [%s] is not supported: %s", r.URL.Path, r.Method, advice)
	}
	if allowed != "" && (matched != "/{topics}" || !strings.HasPrefix(segments[0], "_")) { // such as _sql
		return unknown, to, notAllowed(allowed, "Incorrect HTTP method for uri [%s] and method [%s]", r.URL.Path, r.Method)
	}
	return unknown, to, noEndpoint(r.Method, r.URL.Path)
}

// noEndpoint has status 400: a client would take 404 to mean that the object it asks for does not exist.
func noEndpoint(method, path string) error {
	return dsl.Errorf(dsl.IllegalArgument, "uri [%s] with method [%s] is not supported: Chronik has no endpoint for it", path, method)
}

// segmentsOf splits a path before decoding it, because clients encode commas and could encode slashes. It ignores empty
// segments, because server addresses are often configured with a trailing slash.
func segmentsOf(u *url.URL) ([]string, error) {
	var segments []string
	for part := range strings.SplitSeq(u.EscapedPath(), "/") {
		segment, err := url.PathUnescape(part)
		if err != nil {
			return nil, dsl.Errorf(dsl.IllegalArgument, "malformed path [%s]", u.EscapedPath())
		}
		if segment != "" {
			segments = append(segments, segment)
		}
	}
	return segments, nil
}

// takeMinOffset treats the header X-Chronik-Min-Offset as the parameter min_offset. A client's transport can set a
// header even if its library builds the URLs.
func (to *target) takeMinOffset(header http.Header) {
	if given := header.Values("X-Chronik-Min-Offset"); len(given) > 0 {
		to.values["min_offset"] = append(to.values["min_offset"], given...)
	}
}

// takeIndex treats the parameter index as another way to name topics, as Elasticsearch does. go-elasticsearch sends it
// in addition to the path.
func (to *target) takeIndex() error {
	if !to.values.Has("index") {
		return nil
	}
	topics := strings.Split(to.values.Get("index"), ",")
	if to.topics != nil && !slices.Equal(to.topics, topics) {
		return dsl.Errorf(dsl.IllegalArgument, "the path names %v, and parameter [index] %v", to.topics, topics)
	}
	to.topics = topics
	to.values.Del("index")
	return nil
}

// matches reports whether the path belongs to e, and if so stores its variables in to.
func (e endpoint) matches(segments []string, to *target) bool {
	parts := strings.FieldsFunc(e.path, func(c rune) bool { return c == '/' })
	if len(parts) != len(segments) {
		return false
	}
	var topics []string
	id := ""
	for i, part := range parts {
		switch {
		case part == "{topics}":
			topics = strings.Split(segments[i], ",")
		case part == "{topic}":
			topics = segments[i : i+1]
		case part == "{id}":
			id = segments[i]
		case part != segments[i]:
			return false
		}
	}
	to.topics, to.id = topics, id
	return true
}

const (
	noUpdates = "Chronik does not change records. Write the whole document again"
	noDeletes = "delete each document by its _id. To remove records from the disks, use `chronik topic erase` or the topic's retention"
)

// unsupportedWrites says for each of Elasticsearch's APIs that changes something what to do instead.
var unsupportedWrites = map[string]string{
	"_update": noUpdates, "_update_by_query": noUpdates, "_doc": noDeletes, "_delete_by_query": noDeletes,
	"_ingest":   "Chronik has no ingest pipelines. To read fields out of text, set the topic config search.parse",
	"_settings": "name one index in PUT /{index}/_settings, or change a topic's configs with `chronik topic alter`",
	"_reindex":  "a new mapping applies to all records of a topic by itself. To copy documents, use a client's helper such as helpers.reindex, or elasticdump",
}

// adviceFor returns why a request that would change something in Elasticsearch is not supported, or "".
func adviceFor(method string, segments []string) string {
	for _, segment := range segments {
		writes := method == http.MethodDelete || segment != "_doc" && (method == http.MethodPut || method == http.MethodPost)
		if advice := unsupportedWrites[segment]; advice != "" && writes {
			return advice
		}
	}
	if method == http.MethodPut || method == http.MethodDelete {
		return "Chronik has no endpoint for it, and has changed nothing"
	}
	return ""
}

func notAllowed(methods, format string, args ...any) error {
	return &eshttp.Error{
		Status: http.StatusMethodNotAllowed, Type: dsl.IllegalArgument, Reason: fmt.Sprintf(format, args...),
		Allow: strings.ReplaceAll(methods, " ", ", "),
	}
}
