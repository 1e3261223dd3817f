package elastic

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

func zip(t testing.TB, text string) []byte {
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	_, err := io.WriteString(z, text)
	if err := errors.Join(err, z.Close()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestBodiesAreBounded(t *testing.T) {
	o := testOptions(testMemory(t))
	o.Settings = func() Settings { return Settings{Request: dsl.DefaultLimits(), RequestBytes: 1000} }
	h := New(o)
	query := `{"size":0}`
	for _, c := range []struct {
		name   string
		body   io.Reader // a body that is not a *bytes.Reader or *strings.Reader has no known length
		gzip   bool
		status int
	}{
		{"small", strings.NewReader(query), false, 200},
		{"small, compressed", bytes.NewReader(zip(t, query)), true, 200},
		{"as long as it may be", strings.NewReader(query + strings.Repeat(" ", 990)), false, 200},
		{"too long, and says so", strings.NewReader(query + strings.Repeat(" ", 991)), false, 413},
		{"too long, and does not say so", io.MultiReader(strings.NewReader(query), strings.NewReader(strings.Repeat(" ", 991))), false, 413},
		{"too long once it is open", bytes.NewReader(zip(t, strings.Repeat(" ", 100_000))), true, 413},
	} {
		r := httptest.NewRequest("POST", "/logs/_search", c.body)
		if c.gzip {
			r.Header.Set("Content-Encoding", "gzip")
		}
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if w.Code != c.status {
			t.Errorf("%s: %d %s, want %d", c.name, w.Code, w.Body, c.status)
		}
	}
}

func TestResponsesAreBounded(t *testing.T) {
	o := testOptions(testMemory(t))
	o.Settings = func() Settings { return Settings{Request: dsl.DefaultLimits(), ResponseBytes: 3000} }
	h := New(o)
	if w := do(h, "GET /logs/_search?size=5"); w.Code != 200 || w.Body.Len() > 3000 {
		t.Errorf("a small answer: %d with %d bytes", w.Code, w.Body.Len())
	}
	if w := do(h, "GET /logs/_search?size=20"); w.Code != 429 || !strings.Contains(w.Body.String(), "search.max.response.bytes") {
		t.Errorf("a large answer: %d %s", w.Code, w.Body)
	}
	// All searches of an _msearch share the size limit. Either or both of these may exceed it.
	w := do(h, "POST /logs/_msearch?filter_path=responses.status\n"+strings.Repeat("{}\n{\"size\":5}\n", 2))
	if got := w.Body.String(); !strings.Contains(got, "429") {
		t.Errorf("two answers that only fit one by one: %s", got)
	}
}

func TestResponsesAreCompressedForThoseWhoAsk(t *testing.T) {
	h := New(testOptions(testMemory(t)))
	plain := do(h, "GET /logs/_search").Body.String()
	for accept, compressed := range map[string]bool{
		"gzip": true, "gzip, deflate": true, "br;q=1.0, gzip;q=0.8": true, "gzip;q=0": false, "identity": false,
	} {
		w := do(h, "GET /logs/_search\nAccept-Encoding: "+accept+"\n")
		body := io.Reader(w.Body)
		if is := w.Header().Get("Content-Encoding") == "gzip"; is != compressed {
			t.Errorf("%s: compressed is %t", accept, is)
		} else if is {
			var err error
			body, err = gzip.NewReader(w.Body)
			if err != nil {
				t.Fatal(err)
			}
		}
		if got, err := io.ReadAll(body); err != nil || string(got) != plain {
			t.Errorf("%s: another answer: %v %s", accept, err, got)
		}
	}
}

func TestFailuresHaveAStatus(t *testing.T) {
	for _, c := range []struct {
		err    error
		status int
		reason string
	}{
		{message.ErrBusy, 429, "search.max.queue"},
		{context.DeadlineExceeded, 503, "timed out"},
		{errors.New("secrets of the node"), 500, "the node's log"},
	} {
		m := testMemory(t)
		m.err = c.err
		w := do(New(testOptions(m)), "GET /logs/_search")
		if w.Code != c.status || !strings.Contains(w.Body.String(), c.reason) || strings.Contains(w.Body.String(), "secrets") {
			t.Errorf("%v: %d %s", c.err, w.Code, w.Body)
		}
	}
	o := testOptions(testMemory(t))
	o.Who = func(*http.Request) (index.Principal, error) { return index.Principal{}, errors.New("wrong password") }
	if w := do(New(o), "GET /"); w.Code != 401 {
		t.Errorf("wrong credentials: %d %s", w.Code, w.Body)
	}
	o = testOptions(nil)
	o.Ready = func() error { return errors.New("the node is starting") }
	if w := do(New(o), "GET /"); w.Code != 503 || w.Header().Get("X-Elastic-Product") == "" {
		t.Errorf("before the node is ready: %d %s", w.Code, w.Body)
	}
}

// healing becomes healthy at a given moment.
type healing struct {
	*memory
	from time.Time
}

func (h *healing) Topics(ctx context.Context, who index.Principal, patterns []string, options dsl.Options) ([]index.TopicStatus, error) {
	h.failure = ""
	if time.Now().Before(h.from) {
		h.failure = "no node has it"
	}
	return h.memory.Topics(ctx, who, patterns, options)
}

func TestHealthWaits(t *testing.T) {
	m := testMemory(t)
	synctest.Test(t, func(t *testing.T) {
		o := testOptions(&healing{m, time.Now().Add(4 * time.Second)})
		o.Now = time.Now
		h, began := New(o), time.Now()
		if w := do(h, "GET /_cluster/health?wait_for_status=green&timeout=3s"); w.Code != 408 || time.Since(began) != 3*time.Second {
			t.Errorf("it takes too long: %d after %s", w.Code, time.Since(began))
		}
		if w := do(h, "GET /_cluster/health?wait_for_status=green&timeout=3s"); w.Code != 200 || time.Since(began) != 4*time.Second {
			t.Errorf("it is in time: %d after %s", w.Code, time.Since(began))
		}
	})
}

// The snapshot in a response can be passed as max_offset.
func TestSnapshotsComeBack(t *testing.T) {
	offsets := []dsl.PartitionOffset{{Topic: "a", Partition: 0, Offset: 5}, {Topic: "a", Partition: 11, Offset: 0}, {Topic: "b.c", Partition: 0, Offset: 1 << 40}}
	w := &writer{}
	w.snapshot(offsets)
	s, err := dsl.ParseSearch([]byte(`{"max_offset":`+string(w.buf)+`}`), dsl.DefaultLimits(), now)
	if err != nil {
		t.Fatalf("%s: %v", w.buf, err)
	}
	if got := s.MaxOffset; len(got) != 3 || got[0] != offsets[0] || got[1] != offsets[1] || got[2] != offsets[2] {
		t.Errorf("%s reads as %v", w.buf, got)
	}
}

// encoding/json must decode the output of writer to the original value.
func TestWriterWritesJSON(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.OneOf(rapid.String(), rapid.Custom(func(t *rapid.T) string { return string(rapid.SliceOf(rapid.Byte()).Draw(t, "bytes")) })).Draw(t, "text")
		number, whole := rapid.Float64().Draw(t, "number"), rapid.Int64().Draw(t, "whole")
		w := &writer{}
		w.open('{')
		w.key(text).list([]any{text, number, whole, true, nil, []string{text}, math.NaN()})
		w.close('}')
		var got map[string][]any
		in := json.NewDecoder(bytes.NewReader(w.buf))
		in.UseNumber()
		if err := in.Decode(&got); err != nil {
			t.Fatalf("%s: %v", w.buf, err)
		}
		valid := string([]rune(text)) // as in encoding/json: U+FFFD for each invalid byte
		values := got[valid]
		if len(values) != 7 || values[0] != valid || values[3] != true || values[4] != nil || values[6] != nil {
			t.Fatalf("%q: %s", text, w.buf)
		}
		if v, err := values[1].(json.Number).Float64(); err != nil || v != number {
			t.Fatalf("%v: %s", number, w.buf)
		}
		if v, err := values[2].(json.Number).Int64(); err != nil || v != whole {
			t.Fatalf("%v: %s", whole, w.buf)
		}
	})
}

