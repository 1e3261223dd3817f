package exec

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

// layout is one way to index the same JSON values. None may change a result.
type layout struct {
	name    string
	configs map[string]string
	size    int // of a chunk, in records
	how     storage
	topic   map[string]string // configs that do change results, and that the coordinator has too
}

var layouts = []layout{
	{name: "one chunk", size: 1 << 20},
	{name: "a chunk per record", size: 1},
	{name: "four records in a chunk", size: 4},
	{name: "one field indexed", size: 3, configs: map[string]string{mapping.KeyMaxFields: "1"}},
	{name: "no field indexed", size: 1 << 20, configs: map[string]string{mapping.KeyFields: "_value:text"}},
	{name: "nothing indexed", size: 1 << 20, configs: map[string]string{mapping.KeyFields: "other:long"}},
	{name: "in tiered storage", size: 1 << 20, how: sparse},
}

// open indexes values, and returns the mapping that a coordinator has of a topic that indexes every field.
func (l layout) open(t cleanTB, values []string) (*mapping.Mapping, []*Chunk) {
	mappingOf := func(configs map[string]string) *mapping.Mapping {
		all := map[string]string{}
		maps.Copy(all, configs)
		maps.Copy(all, l.topic)
		config, err := mapping.ParseConfig(all)
		if err != nil {
			t.Fatal(err)
		}
		return mapping.NewMapping(config)
	}
	made, topic := mappingOf(l.configs), mappingOf(nil)
	var records []mapping.Record
	for i, v := range values {
		records = append(records, mapping.Record{Offset: int64(i), Timestamp: recordTime + int64(i), Value: []byte(v)})
	}
	var chunks []*Chunk
	for part := range slices.Chunk(records, l.size) {
		info := Info{Topic: "t", Base: part[0].Offset, End: part[len(part)-1].Offset + 1}
		c := openRecords(t, made, info, part, nil, l.how)
		c.Mapping = made.With(c.Learned)
		chunks = append(chunks, c)
	}
	return topic.With(openRecords(t, topic, Info{}, records, nil, inBatches).Learned), chunks
}

const recordTime = 1_700_000_000_000 // 2023-11-14T22:13:20Z

// outcomeOf is the offsets of the hits and the aggregations of a search, or the reason why it is rejected.
func outcomeOf(t rapid.TB, body string, m *mapping.Mapping, chunks []*Chunk) string {
	if !strings.HasPrefix(body, "{") {
		query, _ := json.Marshal(body)
		body = `{"query":{"query_string":{"query":` + string(query) + `}}}`
	}
	if !strings.Contains(body, `"sort"`) {
		body = `{"sort":["_offset"],` + body[1:]
	}
	if !strings.Contains(body, `"size"`) {
		body = `{"size":1000,` + body[1:]
	}
	s := parse(t, body)
	_, found, err := trySearch(s, m, chunks...)
	if rejected := (*dsl.Error)(nil); errors.As(err, &rejected) {
		return "rejected: " + rejected.Reason
	} else if err != nil {
		t.Fatalf("%s: %v", body, err)
	}
	aggs, err := Aggregations(context.Background(), s, DefaultLimits(), found)
	if err != nil {
		return "rejected: " + err.Error()
	}
	if len(aggs) > 0 {
		return strings.TrimSpace(showFull(aggs))
	}
	return fmt.Sprint(offsets(found))
}

