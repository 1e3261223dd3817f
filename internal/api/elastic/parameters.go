package elastic

import (
	"net/url"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index/dsl"
)

// shared are the parameters that any endpoint may have. Package dsl reads them.
var shared = []string{"ignore_unavailable", "allow_no_indices", "expand_wildcards", "pretty", "human", "error_trace"}

// noMatter lists parameters that are accepted and ignored, because they cannot change the response.
var noMatter = []string{
	"local", "master_timeout", // every node has the metadata; there is no master to wait for
	"realtime", "preference", "routing", // a document is read from its partition's log, which its id names
}

// options parses the parameters of a request that is not a search. own lists the endpoint's parameters. Those that
// package dsl knows are in the returned Search, and the caller reads the others.
func (q *request) options(own ...string) (*dsl.Search, error) {
	known := url.Values{}
	for name, values := range q.values {
		switch {
		case len(values) != 1:
			return nil, dsl.Errorf(dsl.IllegalArgument, "parameter [%s] is given %d times", name, len(values))
		case slices.Contains(shared, name), strings.HasPrefix(name, "_source") && slices.Contains(own, name):
			known[name] = values
		case !slices.Contains(own, name) && !slices.Contains(noMatter, name):
			return nil, dsl.Errorf(dsl.IllegalArgument, "request contains unrecognized parameter: [%s]", name)
		}
	}
	return dsl.ParseRequest(known, nil, q.settings.Request, q.now)
}

// flag reads a boolean parameter, for which no value means true.
func (q *request) flag(name string) bool { return q.values.Has(name) && q.values.Get(name) != "false" }

// only rejects a parameter unless its value matches Chronik's fixed behavior.
func (q *request) only(name string, values ...string) error {
	if q.values.Has(name) && !slices.Contains(values, q.values.Get(name)) {
		return dsl.Errorf(dsl.IllegalArgument, "[%s] may only be [%s], found [%s]", name, strings.Join(values, "|"), q.values.Get(name))
	}
	return nil
}
