package ingest

import (
	"fmt"
	"strings"
	"testing"
)

func TestTemplatesApplyToNewTopics(t *testing.T) {
	w := newWorld(t)
	for path, body := range map[string]string{
		"_ilm/policy/month": `{"policy":{"phases":{"hot":{},"delete":{"min_age":"30d","actions":{"delete":{}}}}}}`,
		"_ilm/policy/keep":  `{"policy":{"phases":{"delete":{"min_age":"1d","actions":{}}}}}`,
		"_index_template/a": `{"index_patterns":["logs-*"],"template":{"settings":{"index":{"number_of_shards":"2",` +
			`"lifecycle":{"name":"month"}}}}}`,
		"_index_template/b": `{"index_patterns":"logs-b*","priority":5,"template":{"lifecycle":{"data_retention":"1h"},` +
			`"settings":{"index.lifecycle.name":"keep","number_of_shards":3}}}`,
		"_template/a": `{"index_patterns":["*s-*"],"order":9,"settings":{"number_of_shards":4}}`,
	} {
		w.expect("PUT /"+path, body, 200, `{"acknowledged":true}`)
	}
	w.expect("POST /logs-a/_doc", "{}", 201, "")
	w.expect("PUT /_data_stream/logs-b", "", 200, "")
	w.expect("POST /metrics-a/_doc", "{}", 201, "")
	w.expect("POST /other/_doc", "{}", 201, "")
	w.expect("PUT /logs-c", `{"settings":{"number_of_shards":5}}`, 200, "")
	w.expect("PUT /%3Clogs-%7Bnow%2Fd%7D-000001%3E", `{"aliases":{"logs":{"is_write_index":true}}}`, 200, "")
	for name, want := range map[string]string{
		"logs-a": "2 2592000000", "logs-b": "3 -1", "metrics-a": "4 -1", "other": "1 -1", "logs-c": "5 2592000000",
		"logs": "2 2592000000",
	} {
		topic, ok := w.img.Topic("", name)
		if !ok || fmt.Sprint(len(topic.Partitions), " ", topic.Config["retention.ms"]) != want ||
			topic.Config["search.enable"] != "true" {
			t.Errorf("%s: %+v, want partitions and retention %q", name, topic, want)
		}
	}
	w.expect("PUT /logs-a", "", 400, alreadyExists)
	w.expect("GET /_data_stream/logs-*?filter_path=*.name", "", 200,
		`[{"name":"logs-a"},{"name":"logs-b"},{"name":"logs-c"}]`)
	w.expect("GET /_data_stream/none", "", 404, "index_not_found_exception")
	w.expect("GET /_index_template/a", "", 200, `{"index":{"lifecycle":{"name":"month"},"number_of_shards":"2"}}`)
	w.expect("GET /_template", "", 200, `"order":9`)
	w.expect("GET /_ilm/policy/month", "", 200, `"min_age":"2592000000ms"`)
	w.expect("PUT /_index_template/a?create=true", `{"index_patterns":"x"}`, 400, "already exists")
	w.expect("DELETE /_index_template/a", "", 200, "")
	w.expect("DELETE /_index_template/a", "", 404, "not found")
	w.expect("HEAD /_index_template/a", "", 404, "")
	w.expect("HEAD /_template/a", "", 200, "")
}

func TestTemplatesNameWhatTheyIgnoreOrReject(t *testing.T) {
	w := newWorld(t)
	const put = "PUT /_index_template/a"
	body := `{"index_patterns":"a","template":{"mappings":{},"settings":{"number_of_replicas":0}}}`
	got := w.expect(put, body, 200, "").Header().Get("Warning")
	if !strings.HasSuffix(got, `ignored: number_of_replicas"`) {
		t.Errorf("warning: %q", got)
	}
	for body, reason := range map[string]string{
		`{}`: "[index_patterns] is missing", `{"index_patterns":`: "malformed", `{"index_patterns":["a,b"]}`: "[a,b]",
		`{"index_patterns":"a","composed_of":["x"]}`: "[composed_of]", `{"colour":1}`: "[colour]", `{"template":1}`: "must be an object",
		`{"template":{"aliases":{"x":{"routing":"a"}}}}`:                      "filter or routing",
		`{"template":{"settings":{"default_pipeline":"geo"}}}`:                "pipeline [geo]",
		`{"template":{"settings":{"number_of_shards":10001}}}`:                "10000",
		`{"template":{"lifecycle":{"data_retention":"long"}}}`:                "duration",
		`{"index_patterns":[` + strings.Repeat(`"a",`, maxPatterns) + `"a"]}`: "up to 100",
	} {
		w.expect(put, body, 400, reason)
	}
}

func TestAMissingPolicyIsReported(t *testing.T) {
	w := newWorld(t)
	w.expect("PUT /_index_template/a", `{"index_patterns":"a","template":{"settings":{"lifecycle.name":"year"}}}`, 200, "")
	if got := w.expect("POST /a/_doc", "{}", 201, "").Header().Get("Warning"); !strings.Contains(got, "[year] does not exist") {
		t.Errorf("warning: %q", got)
	}
}

func TestTheNumberOfTemplatesIsBounded(t *testing.T) {
	w := newWorld(t)
	for i := range maxTemplates {
		w.expect(fmt.Sprint("PUT /_ilm/policy/", i), "{}", 200, "")
	}
	w.expect("PUT /_index_template/a", `{"index_patterns":"a"}`, 400, "delete some")
	w.expect("PUT /_ilm/policy/0", "{}", 200, "")
	w.expect("DELETE /_ilm/policy/0", "", 200, "")
	w.expect("PUT /_index_template/a", `{"index_patterns":"a"}`, 200, "")
}

func TestMissingTopicsWithoutAutomaticCreation(t *testing.T) {
	w := newWorld(t, "auto.create.topics.enable", "false")
	w.expect("PUT /there", "", 200, "")
	got := w.send("/there/_bulk", `{"index":{"_index":"missing"}}`, "{}", indexAction, "{}")
	if got[0].Status != 404 || !strings.Contains(got[0].Error.Reason, "auto.create") || got[1].Status != 201 {
		t.Errorf("%+v", got)
	}
}
