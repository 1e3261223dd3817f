package broker

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// drawMapping returns a mapping with random fields and dynamic templates, and some more keywords.
func drawMapping(r *rand.Rand, keywords int) string {
	fields := []string{
		`"type":"keyword"`, `"type":"text"`, `"type":"long"`, `"type":"ip"`, `"type":"date_nanos"`, `"type":"unsigned_long"`, `"type":"geo_point"`,
		`"type":"text","analyzer":"german"`, `"type":"date","format":"epoch_second"`, `"type":"scaled_float","scaling_factor":100`,
		`"type":"constant_keyword","value":"a b"`, `"enabled":false`, `"type":"flattened"`, `"type":"alias","path":"target"`,
		`"type":"text","fields":{"raw":{"type":"keyword"}}`, `"type":"text","fields":{"keyword":{"type":"keyword"},"same":{"type":"text"}}`,
		`"type":"text","analyzer":"english","fields":{"raw":{"type":"keyword"}}`, `"type":"keyword","fields":{"text":{"type":"text"}}`,
		`"type":"keyword","fields":{"words":{"type":"text"},"raw":{"type":"keyword"}}`,
	}
	templates := []string{
		`"match":"k*","match_mapping_type":"string","mapping":{"type":"keyword"}`, `"path_match":"labels.*","mapping":{"type":"keyword"}`,
		`"match":"*_text","match_mapping_type":"string","mapping":{"type":"text"}`, `"match":"message","mapping":{"type":"text"}`,
	}
	properties, dynamic := []string{`"target":{"type":"keyword"}`}, []string{}
	for i := range r.IntN(8) {
		property := fmt.Sprintf(`"f%d":{%s}`, i, fields[r.IntN(len(fields))])
		if r.IntN(3) == 0 {
			property = fmt.Sprintf(`"o%d":{"properties":{%s}}`, i, property)
		}
		properties = append(properties, property)
	}
	for i := range keywords {
		properties = append(properties, fmt.Sprintf(`"more%d":{"type":"keyword"}`, i))
	}
	for _, i := range r.Perm(len(templates))[:r.IntN(3)] {
		dynamic = append(dynamic, fmt.Sprintf(`{"t%d":{%s}}`, i, templates[i]))
	}
	if r.IntN(2) == 0 {
		dynamic = append(dynamic, `{"rest":{"match_mapping_type":"string","mapping":{"type":"keyword"}}}`)
	}
	return fmt.Sprintf(`{"_meta":{"version":%d},"properties":{%s},"dynamic_templates":[%s]}`, r.IntN(100), strings.Join(properties, ","), strings.Join(dynamic, ","))
}

// meaningOf returns the configs that decide the results and the retention of a topic. Only the order of patterns matters.
func (n *testNode) meaningOf(topic string) string {
	n.t.Helper()
	t, ok := n.b.meta.Image().Topic("", topic)
	declared, err := config.UnpackMapping(t.Config[config.SearchMapping])
	if !ok || err != nil {
		n.t.Fatal(topic, err)
	}
	named, patterns := strings.Split(declared, ","), []string{}
	for entry := range strings.SplitSeq(t.Config[mapping.KeyFields], ",") {
		if strings.Contains(entry, "*") {
			patterns = append(patterns, entry)
		} else {
			named = append(named, "named "+entry)
		}
	}
	slices.Sort(named)
	return fmt.Sprint(named, patterns, t.Config[config.SearchMappingMeta], t.Config["retention.ms"], t.Config[config.LifecyclePolicy], len(t.Partitions))
}

// member returns the JSON at a path of members in the response to a GET. Of a list, it takes the first element.
func (n *testNode) member(url string, path ...string) string {
	n.t.Helper()
	text := json.RawMessage(n.askAs("GET", url, "", "").Body.Bytes())
	for _, name := range path {
		var list []json.RawMessage
		if json.Unmarshal(text, &list) == nil {
			text = list[0]
		}
		var members map[string]json.RawMessage
		testutil.Must(n.t, json.Unmarshal(text, &members))
		text = members[name]
	}
	return string(text)
}