// TestEveryEndpointReserves gives the handler no memory: an endpoint that still succeeds has bypassed the budget.
func TestEveryEndpointReserves(t *testing.T) {
	o := testOptions(testMemory(t))
	o.Budget = budget.New(budget.Options{Process: budget.Process{MemoryBytes: 1000}})
	h := New(o)
	fill := strings.NewReplacer("{topics}", "logs", "{topic}", "logs", "{id}", "0-0")
	for _, e := range endpoints {
		if e.cost == nil {
			t.Fatalf("%s has no cost", e.path)
		}
		for method := range strings.FieldsSeq(e.methods) {
			if w := do(h, method+" "+fill.Replace(e.path)); (w.Code == 429) == (method == "DELETE") {
				t.Errorf("%s %s: status %d, want 429 for all but deletions", method, e.path, w.Code)
			}
		}
	}
}

func TestIndentedSizeIsAnUpperBound(t *testing.T) {
	for _, text := range []string{`{}`, `{"a":[[[1,2,{"b\"[":"c\\"}]]],"d":[]}`, strings.Repeat("[", 60) + "1,1,1" + strings.Repeat("]", 60)} {
		if got, want := indentedSize([]byte(text)), len(form{pretty: true}.indent(reply{body: []byte(text)})); got < int64(want) {
			t.Errorf("%s: %d bytes are counted, %d written", text, got, want)
		}
	}
}

