package ingest

import (
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Elasticsearch has a built-in index template for the data streams TYPE-*-*. Users limit these by storing a component or a
// policy that it names. Chronik has only those names, and nothing applies until one of them is stored.

var streamTypes = []string{"logs", "metrics", "synthetics", "traces"}

// builtInPriority is that of the built-in templates.
const builtInPriority = 100

// withBuiltIn puts what the built-in template for an index names before a list of templates, whose settings replace it.
func withBuiltIn(img *raftmeta.Image, tenant, indexName string, list []*template) []*template {
	stream, rest, _ := strings.Cut(indexName, "-")
	if !slices.Contains(streamTypes, stream) || !strings.Contains(rest, "-") {
		return list
	}
	builtIn := &template{dataStream: "true", components: []string{stream + "@mappings", stream + "@settings", stream + "@custom"}}
	if glob("*.otel-*", rest) {
		builtIn.components = append(builtIn.components, stream+"-otel@custom")
	}
	list = append(builtIn.withComponents(img, tenant), list...)
	if slices.ContainsFunc(list, func(t *template) bool { return t.policy != "" || t.retention > 0 }) {
		return list
	}
	for _, name := range []string{stream, stream + "@lifecycle"} {
		if admin.PolicyOf(img, tenant, name) != nil {
			builtIn.policy = name
		}
	}
	return list
}

// isStreamPolicy reports whether Elasticsearch has a built-in policy with this name that never deletes.
func isStreamPolicy(name string) bool {
	return slices.Contains(streamTypes, strings.TrimSuffix(name, "@lifecycle"))
}
