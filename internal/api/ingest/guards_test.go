package ingest

import (
	"fmt"
	"testing"

	"github.com/chronik-stream/chronik/raftmeta"
)

func newestWorld(t *testing.T) *world {
	w := newWorld(t)
	if _, err := w.Propose(t.Context(), &raftmeta.RaiseFeatureLevel{Level: raftmeta.SupportedLevels.Max}); err != nil {
		t.Fatal(err)
	}
	return w
}

// Each guard, in each place where it can be given, against each kind of name. A rejected write creates nothing.
func TestGuardsRejectWrites(t *testing.T) {
	for guard, accepted := range map[string]map[string]bool{
		"require_alias":       {"alias": true, "rolling": true, "rolling-000001": false, "plain": false, "missing": false, "stream": false},
		"require_data_stream": {"alias": true, "plain": true, "missing": false, "index": false, "stream": true, "logs-a-b": true},
	} {
		for name, ok := range accepted {
			for place, write := range map[string]func(w *world, on bool) int{
				"URL of a document": func(w *world, on bool) int {
					return w.do(fmt.Sprintf("POST /%s/_doc?%s=%t", name, guard, on), "{}").Code
				},
				"URL of _create": func(w *world, on bool) int {
					return w.do(fmt.Sprintf("PUT /%s/_create/a?%s=%t", name, guard, on), "{}").Code
				},
				"URL of _bulk": func(w *world, on bool) int {
					return w.send(fmt.Sprintf("/%s/_bulk?%s=%t", name, guard, on), indexAction, "{}")[0].Status
				},
				"action": func(w *world, on bool) int {
					return w.send(fmt.Sprintf("/%s/_bulk?%s=%t", name, guard, !on), fmt.Sprintf(`{"create":{%q:%t}}`, guard, on), "{}")[0].Status
				},
			} {
				w := newestWorld(t)
				w.expect("PUT /plain", `{"aliases":{"alias":{}}}`, 200, "")
				w.expect("PUT /rolling-000001", `{"aliases":{"rolling":{"is_write_index":true}}}`, 200, "")
				w.expect("PUT /_index_template/stream", `{"index_patterns":"stream","data_stream":{}}`, 200, "")
				w.expect("PUT /_index_template/index", `{"index_patterns":"index"}`, 200, "")
				got := write(w, true)
				if want := map[bool]int{true: 201, false: 404}[ok]; got != want || !ok && w.img.TopicCount()+len(w.logs) != 2 {
					t.Errorf("%s in the %s, for %s: status %d, with %d topics", guard, place, name, got, w.img.TopicCount())
				}
				if got := write(w, false); got != 201 {
					t.Errorf("no %s in the %s, for %s: status %d", guard, place, name, got)
				}
			}
		}
	}
}

func TestOptionsOfAWriteHaveTheirMeaning(t *testing.T) {
	w := newestWorld(t)
	got := w.send("/t/_bulk", `{"index":{"_id":"a"}}`, "{}", `{"index":{"_id":"a","op_type":"create"}}`, "{}", `{"index":{"_id":""}}`, "{}",
		`{"index":{"op_type":"update"}}`, "{}", `{"create":{"op_type":"index"}}`, "{}", `{"delete":{"_id":""}}`, `{"index":{"_id":null,"op_type":"index"}}`, "{}")
	for i, want := range []int{201, 409, 400, 400, 400, 400, 201} {
		if got[i].Status != want {
			t.Errorf("item %d: %+v, want status %d", i, got[i], want)
		}
	}
	for parameter, status := range map[string]int{
		"op_type=CREATE": 201, "op_type=upsert": 400,
		"wait_for_active_shards=1": 201, "wait_for_active_shards=all": 201, "wait_for_active_shards=2": 400, "wait_for_active_shards=some": 400,
	} {
		w.expect("POST /t/_doc?"+parameter, "{}", status, "")
	}
	w.expect("PUT /_index_template/manual", `{"index_patterns":"manual","allow_auto_create":false}`, 200, "")
	w.expect("POST /manual/_doc", "{}", 404, "allow_auto_create")
	w.expect("PUT /manual", "", 200, "")
	w.expect("POST /manual/_doc", "{}", 201, "")

	shrunk := &raftmeta.Topic{Partitions: []raftmeta.Partition{{Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}}}}
	for wanted, fails := range map[int]bool{1: false, 2: false, 3: true, allReplicas: true} {
		if f := checkActive(wanted, shrunk, 0); (f != nil) != fails || fails && !f.Retriable() {
			t.Errorf("%d replicas of 2 in sync: %v", wanted, f)
		}
	}
}