func TestReadsThatAShutdownInterruptsAreRetriable(t *testing.T) {
	var stopping error
	o := testOptions(testMemory(t))
	o.Ready = func() error { return stopping }
	o.Who = func(*http.Request) (index.Principal, error) {
		stopping = errors.New("the node is stopping")
		return index.Principal{}, nil
	}
	h := New(o)
	fill := strings.NewReplacer("{topics}", "logs", "{topic}", "logs", "{id}", "0-0")
	for _, e := range endpoints {
		for method := range strings.FieldsSeq(e.methods) {
			stopping = nil
			if w := do(h, method+" "+fill.Replace(e.path)); (w.Code == http.StatusServiceUnavailable) != e.onlyReads(method) {
				t.Errorf("%s %s: %d %s", method, e.path, w.Code, w.Body)
			}
		}
	}
}

func TestSmallDeletesAreNotThrottled(t *testing.T) {
	o := testOptions(testMemory(t))
	o.Who = func(*http.Request) (index.Principal, error) { return index.Principal{Tenant: "greedy"}, nil }
	synctest.Test(t, func(t *testing.T) {
		o.Budget = budget.New(budget.Options{Process: budget.Process{MemoryBytes: 1 << 30, CPUs: 1}})
		h := New(o)
		if _, err := o.Budget.Memory.Reserve("greedy", o.Budget.Memory.Most()*3/4); err != nil {
			t.Fatal(err)
		}
		defer o.Budget.Turns.Take(t.Context(), "greedy", time.Hour)(0)
		for _, size := range []int{0, smallDeleteBytes + 1} {
			o.Budget.Turns.Active("other")
			began := time.Now()
			do(h, "DELETE /_search/scroll/_all\n"+strings.Repeat(" ", size))
			if waited := time.Since(began); (waited > 0) != (size > 0) {
				t.Errorf("a DELETE of %d bytes waited %v", size, waited)
			}
		}
	})
}