func TestDynamicFields(t *testing.T) {
	trace := "IllegalStateException" + strings.Repeat(" at org.example.Step.run(Step.java:1)", 40) + " Read timed out"
	agent := "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/120.0"
	longKey := strings.Repeat("k", 300)
	aggregate := func(kind, field string) string {
		return fmt.Sprintf(`{"size":0,"aggs":{"a":{%q:{"field":%q}}}}`, kind, field)
	}
	for _, c := range []struct {
		name   string
		values []string
		want   map[string]string
	}{
		{"long strings", []string{`{"x":1,"s":"` + trace + `"}`, `{"s":"timed"}`, `{"s":"` + agent + `"}`}, map[string]string{
			"s:timed": "[0 1]", `s:"Read timed out"`: "[0]", `s:"timed read"`: "[]", "s:tim*": "[0 1]", "NOT s:timed": "[2]",
			`{"query":{"term":{"s.keyword":"` + trace + `"}}}`: "[0]", `{"query":{"term":{"s":"` + agent + `"}}}`: "[2]",
			`{"query":{"wildcard":{"s.keyword":"*timed out"}}}`: "[0]", `{"query":{"prefix":{"s":"Mozilla/5"}}}`: "[2]",
			`{"query":{"range":{"s":{"gte":"I","lt":"N"}}}}`: "[0 2]", `{"sort":[{"s.keyword":"desc"}]}`: "[1 2 0]",
			aggregate("cardinality", "s"): "cardinality#a 3", `{"query":{"regexp":{"s.keyword":"Il.*[0-9a-f]{8}"}}}`: "[]",
		}},
		{"integers", []string{`{"id":712345678901234567}`, `{"id":712345678901234568}`, `{"id":18446744073709551614}`,
			`{"id":18446744073709551615}`, `{"id":-9223372036854775807}`, `{"id":1e2}`, `{"id":100.0}`}, map[string]string{
			"id:712345678901234568": "[1]", "id:18446744073709551614": "[2]", "id:>712345678901234567": "[1 2 3]",
			"id:{18446744073709551614 TO *]": "[3]", "id:<-9223372036854775806": "[4]", "id:100": "[5 6]", "id:1.5": "[]",
			`{"sort":[{"id":"desc"}]}`: "[3 2 1 0 5 6 4]", "id:abc": "[]",
			`{"sort":["id"],"search_after":[18446744073709551614]}`: "[3]",
		}},
		{"integers beyond 64 bits", []string{`{"id":123456789012345678901234567890}`, `{"id":123456789012345678901234567891}`},
			map[string]string{"id:123456789012345678901234567891": "[1]", "id:>1e29": "[0 1]"}},
		{"mixed types", []string{`{"ms":"-"}`, `{"ms":9}`, `{"ms":"700"}`, `{"ms":[20,20,3000.5]}`, `{"ms":true}`, `{"ms":-5}`}, map[string]string{
			"ms:>500": "[2 3]", "ms:<10": "[1 5]", "ms:700": "[2]", "ms:(9 20)": "[1 3]", "ms:true": "[4]", "ms:5": "[]", `ms:\-5`: "[5]",
			"ms:7*": "[2]", "ms:2*": "[3]", `{"query":{"term":{"ms":"-"}}}`: "[0]", "_exists_:ms": "[0 1 2 3 4 5]",
			`{"query":{"range":{"ms":{"gte":0}}},"sort":[{"ms":"desc"}]}`: "[3 2 1]", `{"sort":[{"ms":"desc"}],"size":4}`: "[3 2 1 5]",
			aggregate("max", "ms"): "max#a 3000.5", aggregate("value_count", "ms"): "value_count#a 8",
		}},
		{"dates", []string{`{"at":"2026-01-31T12:00:00Z"}`, `{"at":"2026-01-31 23:30:00 -0500"}`, `{"at":"2026/01/31 01:00:00"}`,
			`{"at":"30/Jan/2026:12:00:00 +0000"}`, `{"at":"Sun, 01 Feb 2026 12:00:00 GMT"}`, `{"at":"never"}`}, map[string]string{
			"at:2026-01-31": "[0 2]", "at:2026-02": "[1 4]", "at:2026": "[0 1 2 3 4]", "at:>2026-01-31": "[1 4]", "at:never": "[5]",
			`at:"30/Jan/2026:12:00:00 +0000"`: "[3]", `{"sort":["at"]}`: "[3 2 0 1 4 5]", `at:["2026/01/31" TO "2026/01/31 02:00:00"]`: "[2]",
			`{"query":{"term":{"at.keyword":"2026/01/31 01:00:00"}}}`: "[2]", `{"query":{"term":{"at.keyword":"2026-01-31"}}}`: "[]",
			`{"query":{"prefix":{"at":"2026-01"}}}`: "[0 1]", `{"sort":["at.keyword"]}`: "[1 0 2 3 4 5]",
		}},
		{"dates of an unknown form", []string{`{"at":"31.01.2026"}`}, map[string]string{
			"at:>2026-02-01": "[]",
		}},
		{"event times", []string{`{"x":1,"@timestamp":1798266709.665442}`, `{"@timestamp":"1798266709666.0"}`,
			`{"@timestamp":1798266709667000}`, `{"@timestamp":1798266709668000000}`, `{"@timestamp":"2026-12-26T06:31:49.664Z"}`,
			`{"@timestamp":"soon"}`, `{}`, `text`, `{"@timestamp":"1960-01-01"}`}, map[string]string{
			`{"sort":["@timestamp"]}`: "[8 5 6 7 4 0 1 2 3]", `{"sort":[{"@timestamp":"desc"}],"size":2}`: "[3 2]",
			"@timestamp:[1798266709665 TO 1798266709667]": "[0 1 2]", "@timestamp:2023": "[5 6 7]", "@timestamp:<1970": "[8]",
		}},
		{"words and whole values", []string{`{"level":"ERROR","host":"api.example.org","url":"/cart/add"}`,
			`{"level":"info","host":"db.example.net","url":"/login"}`}, map[string]string{
			`{"query":{"term":{"level":"error"}}}`: "[0]", `{"query":{"term":{"level":"ERROR"}}}`: "[0]",
			`{"query":{"term":{"level.keyword":"error"}}}`: "[]", `{"query":{"terms":{"host":["db.example.net","x"]}}}`: "[1]",
			"host:*.example.org": "[0]", "host:api*org": "[0]", `host:/api\..*/`: "[0]", "host:example": "[0 1]", `url:\/cart*`: "[0]",
			`{"query":{"fuzzy":{"level":"eror"}}}`: "[0]", `{"query":{"wildcard":{"url":"/*/add"}}}`: "[0]",
			aggregate("avg", "level"): "rejected: field [level] of kind [keyword] is not supported for aggregation [a] of type [avg]",
		}},
		{"ids", []string{`{"x":1,"trace":"4bf92f3577b34da6"}`, `{"msg":"saw 4BF92F3577B34DA6 from 10.20.30.40 twice"}`,
			`{"ip":"10.20.30.40","msg":"from"}`, `{"ip":["10.20.30.41","4bf92f3577b34da7"]}`}, map[string]string{
			"trace:4bf92f3577b34da6": "[0]", "msg:4bf92f3577b34da6": "[1]", "ip:10.20.30.40": "[2]", "ip:4bf9*": "[3]",
			"trace:4BF92F3577B34DA6": "[0]", "ip:*.41": "[3]", "trace:4bf92f3577b34da7~1": "[0]", "msg:/4b.*6/": "[1]",
			`msg:"from 10.20.30.40 twice"`: "[1]", `msg:"10.20.30.40 from"`: "[]", "NOT ip:10.20.30.40": "[0 1 3]",
		}},
		{"colons", []string{`{"19":3}`, `{"at":"2026-01-31T12:00:00Z"}`, `{"at":"2026-01-31T11:00:00Z"}`}, map[string]string{
			"19:3": "[0]", "at:>2026-01-31T11:30:00Z": "[1]", "at:<=2026-01-31T13:00:00+02:00": "[2]",
		}},
		{"quoted numbers", []string{`{"n":7,"s":["7","7"]}`, `{"n":"7","s":"07"}`, `{"n":["8",8]}`, `{"n":"6"}`}, map[string]string{
			aggregate("cardinality", "n"): "cardinality#a 3", aggregate("cardinality", "s"): "cardinality#a 2",
			aggregate("value_count", "s.keyword"): "value_count#a 2", `{"collapse":{"field":"n"}}`: "[0 2 3]",
		}},
		{"minimum_should_match", []string{`{"s":"a"}`, `{"s":"b"}`, `{"s":"c"}`}, map[string]string{
			`{"query":{"bool":{"should":{"term":{"s":"a"}},"minimum_should_match":"50%"}}}`: "[0]",
			`{"query":{"match":{"s":{"query":"a b","minimum_should_match":0}}}}`:            "[0 1]",
			`{"query":{"match":{"s":{"query":"a","minimum_should_match":2}}}}`:              "[0]",
		}},
		{"a plus after OR", []string{`{"s":"a"}`, `{"s":"b"}`}, map[string]string{
			"a OR +b": "[1]", `{"query":{"query_string":{"query":"a OR +b","default_operator":"AND"}}}`: "[0 1]",
		}},
		{"a leaf that is also an object", []string{`{"u":1}`, `{"u":{"id":2}}`, `{"v":3}`}, map[string]string{"_exists_:u": "[0 1]"}},
		{"a field that is no host", []string{`{"s":"a"}`}, map[string]string{`a\ b:80`: "[]"}},
		{"keys", []string{`{"x":0,"a b":1,"c:d(e)":2,"f#r":3,"":{"g":4},"` + longKey + `":5}`, `{"u.id":1,"search":{"keyword":"Shoes"}}`,
			`{"u":{"id":[{"":null},1]}}`, `{"u":{}}`}, map[string]string{
			`{"query":{"term":{"a b":1}}}`: "[0]", `{"query":{"term":{"c:d(e)":2}}}`: "[0]", `{"query":{"term":{"f#r":3}}}`: "[0]",
			`{"query":{"term":{".g":4}}}`: "[0]", longKey + ":5": "[0]", "u.id:1": "[1 2]", "_exists_:u": "[1 2]",
			"search.keyword:shoes": "[1]", "NOT _exists_:search": "[0 2 3]", "nowhere:1": "[]",
		}},
	} {
		for _, l := range layouts {
			t.Run(c.name+"/"+l.name, func(t *testing.T) {
				m, chunks := l.open(t, c.values)
				if l.name == "nothing indexed" { // the default field is missing, which Plan.Reads reports
					m = mapping.NewMapping(chunks[0].Mapping.Config()).With(m.Learned())
				}
				for body, want := range c.want {
					if got := outcomeOf(t, body, m, chunks); got != want {
						t.Errorf("%.200s: %s, want %s", body, got, want)
					}
				}
			})
		}
	}
}

