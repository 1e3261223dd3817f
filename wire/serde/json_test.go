package serde

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestImportedJSONSchemasMayHaveMistakes(t *testing.T) {
	for _, c := range []struct {
		keywords, valid, invalid string
		strict                   bool // a new schema may have it too
	}{
		{`"description":null,"examples":"x","type":"string"`, `"a"`, `1`, false},
		{`"items":{"title":1,"type":"string"}`, `["a"]`, `[1]`, false},
		{`"items":[{"title":1,"type":"string"}]`, `["a"]`, `[1]`, false},
		{`"properties":{"a":{"required":true,"type":["null","null"]}}`, `{"a":null}`, `{"a":1}`, false},
		{`"items":{"$ref":"https://example.org/a.json#/x"},"type":"array"`, `[1]`, `1`, false},
		{`"enum":["a","a"]`, `"a"`, `"b"`, false},
		{`"minimum":0,"exclusiveMinimum":true`, `1`, `-1`, false},
		{`"allOf":[{"$ref":"#/x/a b"}],"x":{"a b":{"title":null,"type":"string"}}`, `"a"`, `1`, false},
		{`"allOf":[{"$id":"a.json"},{"$id":"a.json","type":"string"}]`, `"a"`, `1`, false},
		{`"$schema":"https://json-schema.org/draft/2020-12/schema","title":null,"type":"string"`, `"a"`, `1`, false},
		{`"$schema":"https://example.org/meta#","items":[{"$schema":"x","const":1}]`, `[1]`, `[2]`, true},
	} {
		text := "{" + c.keywords + "}"
		if _, err := Parse(Source{Type: JSON, Text: text, Strict: true}); (err == nil) != c.strict {
			t.Errorf("%s as a new schema: %v", text, err)
		}
		referrer := Source{Type: JSON, Text: `{"$ref":"a b.json"}`, References: []Reference{{"a b.json", text}}, Strict: true}
		for _, src := range []Source{{Type: JSON, Text: text}, referrer} {
			s, err := Parse(src)
			if err != nil {
				t.Errorf("%s: %v", text, err)
				continue
			}
			if stored, _ := s.Forms(false); stored != src.Text {
				t.Errorf("%s is stored as %s", src.Text, stored)
			}
			for record, valid := range map[string]bool{c.valid: true, c.invalid: false} {
				if _, err := s.Encode(1, []byte(record), ""); (err == nil) != valid {
					t.Errorf("%s under %s: %v", record, text, err)
				}
			}
		}
	}
}

func TestPatterns(t *testing.T) {
	a := func(n int) string { return strings.Repeat("a", n) }
	for _, c := range [][3]string{ // pattern, a match, no match
		{`^[\u00e0-\u00ff]\u0041$`, "éA", "eA"},
		{`^\ud83d\ude00\u{1F600}$`, "😀😀", "😀"},
		{`^\\u0041$`, `\u0041`, "A"},
		{`^\s[\s-]+$`, "\u00a0\v-\ufeff", " a"},
		{`^\S[\S]$`, "aé", "a\u2003"},
		{`^[^\s]$`, "a", "\u00a0"},
		{`^[^]\cJ[\b]\p{L}$`, "\n\n\bé", "\n\nbé"},
		{`^[a-z]{1,1024}$`, a(1024), a(1025)},
		{`^.{2,65535}$`, a(60000), "é"},
		{`^x(?:a|b){1001,1100}$`, "x" + a(1001), "x" + a(1000)},
		{`^xa{0,1100}$`, "x" + a(1100), "x" + a(1101)},
		{`^xa{1001,}$`, "x" + a(1200), "x" + a(1000)},
	} {
		s := mustParse(t, JSON, `{"pattern":`+string(appendString(nil, c[0]))+"}")
		for i, text := range c[1:] {
			if _, err := s.Encode(1, appendString(nil, text), ""); (err == nil) != (i == 0) {
				t.Errorf("%s on %.20q: %.100v", c[0], text, err)
			}
		}
	}
	for _, c := range []struct {
		schema, record string
		valid          bool
	}{
		{`{"patternProperties":{"^(?!x)":{"type":"string"}}}`, `{"x":1}`, true},
		{`{"not":{"pattern":"^(?!x)"}}`, `"x"`, true},
		{`{"oneOf":[{"pattern":"^(?!x)"},{"pattern":"^x"}]}`, `"x"`, true},
		{`{"pattern":"^xa{0,4000}$"}`, `"x` + a(4000) + `"`, true},
		{`{"properties":{"a":{"pattern":"^(?!x)"}},"required":["a"]}`, `{}`, false},
	} {
		if _, err := mustParse(t, JSON, c.schema).Encode(1, []byte(c.record), ""); (err == nil) != c.valid {
			t.Errorf("%.20s under %s: %v", c.record, c.schema, err)
		}
	}
	for form, want := range map[string]error{"^[a-z%d]{1,255}$": nil, "%d[a-z]{1000}": ErrTooLarge} {
		text := `{"allOf":[{}`
		for i := range 200 {
			text += `,{"pattern":"` + fmt.Sprintf(form, i) + `"}`
		}
		if _, err := Parse(Source{Type: JSON, Text: text + "]}"}); !errors.Is(err, want) {
			t.Errorf("200 patterns like %s: %v", form, err)
		}
	}
}

