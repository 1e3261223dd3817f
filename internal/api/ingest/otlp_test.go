package ingest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/jsonlex"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// exportOf returns a request with log records of one resource and scope.
func exportOf(records string) string {
	return `{"resourceLogs":[{"scopeLogs":[{"logRecords":[` + records + `]}]}]}`
}

var oneLine = exportOf(`{"body":{"stringValue":"a"}}`)

func otlpLog(n int) string {
	records := make([]string, n)
	for i := range records {
		records[i] = fmt.Sprintf(`{"timeUnixNano":"17684784000%08d","severityText":"INFO","traceId":"%032x",`+
			`"body":{"stringValue":"GET /api/orders/%d returned 200 to a client in the European region"},`+
			`"attributes":[{"key":"status","value":{"intValue":"200"}},{"key":"ms","value":{"doubleValue":%d.5}}]}`,
			i, uint64(i)*0x9e3779b97f4a7c15, i*7919, i%900)
	}
	return strings.Replace(exportOf(strings.Join(records, ",")), `"scopeLogs"`,
		`"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop"}}]},"scopeLogs"`, 1)
}

const everyField = `{"resourceLogs":[{
	"scopeLogs":[{"logRecords":[
		{"timeUnixNano":"1768478400123456789","observedTimeUnixNano":1768478401000000000,"severityNumber":17,
		 "severityText":"ERROR","body":{"stringValue":"disk \"a\"\nis full"},"flags":1,"eventName":"disk.full",
		 "traceId":"5B8EFFF798038103D269B633813FC60C","spanId":"0000000000000000","droppedAttributesCount":0,
		 "attributes":[
			{"key":"zone","value":{"stringValue":"of the record"}},{"key":"body","value":{"boolValue":true}},
			{"key":"id","value":{"intValue":"-9007199254740993"}},{"key":"raw","value":{"bytesValue":"AAH/"}},
			{"key":"none","value":{}},{"key":"odd","value":{"doubleValue":"NaN"}}]},
		{"observed_time_unix_nano":"1768478401000000000","severityText":null,"body":{"kvlistValue":{"values":[
			{"key":"list","value":{"arrayValue":{"values":[{"doubleValue":0.5},{"arrayValue":{}},{"stringValue":""}]}}}]}}}],
		"scope":{"name":"app","version":"1.2","attributes":[{"key":"zone","value":{"stringValue":"of the scope"}}]}}],
	"resource":{"attributes":[
		{"key":"service.name","value":{"stringValue":"shop"}},{"key":"zone","value":{"stringValue":"of the resource"}}]}
},{"scopeLogs":[{"logRecords":[{}]}]}]}`

