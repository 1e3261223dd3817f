package elastic

import (
	"bytes"
	"flag"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/index/dsl"
)

var update = flag.Bool("update", false, "write the answers in testdata")

func testOptions(s Searcher) Options {
	return Options{
		Searcher: s, Ready: func() error { return nil }, Account: testAccounts(), Identity: func(string) Identity { return Identity{1, "cluster", "1.2.3"} },
		Settings: func() Settings { return Settings{Request: dsl.DefaultLimits()} },
		Now:      func() time.Time { return now }, Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry(),
	}
}

// testMemory has a topic of 20 lines of a log in two partitions, and a small one of text.
func testMemory(t testing.TB) *memory {
	m := &memory{t: t}
	lines := make([]string, 20)
	for i := range lines {
		level, msg := "info", "request served"
		if i%4 == 0 {
			level, msg = "error", `disk \"a\" is full`
		}
		lines[i] = fmt.Sprintf(`{"level":%q,"msg":"%s","ms":%d,"user":{"id":"u%d"}}`, level, msg, i*10, i%3)
	}
	m.add("logs", "level:keyword,msg:text,ms:long,user.id:keyword", 2, lines...)
	m.add("notes", "_value:text,level:long", 1, "buy milk", "call <home>")
	return m
}

// do sends a request whose first line is "METHOD URL". Lines like "Name: value" are its headers; the rest is its body.
func do(h http.Handler, text string) *httptest.ResponseRecorder {
	first, rest, _ := strings.Cut(text, "\n")
	method, url, _ := strings.Cut(first, " ")
	header := http.Header{}
	for {
		line, after, _ := strings.Cut(rest, "\n")
		name, value, ok := strings.Cut(line, ": ")
		if !ok || strings.HasPrefix(line, "{") {
			break
		}
		header.Set(name, value)
		rest = after
	}
	r := httptest.NewRequest(method, url, strings.NewReader(rest))
	r.Header = header
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// TestResponses compares responses with testdata. In each file, the lines of a request start with "> ", and its status and
// response follow.
func TestResponses(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no files: %v", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			was, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			m := testMemory(t)
			if strings.Contains(file, "partial") {
				m.failure = "the index is being built again"
			}
			h := New(testOptions(m))
			var is bytes.Buffer
			for _, block := range strings.Split(string(was), "\n\n") {
				request := ""
				for line := range strings.Lines(block) {
					if sent, ok := strings.CutPrefix(line, "> "); ok {
						request += strings.TrimSuffix(sent, "\n") + "\n"
					} else if strings.HasPrefix(line, "#") {
						is.WriteString(line)
					}
				}
				if request == "" {
					continue
				}
				w := do(h, request)
				for line := range strings.Lines(request) {
					is.WriteString("> " + line)
				}
				fmt.Fprintf(&is, "%d %s\n", w.Code, w.Header().Get("Content-Type"))
				if body := strings.TrimSuffix(w.Body.String(), "\n"); body != "" {
					is.WriteString(body + "\n")
				}
				is.WriteString("\n")
				if w.Header().Get("X-Elastic-Product") != "Elasticsearch" {
					t.Errorf("%s: the official clients would not take this for Elasticsearch", request)
				}
			}
			if *update {
				if err := os.WriteFile(file, is.Bytes(), 0o666); err != nil {
					t.Fatal(err)
				}
				return
			}
			if diff := cmp.Diff(string(was), is.String()); diff != "" {
				t.Errorf("go test ./internal/api/elastic -run TestResponses -update writes what is new:\n%s", diff)
			}
		})
	}
}

func TestOtherOriginsChangeNothing(t *testing.T) {
	h, changes := New(testOptions(testMemory(t))), 0
	for _, e := range endpoints {
		for _, method := range strings.Fields(e.methods) {
			if e.onlyReads(method) {
				continue
			}
			changes++
			request := method + " " + strings.NewReplacer("{", "", "}", "").Replace(e.path)
			w := do(h, request+"\nSec-Fetch-Site: same-site\n")
			if w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), "cross-origin") {
				t.Errorf("%s: %d %s", request, w.Code, w.Body)
			}
		}
	}
	if changes == 0 {
		t.Error("no endpoint changes anything")
	}
}
