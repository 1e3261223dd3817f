package main

import (
	"cmp"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
)

// valuesOfInput returns the values that produce makes of a text, separated by |, and then any error.
func valuesOfInput(c *produceCmd, r io.Reader) string {
	c.Input, c.detectJSON = cmp.Or(c.Input, "text"), true
	var values []string
	for next := c.records(r); ; {
		record, _, err := next()
		if err == io.EOF {
			return strings.Join(values, "|")
		} else if err != nil {
			return strings.Join(append(values, "error: "+err.Error()), "|")
		}
		values = append(values, string(record.Value))
	}
}

func TestJSONShapes(t *testing.T) {
	const asLines = "each line"
	for text, want := range map[string]string{
		"[\n  {\"a\": 1.10},\n  {\"b\": [\n    \"<é> x\"\n  ]}\n]\n": `{"a":1.10}|{"b":["<é> x"]}`,
		`[{"a":1},{"id":12345678901234567890}]`:                      `{"a":1}|{"id":12345678901234567890}`,
		"\n [{\"a\":1},\n{\"a\":2}]\n\n":                             `{"a":1}|{"a":2}`,
		"[\n1, \"x\", null, [2]\n]\n[\n3\n]\n[]":                     `1|"x"|null|[2]|3`,
		"{\n  \"a\": 1\n}\n{\n  \"a\": 2\n}\n":                       `{"a":1}|{"a":2}`,
		"{\n  \"a\": 1\n}":                                           `{"a":1}`,
		"[]\n":                                                       "",

		"{\"a\": 1}\n\n{\"a\": 2}\n":          asLines,
		"[{\"a\":1}]\n[{\"a\":2}]\n":          asLines,
		"[1, 2, 3]\n":                         asLines,
		"[INFO] up\n[WARN] down\n":            asLines,
		"[2026-01-01 10:00] up\n":             asLines,
		"[    0.000] boot\n[    0.001] cpu\n": asLines,
		"[{\"a\":1}] and text\n":              asLines,
		"[section]\nkey=1\n":                  asLines,
		"[\n":                                 asLines,
		"{\nreturn 1\n}\n":                    asLines,
		"{\"cut\":1,\n{\"a\":2}\n":            asLines,
		"{\n\"config\":1\n}\n[INFO] up\n":     asLines,
		"[\n1\n]\n[INFO] up\n":                asLines,
		"\n\ntext\n":                          asLines,

		"[\n{\"a\":1},\n{\"a\":2},\n]\n":     "error: the input starts as JSON, but is invalid in line 4",
		"[\n{\"a\":1},\n{\"a\":":             "error: the input starts as JSON, but is invalid in line 3",
		"{\n\"a\":1\n}\n{\n\"a\":x\n}\n":     `{"a":1}|error: invalid JSON`,
		"[\n1\n]\n[\n2\n]\n[\n3":             `1|2|3|error: invalid JSON: unexpected EOF`,
		"[\n1\n]\n[\n2\n]\n{\"a\":1}\n[3]\n": `1|2|error: invalid JSON: other text follows`,
	} {
		if want == asLines {
			want = strings.ReplaceAll(strings.TrimSuffix(text, "\n"), "\n", "|")
		}
		windows, wide := strings.ReplaceAll(text, "\n", "\r\n"), []byte{0xff, 0xfe}
		for _, unit := range utf16.Encode([]rune(windows)) {
			wide = append(wide, byte(unit), byte(unit>>8))
		}
		for _, saved := range []string{text, "\ufeff" + windows, string(wide)} {
			for _, r := range []io.Reader{strings.NewReader(saved), iotest.OneByteReader(strings.NewReader(saved))} {
				got := valuesOfInput(&produceCmd{}, r)
				if got != want && (!strings.Contains(want, "error: ") || !strings.HasPrefix(got, want)) {
					t.Errorf("%q: got %q, want %q", saved, got, want)
				}
			}
		}
	}
}