func TestOTLPRecordsAreFlat(t *testing.T) {
	w := newWorld(t)
	w.expect("POST /v1/logs", everyField, 200, "{}")
	want := []string{
		`{"@timestamp":"2026-01-15T12:00:00.123456789Z","observed_timestamp":"2026-01-15T12:00:01Z",` +
			`"severity_text":"ERROR","severity_number":17,"body":"disk \"a\"\nis full","event_name":"disk.full",` +
			`"trace_id":"5b8efff798038103d269b633813fc60c","trace_flags":1,"zone":"of the record","attributes.body":true,` +
			`"id":-9007199254740993,"raw":"AAH/","none":null,"odd":"NaN","service.name":"shop","scope.name":"app",` +
			`"scope.version":"1.2"}`,
		`{"@timestamp":"2026-01-15T12:00:01Z","observed_timestamp":"2026-01-15T12:00:01Z","body":{"list":[0.5,[],""]},` +
			`"service.name":"shop","zone":"of the scope","scope.name":"app","scope.version":"1.2"}`,
		`{}`,
	}
	if got := w.values(otlpTopic, 0); !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestOTLPTakesEveryFormOfProtobufJSON(t *testing.T) {
	for value, want := range map[string]string{
		`"bytesValue":"-_8="`: `"+/8="`, `"bytesValue":"+/8"`: `"+/8="`, `"intValue":"1e3"`: "1000", `"intValue":-1.0`: "-1",
	} {
		w := newWorld(t)
		w.expect("POST /v1/logs", exportOf(`{"body":{`+value+`}}`), 200, "{}")
		if got := w.values(otlpTopic, 0); !slices.Equal(got, []string{`{"body":` + want + `}`}) {
			t.Errorf("%s: %s", value, got)
		}
	}
	newWorld(t).expect("POST /v1/logs", exportOf(`{"body":{"intValue":1.5}}`), 400, "malformed")
}

// protobufLine returns a request with one record, by the field numbers of OTLP's specification.
func protobufLine(body string) string {
	line := protowire.AppendFixed64(protowire.AppendTag(nil, 1, protowire.Fixed64Type), 1768478400e9)
	line = protowire.AppendFixed32(protowire.AppendTag(line, 8, protowire.Fixed32Type), 1)
	line = appendField(appendField(line, 5, appendField(nil, 1, []byte(body))), 99, []byte("of a later version"))
	return string(appendField(nil, 1, appendField(nil, 2, appendField(nil, 2, line))))
}

func TestOTLPInProtobuf(t *testing.T) {
	w, media := newWorld(t), []string{"Content-Type", protobufMedia}
	w.expect("POST /mine/v1/logs", protobufLine("a\xffb"), 200, "", media...)
	if r := w.expect("POST /mine/v1/logs", protobufLine("a\uFFFDb"), 200, "", media...); r.Body.Len() > 0 {
		t.Errorf("response: %q", r.Body)
	}
	want := `{"@timestamp":"2026-01-15T12:00:00Z","body":"a` + "\uFFFD" + `b","trace_flags":1}`
	if got := w.values("mine", 0); !slices.Equal(got, []string{want, want}) {
		t.Errorf("records: %q", got)
	}
	w.expect("POST /mine/v1/logs", protobufLine("a")+protobufLine("b")[:10], 400, "unexpected EOF", media...)
	w.expect("POST /mine/v1/logs", "", 200, "", media...)
	if n := len(w.values("mine", 0)); n != 2 {
		t.Errorf("%d records after a malformed request and an empty one", n)
	}
}

func TestOTLPReportsRejectedLines(t *testing.T) {
	w := newWorld(t)
	w.rules.MaxMessageBytes, w.rules.ForceCodec = 1000, true
	long := strings.Repeat("a", 1000)
	w.expect("POST /v1/logs", exportOf(`{},{"body":{"stringValue":"`+long+`"}}`), 200, `"rejectedLogRecords":"1"`)
	r := w.expect("POST /v1/logs", protobufLine("a")+protobufLine(long), 200, "TOO_LARGE", "Content-Type", protobufMedia)
	partial, _ := consumeField(r.Body.Bytes())
	if partial.number != 1 || !strings.HasPrefix(string(partial.bytes), "\x08\x01") {
		t.Errorf("response: %q", r.Body)
	}
	w.expect("POST /v1/logs", protobufLine(long), 400, "TOO_LARGE", "Content-Type", protobufMedia)
	w.expect("POST /v1/logs", exportOf(`{"traceId":"xy"}`), 400, "malformed")
	w.expect("POST /v1/logs", `{"resourceLogs":[{"instrumentationLibraryLogs":[{"logRecords":[{}]}]}]}`, 400, "obsolete")
	w.expect("POST /v1/logs", oneLine, 415, "text/plain", "Content-Type", "text/plain")
	deep := strings.Repeat(`{"arrayValue":{"values":[`, 60) + strings.Repeat(`]}}`, 60)
	w.expect("POST /v1/logs", exportOf(`{"body":`+deep+`}`), 400, "nested")
}

// A request that is within the limit as it was sent is stored, although its records do not fit into memory together.
func TestOTLPStoresLargeResourcesInParts(t *testing.T) {
	const lines = 8192
	w := newWorld(t, "http.ingest.max.request.bytes", "1000000")
	w.Memory = budget.NewPool("memory", 64<<20)
	withScope := func(bytes, lines int) string {
		records := make([]string, lines)
		for i := range records {
			records[i] = fmt.Sprintf(`{"body":{"intValue":%d}}`, i)
		}
		return strings.Replace(exportOf(strings.Join(records, ",")), `"logRecords"`,
			`"scope":{"name":"`+strings.Repeat("a", bytes)+`"},"logRecords"`, 1)
	}
	w.expect("POST /v1/logs", withScope(10_000, lines), 200, "{}")
	got := w.values(otlpTopic, 0)
	for i, value := range got {
		if value != fmt.Sprintf(`{"body":%d,"scope.name":"%s"}`, i, strings.Repeat("a", 10_000)) {
			t.Fatalf("record %d is %.100s", i, value)
		}
	}
	w.expect("POST /v1/logs", withScope(300_000, lines), 413, "copy of its resource")
	if n := len(w.values(otlpTopic, 0)); len(got) != lines || n != lines {
		t.Errorf("%d records, and %d after a rejected request", len(got), n)
	}
}

func TestOTLPNamesTheLevelOfASeverityNumber(t *testing.T) {
	for number, want := range map[int]string{1: "TRACE", 8: "DEBUG", 9: "INFO", 13: "WARN", 20: "ERROR", 24: "FATAL", 25: "", 0: ""} {
		w := newWorld(t)
		w.expect("POST /v1/logs", exportOf(fmt.Sprintf(`{"severityNumber":%d}`, number)), 200, "{}")
		var got struct {
			Text string `json:"severity_text"`
		}
		if err := json.Unmarshal([]byte(w.values(otlpTopic, 0)[0]), &got); err != nil || got.Text != want {
			t.Errorf("severity %d is %q, want %q (%v)", number, got.Text, want, err)
		}
	}
}

func TestPathsOfOtherAPIsCreateNoTopic(t *testing.T) {
	w := newWorld(t)
	for _, path := range []string{"/v1development/profiles", "/v1/traces", "/v1/metrics", "/v0.4/traces"} {
		w.expect("POST "+path, "{}", 404, "")
	}
	w.expect("POST /vpn/events", "{}", 201, "")
}

// FuzzOTLP checks that whatever is accepted, in either encoding, becomes JSON objects.
func FuzzOTLP(f *testing.F) {
	transcoded, _ := transcode(nil, []byte(everyField))
	for _, seed := range []string{everyField, string(transcoded), protobufLine("a")} {
		f.Add(seed)
	}
	w := newWorld(f)
	testutil.Fuzz(f, func(t *testing.T, body string) {
		w.t = t
		clear(w.logs)
		for _, media := range []string{jsonMedia, protobufMedia} {
			if response := w.do("POST /v1/logs", body, "Content-Type", media); response.Code >= 500 {
				t.Fatalf("status %d: %s", response.Code, response.Body)
			}
		}
		for _, value := range w.values(otlpTopic, 0) {
			if !json.Valid([]byte(value)) || jsonlex.CheckObject([]byte(value)) != nil {
				t.Fatalf("record %q", value)
			}
		}
	})
}