// A quoted missing value takes the type of its field, also where only the records know that type.
func TestDateRangeOnAFieldWithoutDatesWarns(t *testing.T) {
	m, _ := layouts[0].open(t, []string{`{"at":"Feb 3rd"}`})
	plan, err := NewPlan(parse(t, `{"query":{"range":{"at":{"gt":"2026-02-01"}}}}`), "t", m, DefaultLimits())
	if err != nil || !strings.Contains(fmt.Sprint(plan.LeftOut()), "none of its values is a date") {
		t.Errorf("no warning: %v", err)
	}
}

func TestQuotedMissingValue(t *testing.T) {
	values := []string{`{"x":1,"n":7,"s":"7","b":false}`, `{"x":2,"n":"8"}`, `{"x":3}`}
	for _, l := range layouts {
		indexed, chunks := l.open(t, values)
		for name, m := range map[string]*mapping.Mapping{"known": indexed, "unknown": chunks[0].Mapping} {
			for _, c := range []struct{ query, field, missing, want string }{
				{"x:3", "n", "9", "lterms"}, {"x:2", "n", "9", "lterms"}, {"_offset:2", "n", "9", "lterms"}, {"x:3", "b", "true", "lterms"},
				{"x:3", "s", "9", "sterms"}, {"x:3", "n", "none", "sterms"}, {"x:3", "nowhere", "9", "sterms"},
			} {
				body := fmt.Sprintf(`{"size":0,"query":{"query_string":{"query":%q}},"aggs":{"a":{"terms":{"field":%q,"missing":%q}}}}`,
					c.query, c.field, c.missing)
				if got := strings.Replace(outcomeOf(t, body, m, chunks), "dterms", "lterms", 1); !strings.HasPrefix(got, c.want+"#a") {
					t.Errorf("layout %q, type %s: %v: %s", l.name, name, c, got)
				}
			}
		}
	}
}

