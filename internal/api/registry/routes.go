package registry

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/chronik-stream/chronik/internal/service/schemaregistry"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/wire/serde"
)

type route struct {
	pattern string
	act     string // names a change in the audit log; empty for a route that changes nothing
	serve   func(*request) (any, error)
}

var routes = []route{
	{"GET /schemas/ids/{id}", "", (*request).getSchema},
	{"GET /schemas/ids/{id}/schema", "", (*request).getSchemaText},
	{"GET /schemas/ids/{id}/subjects", "", (*request).getSchemaSubjects},
	{"GET /schemas/ids/{id}/versions", "", (*request).getSchemaVersions},
	{"GET /schemas/guids/{guid}", "", (*request).getSchemaByGUID},
	{"GET /schemas/guids/{guid}/ids", "", (*request).getIDsByGUID},
	{"GET /schemas/types", "", always([]string{serde.JSON, serde.Protobuf, serde.Avro})},
	{"GET /schemas", "", (*request).listSchemas},

	{"GET /subjects", "", (*request).listSubjects},
	{"POST /subjects/{subject}", "", (*request).lookUp},
	{"DELETE /subjects/{subject}", "DeleteSubject", (*request).deleteSubject},
	{"GET /subjects/{subject}/metadata", "", (*request).getByMetadata},
	{"GET /subjects/{subject}/versions", "", (*request).listVersions},
	{"POST /subjects/{subject}/versions", "RegisterSchema", (*request).register},
	{"GET /subjects/{subject}/versions/{version}", "", (*request).getVersion},
	{"DELETE /subjects/{subject}/versions/{version}", "DeleteSchemaVersion", (*request).deleteVersion},
	{"GET /subjects/{subject}/versions/{version}/schema", "", (*request).getVersionText},
	{"GET /subjects/{subject}/versions/{version}/referencedby", "", (*request).getReferrers},
	{"POST /compatibility/subjects/{subject}/versions", "", (*request).test},
	{"POST /compatibility/subjects/{subject}/versions/{version}", "", (*request).test},

	{"GET /config", "", (*request).getConfig},
	{"PUT /config", "AlterSchemaConfig", (*request).putConfig},
	{"DELETE /config", "AlterSchemaConfig", (*request).deleteConfig},
	{"GET /config/{subject}", "", (*request).getConfig},
	{"PUT /config/{subject}", "AlterSchemaConfig", (*request).putConfig},
	{"DELETE /config/{subject}", "AlterSchemaConfig", (*request).deleteConfig},
	{"GET /mode", "", (*request).getMode},
	{"PUT /mode", "AlterSchemaMode", (*request).putMode},
	{"DELETE /mode", "AlterSchemaMode", (*request).deleteMode},
	{"GET /mode/{subject}", "", (*request).getMode},
	{"PUT /mode/{subject}", "AlterSchemaMode", (*request).putMode},
	{"DELETE /mode/{subject}", "AlterSchemaMode", (*request).deleteMode},

	{"GET /contexts", "", always([]string{"."})},
	{"GET /topics/{subject}/origin", "", (*request).getOrigin},
	{"GET /v1/metadata/id", "", (*request).getClusterID},
	{"GET /", "", always(struct{}{})},
}

func always(result any) func(*request) (any, error) {
	return func(*request) (any, error) { return result, nil }
}

func (q *request) getClusterID() (any, error) {
	return q.read(func(v schemaregistry.View) (any, error) {
		clusters := map[string]string{
			"kafka-cluster": v.ClusterID().String(), "schema-registry-cluster": "schema-registry",
		}
		return map[string]any{"id": "", "scope": map[string]any{"path": []string{}, "clusters": clusters}}, nil
	})
}

// Routes returns the patterns of all routes on the HTTP port, for the tests that walk them. No product code calls it.
func Routes() (patterns []string) {
	for _, rt := range routes {
		patterns = append(patterns, strings.Replace(rt.pattern, " ", " "+Prefix, 1))
	}
	return patterns
}

// match finds the route. It splits the path before unescaping it, because subjects contain slashes. Serializers first
// ask for /associations, and fall back to the topic's name only after a 404.
func (q *request) match() (*route, error) {
	path, method, known := strings.Trim(strings.TrimPrefix(q.URL.EscapedPath(), Prefix), "/"), q.Method, false
	if method == http.MethodHead {
		method = http.MethodGet
	}
	for i := range routes {
		wanted, pattern, _ := strings.Cut(routes[i].pattern, " /")
		if fits := q.fits(pattern, path); fits && wanted == method {
			return &routes[i], nil
		} else if fits {
			known = true
		}
	}
	if known {
		return nil, confluent.Errorf(confluent.WrongMethod, "HTTP 405 Method Not Allowed")
	}
	return nil, confluent.Errorf(confluent.NoRoute, "HTTP 404 Not Found: this registry does not serve /%.200s", path)
}

// fits reports whether a path has a pattern, and sets the variables.
func (q *request) fits(pattern, path string) bool {
	q.subject, q.version, q.id = "", "", ""
	settings := pattern == "config/{subject}" || pattern == "mode/{subject}" // the default context has the global ones
	for pattern != "" || path != "" {
		var want, segment string
		want, pattern, _ = strings.Cut(pattern, "/")
		segment, path, _ = strings.Cut(path, "/")
		text, err := url.PathUnescape(segment)
		switch {
		case err != nil || text == "":
			return false
		case want == "{subject}":
			q.subject = withoutContext(text)
			if q.subject == "" && (!settings || text != ":.:") {
				return false
			}
		case want == "{version}":
			q.version = text
		case want == "{id}" || want == "{guid}":
			q.id = text
		case want != text:
			return false
		}
	}
	return true
}

// withoutContext removes the name of the default context, or the wildcard for all, from a subject or a prefix.
func withoutContext(subject string) string {
	return strings.TrimPrefix(strings.TrimPrefix(subject, ":.:"), ":*:")
}