func TestJSONCompatibility(t *testing.T) {
	const null, text, ahead = `{"type":"null"}`, `{"type":"string"}`, `"patternProperties":{"^(?!x)":{"type":"string"}}`
	contains := func(counts string) string {
		return `{"$schema":"https://json-schema.org/draft/2020-12/schema","contains":` + text + counts + "}"
	}
	const a, b = `{"properties":{"a":` + text + "}}", `{"properties":{"b":` + text + "}}"
	closed := func(keywords string) string {
		return `{"$schema":"https://json-schema.org/draft/2020-12/schema",` + keywords +
			`,"unevaluatedProperties":false,"unevaluatedItems":false}`
	}
	cases := [][3]string{ // writer, reader, problem
		{`{"type":["null","string"]}`, `{"oneOf":[` + null + "," + text + "]}", ""},
		{`{"type":["null","string"],"maxLength":1}`, `{"anyOf":[` + null + `,{"type":"string","maxLength":2}]}`, ""},
		{`{"oneOf":[` + null + "," + text + "]}", `{"type":["null","string"]}`, ""},
		{`{"type":["null","string","array"]}`, `{"oneOf":[` + null + "," + text + "]}", "NARROWED"},
		{`{"type":["null","string"]}`, `{"oneOf":[{},` + text + "]}", "NARROWED"},
		{contains(`,"minContains":3`), contains(`,"minContains":2`), ""},
		{contains(`,"minContains":3,"maxContains":4`), contains(""), ""},
		{contains(`,"maxContains":3`), contains(`,"maxContains":4`), ""},
		{contains(`,"minContains":0`), contains(`,"minContains":1`), "fewer items"},
		{contains(`,"maxContains":4`), contains(`,"maxContains":3`), "more items"},
		{`{` + ahead + `}`, `{"properties":{"y":` + null + `},` + ahead + `}`, "#/properties/y"},
		{`{"allOf":[{"if":` + a + `,"then":` + b + "}]}", `{"allOf":[{"if":` + a + `,"then":` + b + `},{"if":` + b +
			`,"then":` + a + "}]}", "#/allOf/1"},
		{`{"properties":{"x":` + null + `},` + ahead + `}`, `{"properties":{"x":` + null + `},` + ahead + `}`, ""},
		{`{"oneOf":[` + a + "]}", `{"oneOf":[` + a + "," + b + "]}", ""},
		{`{"oneOf":[` + a + "," + b + "]}", `{"oneOf":[` + b + `,{"type":"object"},` + a + "]}", ""},
		{a, `{"properties":{"a":{"type":"string","default":""}},"required":["a"]}`, ""},
		{closed(`"title":"x","allOf":[` + a + "]"), closed(`"title":"y","allOf":[` + a + "]"), ""},
		{closed(`"allOf":[` + a + "]"), closed(`"allOf":[` + a + "," + b + "]"), ""},
		{closed(a[1 : len(a)-1]), closed(`"properties":{"a":` + text + `,"b":` + null + "}"), ""},
		{closed(`"allOf":[` + a + "," + b + "]"), closed(`"allOf":[` + a + "]"), "UNEVALUATED_PROPERTIES"},
		{closed(`"allOf":[` + a + "]"), closed(`"allOf":[{"properties":{"a":` + null + "}}]"), "a"},
		{a, closed(a[1 : len(a)-1]), "UNEVALUATED_PROPERTIES"},
		{closed(`"prefixItems":[{}]`), closed(`"prefixItems":[{},` + text + "]"), ""},
		{closed(`"allOf":[{"prefixItems":[{},{}]}]`), closed(`"prefixItems":[{}]`), "UNEVALUATED_ITEMS"},
		{`{"enum":["x"]}`, `{"pattern":"^(?!x)"}`, "PATTERN_CHANGED"},
		{`{"enum":["a"],"pattern":"^(?!x)"}`, `{"enum":["a","b"],"pattern":"^(?!x)"}`, ""},
	}
	for _, next := range []string{
		`{"$ref":"#"}`, `{"type":"array","items":{"$ref":"#"}}`, `{"anyOf":[{"$ref":"#"},` + null + `]}`,
		`{"oneOf":[` + null + `,{"$ref":"#"}]}`, `{"allOf":[{"$ref":"#"}]}`,
	} {
		node := func(v string) string { return `{"type":"object","properties":{"next":` + next + `,"v":` + v + "}}" }
		cases = append(cases, [3]string{node(null), node(text), "#/properties/v: TYPE_NARROWED"})
	}
	for _, c := range cases {
		got := strings.Join(mustParse(t, JSON, c[1]).Problems(mustParse(t, JSON, c[0])), "; ")
		if !strings.Contains(got, c[2]) || c[2] == "" && got != "" {
			t.Errorf("%s read by %s: %q, want %q", c[0], c[1], got, c[2])
		}
	}
}

