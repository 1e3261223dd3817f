package ingest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/config"
)

func (w *world) fieldsOf(topic string) string {
	w.t.Helper()
	t, ok := w.img.Topic("", topic)
	if !ok {
		w.t.Fatalf("topic %s does not exist", topic)
	}
	if _, err := mapping.ParseConfig(t.Config); err != nil {
		w.t.Error(err)
	}
	return strings.TrimPrefix(t.Config[mapping.KeyFields], defaultFields+",")
}

// storeFields creates a topic with the entries that a mapping gave below feature level 7.
func (w *world) storeFields(topic, fields string) {
	w.t.Helper()
	w.expect("PUT /"+topic, "", 200, "")
	if err := w.SetTopicConfigs(w.t.Context(), topic, map[string]string{mapping.KeyFields: defaultFields + "," + fields}, nil); err != nil {
		w.t.Fatal(err)
	}
}

func TestMappingsBecomeSearchFields(t *testing.T) {
	for m, want := range map[string]string{
		`{"properties":{"a":{"properties":{"ip":{"type":"ip"}}},"n":{"type":"short"},"x":{"type":"float"}}}`:        "a.ip:ip,n:long,x:double",
		`{"_doc":{"properties":{"@timestamp":{"type":"date"},"at":{"type":"date","format":"date_optional_time"}}}}`: "at:date",
		`{"properties":{"m":{"type":"text","analyzer":"german"},"l":{"type":"flattened"}}}`:                         "m:text(analyzer=de),l.*:" + noDatesKind,
		`{"properties":{"m":{"type":"text","fields":{"keyword":{"type":"keyword"},"raw":{"type":"keyword"}}}}}`:     "m.raw:alias(m.keyword)",
		`{"properties":{"k":{"type":"keyword","fields":{"text":{"type":"text"}}},"o":{"type":"alias","path":"k"}}}`: "o:alias(k),k:keyword",
		`{"dynamic_templates":[{"m":{"match":"message","mapping":{"type":"text"}}},` +
			`{"s":{"match_mapping_type":"string","mapping":{"type":"keyword"}}}]}`: "*.message:text,*:keyword",
	} {
		w := newWorld(t)
		w.expect("PUT /own", `{"mappings":`+m+`}`, 200, "")
		w.expect("PUT /later", "", 200, "")
		w.expect("PUT /later/_mapping", m, 200, "")
		w.expect("PUT /later/_mapping", m, 200, "")
		w.expect("PUT /_template/l", `{"index_patterns":"legacy","mappings":`+m+`}`, 200, "")
		w.expect("PUT /_template/m", `{"index_patterns":"legacy","order":1}`, 200, "")
		w.expect("PUT /_component_template/c", `{"template":{"mappings":`+m+`}}`, 200, "")
		w.expect("PUT /_index_template/i", `{"index_patterns":"composed","composed_of":["c"]}`, 200, "")
		w.expect("DELETE /_component_template/c", "", 400, "still used")
		w.expect("POST /legacy/_doc", "{}", 201, "")
		w.expect("POST /composed/_doc", "{}", 201, "")
		for _, topic := range []string{"own", "later", "legacy", "composed"} {
			if got := w.fieldsOf(topic); got != want {
				t.Errorf("%s: topic %s has %s, want %s", m, topic, got, want)
			}
		}
	}
}

func TestExactTypes(t *testing.T) {
	const types = `"c":{"type":"constant_keyword","value":"a,b"},"n":{"type":"nested"},"o":{"enabled":false},"v":{"type":"version"}`
	const seconds = `"ts":{"type":"date","format":"epoch_second"}`
	w := newWorld(t)
	w.storeFields("old", "c:keyword,v:keyword")
	w.expect("PUT /new", `{"mappings":{"properties":{`+types+`,`+seconds+`}}}`, 200, "")
	for _, topic := range []string{"old", "new"} { // a shipper sends its mapping again
		w.expect("PUT /"+topic+"/_mapping", `{"properties":{`+types+`,`+seconds+`}}`, 200, "")
	}
	const want = "c:constant(a,b),n:unsupported(nested),o:object(enabled=false),ts:date(format=epoch_second),v:unsupported(version)"
	if got := w.fieldsOf("new"); got != want {
		t.Errorf("search.fields is %s", got)
	}
}

