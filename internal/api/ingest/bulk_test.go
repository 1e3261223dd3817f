package ingest

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/jsonlex"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

const indexAction = `{"index":{}}`

func TestAMalformedItemFailsAlone(t *testing.T) {
	for item, reason := range map[string]string{
		indexAction + "\n" + `{"a":`:                          "expected a value at byte 6",
		indexAction + "\n" + `[1]`:                            "expected an object",
		indexAction + "\n" + `{"a":1} {}`:                     "after the end",
		indexAction + "\n" + "{\"a\":\"\xff\"}":               "UTF-8",
		indexAction + "\n" + "{\"a\":\"\t\"}":                 "control character",
		indexAction + "\n" + strings.Repeat(`{"a":`, 100_000): "nested too deeply",
		indexAction + "\n":                                    "expected an object",
		indexAction:                                           "expected an object",
		`{"index":{` + "\n{}":                                 "Malformed action/metadata line [3]",
		`not JSON`:                                            "Malformed action/metadata line [3]",
		`{"upsert":{}}` + "\n{}":                              "expected one of",
		`{"index":{},"create":{}}` + "\n{}":                   "expected one of",
		`{"update":{"_id":"1"}}` + "\n" + `{"doc":{}}`:        "[update] is not supported",
		`{"delete":{}}`:                                       "id is missing",
		`{"index":{"pipeline":"geo"}}` + "\n{}":               "pipeline [geo]",
		`{"index":{"if_seq_no":1}}` + "\n{}":                  "[if_seq_no]",
		`{"index":{"_id":{}}}` + "\n{}":                       "must be a string",
		`{"index":{"_index":"a b"}}` + "\n{}":                 "topic name",

		`{"index":{"_index":"` + strings.Repeat("a", 1000) + `"}}` + "\n{}": "249",
		`{"index":{"_id":"` + strings.Repeat("a", 513) + `"}}` + "\n{}":     "id is too long",
	} {
		w := newWorld(t)
		got := w.send("/logs/_bulk", indexAction, `{"n":1}`, item, `{"create":{}}`, `{"n":2}`)
		if len(got) != 3 || got[0].ID != "0-0" || got[2].ID != "0-1" || got[1].Status != 400 ||
			!strings.Contains(got[1].Error.Reason, reason) {
			t.Errorf("%.60q: %+v, want %q in the middle", item, got, reason)
		}
		if values := w.values("logs", 0); !slices.Equal(values, []string{`{"n":1}`, `{"n":2}`}) {
			t.Errorf("%.60q: stored %q", item, values)
		}
	}
}

func TestADocumentMayLookLikeAnAction(t *testing.T) {
	w := newWorld(t)
	w.send("/logs/_bulk", indexAction, `{"create":{"by":"ann"}}`, indexAction, `{"delete":{}}`)
	if got := w.values("logs", 0); !slices.Equal(got, []string{`{"create":{"by":"ann"}}`, `{"delete":{}}`}) {
		t.Errorf("values: %q", got)
	}
}

func TestDocumentsAreStoredAsTheyCame(t *testing.T) {
	w := newWorld(t)
	const odd = `{ "id" : 18446744073709551615, "a":1.50, "a":"\u00e9" }`
	w.send("/_bulk", "", `{"index":{"_index":"l\u006fgs","_type":"events","pipeline":null},"attempts":0}`+"\r",
		odd+"\r", "", `{"create":{"_index":"logs","_id":7,"timestamp":[1]}}`, "", `{"index":1}`)
	w.expect("POST /logs/_doc", "{\n}\n", 201, `"_id":"0-2"`)
	w.expect("PUT /logs/_create/a%2Fb", "{}", 201, `"result":"created"`)
	w.expect("POST /logs/events", "{}", 201, `"_id":"0-4"`)
	if got := w.values("logs", 0); !slices.Equal(got, []string{odd, `{"index":1}`, "{\n}", "{}", "{}"}) {
		t.Errorf("values: %q", got)
	}
	if log := w.logs[place{"logs", 0}]; log[0].Key != nil || string(log[1].Key) != "7" || string(log[3].Key) != "a/b" {
		t.Errorf("keys: %q, %q, %q", log[0].Key, log[1].Key, log[3].Key)
	}
}