// TestChangesThatOnlyConfluentAllows lists changes after which an old document can be invalid.
func TestChangesThatOnlyConfluentAllows(t *testing.T) {
	const null, text = `{"type":"null"}`, `{"type":"string"}`
	const a, prefixed = `"properties":{"a":` + text + "}", `"patternProperties":{"^x-":` + text + "}"
	for _, c := range [][2]string{ // writer, reader
		{`"if":` + text + `,"then":{"maxLength":2}`, `"if":` + text + `,"then":{"maxLength":1}`},
		{`"allOf":[{"if":` + text + `,"then":false}]`, `"allOf":[{"if":` + null + `,"then":false}]`},
		{`"type":"array"`, `"type":"array","contains":` + text},
		{`"contains":{},"minContains":0`, `"contains":{}`},
		{a, a + `,"propertyNames":{"maxLength":3}`},
		{a, a + "," + prefixed},
		{a, a + `,"patternProperties":{"a":` + null + "}"},
		{prefixed + `,"additionalProperties":false`, `"additionalProperties":false`},
		{prefixed, a + "," + prefixed},
		{a, a + `,"required":["b"]`},
		{`"type":"object"`, `"type":"object","required":["b"]`},
	} {
		const draft = `{"$schema":"https://json-schema.org/draft/2020-12/schema",`
		writer, reader := mustParse(t, JSON, draft+c[0]+"}"), mustParse(t, JSON, draft+c[1]+"}")
		var strict comparison
		reader.language.(*jsonSchema).compare(writer.language.(*jsonSchema), &strict, false)
		if problems := reader.Problems(writer); len(problems) > 0 || len(strict.found) == 0 {
			t.Errorf("%s read by %s: %q, and %q without the exceptions", c[0], c[1], problems, strict.found)
		}
	}
}

// repeated joins n copies of a text, with a number from 1 for each #.
func repeated(n int, text, separator string) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = strings.ReplaceAll(text, "#", fmt.Sprint(i+1))
	}
	return strings.Join(parts, separator)
}

func TestListedValues(t *testing.T) {
	s := mustParse(t, JSON, `{"enum":[10,0,-0.5,"1",null,{"a":[1],"b":true}]}`)
	for record, valid := range map[string]bool{
		`1.0e1`: true, `-0.0`: true, `-5E-1`: true, `"1"`: true, `null`: true, `{"b":true,"a":[1.0]}`: true,
		`1`: false, `100`: false, `0.5`: false, `"10"`: false, `false`: false, `{"a":[1]}`: false,
	} {
		_, err := s.Encode(1, []byte(record), "")
		if (err == nil) != valid || !valid && !strings.Contains(err.Error(), "must be one of [10,") {
			t.Errorf("%s: %v", record, err)
		}
	}
	for keyword, item := range map[string]string{"enum": "#", "oneOf": `{"const":#}`, "anyOf": `{"const":#}`} {
		short := mustParse(t, JSON, `{"`+keyword+`":[`+repeated(3000, item, ",")+"]}")
		long := mustParse(t, JSON, `{"`+keyword+`":[`+repeated(3001, item, ",")+"]}")
		for _, pair := range [][2]*Schema{{long, short}, {short, long}} {
			var c comparison
			pair[0].problems(pair[1].language, &c)
			if (len(c.found) == 0) != (pair[0] == long) || c.steps > 100_000 {
				t.Errorf("%s: %q after %d steps", keyword, c.found, c.steps)
			}
		}
	}
}

func TestLongNamesTimesManyElements(t *testing.T) {
	long, properties := strings.Repeat("n", 60_000), `{"properties":{`+repeated(4000, `"p#":{}`, ",")+"}}"
	for _, c := range [][2]string{
		{Protobuf, proto3 + "message " + long + "{" + repeated(4000, "bool f# = #;", "") + "}"},
		{Protobuf, proto3 + "package " + long + ";" + repeated(4000, "message M# {}", "")},
		{Protobuf, proto3 + "enum " + long + "{ Z = 0;" + repeated(4000, "V# = #;", "") + "}"},
		{Protobuf, proto3 + "package " + repeated(200, "p", ".") + ";"},
		{JSON, `{"properties":{"` + long + `":` + properties + "}}"},
		{JSON, `{"$id":"` + long + `",` + properties[1:]},
		{JSON, strings.Repeat(`{"properties":{"`+long[:250]+`":`, 40) + properties + strings.Repeat("}}", 40)},
	} {
		if _, err := Parse(Source{Type: c[0], Text: c[1]}); !errors.Is(err, ErrTooLarge) {
			t.Errorf("%.40s: %.100v", c[1], err)
		}
	}
}