func TestNumericTypesKeepTheirPrecision(t *testing.T) {
	const types = `{"properties":{"p":{"scaling_factor":100,"type":"scaled_float"},"t":{"type":"date_nanos"},"u":{"type":"unsigned_long"}}}`
	w := newWorld(t)
	w.storeFields("old", "p:double,t:date")
	w.expect("PUT /new", `{"mappings":`+types+`}`, 200, "")
	for _, topic := range []string{"old", "new"} { // a shipper sends its mapping again
		w.expect("PUT /"+topic+"/_mapping", types, 200, "")
	}
	if got := w.fieldsOf("new"); got != "p:double(scaling_factor=100),t:date(nanos=true),u:long(unsigned=true)" {
		t.Errorf("search.fields is %s", got)
	}
	w.expect("PUT /new/_mapping", `{"properties":{"q":{"type":"scaled_float"}}}`, 400, "[scaling_factor] is required")
}

func TestMappingsThatWouldChangeResultsAreRejected(t *testing.T) {
	w := newWorld(t)
	w.expect("PUT /t", `{"mappings":{"properties":{"a":{"type":"ip"}}}}`, 200, "")
	for field, reason := range map[string]string{
		`{"type":"keyword"}`: "cannot be changed", `{"type":"join"}`: "[join]", `{"type":"text","analyzer":"mine"}`: "[mine]",
		`{"type":"keyword","normalizer":"lowercase"}`: "[normalizer]", `{"type":"ip","null_value":"::1"}`: "[null_value]",
		`{"type":"ip","copy_to":"b"}`: "[copy_to]", `{"type":"date","format":"dd.MM.yyyy"}`: "[dd.MM.yyyy]", `5`: "malformed",
		`{"type":"keyword","fields":{"n":{"type":"long"}}}`: "[a.n]",
	} {
		w.expect("PUT /t/_mapping", `{"properties":{"a":`+field+`}}`, 400, reason)
	}
	w.expect("PUT /t/_mapping", `{"runtime":{"a":{"type":"long"}}}`, 400, "[runtime]")
	w.expect("PUT /t/_mapping", `{"dynamic_templates":[{"s":{"match":"*","mapping":{"fields":{"raw":{"type":"keyword"}}}}}]}`, 400, "[raw]")
	w.expect("PUT /t*/_mapping", `{}`, 400, "name one index")
	w.expect("DELETE /t,u", "", 400, "name one index")
	w.expect("DELETE /t", "", 200, "acknowledged")
	w.expect("DELETE /t", "", 404, "index_not_found_exception")
	w.expect("DELETE /t?ignore_unavailable=true", "", 200, "")
}

// A format is accepted only if the index reads its dates, in UTC and in other zones.
func TestAcceptedDateFormatsAreRead(t *testing.T) {
	zones := map[string][]string{
		"": {""}, "'Z'": {"Z"}, "X": {"Z", "+01"}, "XX": {"Z", "+0100"}, "XXX": {"Z", "+01:00"}, "x": {"+01"}, "xx": {"+0100"},
		"xxx": {"+01:00"}, "Z": {"+0100"}, "ZZZZ": {"GMT+01:00"}, "ZZZZZ": {"Z", "+01:00"},
	}
	example := strings.NewReplacer("yyyy", "2026", "MM", "01", "dd", "31", "'T'", "T", "HH:mm:ss", "12:30:45", "SSS", "123")
	accepted := 0
	for _, day := range []string{"yyyy-MM-dd ", "yyyy-MM-dd'T'", "yyyy/MM/dd ", "yyyy/MM/dd'T'", "yyyy-MM/dd "} {
		for _, clock := range []string{"HH:mm:ss", "HH:mm:ss ", "HH:mm:ss.SSS", "HH:mm:ss,SSS "} {
			for zone, offsets := range zones {
				format := strings.TrimSpace(day + clock + zone)
				if checkDateFormat("at", format) != nil {
					continue
				}
				accepted++
				for _, offset := range offsets {
					text := strings.TrimSpace(example.Replace(day+clock) + offset)
					if _, ok := mapping.ParseTime(text); !ok {
						t.Errorf("%s is accepted, but %s is not read as a date", format, text)
					}
				}
			}
		}
	}
	if accepted < 50 {
		t.Errorf("only %d formats are accepted", accepted)
	}
}

