package exec

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/config"
)

func mappingOf(t rapid.TB, settings map[string]string) *mapping.Mapping {
	parsed, err := mapping.ParseConfig(settings)
	if err != nil {
		t.Fatal(err)
	}
	return mapping.NewMapping(parsed)
}

// chunksBy indexes values in chunks of three.
func chunksBy(t cleanTB, made *mapping.Mapping, values []string) (chunks []*Chunk, learned []mapping.Field) {
	var records []mapping.Record
	for i, v := range values {
		records = append(records, mapping.Record{Offset: int64(i), Timestamp: recordTime, Value: []byte(v)})
	}
	for part := range slices.Chunk(records, 3) {
		c := openRecords(t, made, Info{Topic: "t", Base: part[0].Offset, End: part[len(part)-1].Offset + 1}, part, nil, sealed)
		c.Mapping = made.With(c.Learned)
		chunks, learned = append(chunks, c), mapping.Union(learned, c.Learned)
	}
	return chunks, learned
}

// A type in search.mapping means what it means in search.fields, also in chunks that have not indexed the field by it.
func TestDeclaredFieldsAgreeWithNamedOnes(t *testing.T) {
	kind := rapid.SampledFrom([]string{"keyword", "long", "double", "date", "boolean", "ip"})
	scalar := rapid.SampledFrom([]string{`0`, `7`, `-7`, `7.5`, `"7"`, `"007"`, `true`, `"true"`, `""`, `"Get"`, `"get a-b"`, `1769817600000`,
		`"2026-01-31"`, `"2026-01-31T10:00:00+02:00"`, `"10.0.0.1"`, `"2001:db8::1"`, `"2001:DB8:0::1"`})
	name := rapid.SampledFrom([]string{"a", "b", "o.c"})
	record := rapid.Custom(func(t *rapid.T) string {
		var members []string
		for _, key := range rapid.SliceOfNDistinct(name, 0, 3, rapid.ID).Draw(t, "keys") {
			members = append(members, fmt.Sprintf("%q:[%s]", key, strings.Join(rapid.SliceOfN(scalar, 1, 2).Draw(t, key), ",")))
		}
		return "{" + strings.Join(members, ",") + "}"
	})
	templates := []string{
		`{"query":{"term":{F:V}}}`, `{"query":{"terms":{F:[V,W]}}}`, `{"query":{"match":{F:V}}}`, `{"query":{"range":{F:{"gte":V,"lte":W}}}}`,
		`{"query":{"range":{F:{"gt":V}}}}`, `{"query":{"prefix":{F:V}}}`, `{"query":{"wildcard":{F:"*e*"}}}`, `{"query":{"exists":{"field":F}}}`,
		`{"query":{"match":{"b.text":"get"}}}`, `{"query":{"term":{F:"10.0.0.0/8"}}}`, `{"sort":[{F:"desc"}]}`, `{"sort":[F],"size":2}`,
		`{"sort":[F],"search_after":[V]}`, `"get a"`, `*et\ a*`, `{"size":0,"aggs":{"a":{"terms":{"field":F,"size":99}}}}`,
		`{"size":0,"aggs":{"a":{"value_count":{"field":F}},"c":{"cardinality":{"field":F}}}}`, `{"size":0,"aggs":{"a":{"stats":{"field":F}}}}`,
		`{"size":0,"aggs":{"a":{"date_histogram":{"field":F,"calendar_interval":"year","min_doc_count":1}}}}`,
		`{"size":0,"aggs":{"a":{"composite":{"sources":[{"s":{"terms":{"field":F}}}]}}}}`,
	}
	rapid.Check(t, func(t *rapid.T) {
		types := fmt.Sprintf("a:%s,b:%s,o.c:%s", kind.Draw(t, "a"), kind.Draw(t, "b"), kind.Draw(t, "c"))
		values := rapid.SliceOfN(record, 1, 8).Draw(t, "records")
		named := mappingOf(t, map[string]string{mapping.KeyFields: "_value:text,*," + types})
		expected, _ := chunksBy(t, named, values)
		declared := mappingOf(t, map[string]string{config.SearchMapping: config.PackMapping(types)})
		chunks, learned := chunksBy(t, declared, values)
		if other := rapid.SampledFrom([]map[string]string{
			nil, nil, {}, {config.SearchMapping: config.PackMapping(types), mapping.KeyMaxFields: "1"},
			{config.SearchMapping: config.PackMapping("a:keyword,b:long")}, {mapping.KeyFields: "_value:text,*,a:keyword"},
		}).Draw(t, "config of the chunks"); other != nil {
			chunks, _ = chunksBy(t, mappingOf(t, other), values)
			learned = learned[:rapid.IntRange(0, len(learned)).Draw(t, "learned fields")]
		}
		for _, template := range templates {
			body := strings.NewReplacer("F", `"`+name.Draw(t, "field")+`"`, "V", scalar.Draw(t, "v"), "W", scalar.Draw(t, "w")).Replace(template)
			if want, got := outcomeOf(t, body, named, expected), outcomeOf(t, body, declared.With(learned), chunks); got != want {
				t.Fatalf("%s with %s: %s, want %s", body, types, got, want)
			}
		}
	})
}