// What GET returns of an index or a template, PUT accepts with the same meaning. Each request can be repeated.
func TestACopyMeansWhatItsOriginalDoes(t *testing.T) {
	t.Parallel()
	n, r := startNode(t, nil), rand.New(rand.NewPCG(testutil.Seed(t), 0))
	const settings = `{"number_of_shards":2,"refresh_interval":"5s","number_of_replicas":1,"lifecycle":{"name":"7-days-default"}}`
	for i := range 20 {
		mappings, original := drawMapping(r, map[bool]int{true: 600}[i%5 == 0]), fmt.Sprint("original", i)
		body := `{"settings":` + settings + `,"mappings":` + mappings + `}`
		n.expectWeb("", "PUT /"+original, body, 200, "")
		want := n.meaningOf(original)
		n.expectWeb("", fmt.Sprint("PUT /copy", i), n.member("/"+original, original), 200, "")

		n.expectWeb("", "PUT /_index_template/t", `{"index_patterns":"composed*","composed_of":["later"],`+
			`"ignore_missing_component_templates":["later"],"template":`+body+`}`, 200, "")
		n.expectWeb("", "PUT /_index_template/t", n.member("/_index_template/t", "index_templates", "index_template"), 200, "")
		n.expectWeb("", "PUT /_template/t", `{"index_patterns":"legacy*",`+body[1:], 200, "")
		n.expectWeb("", "PUT /_template/t", n.member("/_template/t", "t"), 200, "")
		n.expectWeb("", fmt.Sprint("PUT /composed", i), "", 200, "")
		n.expectWeb("", fmt.Sprint("PUT /legacy", i), "", 200, "")

		n.expectWeb("", "PUT /"+original+"/_mapping", mappings, 200, "")
		n.expectWeb("", "PUT /"+original+"/_mapping", n.member("/"+original+"/_mapping", original, "mappings"), 200, "")
		n.expectWeb("", "PUT /"+original+"/_settings", settings, 200, "")
		n.expectWeb("", "PUT /"+original+"/_settings", n.member("/"+original+"/_settings?flat_settings", original), 200, "")
		for _, prefix := range []string{"original", "copy", "composed", "legacy"} {
			if got := n.meaningOf(fmt.Sprint(prefix, i)); got != want {
				t.Fatalf("%.1500s\n%s: %.900s\nwant: %.900s", mappings, prefix, strings.ReplaceAll(got, "more", ""), strings.ReplaceAll(want, "more", ""))
			}
			n.expectWeb("", fmt.Sprint("DELETE /", prefix, i), "", 200, "")
		}
	}
}

func TestSubfieldsAreListed(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.expectWeb("", "PUT /t", `{"mappings":{"_meta":{"v":1},"properties":{"name":{"type":"text","fields":{"raw":{"type":"keyword"}}},`+
		`"tag":{"type":"keyword","fields":{"text":{"type":"text"},"words":{"type":"text"}}}}}}`, 200, "")
	n.expectWeb("", "PUT /t/_mapping", `{"_meta":{"v":2}}`, 200, "")
	for range 2 { // before and after the first record
		n.expectWeb("", "GET /t/_mapping", "", 200, `{"_meta":{"v":2},`)
		for name, kind := range map[string]string{"name.raw": "keyword", "tag.text": "text", "tag.words": "text"} {
			field, sub, _ := strings.Cut(name, ".")
			if got := n.member("/t/_mapping", "t", "mappings", "properties", field, "fields", sub); got != `{"type":"`+kind+`"}` {
				t.Errorf("%s is %s", name, got)
			}
			n.expectWeb("", "GET /t/_field_caps?fields="+name, "", 200, fmt.Sprintf(`{%q:{%q:`, name, kind))
		}
		n.expectWeb("", "POST /t/_doc?refresh", `{"name":"Oak desk","tag":"a b"}`, 201, "")
	}
}

func TestSettingsChangeThePolicy(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.expectWeb("", "PUT /t", "", 200, "")
	n.expectWeb("", "PUT /t/_settings", `{"number_of_shards":2}`, 400, "number_of_shards")
	n.expectWeb("", "PUT /t/_settings", `{"lifecycle.name":"missing"}`, 400, "does not exist")
	n.expectWeb("", "PUT /missing/_settings", `{"refresh_interval":"5s"}`, 404, "")
	for _, step := range []struct {
		name string
		days int
	}{{`"7-days-default"`, 14}, {"null", keepsForever}, {`"30-days-default"`, 60}} {
		n.expectWeb("", "PUT /t/_settings", `{"index":{"lifecycle":{"name":`+step.name+`}}}`, 200, "")
		n.expectDays("t", step.days)
	}
	n.alterTopic("t", "retention.ms", "8640000000")
	n.expectWeb("", "PUT /t/_settings", `{"lifecycle.name":"30-days-default"}`, 400, "its own retention.ms")
	n.expectDays("t", 100)
}
