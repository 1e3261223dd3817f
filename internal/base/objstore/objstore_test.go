package objstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// integration/backup tests the contract of Store against real servers.

func TestWrongLocations(t *testing.T) {
	for location, want := range map[string]string{
		"":                                   "empty",
		"gs://bucket":                        "not supported",
		"s3://":                              "bucket",
		"s3://key:hunter2@bucket":            "in the environment",
		"s3://key:hunter2/x@bucket":          "in the environment",
		"s3://bucket?secret=hunter2":         "unknown parameter",
		"s3://bucket?endpoint=127.0.0.1:900": "must be https://",
		"s3://bucket?credentials=hunter2":    "must be iam",
		"s3:/bucket/x":                       "check the colon",
		"S3:bucket":                          "check the colon",
		"s3//bucket":                         "check the colon",
		"bucket/x?region=r":                  "check the colon",
		"s3://bucket?sse=kms":                "AES256 or aws:kms",
		"s3://bucket?storage-class=GLACIER":  "cannot be read",
		"s3://bucket?addressing=dns":         "path or virtual",

		"s3://bucket?endpoint=http://k:hunter2@127.0.0.1": "without a path or credentials",
	} {
		if _, err := Open(location); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v, want %q and no secret", location, err, want)
		}
	}
}

func TestKeysStayInTheDirectory(t *testing.T) {
	store, _ := Open(t.TempDir())
	if _, err := store.Get(t.Context(), "data/../../secret"); err == nil || !strings.Contains(err.Error(), "not a valid key") {
		t.Error(err)
	}
}

// serving returns a bucket whose server is told the number of each request, from 1.
func serving(t *testing.T, handle func(n int32, w http.ResponseWriter, r *http.Request)) (*bucket, *atomic.Int32) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	requests := new(atomic.Int32)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handle(requests.Add(1), w, r) }))
	t.Cleanup(server.Close)
	store, err := Open("s3://bucket?endpoint=" + server.URL)
	if err != nil {
		t.Fatal(err)
	}
	store.(*bucket).backoff = time.Millisecond
	return store.(*bucket), requests
}

func TestRetries(t *testing.T) {
	for status, want := range map[int]int32{http.StatusServiceUnavailable: 2, http.StatusForbidden: 1} {
		b, requests := serving(t, func(n int32, w http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); n == 1 || string(body) != "content" {
				w.WriteHeader(status)
			}
		})
		if err := b.Put(t.Context(), "key", Bytes([]byte("content"))); requests.Load() != want || (err == nil) != (want == 2) {
			t.Errorf("status %d: %d requests, %v", status, requests.Load(), err)
		}
	}
}

func TestAHungServerIsGivenUp(t *testing.T) {
	b, _ := serving(t, func(_ int32, _ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	b.patience = 20 * time.Millisecond
	var errs []error
	for _, err := range b.List(t.Context(), "points/") {
		errs = append(errs, err)
	}
	if len(errs) != 1 || !strings.Contains(fmt.Sprint(errs[0]), "no response for 20ms") {
		t.Errorf("the list ends with %v", errs)
	}
}

func TestNoRequestWithoutCredentials(t *testing.T) {
	b, requests := serving(t, func(int32, http.ResponseWriter, *http.Request) {})
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", "AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY"} {
		t.Setenv(name, "")
	}
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", t.TempDir()+"/none")
	if _, err := b.Get(t.Context(), "key"); err == nil || !strings.Contains(err.Error(), "no credentials") || requests.Load() > 0 {
		t.Errorf("%d requests, %v", requests.Load(), err)
	}
}

// use makes each kind of request.
func use(ctx context.Context, s Store) map[string]error {
	errs := map[string]error{"put": s.Put(ctx, "a/key", Bytes([]byte("content"))), "list": nil}
	_, errs["get"] = read(s.Get(ctx, "a/key"))
	_, errs["range"] = read(s.GetRange(ctx, "a/key", 2, 3))
	for _, err := range s.List(ctx, "a/") {
		errs["list"] = err
	}
	errs["delete"] = s.Delete(ctx, "a/key")
	return errs
}

func read(content io.ReadCloser, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer content.Close()
	data, err := io.ReadAll(content)
	return string(data), err
}

func expectAll(t *testing.T, errs map[string]error, want string) {
	t.Helper()
	for request, err := range errs {
		if err == nil || errors.Is(err, ErrNotFound) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", request, err, want)
		}
	}
}