func TestPartitioning(t *testing.T) {
	w := newWorld(t)
	w.expect("PUT /logs", `{"settings":{"number_of_shards":3}}`, 200, "")
	used := map[byte]bool{}
	for range 3 {
		got := w.send("/logs/_bulk", indexAction, "{}", indexAction, "{}")
		used[got[0].ID[0]] = true
		if got[1].ID != got[0].ID[:2]+"1" {
			t.Errorf("one request is in two partitions: %+v", got)
		}
	}
	if len(used) != 3 {
		t.Errorf("three requests used %d partitions", len(used))
	}
	// Kafka's hash of "foobar" is -790332482, and that of "a-little-bit-long-string" -985981536.
	got := w.send("/logs/_bulk?refresh=wait_for", `{"index":{"_id":"foobar"}}`, "{}",
		`{"index":{"_id":"foobar","routing":"a-little-bit-long-string"}}`, "{}")
	want := []dsl.PartitionOffset{{Topic: "logs", Partition: 0, Offset: 3}, {Topic: "logs", Partition: 2, Offset: 3}}
	if got[0].ID != "foobar" || got[1].ID != "foobar" || !slices.Equal(w.ends, want) {
		t.Errorf("items %+v, waited for %v", got, w.ends)
	}
}

func TestOnlyARecordThatIsTooLargeFailsForItsSize(t *testing.T) {
	w := newWorld(t)
	w.rules.MaxMessageBytes = 2000
	random := rand.New(rand.NewPCG(1, 2))
	var lines []string
	for i := range 101 {
		text := make([]byte, 50+map[int]int{50: 3000}[i])
		for j := range text {
			text[j] = byte(random.Uint32())
		}
		lines = append(lines, indexAction, fmt.Sprintf(`{"n":"%x"}`, text))
	}
	got := w.send("/logs/_bulk", lines...)
	values := w.values("logs", 0)
	for i, r := range got {
		offset := i - i/51
		if i == 50 && r.Status != 400 || i != 50 && (r.ID != fmt.Sprint("0-", offset) || values[offset] != lines[2*i+1]) {
			t.Errorf("item %d: %+v", i, r)
		}
	}
}

func TestCompactedTopicsNeedAnID(t *testing.T) {
	w := newWorld(t)
	w.rules.Compacted = true
	got := w.send("/t/_bulk", indexAction, "{}", `{"index":{"_id":"a"}}`, "{}")
	if got[0].Status != 400 || got[1].Status != 201 {
		t.Errorf("%+v", got)
	}
}

func TestWhatCanPassIsRetriable(t *testing.T) {
	for err, status := range map[error]int{
		kerr.NotEnoughReplicas: 503, kerr.LeaderNotAvailable: 503, kerr.NotLeaderForPartition: 503,
		kerr.RequestTimedOut: 503, kerr.UnknownServerError: 503, context.Canceled: 503,
		kerr.KafkaStorageError: 429, kerr.PolicyViolation: 429,
	} {
		w := newWorld(t)
		w.failing = map[int32]error{0: err}
		if got := w.send("/t/_bulk", indexAction, "{}"); got[0].Status != 429 {
			t.Errorf("%v: %+v", err, got)
		}
		w.expect("POST /t/_bulk", indexAction+"\n{}\n", status, "", "User-Agent", "Fluent-Bit")
		w.expect("POST /t/_doc", "{}", status, "")
		w.expect("POST /v1/logs", oneLine, status, "message")
	}
}

