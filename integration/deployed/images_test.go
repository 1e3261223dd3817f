//go:build deployed

package deployed

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

// released holds what `make dist` writes for this checkout. The first test that needs it builds it.
var released string

func TestMain(m *testing.M) {
	m.Run()
	if released != "" {
		os.RemoveAll(released)
	}
}

// release returns a directory with a release: the one that $DIST names, or else one of this checkout.
func release(t *testing.T) string {
	if given := os.Getenv("DIST"); given != "" {
		return given
	}
	if released == "" {
		dir, err := os.MkdirTemp("", "chronik-dist")
		must(t, err)
		released = dir
		sh(t, `go run -C "$1"/deploy/release . -arch $2 -macos "" -out "$3"`, checkout, runtime.GOARCH, dir)
	}
	return released
}

// prepareImages fills the lab's registry with the release's images, under their version and as dev, and a pause image.
// It puts the release into dist, and its program into bin.
func prepareImages(t *testing.T, dir string) {
	sh(t, `mkdir "$1"/bin; cp lab/*.sh lab/push-image lab/kind "$1"/bin; cp -r "$2" "$1"/dist
		CGO_ENABLED=0 go build -tags deployed -o "$1"/bin ./lab/pause
		cd "$1"; export TEST_LAB=$1
		bin/push-image pause:lab bin/pause
		tar -xf dist/chronik_*_linux_$3.tar.gz -C bin --strip-components 1 --wildcards '*/chronik'
		for archive in dist/*.oci.tar; do
			IFS=_ read -r name version <<<"$(basename $archive .oci.tar)"
			for tag in dev "v${version/+/-}"; do bin/push-image $name:$tag $archive; done
		done`, dir, release(t), runtime.GOARCH)
}

// startRegistry serves what push-image has stored.
func (k *kube) startRegistry(t *testing.T) {
	listener, err := net.Listen("tcp", labIP+":5000")
	must(t, err)
	server := &http.Server{Handler: registry(filepath.Join(k.dir, "registry"))}
	context.AfterFunc(t.Context(), func() { server.Close() })
	k.work.Go(func() { _ = server.Serve(listener) }) // until it is closed
}

// registry is a directory that serves /v2/NAME/manifests/REFERENCE and /v2/NAME/blobs/DIGEST.
type registry string

func (dir registry) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	digest, name := path.Base(r.URL.Path), path.Base(path.Dir(path.Dir(r.URL.Path)))
	if tagged, err := os.ReadFile(filepath.Join(string(dir), "tags", name+":"+digest)); err == nil {
		digest = string(tagged)
	}
	blob, err := os.ReadFile(filepath.Join(string(dir), "blobs", strings.Replace(digest, ":", "/", 1)))
	if err != nil {
		http.NotFound(w, r)
		return
	}
	var manifest struct{ MediaType string }
	if json.Unmarshal(blob, &manifest) == nil && manifest.MediaType != "" {
		w.Header().Set("Content-Type", manifest.MediaType)
	}
	w.Header().Set("Docker-Content-Digest", digest)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(blob))
}