// In a text, a number, a date and a boolean are words, and a query compares nothing by its type.
func TestDeclaredTextsAgreeWithNamedOnes(t *testing.T) {
	scalar := rapid.SampledFrom([]string{`7`, `7.50`, `7.5`, `31`, `1e3`, `2026`, `"7"`, `"007"`, `"31"`, `true`, `false`, `"true"`, `""`, `"-"`,
		`"Get"`, `"get a-b"`, `"get 31"`, `1769817600000`, `"2026-01-31"`, `"2026/01/31"`, `"01 31"`, `"2026-01-31T10:00:00+02:00"`, `"2026-01"`,
		`"2026-01-31 10:00:00"`, `"10.0.0.1"`, `"10.0.0.0/8"`, `"2001:db8::1"`, `"0af7651916cd43dd8448eb211c80319c"`, `"` + strings.Repeat("a-b ", 99) + `31"`})
	record := rapid.Custom(func(t *rapid.T) string {
		return fmt.Sprintf(`{"n":%s,"m":[%s]}`, scalar.Draw(t, "n"), strings.Join(rapid.SliceOfN(scalar, 0, 2).Draw(t, "m"), ","))
	})
	templates := []string{
		`{"query":{"term":{"m":V}}}`, `{"query":{"terms":{"m":[V,W]}}}`, `{"query":{"match":{"m":V}}}`, `{"query":{"match_phrase":{"m":V}}}`,
		`{"query":{"match":{"m":{"query":"get 31 7 true","minimum_should_match":2}}}}`, `{"query":{"match":{"m":{"query":V,"operator":"and"}}}}`,
		`{"query":{"match":{"m":{"query":V,"fuzziness":1,"zero_terms_query":"all"}}}}`, `{"query":{"match_phrase_prefix":{"m":V}}}`,
		`{"query":{"range":{"m":{"gte":V,"lte":W}}}}`, `{"query":{"prefix":{"m":V}}}`, `{"query":{"wildcard":{"m":"*3*"}}}`,
		`{"query":{"regexp":{"m":"[0-9]+"}}}`, `{"query":{"exists":{"field":"m"}}}`, `{"query":{"term":{"m.keyword":V}}}`,
		`{"query":{"bool":{"must_not":{"match_phrase":{"m":V}}}}}`, `{"query":{"multi_match":{"query":V,"fields":["m"]}}}`,
		`{"size":0,"aggs":{"a":{"filter":{"match":{"m":V}}}}}`, `m:V`, `NOT m:V`, `m:V AND m:W`, `m:*1-3*`, `m:*.50`, `m:20*`, `m:2026-01*`, `m:[V TO W]`, `m:/.*-b/`,
	}
	rapid.Check(t, func(t *rapid.T) {
		values := rapid.SliceOfN(record, 1, 8).Draw(t, "records")
		named := mappingOf(t, map[string]string{mapping.KeyFields: "_value:text,*,m:text"})
		expected, _ := chunksBy(t, named, values)
		declared := mappingOf(t, map[string]string{config.SearchMapping: config.PackMapping("m:text")})
		chunks, learned := chunksBy(t, declared, values)
		if other := rapid.SampledFrom([]map[string]string{
			nil, nil, {}, {mapping.KeyMaxFields: "1"}, {config.SearchMapping: config.PackMapping("m:long")}, {mapping.KeyFields: "_value:text,*,m:text"},
		}).Draw(t, "config of the chunks"); other != nil {
			chunks, _ = chunksBy(t, mappingOf(t, other), values)
		}
		for _, template := range templates {
			body := strings.NewReplacer("V", scalar.Draw(t, "v"), "W", scalar.Draw(t, "w")).Replace(template)
			if want, got := outcomeOf(t, body, named, expected), outcomeOf(t, body, declared.With(learned), chunks); got != want {
				t.Fatalf("%s: %s, want %s", body, got, want)
			}
		}
	})
}

