package ingest

import (
	"context"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

type endpoint struct {
	name    string // label of the metrics
	path    string // each {word} is one segment; {index} and {type} do not begin with an underscore, as APIs do
	methods string
	appends bool // it writes records
	serve   func(*handler, context.Context, *request) (reply, error)
}

const (
	handshake = "handshake" // constant responses, for any caller
	otlp      = "otlp"

	reads   = "GET HEAD"
	puts    = "POST PUT"
	manages = "PUT POST GET HEAD DELETE"
)

// endpoints is the whole API. The first that fits path and method wins.
var endpoints = []endpoint{
	{"bulk", "/_bulk", puts, true, (*handler).bulk},
	{"bulk", "/{index}/_bulk", puts, true, (*handler).bulk},
	{"bulk", "/{index}/{type}/_bulk", puts, true, (*handler).bulk},
	{"bulk", "/{index}/_doc/_bulk", puts, true, (*handler).bulk},
	{otlp, "/v1/logs", "POST", true, (*handler).logs},
	{otlp, "/{index}/v1/logs", "POST", true, (*handler).logs},
	{"doc", "/{index}/_doc", "POST", true, (*handler).document},
	{"doc", "/{index}/_doc/{id}", puts + " DELETE", true, (*handler).document},
	{"doc", "/{index}/_create/{id}", puts, true, (*handler).createDocument},
	{"doc", "/{index}/{type}", "POST", true, (*handler).document},
	{"index", "/{index}", "PUT", false, (*handler).createIndex},
	{"index", "/{index}", "DELETE", false, (*handler).deleteIndex},
	{"mapping", "/{index}/_mapping", "PUT POST", false, (*handler).putMapping},
	{"settings", "/{index}/_settings", "PUT", false, (*handler).putSettings},
	{"alias", "/_aliases", "POST", false, (*handler).updateAliases},
	{"alias", "/{index}/_alias/{name}", puts + " DELETE", false, (*handler).indexAlias},
	{"alias", "/{index}/_aliases/{name}", puts + " DELETE", false, (*handler).indexAlias},
	{"data_stream", "/_data_stream/{index}", "DELETE", false, (*handler).deleteIndex},
	{"data_stream", "/_data_stream", reads, false, (*handler).dataStreams},
	{"data_stream", "/_data_stream/{name}", reads, false, (*handler).dataStreams},
	{"data_stream", "/_data_stream/{name}", "PUT", false, (*handler).createDataStream},
	{"template", "/_index_template", reads, false, indexTemplates.serve},
	{"template", "/_index_template/{name}", manages, false, indexTemplates.serve},
	{"template", "/_component_template", reads, false, components.serve},
	{"template", "/_component_template/{name}", manages, false, components.serve},
	{"template", "/_template", reads, false, legacyTemplates.serve},
	{"template", "/_template/{name}", manages, false, legacyTemplates.serve},
	{"template", "/_cat/templates/{name}", reads, false, (*handler).catTemplates},
	{"policy", "/_ilm/policy", reads, false, policies.serve},
	{"policy", "/_ilm/policy/{name}", manages, false, policies.serve},
	{handshake, "/_license", reads, false, (*handler).license},
	{handshake, "/_xpack", reads, false, (*handler).features},
}

// apiWords are not accepted as document types, so that POST /logs/search, with the underscore forgotten, does not store
// the query.
var apiWords = strings.Fields(`search msearch async_search count mget mapping mappings settings refresh flush bulk pit
	scroll field_caps query delete_by_query update_by_query alias aliases`)

// apiVersion is not accepted as the index before a document type, because such a path belongs to another API, such as
// OTLP's /v1development/profiles.
var apiVersion = regexp.MustCompile(`^v[0-9][0-9a-z.]*$`)

// target is what a path names.
type target struct{ index, id, name string }

// Serves reports whether a request is for this package.
func Serves(r *http.Request) bool {
	e, _ := find(r)
	return e != nil
}

// Endpoints returns a method and the path of each endpoint, for the tests that cover all routes.
func Endpoints() []string {
	var patterns []string
	for _, e := range endpoints {
		patterns = append(patterns, strings.Fields(e.methods)[0]+" "+e.path)
	}
	return patterns
}

// maxSegments is the length of the longest path.
const maxSegments = 3

func find(r *http.Request) (*endpoint, target) {
	segments := make([]string, 0, maxSegments)
	for part := range strings.FieldsFuncSeq(r.URL.EscapedPath(), isSlash) {
		segment, err := url.PathUnescape(part)
		if err != nil || len(segments) == maxSegments {
			return nil, target{}
		}
		segments = append(segments, segment)
	}
	for i := range endpoints {
		e := &endpoints[i]
		if to, ok := e.match(segments); ok && slices.Contains(strings.Fields(e.methods), r.Method) {
			return e, to
		}
	}
	return nil, target{}
}

func isSlash(c rune) bool { return c == '/' }

func (e *endpoint) match(segments []string) (to target, ok bool) {
	if strings.Count(e.path, "/") != len(segments) {
		return to, false
	}
	i := 0
	for part := range strings.FieldsFuncSeq(e.path, isSlash) {
		segment := segments[i]
		i++
		switch {
		case part == "{index}" && (segment[0] != '_' || segment == "_all" && e.name == "alias"):
			to.index = segment
		case part == "{type}" && segment[0] != '_' && !slices.Contains(apiWords, segment) && !apiVersion.MatchString(to.index):
		case part == "{id}":
			to.id = segment
		case part == "{name}":
			to.name = segment
		case part != segment:
			return to, false
		}
	}
	return to, true
}

// accept rejects parameters other than own and those that every endpoint ignores.
func (q *request) accept(own ...string) error {
	common := []string{"filter_path", "pretty", "human", "error_trace", "timeout", "master_timeout"}
	for name := range q.values {
		if !slices.Contains(own, name) && !slices.Contains(common, name) {
			return invalid("request contains unrecognized parameter: [%s]", name)
		}
	}
	return nil
}

// flag reads a boolean parameter, for which no value means true.
func (q *request) flag(name string) bool { return q.values.Has(name) && q.values.Get(name) != "false" }
