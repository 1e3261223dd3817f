package console

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/docs"
)

// dist is what `make console` builds from web. It is committed, so that building Chronik needs only Go.
//
//go:embed dist
var dist embed.FS

var mediaTypes = map[string]string{
	".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8",
	".svg": "image/svg+xml", ".md": "text/plain; charset=utf-8",
}

type file struct {
	media, etag    string
	plain, gzipped []byte
}

// files are prepared on first use, by their path below root.
var files = sync.OnceValue(func() map[string]file {
	all := map[string]file{}
	add := func(from fs.FS, pattern, under string) {
		names, _ := fs.Glob(from, pattern) // embedded files cannot fail
		for _, name := range names {
			plain, _ := fs.ReadFile(from, name)
			all[under+path.Base(name)] = newFile(mediaTypes[path.Ext(name)], plain)
		}
	}
	add(dist, "dist/*", "assets/")
	add(docs.Runbooks, "runbooks/*", "assets/runbooks/")
	return all
})

func newFile(media string, plain []byte) file {
	var packed bytes.Buffer
	zip, _ := gzip.NewWriterLevel(&packed, gzip.BestCompression) // the level is valid, and a buffer cannot fail
	_, _ = zip.Write(plain)
	_ = zip.Close()
	sum := sha256.Sum256(plain)
	return file{media, fmt.Sprintf(`W/"%x"`, sum[:12]), plain, packed.Bytes()}
}

// serveFile serves an asset, or the page for any other path: the app reads its state from the URL.
func serveFile(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, root)
	if !strings.HasPrefix(name, "assets/") {
		name = "assets/index.html"
	}
	f, ok := files()[name]
	if !ok {
		sendError(w, refuse(http.StatusNotFound, "no such file"))
		return
	}
	h, content := w.Header(), f.plain
	h.Set("Content-Type", f.media)
	h.Set("Cache-Control", "no-cache") // revalidated on each use, so an upgrade takes effect at once
	h.Set("ETag", f.etag)
	h.Set("Vary", "Accept, Accept-Encoding")
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		h.Set("Content-Encoding", "gzip")
		content = f.gzipped
	}
	r.Header.Del("Range") // the files are small, and many ranges would multiply them
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
}