// The keyword subfield of a text is a keyword, whatever JSON type its values have.
func TestKeywordOfATextAgreesWithAKeyword(t *testing.T) {
	scalar := rapid.SampledFrom([]string{`7`, `-7`, `7.50`, `7.5`, `31`, `1e3`, `1000`, `"7"`, `"7.50"`, `"007"`, `true`, `false`, `"true"`, `""`,
		`"Get"`, `1769817600000`, `"2026-01-31"`, `"2026/01/31"`, `18446744073709551615`, `123456789012345678901234567890`})
	record := rapid.Custom(func(t *rapid.T) string {
		return fmt.Sprintf(`{"n":%s,"m":[%s]}`, scalar.Draw(t, "n"), strings.Join(rapid.SliceOfN(scalar, 0, 2).Draw(t, "m"), ","))
	})
	templates := []string{
		`{"query":{"term":{F:V}}}`, `{"query":{"terms":{F:[V,W]}}}`, `{"query":{"match":{F:V}}}`, `{"query":{"range":{F:{"gte":V,"lte":W}}}}`,
		`{"query":{"range":{F:{"gt":V}}}}`, `{"query":{"prefix":{F:V}}}`, `{"query":{"prefix":{F:"-"}}}`, `{"query":{"wildcard":{F:"*e*"}}}`,
		`{"query":{"regexp":{F:".*0"}}}`, `{"query":{"bool":{"must_not":{"term":{F:V}}}}}`, `{"query":{"exists":{"field":F}}}`,
		`{"sort":[{F:"desc"}]}`, `{"sort":[F],"size":2}`, `{"sort":[F],"search_after":[V]}`, `{"sort":[{F:{"missing":V}}]}`,
		`{"size":0,"aggs":{"a":{"terms":{"field":F,"size":99}}}}`, `{"size":0,"aggs":{"a":{"terms":{"field":F,"size":2,"order":{"_key":"asc"}}}}}`,
		`{"size":0,"aggs":{"a":{"terms":{"field":F,"missing":V}}}}`, `{"size":0,"aggs":{"a":{"terms":{"field":F,"include":["7","true"]}}}}`,
		`{"size":0,"aggs":{"a":{"value_count":{"field":F}},"c":{"cardinality":{"field":F}}}}`,
		`{"size":0,"aggs":{"a":{"composite":{"sources":[{"s":{"terms":{"field":F}}}]}}}}`,
		`{"size":0,"aggs":{"a":{"composite":{"sources":[{"s":{"terms":{"field":F}}}],"after":{"s":V}}}}}`,
	}
	rapid.Check(t, func(t *rapid.T) {
		values := rapid.SliceOfN(record, 1, 8).Draw(t, "records")
		keyword := mappingOf(t, map[string]string{mapping.KeyFields: "_value:text,*,m:keyword"})
		expected, _ := chunksBy(t, keyword, values)
		text := mappingOf(t, rapid.SampledFrom([]map[string]string{
			{config.SearchMapping: config.PackMapping("m:text")}, {mapping.KeyFields: "_value:text,*,m:text(analyzer=en)"},
			{config.SearchMapping: config.PackMapping("m:text"), mapping.KeyMaxFields: "1"},
		}).Draw(t, "config"))
		chunks, learned := chunksBy(t, text, values)
		for _, template := range templates {
			body := strings.NewReplacer("F", `"m.keyword"`, "V", scalar.Draw(t, "v"), "W", scalar.Draw(t, "w")).Replace(template)
			if want, got := outcomeOf(t, body, keyword, expected), outcomeOf(t, body, text.With(learned), chunks); got != want {
				t.Fatalf("%s: %s, want %s", body, got, want)
			}
		}
	})
}