func TestOtherServersAreNotTakenForS3(t *testing.T) {
	for want, handle := range map[string]http.HandlerFunc{
		"404 is not that of an S3 server": http.NotFound,
		"200 is not that of an S3 server": func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html></html>") },
		"status 404 is not": func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, "<ErrorResponse><Error><Code>NoSuchRoute</Code></Error></ErrorResponse>")
		},
		"region=eu-west-1": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Amz-Bucket-Region", "eu-west-1")
			w.WriteHeader(http.StatusMovedPermanently)
		},
	} {
		b, _ := serving(t, func(_ int32, w http.ResponseWriter, r *http.Request) { handle(w, r) })
		expectAll(t, use(t.Context(), b), want)
	}
}

// A sweep deletes what an empty listing of the backups does not protect, and a short download counts as corruption.
func TestAmbiguousSuccessesAreErrors(t *testing.T) {
	b, _ := serving(t, func(_ int32, w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/xml")
		w.Header().Set("Transfer-Encoding", "identity") // the body ends with the connection
		fmt.Fprint(w, "<Error><Code>InternalError</Code></Error>")
	})
	errs := use(t.Context(), b)
	expectAll(t, map[string]error{"list": errs["list"]}, "not that of an S3 server")
	expectAll(t, map[string]error{"get": errs["get"]}, "no Content-Length")
}

const alphabet = "abcdefghijklmnopqrstuvwxyz"

func serveAlphabet(w http.ResponseWriter, r *http.Request) {
	http.ServeContent(w, r, "", time.Unix(1e9, 0), strings.NewReader(alphabet))
}

func TestAnIgnoredRangeIsNamed(t *testing.T) {
	b, _ := serving(t, func(_ int32, w http.ResponseWriter, r *http.Request) {
		r.Header.Del("Range")
		serveAlphabet(w, r)
	})
	if got, err := read(b.GetRange(t.Context(), "key", 0, 3)); got != "abc" || err != nil {
		t.Errorf("from the start: %q, %v", got, err)
	}
	_, err := read(b.GetRange(t.Context(), "key", 2, 3))
	expectAll(t, map[string]error{"from the middle": err}, "ignores the Range header")
}

// breaking ends the connection after some bytes of a longer body.
type breaking struct {
	http.ResponseWriter
	after int
}

func (w breaking) Write(p []byte) (int, error) {
	n, err := w.ResponseWriter.Write(p[:min(len(p), w.after)])
	if n < len(p) {
		w.ResponseWriter.(http.Flusher).Flush()
		panic(http.ErrAbortHandler)
	}
	return n, err
}

func TestABrokenDownloadContinues(t *testing.T) {
	b, _ := serving(t, func(_ int32, w http.ResponseWriter, r *http.Request) { serveAlphabet(breaking{w, 4}, r) })
	if got, err := read(b.Get(t.Context(), "key")); got != alphabet || err != nil {
		t.Errorf("whole: %q, %v", got, err)
	}
	if got, err := read(b.GetRange(t.Context(), "key", 3, 20)); got != alphabet[3:23] || err != nil {
		t.Errorf("range: %q, %v", got, err)
	}
	b, requests := serving(t, func(_ int32, w http.ResponseWriter, r *http.Request) { serveAlphabet(breaking{w, 0}, r) })
	if _, err := read(b.Get(t.Context(), "key")); err == nil || requests.Load() != attempts {
		t.Errorf("without progress: %d requests, %v", requests.Load(), err)
	}
}

func TestAPersistentRequestOutlastsThrottling(t *testing.T) {
	b, _ := serving(t, func(n int32, w http.ResponseWriter, r *http.Request) {
		if n < 8 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		serveAlphabet(w, r)
	})
	if got, err := read(b.Get(Persistent(t.Context()), "key")); got != alphabet {
		t.Errorf("%q, %v", got, err)
	}
}

func TestAnUnmountedDirectoryIsNotAnEmptyStore(t *testing.T) {
	point, mounted := t.TempDir(), true
	root := filepath.Join(point, "store")
	store := directory{root, mountOf(root, func(path string) (uint64, error) {
		if mounted && strings.HasPrefix(path, point) {
			return 2, nil
		}
		return 1, nil
	})}
	mounted = false
	expectAll(t, use(t.Context(), store), "no longer mounted")
	mounted = true
	for request, err := range use(t.Context(), store) {
		if err != nil {
			t.Errorf("%s, mounted again: %v", request, err)
		}
	}
}

func TestAHungDirectoryIsGivenUp(t *testing.T) {
	root, back := t.TempDir(), make(chan struct{})
	defer close(back)
	store := directory{root, &mount{point: root, patience: time.Millisecond, calls: make(chan struct{}, 2)}}
	store.device = func(string) (uint64, error) {
		<-back
		return 0, os.ErrClosed
	}
	expectAll(t, use(t.Context(), store), "no response for 1ms")
}
