package elastic

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/internal/api/eshttp"
)

// isGrafana recognizes Grafana's data source. Some of its versions have only the User-Agent of Go's HTTP client, but all send
// the same options.
func isGrafana(agent string, form dsl.Form, o dsl.Options) bool {
	return strings.HasPrefix(agent, "Grafana") ||
		strings.HasPrefix(agent, "Go-http-client") && form == dsl.MultiForm && o.LocalStatistics && o.IgnoreUnavailable
}

// checkForGrafana turns into an error what other clients read in _shards and _chronik. Grafana shows only errors, and cannot
// send allow_partial_search_results. A warning can last for days, so it spares a search that shows lines. Any count
// in another one could be a false zero.
func checkForGrafana(found *index.Answer) error {
	switch {
	case found.Partial():
		return &index.PartialError{Answer: found}
	case len(found.Warnings) > 0 && len(found.Hits) == 0:
		return &eshttp.Error{Status: http.StatusServiceUnavailable, Type: searchPhaseExecution, Reason: "the counts may be too small: " + found.Warnings[0]}
	}
	return nil
}

// keysAsText turns all keys of a terms aggregation into strings if one of them is a string, also in another bucket of its
// parent. A column of Grafana has one type, and its data source panics at a value of another.
func keysAsText(results []exec.AggResult) {
	byPath := map[string][]*exec.Bucket{}
	collectTerms(results, "", byPath)
	for _, buckets := range byPath {
		if !slices.ContainsFunc(buckets, func(b *exec.Bucket) bool { _, is := b.Key.(string); return is }) {
			continue
		}
		for _, b := range buckets {
			if b.KeyText == "" {
				b.KeyText = fmt.Sprint(b.Key)
			}
			b.Key, b.KeyText = b.KeyText, ""
		}
	}
}

func collectTerms(results []exec.AggResult, parent string, byPath map[string][]*exec.Bucket) {
	for _, r := range results {
		path := parent + ">" + r.Name
		collectTerms(r.Aggs, path, byPath)
		for i := range r.Buckets {
			if r.Type == "sterms" || r.Type == "lterms" || r.Type == "dterms" {
				byPath[path] = append(byPath[path], &r.Buckets[i])
			}
			collectTerms(r.Buckets[i].Aggs, path, byPath)
		}
	}
}
