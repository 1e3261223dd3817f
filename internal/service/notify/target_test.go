package notify

import (
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

func read(t *testing.T, files ...string) (*target, error) {
	dir := t.TempDir()
	for i := 0; i < len(files); i += 2 {
		testutil.Must(t, os.WriteFile(filepath.Join(dir, files[i]), []byte(files[i+1]), 0o600))
	}
	return readTargets(1, dir).find("", "a")
}

func TestInvalidFileNamesItsFaultAndNoSecret(t *testing.T) {
	const url = "url: https://example.org/SECRET\n"
	for text, want := range map[string]string{
		"":                                        "`url: https://HOST/PATH`",
		"https://example.org/SECRET":              "line 1: invalid YAML",
		"url: example.org/SECRET":                 "`url: https://HOST/PATH`",
		"url: https://SECRET/%zz":                 "`url: https://HOST/PATH`",
		"url: *SECRET":                            "invalid YAML",
		url + "SECRET: 1":                         "line 2: invalid YAML, or an unknown key",
		url + "headers: SECRET":                   "headers (a map)",
		url + `headers: {A: "SECRET\n"}`:          "a header has a character",
		url + "tls-ca: SECRET":                    "tls-ca: no such file",
		url + "tls-cert: SECRET":                  "needs tls-cert and tls-key",
		url + "tenants:\n# - acme":                "tenants is empty",
		url + "tls-cert: a.yaml\ntls-key: SECRET": "tls-key: no such file",
		url + "heartbeat: 1s":                     "at least 10s",
		url + "repeat: SECRET":                    "repeat must be a duration",
		url + "cluster-problems: true":            "all or errors",
		url + "tenants: [SECRET]":                 "a list of names",
		url + "console-url: SECRET:6092/a":        "console-url must be",
	} {
		if _, err := read(t, "a.yaml", text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	if _, err := read(t, "a.yaml", url, "a.yml", url); err == nil {
		t.Error("one of two files was chosen")
	}
}

func TestDirectoryWithoutATargetIsAFault(t *testing.T) {
	for _, file := range []string{"a", "a.yaml.txt", "..data"} {
		if _, err := read(t, file, "url: http://h/p"); err == nil || !strings.Contains(err.Error(), "has no file named NAME.yaml") {
			t.Errorf("%s: %v", file, err)
		}
	}
	_, err := read(t, "a.YAML", "url: http://h/p")
	testutil.Must(t, err)
}

func TestFileAsEditorsSaveIt(t *testing.T) {
	for _, text := range []string{"url: http://h/p", "\ufeffurl: http://h/p \r\n\r\n", "---\n# on call\nurl: 'http://h/p'\n", "\xff\xfeu\x00r\x00l\x00:\x00 \x00h\x00t\x00t\x00p\x00:\x00/\x00/\x00h\x00/\x00p\x00"} {
		if got, err := read(t, "a.yml", text, ".a.yaml", "swap", "a.yaml~", "backup"); err != nil || got.url != "http://h/p" {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
}

func TestFailedRequestDoesNotNameItsAddress(t *testing.T) {
	secure := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer secure.Close()
	plain := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer plain.Close()
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}))
	s := &Service{o: Options{Now: time.Now}}
	post := func(file string) error {
		to, err := read(t, "a.yaml", "url: "+file, "ca.pem", ca)
		testutil.Must(t, err)
		return s.post(t.Context(), to, nil)
	}
	testutil.Must(t, post(secure.URL+"\ntls-ca: ca.pem"))
	got := map[string]error{
		"unknown issuer": post(secure.URL), "without a response": post(plain.URL), "does not use TLS": post(strings.Replace(plain.URL, "http", "https", 1)),
	}
	for want, err := range got {
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "127.0.0.1") {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestPauseAfterAFailure(t *testing.T) {
	for header, want := range map[string]time.Duration{
		"": time.Second, "soon": time.Second, "30": 30 * time.Second, "86400": maxRetryAfter, epoch.Add(time.Minute).Format(http.TimeFormat): time.Minute,
	} {
		var l lane
		l.fail(&statusError{http.StatusTooManyRequests, retryAfter(header, epoch)}, epoch)
		if got := l.retryAt.Sub(epoch); got != want {
			t.Errorf("Retry-After %q: %v, want %v", header, got, want)
		}
	}
	var l lane
	for range 100 {
		l.fail(errors.New("down"), epoch)
	}
	if l.backoff != maxBackoff {
		t.Errorf("the pause has grown to %v", l.backoff)
	}
}