// The index and the records are two implementations of every query, sort and aggregation on a Dynamic field.
func TestLayoutsAgree(t *testing.T) {
	scalars := []string{`0`, `7`, `-7`, `7.0`, `7.5`, `1e3`, `9007199254740993`, `"7"`, `"007"`, `"7.50"`, `true`, `"true"`, `null`, `""`, `"-"`,
		`"Get"`, `"get /a.b"`, `"a.b"`, `"2026-01-31"`, `"2026-01-31T10:00:00+02:00"`, `2026`, `"Straße 7"`, `"` + strings.Repeat("get a.b ", 9) + `"`,
		`"` + strings.Repeat("Get-7 ", 200) + `"`}
	scalar, name := rapid.SampledFrom(scalars), rapid.SampledFrom([]string{"a", "b", "o.c"})
	record := rapid.Custom(func(t *rapid.T) string {
		var members []string
		for _, key := range rapid.SliceOfN(name, 0, 3).Draw(t, "keys") {
			members = append(members, fmt.Sprintf("%q:[%s]", key, strings.Join(rapid.SliceOfN(scalar, 1, 2).Draw(t, key), ",")))
		}
		return "{" + strings.Join(members, ",") + "}"
	})
	templates := []string{
		`{"query":{"term":{F:V}}}`, `{"query":{"terms":{F:[V,W]}}}`, `{"query":{"match":{F:V}}}`, `{"query":{"match_phrase":{F:V}}}`,
		`{"query":{"match_phrase_prefix":{F:"get a"}}}`, `{"query":{"range":{F:{"gt":V}}}}`, `{"query":{"range":{F:{"gte":V,"lte":W}}}}`,
		`{"query":{"prefix":{F:V}}}`, `{"query":{"wildcard":{F:"*7*"}}}`, `{"query":{"wildcard":{F:"?e*b*"}}}`, `{"query":{"regexp":{F:"2.*"}}}`,
		`{"query":{"bool":{"must_not":{"match":{F:V}},"filter":{"exists":{"field":"o"}}}}}`, `{"query":{"exists":{"field":F}}}`,
		`{"sort":[{F:"desc"}]}`, `{"sort":[F],"search_after":[V]}`, `{"size":0,"aggs":{"a":{"terms":{"field":F,"size":99}}}}`,
		`{"size":0,"aggs":{"a":{"value_count":{"field":F}},"b":{"min":{"field":F}},"c":{"cardinality":{"field":F}}}}`,
	}
	rapid.Check(t, func(t *rapid.T) {
		values := rapid.SliceOfN(record, 1, 8).Draw(t, "records")
		m, first := layouts[0].open(t, values)
		l := layouts[rapid.SampledFrom([]int{1, 2, 3, 4, 6}).Draw(t, "layout")]
		_, other := l.open(t, values)
		for _, template := range templates {
			given := scalar.Filter(func(v string) bool { return v != "null" })
			field := name.Draw(t, "field") + rapid.SampledFrom([]string{"", ".keyword"}).Draw(t, "view")
			body := strings.NewReplacer("F", `"`+field+`"`, "V", given.Draw(t, "v"), "W", given.Draw(t, "w")).Replace(template)
			if want, got := outcomeOf(t, body, m, first), outcomeOf(t, body, m, other); got != want {
				t.Fatalf("%s in layout %q: %s, want %s", body, l.name, got, want)
			}
		}
	})
}

