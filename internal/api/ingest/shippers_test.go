package ingest

import (
	"bytes"
	"compress/gzip"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/base/config"
)

func TestFluentBitNeverRepeatsStoredLines(t *testing.T) {
	w, agent := newWorld(t), []string{"User-Agent", "Fluent-Bit"}
	const good, bad = `{"create":{"_index":"logs"}}` + "\n{}\n", `{"create":{"_index":"getty@tty1"}}` + "\n{}\n"
	r := w.expect("POST /_bulk", strings.Repeat(good, 5000)+bad, 200, `"errors":false,"items":[`, agent...)
	if warning := r.Header().Get("Warning"); r.Body.Len() > 100 || !strings.Contains(warning, "1 of 5001") || len(w.values("logs", 0)) != 5000 {
		t.Errorf("a response of %d bytes, with the warning %q", r.Body.Len(), warning)
	}
	w.expect("POST /_bulk", bad, 400, "invalid_index_name_exception", agent...)
}

func TestRetriesOfWholeRequestsDoNotMultiplyOtherLines(t *testing.T) {
	w, agent := newWorld(t), []string{"User-Agent", "Vector/0.50.0"}
	w.expect("PUT /logs", `{"settings":{"number_of_shards":2}}`, 200, "")
	var body string
	for _, id := range []string{"a", "b", "c", "d", "e", "f"} {
		body += `{"index":{"_id":"` + id + `"}}` + "\n{}\n"
	}
	w.failing = map[int32]error{1: kerr.NotEnoughReplicas}
	w.expect("POST /logs/_bulk", body, 503, "", agent...)
	once := len(w.values("logs", 0))
	for range 5 {
		w.expect("POST /logs/_bulk", body, 503, "", agent...)
	}
	w.failing = nil
	w.expect("POST /logs/_bulk", body, 200, `"errors":false`, agent...)
	if got := len(w.values("logs", 0)); once == 0 || got != 2*once || len(w.values("logs", 1)) != 6-once {
		t.Errorf("the available partition has %d records for %d lines", got, once)
	}
}

func TestShippersThatRepeatRequestsWaitForTheirQuota(t *testing.T) {
	w := newWorld(t)
	for agent, status := range map[string]int{"Fluent-Bit": 200, "Logstash/9.1.0": 200, "Vector/0.50.0": 429} {
		w.throttled = 3
		w.expect("POST /t/v1/logs", protobufLine("a"), status, "", "User-Agent", agent, "Content-Type", protobufMedia)
	}
}

func TestRejectionsAreLoggedForEachIndex(t *testing.T) {
	w, now := newWorld(t), time.Unix(1e9, 0)
	var log bytes.Buffer
	w.Logger, w.Now = slog.New(slog.NewTextHandler(&log, nil)), func() time.Time { return now }
	logged := func(parts ...string) {
		t.Helper()
		lines := strings.Split(log.String(), "\n")
		for i, part := range parts {
			if len(lines) != len(parts)+1 || !strings.Contains(lines[i], part) {
				t.Fatalf("want %q in:\n%s", parts, &log)
			}
		}
		log.Reset()
	}
	for range 3 {
		w.send("/noisy/_bulk", indexAction, "{", indexAction, "{}", indexAction, "[]")
	}
	w.expect("POST /quiet/_doc", "{", 400, "")
	w.expect("POST /piped/_bulk?pipeline=geo", "{}", 400, "")
	logged(`lines=2 index=noisy status=400 reason="failed to parse`, "index=quiet", `index=piped status=400 reason="pipeline [geo]`)
	now = now.Add(rejectionInterval)
	w.send("/noisy/_bulk", indexAction, "{")
	logged("suppressed=2")
}

func TestLogstashMayLeaveGzipOpen(t *testing.T) {
	flushed := func(text string) string {
		var packed bytes.Buffer
		z := gzip.NewWriter(&packed)
		z.Write([]byte(text))
		z.Flush()
		return packed.String()
	}
	w, lines := newWorld(t), indexAction+"\n{}\n"
	w.expect("POST /t/_bulk", flushed(lines), 400, "unexpected EOF", "Content-Encoding", "gzip", "User-Agent", "curl/8.0")
	w.expect("POST /t/_bulk", flushed(lines+indexAction), 400, "unexpected EOF", "Content-Encoding", "gzip", "User-Agent", "Logstash/9.1.0")
	w.expect("POST /t/_bulk", flushed(lines), 200, `"errors":false`, "Content-Encoding", "gzip", "User-Agent", "Logstash/9.1.0")
	if got := w.values("t", 0); len(got) != 1 {
		t.Errorf("stored %q", got)
	}
}

func TestZstdBodies(t *testing.T) {
	w := newWorld(t, "http.ingest.max.request.bytes", "2000")
	encoder, _ := zstd.NewWriter(nil)
	packed := func(blanks int) string {
		return string(encoder.EncodeAll([]byte(indexAction+"\n{}\n"+strings.Repeat("\n", blanks)), nil))
	}
	w.expect("POST /t/_bulk", packed(2000), 413, "2000", "Content-Encoding", "zstd")
	w.expect("POST /t/_bulk", packed(1000)[:20], 400, "could not be read", "Content-Encoding", "zstd")
	w.expect("POST /t/_bulk", packed(1000), 200, `"errors":false`, "Content-Encoding", "zstd")
	if got := w.values("t", 0); len(got) != 1 {
		t.Errorf("stored %q", got)
	}
}

// The world reads each batch with the default limits.
func TestStoredLinesCanBeRead(t *testing.T) {
	w := newWorld(t)
	line := func(size int) string { return `{"log":"` + strings.Repeat("x", size) + `"}` }
	got := w.send("/t/_bulk", indexAction, line(6<<20), indexAction, line(maxLine), indexAction, "{}")
	if got[0].Status != 201 || got[1].Status != 400 || got[2].Status != 201 {
		t.Errorf("%+v", got)
	}
}

func TestIndexBehindAWriteAlias(t *testing.T) {
	w := newWorld(t)
	w.Now = func() time.Time { return time.Date(2026, 1, 15, 12, 0, 0, 0, time.UTC) }
	const index = "app-2026.01.15-000001"
	w.expect("PUT /%3Capp-%7Bnow%2Fd%7D-000001%3E", `{"aliases":{"app":{"is_write_index":true}}}`, 200, "")
	w.expect("POST /"+index+"/_doc", "{}", 201, `"_id":"0-0"`)
	w.expect("POST /app/_doc", "{}", 201, `"_id":"0-1"`)
	w.expect("PUT /"+index, "", 400, alreadyExists)
	w.expect("PUT /"+index+"/_mapping", `{"properties":{"a":{"type":"ip"}}}`, 200, "")
	if topic, _ := w.img.Topic("", "app"); topic.Config[config.SearchIndexName] != index || w.fieldsOf("app") != "a:ip" {
		t.Errorf("configs: %v", topic.Config)
	}
	w.expect("DELETE /"+index, "", 400, "use DELETE /app")
	w.expect("DELETE /app", "", 200, "")
	if n := w.img.TopicCount(); n != 0 {
		t.Errorf("%d topics are left", n)
	}
}
