package elastic

import (
	"mime"
	"net/http"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/internal/api/eshttp"
)

// checkContentType accepts the types that Elasticsearch's clients send. A missing type means JSON, because Grafana sends
// none. Form types, such as curl's default, are rejected so that a web page cannot make a browser send a request.
func checkContentType(header string) error {
	if header == "" {
		return nil
	}
	media, parameters, err := mime.ParseMediaType(header)
	ok := err == nil
	switch media {
	case "application/json", "application/x-ndjson":
	case "application/vnd.elasticsearch+json", "application/vnd.elasticsearch+x-ndjson":
		version, given := parameters["compatible-with"]
		ok = ok && (!given || compatible(version))
	default:
		ok = false
	}
	if !ok {
		return eshttp.Errorf(http.StatusNotAcceptable, "media_type_header_exception",
			"Content-Type header [%s] is not supported: use application/json", header)
	}
	return nil
}

// compatible reports whether Chronik supports an Elasticsearch major version. 7, 8 and 9 are identical in the features
// that Chronik has.
func compatible(version string) bool { return slices.Contains([]string{"7", "8", "9"}, version) }

// answerType returns the first supported type in an Accept header, or JSON by default. text reports that it is plain
// text, which only _cat supports. named reports that the header had a supported type.
func answerType(accept string) (media string, text, named bool) {
	for part := range strings.SplitSeq(accept, ",") {
		media, parameters, err := mime.ParseMediaType(part)
		switch {
		case err != nil:
		case media == "text/plain":
			return "application/json", true, true
		case media == "application/json":
			return media, false, true
		case media == "application/vnd.elasticsearch+json" && compatible(parameters["compatible-with"]):
			return media + ";compatible-with=" + parameters["compatible-with"], false, true
		}
	}
	return "application/json", false, false
}
