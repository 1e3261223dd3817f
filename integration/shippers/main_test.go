package shippers

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// binary is the broker under test.
var binary string

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "chronik-bin-")
	if err == nil {
		defer os.RemoveAll(dir)
		binary, err = fleet.Build(context.Background(), filepath.Join("..", ".."), dir)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}

// start runs nodes until the test ends.
func start(t *testing.T, nodes int, settings ...string) *fleet.Fleet {
	t.Helper()
	f, err := fleet.New(fleet.Options{Binary: binary, Dir: t.TempDir(), Nodes: nodes, Direct: true, Settings: settings})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
		for _, n := range f.Nodes() {
			if t.Failed() {
				t.Logf("node %d:\n%s", n.ID, lastWords(n))
			}
		}
	})
	if err := f.Start(within(t, time.Minute)); err != nil {
		t.Fatal(err)
	}
	return f
}

// lastWords returns the end of a node's log, or the start of its crash report, which is far from the end.
func lastWords(n *fleet.Node) string {
	if p := n.Process(); p != nil {
		log, _ := os.ReadFile(p.Log()) // if this fails, LogTail gives the reason
		if at := crash.FindIndex(log); at != nil {
			return string(log[at[0]:min(at[0]+4000, len(log))])
		}
	}
	return n.LogTail(20)
}

var crash = regexp.MustCompile(`(?m)^(panic|fatal error|unexpected fault address|SIG[A-Z]+)\b`)

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// send makes a request such as "POST /_bulk", with headers as name and value pairs. It compresses the body if a header
// specifies an encoding.
func send(ctx context.Context, n *fleet.Node, request, body string, headers ...string) (int, []byte, error) {
	header := http.Header{"Content-Type": {"application/json"}}
	for i := 0; i < len(headers); i += 2 {
		header.Set(headers[i], headers[i+1])
	}
	content := bytes.NewBufferString(body)
	if header.Get("Content-Encoding") == "gzip" {
		content = new(bytes.Buffer)
		z := gzip.NewWriter(content)
		_, _ = io.WriteString(z, body) // into memory
		_ = z.Close()
	}
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(ctx, method, "http://"+n.HTTP+path, content)
	if err != nil {
		return 0, nil, err
	}
	r.Header = header
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return response.StatusCode, text, err
}

// decode sends a request that must succeed, and reads its response.
func decode(ctx context.Context, n *fleet.Node, request, body string, into any) error {
	status, text, err := send(ctx, n, request, body)
	if err != nil || status != http.StatusOK {
		return fmt.Errorf("%.100s: status %d, %v: %.500s", request, status, err, text)
	}
	return json.Unmarshal(text, into)
}

// finds waits until a query has the given number of hits in topics.
func finds(t *testing.T, n *fleet.Node, topics, query string, want int) {
	t.Helper()
	ctx := within(t, 30*time.Second)
	err := fleet.Eventually(ctx, func() error {
		var got struct{ Count int }
		err := decode(ctx, n, "GET /"+topics+"/_count?wait=hw&q="+url.QueryEscape(query), "", &got)
		if err == nil && got.Count != want {
			err = fmt.Errorf("%d hits, want %d", got.Count, want)
		}
		return err
	})
	if err != nil {
		t.Fatalf("%s in %s: %v", query, topics, err)
	}
}
