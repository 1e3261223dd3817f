package console

import (
	"net/http"
	"net/url"
	"strings"
)

// forward passes an admitted request, which it modifies, to a route of the HTTP port. The session cookie works only
// under /console, so the other routes never act on credentials that a browser sends automatically.
func (c *Console) forward(w http.ResponseWriter, r *http.Request, path string) {
	segments, escaped := strings.Split(path, "/"), strings.Split(path, "/")
	for i, segment := range segments {
		if name, ok := strings.CutPrefix(segment, "{"); ok {
			segments[i] = r.PathValue(strings.TrimSuffix(name, "}"))
			escaped[i] = url.PathEscape(segments[i])
		}
	}
	r.URL.Path, r.URL.RawPath = strings.Join(segments, "/"), strings.Join(escaped, "/")
	// The origin and the host have been checked here, with names that those routes do not know.
	r.Host = "localhost"
	r.Header.Del("Origin")
	r.Header.Del("Sec-Fetch-Site")
	c.o.Port.ServeHTTP(withoutChallenge{w}, r)
}

// withoutChallenge keeps a browser from opening its own password dialog.
type withoutChallenge struct{ http.ResponseWriter }

// WriteHeader implements http.ResponseWriter.
func (w withoutChallenge) WriteHeader(status int) {
	w.Header().Del("Www-Authenticate")
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (w withoutChallenge) Unwrap() http.ResponseWriter { return w.ResponseWriter }