func TestNamesThatASearchCannotSelectAreRejected(t *testing.T) {
	for _, name := range []string{"-x", "_all"} {
		if got := newWorld(t).send("/_bulk", `{"index":{"_index":"`+name+`"}}`, "{}"); got[0].Status != 400 {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestFilterPath(t *testing.T) {
	const failed = `"error":{"type":"document_parsing_exception",` +
		`"reason":"failed to parse: expected an object at byte 1"}`
	for filter, want := range map[string]string{
		"errors,items.*.error,items.*.status": `{"errors":true,"items":[{"index":{"status":201}},{"create":{"status":400,` +
			failed + `}}]}`,
		"items.*.error": `{"items":[{"create":{` + failed + `}}]}`,
		"items.ind*._id,**.type": `{"items":[{"index":{"_id":"0-0"}},` +
			`{"create":{"error":{"type":"document_parsing_exception"}}}]}`,
		"-took,-items":                     `{"errors":true}`,
		"items.*._shards,-**.failed":       `{"items":[{"index":{"_shards":{"total":1,"successful":1}}}]}`,
		"items.*.failure_store,items.none": `{}`,
	} {
		response := newWorld(t).do("POST /t/_bulk?filter_path="+filter, indexAction+"\n{}\n"+`{"create":{}}`+"\n1\n")
		if got := response.Body.String(); got != want {
			t.Errorf("%s:\n got %s\nwant %s", filter, got, want)
		}
	}
	newWorld(t).expect("GET /_license?filter_path=*.status", "", 200, `{"license":{"status":"active"}}`)
}

func compressed[W io.WriteCloser](t testing.TB, newWriter func(io.Writer) W, text string) string {
	var out bytes.Buffer
	z := newWriter(&out)
	if _, err := io.WriteString(z, text); err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestRequestsThatFailAsAWhole(t *testing.T) {
	w := newWorld(t, "http.ingest.max.request.bytes", "2000")
	const body, bulk = indexAction + "\n{}\n", "POST /t/_bulk"
	padded := func(size int) string { return body + strings.Repeat("\n", size-len(body)) }
	zipped := compressed(t, gzip.NewWriter, padded(2000))
	w.expect(bulk, padded(2001), 413, "http.ingest.max.request.bytes")
	w.expect(bulk, compressed(t, gzip.NewWriter, padded(2001)), 413, "2000", "Content-Encoding", "gzip")
	w.expect(bulk, zipped[:len(zipped)-4], 400, "could not be read", "Content-Encoding", "gzip")
	w.expect(bulk, body, 400, "could not be read", "Content-Encoding", "gzip")
	w.expect(bulk, body, 415, "[br]", "Content-Encoding", "br")
	w.expect(bulk, body, 406, "text/plain", "Content-Type", "text/plain")
	w.expect(bulk, body, 403, "browsers", "Origin", "http://example.com") // even the host of the request
	w.expect(bulk, body, 403, "browsers", "Sec-Fetch-Site", "cross-site")
	w.expect(bulk, "\n", 400, "no requests")
	w.expect(bulk+"?pipeline=geo", body, 400, "pipeline [geo]")
	w.expect(bulk+"?refresh=soon", body, 400, "[refresh]")
	w.expect("PUT /t/_doc/1?version=2", "{}", 400, "[version]")
	if len(w.logs) > 0 || w.img.TopicCount() > 0 {
		t.Fatalf("a rejected request had an effect: %v", w.logs)
	}
	w.expect(bulk, padded(2000), 200, `"errors":false`)
	w.expect(bulk, zipped, 200, `"errors":false`, "Content-Encoding", "gzip")
	w.expect(bulk, compressed(t, zlib.NewWriter, body), 200, `"errors":false`, "Content-Encoding", "deflate")
}

func TestBodiesOfUnknownLength(t *testing.T) {
	w, response := newWorld(t), httptest.NewRecorder()
	body := iotest.HalfReader(strings.NewReader(strings.Repeat(indexAction+"\n{}\n", 10_000)))
	w.ServeHTTP(response, httptest.NewRequest("POST", "/t/_bulk", body))
	if n := len(w.values("t", 0)); n != 10_000 {
		t.Errorf("%d records, status %d", n, response.Code)
	}
}

func TestMemoryIsReservedBeforeAnythingIsWritten(t *testing.T) {
	w := newWorld(t)
	w.Memory = budget.NewPool("memory", 16<<20)
	w.expect("POST /t/_bulk", strings.Repeat(indexAction+"\n{}\n", 50_000), 413, "memory")
	held, err := w.Memory.Reserve("", w.Memory.Largest()-1<<20)
	if err != nil {
		t.Fatal(err)
	}
	response := httptest.NewRecorder()
	w.ServeHTTP(response, httptest.NewRequest("POST", "/t/_doc", strings.NewReader("{}")))
	held.Release()
	if response.Code != 429 || len(w.logs) > 0 {
		t.Errorf("status %d, records %v", response.Code, w.logs)
	}
}

func TestEveryEndpointReservesAndCanBeTurnedOff(t *testing.T) {
	tight, off := newWorld(t), newWorld(t, "http.ingest.enable", "false")
	tight.Memory = budget.NewPool("memory", 1000)
	fill := strings.NewReplacer("{", "", "}", "")
	for _, e := range endpoints {
		for method := range strings.FieldsSeq(e.methods) {
			if method == "DELETE" { // it finds nothing to delete
				tight.expect(method+" "+fill.Replace(e.path), "", 404, "")
			} else {
				tight.expect(method+" "+fill.Replace(e.path), "", 413, "")
			}
			if e.name != handshake {
				off.expect(method+" "+fill.Replace(e.path), "", 403, "")
			}
		}
	}
}

func TestPathsOfOtherAPIsAreLeftAlone(t *testing.T) {
	for _, request := range []string{
		"POST /logs/_search", "POST /_search/scroll", "POST /_validate/query", "PUT /_security/api_key", "GET /logs",
		"GET /logs/_doc/0-0", "DELETE /_all", "POST /logs/_update/1", "GET /logs/_mapping",
		"POST /logs/_chronik/rebuild", "POST /logs/_search/point_in_time", "PUT /_ingest/pipeline/a", "PUT /",
		"POST /logs/search", "POST /logs/count", "POST /search/scroll",
	} {
		if method, path, _ := strings.Cut(request, " "); Serves(httptest.NewRequest(method, path, nil)) {
			t.Error(request)
		}
	}
}

// FuzzBulk compares the lexer with encoding/json, and checks that any body gets a well-formed response.
func FuzzBulk(f *testing.F) {
	for _, seed := range []string{
		`{"a":[1,-0.5e+3,true,null,{"b":"\ud83d\ude00\n\/ and more than eight bytes"}]}`, `"\ud83d\u0041\\"`, `{"a":01}`,
		`{"a":"\u12"}`, `{"index":{"_index":"\"","_id":"\u0000"}}` + "\n{}\n" + `{"delete":{}}`, "{\"a\":1,}", "{}\x00",
	} {
		f.Add([]byte(seed))
	}
	w := newWorld(f, "auto.create.topics.enable", "false")
	w.discard = true
	w.expect("PUT /t", "", 200, "")
	testutil.Fuzz(f, func(t *testing.T, text []byte) {
		s := jsonlex.New(text)
		value := s.Value(0)
		valid := s.End() == nil
		if valid != json.Valid(text) && !strings.HasPrefix(fmt.Sprint(s.End()), "nested too deeply") {
			t.Fatalf("%q: valid is %v", text, valid)
		}
		var want string
		if valid && utf8.Valid(text) && value[0] == '"' &&
			json.Unmarshal(text, &want) == nil && string(jsonlex.Scalar(value)) != want {
			t.Fatalf("%q means %q, not %q", text, want, jsonlex.Scalar(value))
		}
		quoted := jsonlex.AppendQuoted(nil, text)
		err := json.Unmarshal(quoted, &want)
		if err != nil || want != strings.ToValidUTF8(string(text), "\uFFFD") || len(quoted) > jsonlex.QuotedSize(text) {
			t.Fatalf("%q is quoted as %s: %v", text, quoted, err)
		}
		w.t = t
		if response := w.do("POST /t/_bulk", string(text)); response.Code >= 500 || !json.Valid(response.Body.Bytes()) {
			t.Fatalf("%q: %d %s", text, response.Code, response.Body)
		}
	})
}

// accessLog returns a body with n lines of about 250 bytes.
func accessLog(n int) string {
	var body strings.Builder
	random := rand.New(rand.NewPCG(1, 2))
	for i := range n {
		fmt.Fprintf(&body, `{"create":{"_index":"logs"}}`+"\n"+
			`{"@timestamp":"2026-01-15T12:00:%02d.%03dZ","level":"info",`+
			`"host":{"name":"web-%d"},"message":"GET /api/orders/%d returned 200 to a client in the European region",`+
			`"trace_id":"%016x%016x","status":200,"ms":%d}`+"\n",
			i/1000%60, i%1000, random.IntN(20), random.IntN(1e6), random.Uint64(), random.Uint64(), random.IntN(900))
	}
	return body.String()
}

// discarded is a response writer that stores nothing.
type discarded struct {
	header http.Header
	status int
}

func (d *discarded) Header() http.Header         { return d.header }
func (d *discarded) Write(p []byte) (int, error) { return len(p), nil }
func (d *discarded) WriteHeader(status int)      { d.status = status }

// sender returns a function that posts a body, and stores nothing.
func sender(t testing.TB, path, media, body string) func() {
	w := newWorld(t)
	w.discard = true
	return func() {
		r, response := httptest.NewRequest("POST", path, strings.NewReader(body)), &discarded{header: http.Header{}}
		r.Header.Set("Content-Type", media)
		w.ServeHTTP(response, r)
		if response.status != http.StatusOK {
			t.Fatalf("status %d", response.status)
		}
	}
}

func TestLinesDoNotAllocate(t *testing.T) {
	const lines = 2000
	for name, send := range map[string]func(){
		"bulk":          sender(t, "/_bulk", jsonMedia, accessLog(lines)),
		"bulk with ids": sender(t, "/_bulk", jsonMedia, withIDs(accessLog(lines))),
		"OTLP JSON":     sender(t, "/v1/logs", jsonMedia, otlpLog(lines)),
	} {
		// Under the race detector a sync.Pool drops items at random, so the mean of a few runs varies widely.
		if n := testing.AllocsPerRun(20, send); n > lines/4 {
			t.Errorf("%s: %.0f allocations for %d lines", name, n, lines)
		}
	}
}

func withIDs(body string) string {
	parts := strings.Split(body, `"logs"}}`)
	for i := range parts[1:] {
		parts[i] += fmt.Sprintf(`"logs","_id":"%d"}}`, i)
	}
	return strings.Join(parts, "")
}

// BenchmarkIngest covers a request from its body to its compressed batches and its response.
func BenchmarkIngest(b *testing.B) {
	const lines = 5000
	protobuf, err := transcode(nil, []byte(otlpLog(lines)))
	if err != nil {
		b.Fatal(err)
	}
	for _, c := range []struct{ name, path, media, body string }{
		{"bulk", "/_bulk", jsonMedia, accessLog(lines)},
		{"otlp-protobuf", "/v1/logs", protobufMedia, string(protobuf)},
		{"otlp-json", "/v1/logs", jsonMedia, otlpLog(lines)},
	} {
		b.Run("format="+c.name, func(b *testing.B) {
			send := sender(b, c.path, c.media, c.body)
			b.SetBytes(int64(len(c.body)))
			b.ReportAllocs()
			for b.Loop() {
				send()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*lines), "ns/line")
		})
	}
}