// A search of an unindexed field must read only the records that have its words. A search of an indexed field must read
// no records.
func TestRecordsThatDynamicFieldsRead(t *testing.T) {
	var values []string
	for i := range 2000 {
		values = append(values, fmt.Sprintf(`{"n":%d,"user":"u-%d","msg":"%s %d"}`, i, i, strings.Repeat("long ", 20), i))
	}
	for _, c := range []struct {
		layout layout
		most   map[string]int
	}{
		{layouts[0], map[string]int{
			"n:>100": 0, "user:u-1999": 0, "msg:1999": 0, "user:u-1*": 0, "msg:lo*": 0, `{"query":{"wildcard":{"msg":"*99*"}}}`: 0,
			`{"sort":["user"]}`: 0, `{"size":0,"aggs":{"a":{"avg":{"field":"n"}}}}`: 0, `n:1500 AND msg:"long long"`: 1,
		}},
		{layouts[4], map[string]int{"n:1500": 1, "user:u-1999": 1, `{"query":{"terms":{"user":["u-7","u-8"]}}}`: 2, "1999 AND n:>5": 1}},
	} {
		m, chunks := c.layout.open(t, values)
		read, record := 0, chunks[0].Record
		chunks[0].Record = func(ctx context.Context, offset int64) (*mapping.Record, error) {
			read++
			return record(ctx, offset)
		}
		for body, most := range c.most {
			read = 0
			if got := outcomeOf(t, body, m, chunks); got == "[]" || strings.HasPrefix(got, "rejected") || read > most {
				t.Errorf("%s: %s: %.50s after reading %d records, want at most %d", c.layout.name, body, got, read, most)
			}
		}
	}
}

