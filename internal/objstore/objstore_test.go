package objstore

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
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