// Each option that Chronik cannot apply is rejected in each request that can have it, and the reason names it.
func TestARejectionNamesItsOption(t *testing.T) {
	w := newestWorld(t)
	w.expect("PUT /t", "", 200, "")
	everywhere := func(member, value, reason string) {
		t.Helper()
		part := fmt.Sprintf("%q:%s", member, value)
		w.expect("PUT /new", "{"+part+"}", 400, reason)
		w.expect("PUT /_template/l", `{"index_patterns":"l",`+part+"}", 400, reason)
		w.expect("PUT /_index_template/i", `{"index_patterns":"i","template":{`+part+"}}", 400, reason)
		w.expect("PUT /_component_template/c", `{"template":{`+part+"}}", 400, reason)
		w.expect("PUT /t/_"+map[string]string{"mappings": "mapping", "settings": "settings"}[member], value, 400, reason)
	}
	for options, reason := range map[string]string{
		`"analyzer":"starts","search_analyzer":"standard"`:  "[starts]",
		`"analyzer":"english","search_analyzer":"standard"`: "[search_analyzer]",
		`"search_analyzer":"mine"`:                          "[search_analyzer]",
		`"search_quote_analyzer":"simple"`:                  "[search_quote_analyzer]",
		`"similarity":"boolean"`:                            "[similarity]",
		`"boost":2`:                                         "[boost]",
		`"coerce":false`:                                    "[coerce]",
		`"ignore_malformed":false`:                          "[ignore_malformed]",
		`"split_queries_on_whitespace":true`:                "[split_queries_on_whitespace]",
		`"null_value":"null"`:                               "[null_value]",
		`"dynamic":"strict"`:                                "[dynamic]",
	} {
		field := `{"type":"text",` + options + `}`
		for _, place := range []string{
			`{"properties":{"a":%s}}`, `{"_doc":{"properties":{"a":{"properties":{"b":%s}}}}}`, `{"properties":{"a":{"type":"keyword","fields":{"text":%s}}}}`,
			`{"dynamic_templates":[{"d":{"match":"*","mapping":%s}}]}`,
			`{"dynamic_templates":[{"d":{"match":"*","mapping":{"type":"keyword","fields":{"text":%s}}}}]}`,
		} {
			everywhere("mappings", fmt.Sprintf(place, field), reason)
		}
	}
	for m, reason := range map[string]string{
		`{"dynamic":"strict"}`: "strict", `{"dynamic":false,"properties":{"a":{"type":"long"}}}`: "[dynamic]", `{"enabled":false}`: "[enabled]",
		`{"properties":{"o":{"dynamic":"false","properties":{"a":{"type":"long"}}}}}`: "[dynamic]",
		`{"_routing":{"required":true}}`:                                              "[_routing.required]", `{"numeric_detection":true}`: "[numeric_detection]",
		`{"runtime":{"a":{"type":"long"}}}`: "[runtime]", `{"_meta":1}`: "[_meta]", `{"properties":{"a":{"type":"alias"}}}`: "[path]",
		`{"properties":{"a":{"type":"text","fields":{"de":{"type":"text","analyzer":"german"}}}}}`: "[analyzer]",
		`{"dynamic_templates":[{"d":{"match":"a.*","match_pattern":"regex","mapping":{}}}]}`:       "[match_pattern]",
	} {
		everywhere("mappings", m, reason)
		everywhere("mappings", `{"_doc":`+m+"}", reason)
	}
	for name := range analyzers {
		if name != "" {
			everywhere("settings", `{"index":{"analysis":{"analyzer":{"`+name+`":{"tokenizer":"standard"}}}}}`, name+"]")
			everywhere("settings", `{"analysis.analyzer.`+name+`.tokenizer":"standard"}`, name+"]")
		}
	}
	for name := range fixedSettings {
		everywhere("settings", `{"index.`+name+`":"other"}`, "["+name+"]")
	}
	everywhere("settings", `{"index":{"mode":"time_series"}}`, "[mode]")
	everywhere("settings", `{"query":{"default_field":["message"]}}`, "[query.default_field]")
	w.expect("PUT /_index_template/i", `{"index_patterns":"i","data_stream":{"hidden":true}}`, 400, "hidden")

	w.expect("PUT /neutral", `{"settings":{"blocks":{"write":false},"query.default_field":["a","fields.*"],"analysis":{"analyzer":{"default_x":{}}}},`+
		`"mappings":{"dynamic":true,"_routing":{"required":false},"numeric_detection":false,"properties":{"@timestamp":{"type":"date","ignore_malformed":false},`+
		`"o":{"dynamic":false},"a":{"type":"text","search_analyzer":"standard","similarity":"BM25","boost":1,"ignore_malformed":true}}}}`, 200, "")
	if got := w.fieldsOf("neutral"); got != "o:object(enabled=false),a:text" {
		t.Errorf("the fields are %s", got)
	}
	w.expect("PUT /neutral/_mapping", `{"properties":{"o":{"properties":{"a":{"type":"long"}}}}}`, 400, "[o] is not searched")
	w.expect("PUT /neutral/_mapping", `{"properties":{"a":{"type":"text","analyzer":"german"}}}`, 400, "analyzer=de")
}