// A dynamic template decides for the fields that it would decide for in Elasticsearch, or it is rejected.
func TestDynamicTemplatesCoverTheirFields(t *testing.T) {
	w := newWorld(t)
	const allKeywords = `{"all":{"match_mapping_type":"string","mapping":{"type":"keyword"}}}`
	w.expect("PUT /leaf", `{"mappings":{"properties":{"kept":{"type":"text","fields":{"keyword":{"type":"keyword"}}}},`+
		`"dynamic_templates":[{"k":{"match":["k*","*id*"],"mapping":{"type":"keyword"}}}]}}`, 200, "")
	w.expect("PUT /_template/low", `{"index_patterns":"legacy","mappings":{"dynamic_templates":[`+allKeywords+`]}}`, 200, "")
	w.expect("PUT /_template/high", `{"index_patterns":"legacy","order":1,"mappings":{"dynamic_templates":[`+
		`{"m":{"match":"msg*","mapping":{"type":"text"}}}]}}`, 200, "")
	w.expect("POST /legacy/_doc", "{}", 201, "")
	for name, keywords := range map[string]map[string]bool{
		"leaf":   {"kind": true, "a.kind": true, "a.idea": true, "kubernetes.msg": false, "a.kube.msg": false, "video.title": false, "kept": false},
		"legacy": {"msg": false, "a.msg_1": false, "msg.level": true, "other": true},
	} {
		topic, _ := w.img.Topic("", name)
		config, err := mapping.ParseConfig(topic.Config)
		if err != nil {
			t.Fatal(err)
		}
		m := mapping.NewMapping(config)
		for path, want := range keywords {
			if f, _ := m.Resolve(path); (f.Kind == mapping.Dynamic && m.IsKeyword(path)) != want {
				t.Errorf("with %s, whether %s is a keyword should be %t", w.fieldsOf(name), path, want)
			}
		}
	}
	for _, kind := range []string{"text", "keyword"} {
		first := `{"mappings":{"dynamic_templates":[{"x":{"match":"a*","unmatch":"*_id","mapping":{"type":"` + kind + `"}}}`
		w.expect("PUT /after-"+kind, first+","+allKeywords+"]}}", 400, "[unmatch]")
		w.expect("PUT /alone-"+kind, first+"]}}", 200, "")
	}
}

// largeMapping has as many fields as that of Filebeat.
func largeMapping() (body string, kindOf, nameOf func(int) string) {
	properties := object{"message": object{"type": "text"}, "source.ip": object{"type": "ip"}}
	kindOf = func(i int) string { return []string{"keyword", "keyword", "long", "date", "keyword"}[i%5] }
	nameOf = func(i int) string { return fmt.Sprintf("module%d.dataset%d.field_%d", i%60, i%7, i) }
	for i := range 7000 {
		properties[nameOf(i)] = object{"type": kindOf(i)}
	}
	properties[nameOf(0)+"_summary"] = object{"type": "text"}
	text, _ := json.Marshal(object{"mappings": object{"properties": properties}})
	return string(text), kindOf, nameOf
}

func TestLargeMappingsKeepEveryType(t *testing.T) {
	body, kindOf, nameOf := largeMapping()
	w := newWorld(t)
	w.expect("PUT /t", body, 200, "")
	w.expect("PUT /t/_mapping", `{"properties":{"`+nameOf(2)+`":{"type":"keyword"}}}`, 400, "cannot be changed")
	for range 2 {
		w.expect("PUT /t/_mapping", `{"properties":{"added":{"type":"ip"}}}`, 200, "")
	}
	w.expect("PUT /u", `{"mappings":{"date_detection":false,"dynamic_templates":[{"s":{"match_mapping_type":"string",`+
		`"mapping":{"type":"keyword"}}}]}}`, 200, "")
	if got := w.fieldsOf("u"); got != "*:"+noDatesKind {
		t.Errorf("strings as keywords: %s", got)
	}
	topic, _ := w.img.Topic("", "t")
	config, err := mapping.ParseConfig(topic.Config)
	if size := len(mappingIn(topic.Config)); err != nil || size > 64<<10 || len(config.Fields) != 1 {
		t.Fatalf("%d bytes and %d named fields: %v", size, len(config.Fields), err)
	}
	want := map[string]string{"added": "ip", "source.ip": "ip", "message": "dynamic", nameOf(0) + "0": "dynamic"}
	for i := range 7000 {
		want[nameOf(i)] = kindOf(i)
	}
	m := mapping.NewMapping(config)
	for name, kind := range want {
		if f, _ := m.Resolve(name); f.Kind.String() != kind || m.IsKeyword(name) != (kind == "keyword") {
			t.Fatalf("%s is %+v, want %s", name, f, kind)
		}
	}
}