func TestSubfieldsAndAliases(t *testing.T) {
	m := mappingOf(t, map[string]string{
		mapping.KeyFields:    "_value:text,*,u.name:keyword,u.id:keyword,o.who:alias(u.id),en:text(analyzer=en),k:text(analyzer=keyword)",
		config.SearchMapping: config.PackMapping("u.name.text:text,title:text"),
	})
	chunks, learned := chunksBy(t, m, []string{
		`{"u":{"name":"Ann Lee","id":"x"}}`, `{"u":{"name":"Sat, 31 Jan 2026 12:00:00 GMT","id":"ann lee"}}`, `{"u":{"name":31},"en":"connections"}`,
	})
	for query, want := range map[string]string{
		`u.\*:ann`: "[0]", `\*.text:lee`: "[0]", `u.name.text:jan`: "[1]", `u.name.text:31`: "[1 2]", `o.\*:x`: "[0]", `>5`: "[]",
		`connection`: "[2]", `ann AND & AND x`: "[0]", `{"sort":["title.keyword","_offset"]}`: "[0 1 2]",
	} {
		if got := outcomeOf(t, query, m.With(learned), chunks); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
	plan, err := NewPlan(parse(t, `{"query":{"multi_match":{"query":"a","fields":["u.*","user.*"]}}}`), "t", m.With(learned), DefaultLimits())
	if err != nil || !slices.Equal(plan.Unknown(), []string{"user.*"}) {
		t.Errorf("unknown: %v, %v", plan.Unknown(), err)
	}
}

func TestDeclaredTextIsShownAsText(t *testing.T) {
	m := mappingOf(t, map[string]string{config.SearchMapping: config.PackMapping("m:text")})
	record := &mapping.Record{Value: []byte(`{"m":["2026-01-31",31,"day 31",true]}`)}
	fields := m.NewExtractor("m")
	fields.Read(record)
	if got := fmt.Sprintf("%q", fields.Values("m")); got != `["2026-01-31" "31" "day 31" "true"]` {
		t.Errorf("the values are %s", got)
	}
	plan, err := NewPlan(parse(t, `{"query":{"match":{"m":"31"}},"highlight":{"fields":{"m":{}}}}`), "t", m, DefaultLimits())
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprintf("%q", plan.NewHighlighter().Highlight(record)["m"]); got != `["2026-01-<em>31</em>" "<em>31</em>" "day <em>31</em>"]` {
		t.Errorf("the highlights are %s", got)
	}
}

func TestValuesOfTwoTypesAreNotGrouped(t *testing.T) {
	for _, c := range []struct {
		one, other, value string
		rejected          bool
	}{
		{"ip", "", `"10.0.0.1"`, true}, {"ip", "keyword", `"10.0.0.1"`, true}, {"ip", "ip", `"10.0.0.1"`, false}, {"ip", "", `null`, false},
		{"keyword", "", `"2026-01-31"`, true}, {"date", "", `1769817600000`, true}, {"date", "", `"2026-01-31"`, false},
		{"keyword", "", `7`, false}, {"long", "keyword", `7`, false},
	} {
		for _, agg := range []string{`"terms":F`, `"cardinality":F`, `"composite":{"sources":[{"s":{"terms":F}}]}`,
			`"filter":{"match_all":{}},"aggs":{"b":{"terms":F}}`} {
			s := parse(t, `{"size":0,"aggs":{"a":{`+strings.ReplaceAll(agg, "F", `{"field":"f"}`)+`}}}`)
			var plans []*Plan
			for _, kind := range []string{c.one, c.other} {
				m := mappingOf(t, map[string]string{mapping.KeyFields: strings.TrimSuffix("*,f:"+kind, ",f:")})
				_, learned := chunksBy(t, m, []string{`{"f":` + c.value + `}`})
				plan, err := NewPlan(s, "t", m.With(learned), DefaultLimits())
				if err != nil {
					t.Fatal(err)
				}
				plans = append(plans, plan)
			}
			if err := CheckTypes(plans); (err != nil) != c.rejected {
				t.Errorf("%+v, %s: %v", c, agg, err)
			}
		}
	}
}

func TestStringsStayStrings(t *testing.T) {
	m := mappingOf(t, map[string]string{
		mapping.KeyFields: "*,_value:text,l.*:keyword(dates=false),*:keyword(dates=false)", config.SearchMapping: config.PackMapping("m:text"),
	})
	chunks, learned := chunksBy(t, m, []string{
		`{"l":{"b":"2026-01-02"},"m":1,"n":5}`, `{"l":{"b":"2026/01/02"},"n":10}`, `{"l":{"b":"11"}}`, `{"l":{"b":"95"}}`,
	})
	for query, want := range map[string]string{
		`l.b:"2026-01-02"`: "[0]", `l.b:>=9`: "[3]", `l.\*:11`: "[2]", `_exists_:l`: "[0 1 2 3]", `n:>6`: "[1]", `m:boom`: "[]", `m:1`: "[0]",
		`l:11`: "rejected: field [l] is an object: search one of its keys, or all of them with [l.*]",
	} {
		if got := outcomeOf(t, query, m.With(learned), chunks); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
}

func TestTopicThatCannotAnswerIsNamed(t *testing.T) {
	m := mappingOf(t, map[string]string{mapping.KeyFields: "*,ip:ip,n:long,m:text"})
	for body, want := range map[string]bool{
		`{"query":{"prefix":{"ip":"192."}}}`: true, `{"query":{"query_string":{"query":"NOT n:5*"}}}`: true, `{"sort":["m"]}`: true,
		`{"aggs":{"a":{"terms":{"field":"m"}}}}`: true, `{"query":{"term":{"n":"many"}}}`: false, `{"sort":["other"]}`: false,
		`{"query":{"range":{"n":{"gt":1,"lt":"many"}}}}`: true,
		`{"query":{"query_string":{"query":"192.*"}}}`:   false,
	} {
		if plan, err := NewPartPlan(parse(t, body), "t", m, DefaultLimits()); err != nil || (plan.LeftOut() != nil) != want {
			t.Errorf("%s: %v", body, err)
		}
	}
}

// One of several topics ignores the values of a terms query that do not fit its field, and still finds the others.
func TestTermsOfSeveralTypes(t *testing.T) {
	for kind, value := range map[string]string{
		"long": `7`, "double": `7.5`, "date": `1768435200000`, "boolean": `true`, "ip": `"10.0.0.1"`,
	} {
		m := mappingOf(t, map[string]string{mapping.KeyFields: "*,f:" + kind})
		chunks, _ := chunksBy(t, m, []string{`{"f":` + value + `}`})
		s := parse(t, `{"query":{"terms":{"f":["many",`+value+`,"few"]}}}`)
		if _, err := NewPlan(s, "t", m, DefaultLimits()); err == nil {
			t.Errorf("%s: a search of this topic alone was accepted", kind)
		}
		plan, err := NewPartPlan(s, "t", m, DefaultLimits())
		if err != nil {
			t.Fatal(err)
		}
		if found, err := plan.Run(t.Context(), chunks[0], NewStatistics(), nil); err != nil || len(offsets(found)) != 1 {
			t.Errorf("%s: %+v, %v", kind, found, err)
		}
	}
}

// A query reads a Unix time as the index does, whichever way the record has written it.
func TestUnixTimesInQueries(t *testing.T) {
	m := mappingOf(t, nil)
	chunks, learned := chunksBy(t, m, []string{
		`{"@timestamp":1769860800,"at":1769860800000,"id":1769860800000}`,
		`{"@timestamp":"2026-01-31T12:00:00.5Z","at":"2026-01-31T12:00:00Z","id":2026}`,
		`{"@timestamp":1769860801000,"at":"1769860800000"}`, `{"@timestamp":"2026-02-01","at":1769990400000}`,
	})
	for query, want := range map[string]string{
		`@timestamp:[1769860000 TO 1769860800]`: "[0 1]", `@timestamp:>1769860800`: "[2 3]", `@timestamp:1769860800`: "[0 1]",
		`@timestamp:[1769860800.5 TO "2026-01-31"]`: "[1 2]", `@timestamp:<=1769860800000`: "[0]",
		`@timestamp:[1000000000 TO 1769860800000]`: "[0]", `@timestamp:[1769860801000 TO 9999999999]`: "[2 3]",
		`at:2026-01-31`: "[0 1 2]", `at:["2026-01-31" TO "2026-01-31"]`: "[0 1 2]", `id:2026`: "[1]",
	} {
		if got := outcomeOf(t, query, m.With(learned), chunks); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
}

func TestKeywordOfATextIsKnown(t *testing.T) {
	m := mappingOf(t, map[string]string{mapping.KeyFields: "*,m:text,m.raw:alias(m.keyword)"})
	plan, err := NewPlan(parse(t, `{"query":{"query_string":{"query":"m.keyword:a m.raw:a n.keyword:a"}}}`), "t", m, DefaultLimits())
	if err != nil || !slices.Equal(plan.Unknown(), []string{"n.keyword"}) {
		t.Errorf("%v, %v", plan.Unknown(), err)
	}
}

// The type of a field that is not indexed comes from its records, where a number may stand beside strings.
func TestQuotedMissingInAFieldThatIsNotIndexed(t *testing.T) {
	values := []string{`{"a":1}`, `{"n":[404,"200","x"]}`}
	const body = `{"size":0,"query":{"term":{"a":1}},"aggs":{"t":{"terms":{"field":"n","missing":"500"}}}}`
	var outcomes []string
	for _, most := range []string{"1", "9"} {
		m := mappingOf(t, map[string]string{mapping.KeyMaxFields: most})
		chunks, learned := chunksBy(t, m, values)
		s := parse(t, body)
		_, found, err := trySearch(s, m.With(learned), chunks...)
		if err != nil {
			t.Fatal(err)
		}
		aggs, err := Aggregations(t.Context(), s, DefaultLimits(), found)
		if err != nil {
			t.Fatal(err)
		}
		outcomes = append(outcomes, fmt.Sprintf("%#v", aggs[0].Buckets[0].Key))
	}
	if !slices.Equal(outcomes, []string{"500", "500"}) {
		t.Errorf("the keys without and with an index: %v", outcomes)
	}
}