func TestArrayInOneLine(t *testing.T) {
	for _, c := range []struct {
		cmd        *produceCmd
		text, want string
	}{
		{&produceCmd{File: "a.JSON"}, "[1,2]", "1|2"},
		{&produceCmd{File: "a.jsonl"}, "[{},{}]", "[{},{}]"},
		{&produceCmd{encodeFlags: encodeFlags{Schema: "lists"}, matchesSchema: func([]byte) bool { return true }}, "[{},{}]", "[{},{}]"},
		{&produceCmd{Input: "json"}, `[{"value":"a"},{"value":"b"}]`, "a|b"},
	} {
		if got := valuesOfInput(c.cmd, strings.NewReader(c.text)); got != c.want {
			t.Errorf("%s of %+v: got %q, want %q", c.text, c.cmd, got, c.want)
		}
	}
}

func TestArrayMayBeLongerThanALine(t *testing.T) {
	gap := strings.Repeat(" ", maxLine/2+1)
	if got := valuesOfInput(&produceCmd{}, strings.NewReader("[1,"+gap+"2,"+gap+"3]")); got != "1|2|3" {
		t.Errorf("got %.100q", got)
	}
}

func TestProduceReadsExports(t *testing.T) {
	_, flags := node(t)
	t.Setenv("CHRONIK_BOOTSTRAP_SERVER", flags[1])
	const head = `{"topic":"old","partition":3,"offset":7,"timestamp":"2020-01-02T03:04:05.006Z",`
	export := head + `"key":"k","source":{"value":"on","n":1.0}}
` + head + `"source":{"value":"two\nlines"},"wrapped":"text"}
` + head + `"source":{"value":[1]},"wrapped":"json"}
` + head + `"source":{"value_base64":"/wA="},"wrapped":"binary"}
` + head + `"key":"gone","source":{"value":null},"wrapped":"tombstone"}
`
	ok(t, "", "topic", "create", "new", "-p", "1", "-c", "retention.ms=-1")
	ok(t, export, "produce", "new", "--input", "json")
	want := "k={\"value\":\"on\",\"n\":1.0};=two\nlines;=[1];=\xff\x00;gone=;"
	if got := ok(t, "", "consume", "new", "--format", "%k=%v;"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	got := ok(t, "", "consume", "new", "--format", "json")
	if got != ok(t, "", "consume", "new", "--json") || !strings.Contains(got, `"2020-01-02T03:04:05.006Z","key":"gone","value":null`) {
		t.Errorf("--format json: %s", got)
	}
	if r := command(t, export, "produce", "whole"); r.code != 0 || !strings.Contains(r.stderr, "add --input json") {
		t.Errorf("without --input: %+v", r)
	}
	if r := command(t, `{"key":"k","source":{"app":"shop"}}`, "produce", "new", "--input", "json"); r.code != 1 {
		t.Errorf("an event with a field named source: %+v", r)
	}
	if r := command(t, "// exported\n[\n{}\n]", "produce", "lines"); !strings.Contains(r.stderr, "Line 2 starts as JSON") {
		t.Errorf("an array after a comment: %+v", r)
	}
	if r := command(t, "[\n{}\n]", "produce", "lines", "--input", "text"); !strings.Contains(r.stderr, "Produced 3 records") {
		t.Errorf("--input text: %+v", r)
	}
}

func TestJSONThatIsStoredByLinesGetsAWarning(t *testing.T) {
	_, flags := node(t)
	for text, want := range map[string]string{
		"{}\n{\n  \"a\": 1\n}\n":          "Line 2 starts as JSON",
		"{\n\"a\":1\n},\n{\n\"a\":2\n}\n": "Line 1 starts as JSON",
		`[{"a":1},{"a":2}`:                "Line 1 starts as JSON",
		`[{"a":NaN},{"a":2}]`:             "Line 1 starts as JSON",
	} {
		if r := command(t, text, append([]string{"produce", "t"}, flags...)...); r.code != 0 || !strings.Contains(r.stderr, want) {
			t.Errorf("%q: %+v", text, r)
		}
	}
}

func TestRepeatedFlagGetsAWarning(t *testing.T) {
	_, flags := node(t)
	ok(t, "", append([]string{"topic", "create", "b"}, flags...)...)
	r := command(t, "", append([]string{"group", "reset", "g", "--topic", "a", "--topic", "b", "--to", "earliest"}, flags...)...)
	if !strings.Contains(r.stderr, "--topic is given more than once") {
		t.Errorf("%+v", r)
	}
	r = command(t, "v", append([]string{"produce", "b", "-H", "a=1", "-H", "b=2"}, flags...)...)
	if r.code != 0 || strings.Contains(r.stderr, "more than once") {
		t.Errorf("%+v", r)
	}
}
