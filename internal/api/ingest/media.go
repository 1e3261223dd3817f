package ingest

import (
	"mime"
	"net/http"

	"github.com/chronik-stream/chronik/index/dsl"
)

const (
	jsonMedia     = "application/json"
	protobufMedia = "application/x-protobuf"
)

func mediaOf(contentType string) string {
	media, _, _ := mime.ParseMediaType(contentType)
	return media
}

func (e *endpoint) checkMedia(contentType string) error {
	switch media := mediaOf(contentType); {
	case media == jsonMedia:
		return nil
	case e.name == otlp && media == protobufMedia:
		return nil
	case e.name == otlp:
		return fail(http.StatusUnsupportedMediaType, dsl.IllegalArgument,
			"Content-Type [%s] is not supported: use %s or %s", contentType, protobufMedia, jsonMedia)
	case contentType == "", media == "application/x-ndjson",
		media == "application/vnd.elasticsearch+json", media == "application/vnd.elasticsearch+x-ndjson":
		return nil
	}
	return fail(http.StatusNotAcceptable, "media_type_header_exception",
		"Content-Type header [%s] is not supported: use application/x-ndjson or application/json", contentType)
}
