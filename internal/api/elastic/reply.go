package elastic

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/api/eshttp"
)

// reply is a response, in JSON or, if requested, in text.
type reply struct {
	status int
	body   []byte
	text   bool
	allow  string        // the header, if any
	wait   time.Duration // the header Retry-After, if any
}

// form holds the response format that the client requested. Package dsl validates the parameter pretty.
type form struct {
	pretty             bool
	includes, excludes []string // filter_path
}

// formOf removes the format parameters from values. Even with an error, the returned form is usable for the error
// response.
func formOf(values url.Values) (form, error) {
	f := form{pretty: values.Has("pretty") && values.Get("pretty") != "false"}
	paths := values["filter_path"]
	delete(values, "filter_path")
	for path := range strings.SplitSeq(strings.Join(paths, ","), ",") {
		path, excluded := strings.CutPrefix(path, "-")
		star := strings.IndexByte(path, '*')
		switch {
		case path == "" && len(paths) == 0:
		case path == "" || star >= 0 && star < len(path)-1:
			return f, dsl.Errorf(dsl.IllegalArgument, "[filter_path] [%s] is not supported: a path may have a [*] at its end only", path)
		case excluded:
			f.excludes = append(f.excludes, path)
		default:
			f.includes = append(f.includes, path)
		}
	}
	return f, nil
}

// filter keeps only the parts of a response that filter_path names. An error response is never filtered, because the
// client could no longer recognize it.
func (f form) filter(r reply) (reply, error) {
	if r.text || len(f.includes)+len(f.excludes) == 0 {
		return r, nil
	}
	filtered := mapping.FilterSource(r.body, f.includes, f.excludes)
	if &filtered[0] == &r.body[0] { // it was too deep to filter
		return reply{}, dsl.Errorf(dsl.IllegalArgument, "[filter_path] cannot be applied: records are too deeply nested")
	}
	r.body = filtered
	return r, nil
}

func (f form) indent(r reply) []byte {
	var out bytes.Buffer
	if !f.pretty || r.text || json.Indent(&out, r.body, "", "  ") != nil {
		return r.body
	}
	out.WriteByte('\n')
	return out.Bytes()
}

// worthCompressing is the size above which a response does not fit into one packet.
const worthCompressing = 1400

func (f form) send(w http.ResponseWriter, r *http.Request, answer reply) {
	body := f.indent(answer)
	media, _, _ := answerType(r.Header.Get("Accept"))
	if answer.text {
		media = "text/plain; charset=UTF-8"
	}
	header := w.Header()
	header.Set("Vary", "Accept, Accept-Encoding")
	if answer.allow != "" {
		header.Set("Allow", answer.allow)
	}
	if len(body) >= worthCompressing && acceptsGzip(r.Header.Get("Accept-Encoding")) {
		header.Set("Content-Encoding", "gzip")
		body = compress(body)
	}
	eshttp.Send(w, r, answer.status, media, body, answer.wait)
}

func acceptsGzip(header string) bool {
	for coding := range strings.SplitSeq(strings.ReplaceAll(header, " ", ""), ",") {
		coding, weight, weighted := strings.Cut(coding, ";q=")
		if coding == "gzip" {
			q, err := strconv.ParseFloat(weight, 64)
			return !weighted || err == nil && q > 0
		}
	}
	return false
}

func compress(body []byte) []byte {
	var out bytes.Buffer
	z, err := gzip.NewWriterLevel(&out, gzip.BestSpeed)
	if err != nil {
		panic(err) // the level is a constant
	}
	_, _ = z.Write(body) // into memory
	_ = z.Close()
	return out.Bytes()
}