func TestFieldPatternFailsIfFieldsAreNotIndexed(t *testing.T) {
	m, chunks := layouts[3].open(t, []string{`{"a1":"x","a2":"y"}`})
	if got := outcomeOf(t, `{"query":{"multi_match":{"query":"y","fields":["a*"]}}}`, m, chunks); !strings.Contains(got, "search.max.fields") {
		t.Error(got)
	}
}

// The index has an id only under its own path, and a search without a field has to find it there.
func TestWordsOfTheDefaultField(t *testing.T) {
	values := []string{`{"x":1,"trace":"4bf92f3577b34da6"}`, `{"msg":"saw 4BF92F3577B34DA6 from 10.20.30.40 at 12:30"}`,
		`{"ip":"10.20.30.40","msg":"from"}`, `plain 4bf92f3577b34da7`, `{"n":1234567890}`}
	for _, l := range layouts {
		if l.name == "nothing indexed" {
			continue
		}
		m, chunks := l.open(t, values)
		for query, want := range map[string]string{
			"4bf92f3577b34da6": "[0 1]", "4bf9*": "[0 1 3]", "*da6": "[0 1]", "4bf92f3577b34da6~1": "[0 1 3]", "/10.*40/": "[1 2]",
			`"from 10.20.30.40 at"`: "[1]", "10.20.30.40 AND from": "[1 2]", "NOT 10.20.30.40": "[0 3 4]", "1234567890": "[4]",
			"12:30": "[1]",
		} {
			if got := outcomeOf(t, query, m, chunks); got != want {
				t.Errorf("%s: %s: %s, want %s", l.name, query, got, want)
			}
		}
	}
}

func TestAggregationsOfMixedValues(t *testing.T) {
	for _, c := range []struct {
		values     []string
		aggs, want string
	}{
		{[]string{`{"v":"404"}`, `{"v":200}`, `{"v":"-"}`, `{"v":500}`}, `{"terms":{"field":"v","order":{"_key":"asc"}}}`,
			`sterms#a [200 "" 1] [404 "" 1] [500 "" 1] [- "" 1] error 0 other 0`},
		{[]string{`{"v":9007199254740992}`, `{"v":1}`, `{"v":1}`, `{"v":1}`, `{"v":1}`}, `{"sum":{"field":"v"}}`,
			"sum#a 9.007199254740996e+15"},
	} {
		for _, l := range layouts {
			m, chunks := l.open(t, c.values)
			if got := outcomeOf(t, `{"size":0,"aggs":{"a":`+c.aggs+`}}`, m, chunks); got != c.want {
				t.Errorf("%s: %s: %s, want %s", l.name, c.aggs, got, c.want)
			}
		}
	}
}

// Grafana and saved searches put a query string beside a time range.
func TestQueryStringWithoutWordsMeansTheSameInABool(t *testing.T) {
	m := mappingOf(t, map[string]string{mapping.KeyFields: "_value:text,*,en:text(analyzer=en)"})
	chunks, learned := chunksBy(t, m, []string{`{"path":"/","user":"-","en":"the end"}`, `{"path":"/a","user":"bob"}`, `{"other":1}`})
	for text, want := range map[string]string{`path:\\/`: "[0]", `user:\\-`: "[0]", `nosuch:\"\"`: "[]", `en:the`: "[]", `bob & bob`: "[1]"} {
		for _, around := range []string{
			`Q`, `{"bool":{"filter":[{"match_all":{}},Q]}}`, `{"bool":{"must":[{"exists":{"field":"@timestamp"}},{"constant_score":{"filter":Q}}]}}`,
		} {
			body := `{"query":` + strings.Replace(around, "Q", `{"query_string":{"query":"`+text+`"}}`, 1) + `}`
			if got := outcomeOf(t, body, m.With(learned), chunks); got != want {
				t.Errorf("%s: %s, want %s", body, got, want)
			}
		}
	}
}