func TestSubfieldsOfASmallMappingAreDeclared(t *testing.T) {
	w := newWorld(t)
	const properties = `{"properties":{"title":{"type":"text","fields":{"keyword":{"type":"keyword"}}},` +
		`"name":{"type":"keyword","fields":{"text":{"type":"text"}}}}}`
	w.expect("PUT /t", `{"mappings":`+properties+`}`, 200, "")
	w.expect("PUT /t/_mapping", properties, 200, "")
	w.expect("PUT /t/_mapping", `{"properties":{"added":{"type":"ip"}}}`, 200, "")
	w.expect("PUT /t/_mapping", `{"properties":{"title":{"type":"long"}}}`, 400, "from type [text]")
	topic, _ := w.img.Topic("", "t")
	declared, err := config.UnpackMapping(topic.Config[config.SearchMapping])
	if fields := w.fieldsOf("t"); err != nil || fields != "name:keyword,added:ip" || declared != "name.text:text,title:text" {
		t.Errorf("named %s, declared %s: %v", fields, declared, err)
	}
}

func TestDynamicTemplatesForOtherTypesGetAWarning(t *testing.T) {
	for template, warns := range map[string]bool{
		`"match_mapping_type":"string","mapping":{"type":"keyword"}`: false, `"match_mapping_type":"string","mapping":{"type":"text"}`: false,
		`"match_mapping_type":"string","mapping":{"type":"ip"}`: true, `"match_mapping_type":"long","mapping":{"type":"keyword"}`: true,
		`"match":"*_msg","mapping":{"type":"text"}`: true, `"match":"*_at","mapping":{"type":"date"}`: true,
	} {
		r := newWorld(t).expect("PUT /t", `{"mappings":{"dynamic_templates":[{"a":{`+template+`}}]}}`, 200, "")
		if warning := r.Header().Get("Warning"); (warning != "") != warns {
			t.Errorf("%s: the warning is %q", template, warning)
		}
	}
}

func TestAddedFieldsCountTowardsTheLimit(t *testing.T) {
	w := newWorld(t)
	fields := make([]string, 20_000)
	for i := range fields {
		fields[i] = fmt.Sprintf(`"f%d":{"type":"long"}`, i)
	}
	w.expect("PUT /t", `{"mappings":{"properties":{`+strings.Join(fields, ",")+`}}}`, 200, "")
	w.expect("PUT /t/_mapping", `{"properties":{"added":{"type":"ip"}}}`, 400, "may have 20000 fields")
}

func TestOTLPRejectsOnlyTheLineThatItCannotKeep(t *testing.T) {
	for _, value := range []string{
		`{"intValue":"9223372036854775808"}`, `{"intValue":1.5}`,
		`{"stringValue":5}`, `{"doubleValue":1e999}`, `{"bytesValue":"*"}`,
		strings.Repeat(`{"arrayValue":{"values":[`, 60) + strings.Repeat(`]}}`, 60),
	} {
		w := newWorld(t)
		w.expect("POST /v1/logs", `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":`+value+`},`+
			`{"body":{"intValue":9007199254740993.0}},{"body":{"stringValue":"\ufffd"}}]}]}]}`, 200, `"rejectedLogRecords":"1"`)
		if got := w.values(otlpTopic, 0); !slices.Equal(got, []string{`{"body":9007199254740993}`, "{\"body\":\"\ufffd\"}"}) {
			t.Errorf("%.40s: stored %q", value, got)
		}
	}
}

func TestShippersGetFailuresInAFormThatTheyRetry(t *testing.T) {
	w := newWorld(t)
	w.failing = map[int32]error{0: kerr.NotEnoughReplicas}
	for agent, status := range map[string]int{"": 503, "syslog-ng 3.38.1/libcurl": 503, "Fluent-Bit": 503, "Vector/0.50.0": 503, "Logstash/9.1.0": 200} {
		w.expect("POST /t/_bulk", indexAction+"\n{}\n", status, "unavailable_shards_exception", "User-Agent", agent)
	}
}
